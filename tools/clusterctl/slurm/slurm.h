/* Slurm's commands translate to personal jobs.
 *
 * options.c has the one table of options. request.c turns the options of `sbatch` and `srun` into a personal job, whose
 * first process is runner.c. That process sets Slurm's variables and passes signals on, and step.c is `srun` inside it.
 * remote.c carries a step to the other nodes of its job.
 * jobs.c derives Slurm's states from the catalog, and columns.c prints them for `squeue`, `sacct` and `scontrol`.
 *
 * This header has what all of them share. Its texts last as long as the process. */
#ifndef CLUSTERCTL_SLURM_SLURM_H
#define CLUSTERCTL_SLURM_SLURM_H

#include "aliases.h"
#include "ask.h"

#define SLURM_RELEASE "22.05.8" /* The formats are those of this release. */
#define CLUSTER_NAME "clusterd"
#define DEFAULT_PARTITION "all"
#define ENDED_JOBS_SECONDS 300     /* `squeue` lists a job for this long after its end. */
#define KILL_WAIT_SECONDS 30       /* A job has this long between SIGTERM and SIGKILL. */
#define NO_ARRAY_TASK "4294967294" /* Slurm replaces %a with this outside an array. */
#define MEBIBYTE (UINT64_C(1) << 20)

struct slurm_list {
	const char **all; /* This ends with NULL, unless the list is empty. */
	size_t count;
};

#define LIST_EACH(item, list) \
	for (const char **item##_at = (list).all, *item; item##_at != NULL && (item = *item##_at) != NULL; item##_at++)

extern const char *slurm_name; /* Messages begin with this name of the command. */
extern struct arena slurm_arena;

const char *slurm_text(const char *format, ...) __attribute__((format(printf, 1, 2)));
const char *slurm_keep(struct buffer *take_text);
/* Prints "sbatch: error: …", and returns 1. */
int slurm_error(const char *format, ...) __attribute__((format(printf, 1, 2)));
/* Prints the context's error in the same way. */
int slurm_report(const struct context *context);
const char *slurm_program(void); /* This is the absolute path of `clusterctl`. */
/* Returns the Unix user who owns the caller's jobs, or NULL after printing an error. */
const char *slurm_caller(struct context *context);
/* commands_slurm.c: prepares a context for requests, and returns an exit code. It must be disconnected even after a failure. */
int slurm_connect(struct context *ret_context);
void slurm_disconnect(struct context *context);

/* Makes room for one more element of an array that began as NULL, and has grown only in this way. */
void *slurm_grow(void *array, size_t count, size_t size);
void list_add(struct slurm_list *list, const char *text);
bool list_has(struct slurm_list list, const char *text);
/* `text` may be NULL. A separator inside brackets does not count, and empty parts are left out. */
struct slurm_list list_split(const char *text, const char *separators);
const char *list_join(struct slurm_list list, const char *separator);
const char *list_json(struct slurm_list list);
/* `entries` ends with NULL. Each ends with a zero byte in the result. */
struct slice slurm_pack_list(char *const *entries);

/* Divides `total` evenly among nodes, of which the first ones get the remainder. */
uint64_t slurm_share(uint64_t total, uint64_t nodes, uint64_t position);
const char *slurm_shares_text(uint64_t total, uint64_t nodes); /* This has all shares, as in 3(x2),2. */

/* Each of these returns false if the text is invalid. */
bool slurm_read_number(const char *text, uint64_t most, uint64_t *ret_number);
bool slurm_read_minutes(const char *text, uint64_t *ret_minutes); /* 0 means no limit. */
bool slurm_read_megabytes(const char *text, uint64_t *ret_megabytes);
bool slurm_read_hosts(const char *text, struct slurm_list *ret_hosts); /* It expands n[01-03,7]. */
bool slurm_read_date(const char *text, msec *ret_time); /* It reads the times of `sacct`, in the local zone. */
bool slurm_read_begin(const char *text, msec *ret_time);
msec slurm_time_limit(uint64_t minutes); /* Gives NO_TIME_LIMIT for 0. */

/* These values replace the fields of a file name. */
struct file_fields {
	const char *job, *array_job, *array_task, *step, *rank, *position, *node, *user, *name;
	bool for_node; /* The result is a pattern for the node, and a value that begins with % is one of its fields. */
};
const char *slurm_file_name(const char *pattern, const struct file_fields *fields);

#endif

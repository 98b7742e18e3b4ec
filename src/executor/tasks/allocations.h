/* The allocations that run on this node: tasks of jobs as processes that outlive the daemon. On the loop's thread; what the group has
 * decided comes in as orders, what happened goes out as reports, again and again until it was acknowledged.
 *
 *   order      → (wait for the turn) → (fetch files) → directory and environment → supervisor → running → (health) → ended
 *   restart of the daemon: what is in its directory is taken up again, and reported */
#ifndef CLUSTERD_EXECUTOR_TASKS_ALLOCATIONS_H
#define CLUSTERD_EXECUTOR_TASKS_ALLOCATIONS_H

#include "base/buffer.h"
#include "base/error.h"
#include "base/text.h"
#include "coordinator/assignment.h"
#include "executor/calls/isolation_policy.h"
#include "executor/files/directory_user.h"
#include "executor/files/transfer.h"
#include "net/loop.h"
#include "wire/task_order.h"
#include "workflow/jobs/job.h"

/* The directory of an allocation, DIR/allocations/ID: what process/supervisor.h says, `order` (what must be known
 * after a restart) and `reason`
 * (why it was stopped, when this node wanted it). Acknowledged, it is at DIR/allocations/ended/ID, for the output. Only that of a submitted
 * job keeps its work/. */
struct allocations;
struct mask;
struct secret;

struct allocations_handler {
	/* From the loop, never from inside a call of this door. */
	void (*report)(void *context, const Clusterd__Wire__TaskReport *report, struct slice output);
	/* Content of a file; 0 or ERR_. */
	int (*fetch)(void *context, struct slice hash, struct buffer *ret_content, struct error *error);
	/* A task waits for this program: allocations_supply says where it is, later, never from inside. */
	void (*want)(void *context, const struct job_program *program);
	void (*volumes_changed)(void *context); /* allocations_volume_list has a new result; also from inside a call */
};

struct allocations_options {
	const char *directory;        /* DIR/allocations; made when absent; what is in it is taken up again */
	const char *volume_directory; /* absolute; created with the first volume */
	uint64_t member;              /* the node's id, for the records of volumes */
	const char *node_name;        /* CLUSTERD_NODE */
	bool has_gpus;                /* The node declares some, so CUDA_VISIBLE_DEVICES is empty by default. */
	const char *address;          /* CLUSTERD_ADDRESS: where the local node listens */
	uint16_t http_port;           /* in CLUSTERD_URL; see allocations_set_http */
	const char *socket;           /* CLUSTERD_SOCKET: its Unix socket */
	struct file_store store;      /* for File values and large attachments */
	struct step_logs *step_logs;  /* learns which tasks run calls; may be NULL */
	struct isolation_policy isolation;
	const struct secret *secret; /* decrypts the secrets of tasks; may be NULL */
	uint64_t log_size;           /* of one file; default 10 MiB */
	uint32_t log_files;          /* default 3 */
	msec kept;                   /* the directory of one that ended is kept so long for its logs; default 24 h */
	uint64_t kept_bytes;         /* and all of them together at most; default 1 GiB */
	size_t kept_count;           /* and at most so many; default 2,000 */
	msec kept_grace;             /* but at least so long */
	uint64_t processes;          /* of a task whose order does not say it; 0: no limit */
	uint64_t disk;
	uint32_t starts; /* so many are being started at once; default: as many as there are processors */
};

int allocations_create(struct loop *loop, const struct allocations_options *options,
                       const struct allocations_handler *handler, void *context, struct allocations **ret_allocations,
                       struct error *error);
struct task_token {
	struct slice text;
	struct slice worker_job; /* The first of these three that is set gives the token its rights. */
	struct slice keys;
	enum job_access access;
	struct slice job; /* It confines the token to its namespace. */
	uint64_t group;   /* For a task of a personal group, this job and its owner give the rights instead. */
	struct slice owner;
};
/* The token of an isolated task becomes valid or invalid. Called from the loop, with the handler's context. */
typedef void allocations_token_changed(void *context, uint64_t id, const struct task_token *token, bool valid);
/* Call it once, before the loop runs. It reports the tokens of adopted tasks immediately. */
void allocations_watch_tokens(struct allocations *allocations, allocations_token_changed *changed);
/* `port` is asked for the loopback port in CLUSTERD_URL whenever a task that gets it starts. */
typedef int allocations_http_port(void *context, uint16_t *ret_port, struct error *error);
void allocations_set_http(struct allocations *allocations, allocations_http_port *port, void *context);
/* `address` is asked whenever a task starts whose `env` sets CLUSTERD_DNS to "node". The namespace is empty for
 * `default`. The text must stay valid. */
typedef int allocations_dns_address(void *context, struct slice namespace, const char **ret_address,
                                    struct error *error);
void allocations_set_dns(struct allocations *allocations, allocations_dns_address *address, void *context);
/* Everything goes on running. */
void allocations_destroy(struct allocations *allocations);

/* Begins it, once its turn has come and all those have ended that the group does not know any more: it may have been given their ports. One
 * that is known (also as ended) is reported again and nothing else. An order is ignored if one of its secrets is missing or
 * has an unknown key. A fenced task is killed at `deadline`, on the loop's clock, unless that is extended; any other has 0. */
void allocations_start(struct allocations *allocations, const Clusterd__Wire__TaskOrder *order, msec deadline);
/* Call it after allocations_start. It takes the order's rendered templates, also for a task that already runs. */
void allocations_take_templates(struct allocations *allocations, const Clusterd__Wire__TaskOrder *order);
/* The program that tasks wait for is in the file `path`, whole, with its executable bit; NULL: it cannot be had, and `why`. */
void allocations_supply(struct allocations *allocations, struct slice hash, const char *path, const char *why);
void allocations_stop(struct allocations *allocations,
                      uint64_t id); /* it is reported as ended, later; unknown: as lost, at once */
/* Moves the deadline of a fenced task later, unless it has passed. Unknown, finished and unfenced tasks are ignored. */
void allocations_extend(struct allocations *allocations, uint64_t id, msec deadline);
/* The end of it is written down by the group: it is not reported any more. */
void allocations_acknowledge(struct allocations *allocations, uint64_t id);
/* All that are known, ended ones that were not acknowledged too, are reported now: what was reported may be lost. */
void allocations_report_all(struct allocations *allocations);
/* Those that the group does not know (any more) are stopped and forgotten: `known` in ascending order. After a node was declared dead, its
 * work moved and it came back. */
void allocations_keep_only(struct allocations *allocations, const uint64_t *known, size_t count);
/* Once no task of a deleted namespace is left, deletes the directories of its ended tasks and returns true. */
bool allocations_clean_namespace(struct allocations *allocations, struct slice prefix);
/* Whether a process of this task of a job with volumes may be running. */
bool allocations_use_volume(const struct allocations *allocations, struct slice job, struct slice name, uint32_t index);
/* A process that still has the volume at `path` from another data directory or member; 0: none. `likely` is an earlier result, or 0. */
pid_t allocations_stray_writer(const struct allocations *allocations, const char *path, pid_t likely);
/* Has the volumes listed again. `replaced`: one has got a new id, so the present list is withdrawn at once. Otherwise a
 * catalog that has no stamp for that volume could take the former one. */
void allocations_volumes_changed(struct allocations *allocations, bool replaced);
/* The JSON list of the directories with their durable stamps, or "null" while there is none. */
struct slice allocations_volume_list(const struct allocations *allocations);
uint32_t allocations_running(const struct allocations *allocations);

/* Starts the task of an `attached` job, and takes the descriptors. ERR_NOT_FOUND: it is not waiting for them, or not yet. */
struct supervised_streams;
int allocations_attach(struct allocations *allocations, uint64_t id, const struct supervised_streams *streams,
                       struct error *error);
bool allocations_has_ended(struct allocations *allocations, uint64_t id); /* or is unknown */
/* Borrows the mask for a task's secrets. It is NULL if the task has none, or is unknown. */
struct mask *allocations_mask(const struct allocations *allocations, uint64_t id);
/* The directory of one whose command runs, and that command's process. ERR_NOT_FOUND, ERR_CONFLICT (it does not run). */
int allocations_find_process(const struct allocations *allocations, uint64_t id, char *ret_path, size_t size,
                             int *ret_pid, struct error *error);
/* How to isolate a command beside a task that allocations_find_process has found; `beside` is 0 if it needs no isolation.
 * ERR_DENIED, ERR_CONFLICT: no command may run there. */
int allocations_find_isolation(const struct allocations *allocations, uint64_t id, struct arena *arena,
                               struct isolation_request *ret_request, struct error *error);
/* Returns the environment of such a command, or NULL if the node has not kept that of the task. */
const char *const *allocations_environment(struct allocations *allocations, uint64_t id, struct arena *arena);
/* Gives such a request another user or working directory, where these are not empty. ERR_INVALID, ERR_DENIED. */
int allocations_adjust_isolation(const struct allocations *allocations, struct slice user,
                                 struct slice directory, struct isolation_request *request, struct error *error);
/* The directory with the output of one, living or kept, for output_log_read on any thread; `ret_ended`: it writes no more.
 * ERR_NOT_FOUND. */
int allocations_find_output(const struct allocations *allocations, uint64_t id, char *ret_path, size_t size,
                            bool *ret_ended, struct error *error);
/* The kept working directory of a submitted job's task, which the caller frees. ERR_NOT_FOUND: there are no files.
 * ERR_BUSY, from both functions: the node has not learned yet that the cluster has recorded the task's end. */
int allocations_find_files(struct allocations *allocations, uint64_t id, char **ret_path);
int allocations_delete_results(struct allocations *allocations, uint64_t job, uint64_t id); /* with the output */
struct retention *allocations_retention(const struct allocations *allocations);
bool task_directory_has_files(const char *directory); /* Looks into its work/, on any thread. */

/* The file `order` in that directory; NULL: it is missing or damaged. The order's `isolation`, `call`, `program` and checks are never
 * NULL. No state. */
const Clusterd__Wire__TaskRecord *task_record_read(const char *directory, struct arena *arena);

/* Before a start: a task that has filled the disk would keep the node from starting, and so from ending it. The largest ones in the
 * directory of allocations are ended, and have failed, until there is room; nothing while there is. */
void allocations_make_room(const char *directory);
void allocations_each_directory(const struct allocations *allocations, directory_user_visitor *visit, void *context);
/* Kills a task, which fails with "WHAT: WHY". False: it does not run. */
bool allocations_kill(struct allocations *allocations, uint64_t id, const char *what, const char *why);

/* What this machine has to give: thousandths of processors, bytes. */
void allocations_capacity(uint32_t *ret_cpu, uint64_t *ret_memory);
/* The job of the task `id`, or if that is 0, of the task whose session has the process `pid`. Empty if there is none. */
struct slice allocations_job_name(const struct allocations *allocations, uint64_t id, int pid);

#endif

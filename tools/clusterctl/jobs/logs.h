/* Reads the output of one task (logs.c), and prints the merged output of jobs (logs_all.c). */
#ifndef CLUSTERCTL_LOGS_H
#define CLUSTERCTL_LOGS_H

#include "job_query.h"
#include "queries/log_merge.h"

#define PIECE_SIZE (256u << 10)

/* One output stream of an allocation. */
struct source {
	struct context *context;
	uint64_t allocation;
	uint64_t node;
	bool standard_error;
};

/* These two return an ERR_ code with the message in the context. */
int read_piece(const struct source *source, int64_t offset, uint32_t size, struct reply *ret_reply);
int find_tail(const struct source *source, uint64_t lines, int64_t *ret_offset);
void tell_gap(int64_t from, uint64_t begin);

/* clang-format off */
#define LOG_FLAGS \
	{"--follow", "-f", NULL, "print new output until the jobs have ended"}, \
	{"--tail", "-n", "N", "start with the last N lines of each stream of each task's newest attempt"}, \
	{"--since", NULL, "TIME", "only lines from this time on: 2h ago, or \"2026-03-01 14:30\" in UTC"}, \
	{"--until", NULL, "TIME", "only lines up to this time"}, \
	{"--grep", NULL, "TEXT", "only lines that contain this text"}, \
	{"--ignore-case", "-i", NULL, "ignore the case of ASCII letters in --grep"}
/* clang-format on */

struct log_view {
	bool with_time;
	/* Gets each line, which it may change, and NULL after each round. Returns where to print it, or NULL. Optional. */
	FILE *(*take)(void *context, struct log_line *line);
	void *context;
	bool pads;           /* as Compose does, before the bar */
	const bool *is_over; /* once it is true, the end of a round ends the output. Optional. */
};

/* Returns an exit code. */
int print_logs(struct context *context, const struct log_query *query, struct log_view view);
/* The same for a command that has LOG_FLAGS, and names as its values. `project` may be NULL. */
int print_chosen_logs(struct context *context, const struct arguments *arguments, const char *project,
                      struct log_view view);

/* logs_personal.c: prints where the output of the job is, if it is a personal job. Returns an exit code. */
struct job_ref;
int print_personal_logs(struct context *context, const struct arguments *arguments, const struct job_ref *job,
                        bool *ret_is_personal);

#endif

/* Merges the output of the tasks of jobs in order of time, for clusterctl and the HTTP API. The catalog says which tasks
 * there are, and each task's node filters its own lines. The merge does no I/O: its caller repeats log_merge_next, and
 * sends the requests that it is given, one at a time.
 *
 * It works in rounds. A round lists the tasks, and merges what each stream had when the round first asked for it. Only a
 * query that follows has more than one. */
#ifndef CLUSTERD_QUERIES_LOG_MERGE_H
#define CLUSTERD_QUERIES_LOG_MERGE_H

#include "base/error.h"
#include "base/json_writer.h"
#include "base/time.h"
#include "proto/wire.pb-c.h"

#define LOG_POLL_MS 250       /* between rounds */
#define LOG_NODE_WAIT_MS 5000 /* for the response to a ReadOutput */

/* The texts must outlive the merge. NULL and 0 mean that a member is not given. */
struct log_query {
	const char *const *names; /* names or ids of jobs; with a project, some of its services */
	size_t name_count;
	const char *project;
	msec since; /* since 1970, inclusive */
	msec until;
	const char *grep;
	bool ignore_case;
	bool follow;   /* until the jobs have ended, or `until` has passed */
	bool has_tail; /* only the last `tail` lines of each stream of each task's newest attempt */
	uint64_t tail;
	bool all_attempts; /* The tail also has the earlier attempts of those tasks. */
	/* For `job logs --all`: only this stream, "stdout" or "stderr", of the newest attempts, one task after the other. */
	const char *by_task;
};

struct log_line {
	uint64_t time_us;
	const char *label; /* the service in a project; otherwise the job */
	const char *job;
	const char *node;
	uint64_t task;
	uint64_t allocation;
	bool standard_error;
	struct slice text;
};

/* Its members are valid until the next call. */
struct log_event {
	enum {
		LOG_EVENT_LINE,
		LOG_EVENT_WARNING, /* `error` says which output is missing */
		LOG_EVENT_ASK,     /* send `request`, and call log_merge_take or log_merge_fail */
		LOG_EVENT_WAIT,    /* for LOG_POLL_MS */
		LOG_EVENT_END,
		LOG_EVENT_FAILED, /* it has ended with `error` */
	} kind;
	struct log_line line;
	const struct error *error;
	Clusterd__Wire__Request request;
	bool complete; /* at the end: every node has responded */
};

struct log_merge;

/* ERR_INVALID: the query contradicts itself, or is too long. */
int log_merge_create(const struct log_query *query, struct log_merge **ret_merge, struct error *error);
void log_merge_destroy(struct log_merge *merge);
void log_merge_next(struct log_merge *merge, msec wall, struct log_event *ret_event);
void log_merge_take(struct log_merge *merge, const Clusterd__Wire__Response *response, struct slice payload);
void log_merge_fail(struct log_merge *merge, int code, const char *text);

/* Appends a line of JSON. */
void log_line_write(struct buffer *out, const struct log_line *line);
/* Finds where the last `*lines` lines of `text` begin, or returns false and leaves in `*lines` how many are missing.
 * `last`: the text is the end of the output, so a final newline begins no line. */
bool log_find_tail(struct slice text, bool last, uint64_t *lines, size_t *ret_at);

#endif

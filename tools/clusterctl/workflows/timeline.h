/* The calls of one workflow instance over time, as `workflow show`, `metrics` and `simulate` present them. */
#ifndef CLUSTERCTL_TIMELINE_H
#define CLUSTERCTL_TIMELINE_H

#include "command.h"

#include "base/arena.h"
#include "base/json_writer.h"

/* An absent text is NULL, and an absent time is 0. */
struct timeline_call {
	uint32_t ref;
	uint32_t attempts;
	const char *process, *kind, *state, *node;
	const char *args, *result, *error; /* only with values */
	const char *reason, *waiting;      /* why it waits: the code and the message */
	msec called_ms;
	msec started_ms; /* of the running or last attempt */
	msec returned_ms;
	bool lacks_room; /* `waiting` has the reasons of the scheduler */
	uint32_t cause;  /* the call whose end led to this one; 0: none */
	bool critical;
	uint64_t source_instance; /* of a reused result; see timeline_add_sources */
	uint32_t source_ref;
};

struct timeline {
	struct arena arena;
	uint64_t id;
	uint32_t version;
	const char *key, *process, *state, *args, *result, *error;
	const char *queue, *phase;
	const char *reason, *waiting; /* why a workflow function waits for a worker */
	msec started_ms, finished_ms, due_ms;
	msec end_ms;                 /* finished_ms, or else the present */
	msec between_ms;             /* waited to be continued, mostly for a worker; set with the critical path */
	struct timeline_call *calls; /* ordered by ref */
	size_t count;
	size_t capacity;
};

/* Runs a query and appends its rows, a JSON array of arrays. Returns an exit code, after printing any error. */
struct timeline_source {
	int (*query)(void *context, const char *sql, struct buffer *rows);
	void *context;
};

/* How much to read of the calls' arguments, results and errors. */
enum timeline_values { VALUES_NONE, VALUES_FOR_TABLE, VALUES_WHOLE };

/* timeline.c. The functions that read return an exit code. Call timeline_finish even after a failure. */
struct timeline_source timeline_source_of(struct context *context); /* the cluster */
int timeline_load(struct timeline_source source, uint64_t id, enum timeline_values values,
                  struct timeline *ret_timeline);
/* Sends ExplainInstance. Warns and returns false if that fails. */
bool ask_reasons(struct context *context, uint64_t id, struct reply *ret_reply);
/* Fills in `reason` and `waiting` of an unfinished instance and its calls. */
void timeline_add_reasons(struct context *context, struct timeline *timeline);
int timeline_add_sources(struct context *context, struct timeline *timeline);
/* Marks the chain of calls that determined when the instance ended. */
int timeline_mark_critical_path(struct timeline_source source, struct timeline *timeline);
void timeline_finish(struct timeline *timeline);
struct timeline_call *timeline_find(const struct timeline *timeline, uint64_t ref);
const char *timeline_text(struct timeline *timeline, struct slice json); /* a JSON string's text; else NULL */

msec timeline_call_end(const struct timeline *timeline, const struct timeline_call *call);
/* The time before the last attempt started, including earlier attempts. A sleep or signal only waits. */
msec timeline_wait_ms(const struct timeline *timeline, const struct timeline_call *call);
msec timeline_run_ms(const struct timeline *timeline, const struct timeline_call *call);

/* timeline_print.c */
enum timeline_format { TIMELINE_TABLE, TIMELINE_JSON, TIMELINE_CSV, TIMELINE_HTML };
/* From the options --format and -o. Prints an error and returns false for an unknown format. */
bool timeline_format_of(const struct context *context, const struct arguments *arguments,
                        enum timeline_format *ret_format);
void timeline_print(const struct timeline *timeline, enum timeline_format format);
/* Writes the cell with a call's time bar. */
void timeline_write_bar(struct json_writer *json, const struct timeline *timeline, const struct timeline_call *call);
/* Writes a time, or null for 0. */
void timeline_write_time(struct json_writer *json, const char *key, msec time);
/* Prints rows (a JSON array of arrays) as a table for people. `columns` ends with NULL. */
void print_rows(const char *const *columns, struct slice rows);
#define DURATION_TEXT_SIZE 40
/* "250ms", "1.5s", "2h3m". Returns `text`. */
const char *duration_text(msec duration, char text[DURATION_TEXT_SIZE]);

/* timeline_html.c */
void timeline_print_html(const struct timeline *timeline);

#endif

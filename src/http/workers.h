/* What the files about HTTP workers share: workers.c has their polls, worker_offers.c what they serve, worker_logs.c
 * their logs, and routes_code.c the routes for workflows that are functions. */
#ifndef CLUSTERD_HTTP_WORKERS_H
#define CLUSTERD_HTTP_WORKERS_H

#include "http/internal.h"

#define ATTEMPT_NUMBER_MASK 0xFFFF /* the higher bits of an attempt are the term of the leader */
#define ACTIVATION_REF_BIT 0x80000000u

/* What a worker knows a call by. The receipt lets it continue on another node. */
struct call_name {
	uint64_t instance;
	uint64_t ref;
	uint64_t attempt;
	uint64_t receipt;
};

#define CALL_KEY_SIZE offsetof(struct call_name, receipt)

/* workers.c */
uint64_t worker_id_of(const char *name);

/* worker_poll.c */
/* Returns false if it has responded with an error. */
bool call_name_parse(struct exchange *exchange, struct slice text, struct call_name *ret_name);

/* worker_secrets.c */
/* Returns a result, a log or an activation's answer from a poll, with the secrets of the worker's task masked. */
struct slice worker_report_masked(struct exchange *exchange, struct slice report);

/* worker_endings.c. `list` is the worker's `taken`, `timed_out` or `cancel`, and `response` numbers its next response. */
struct call_ending;
void endings_add(struct call_ending **endings, struct call_name name, struct buffer *list, uint64_t response);
/* For a call that a poll lists. Returns the list to add it to, or NULL if it is unknown or already in that response. */
struct buffer *endings_repeat(struct call_ending *endings, const struct call_name *name, uint64_t response);
void endings_forget_unlisted(struct call_ending **endings);

/* worker_offers.c */
struct worker_offers {
	struct buffer json; /* as the worker last sent them */
	struct arena arena;
	Clusterd__Wire__OfferedProcess **processes;
	size_t count;
	uint64_t definitions;              /* the node's, as of the last review; UINT64_MAX: there was none */
	struct buffer warnings;            /* JSON objects, separated by commas */
	struct buffer pinned;              /* the same, for the signatures that the worker does not know yet */
	char *workflows;                   /* the scope of the worker's token; NULL: it has none */
	char namespace[NAMESPACE_MAX + 1]; /* The names here lack its prefix. */
	msec declare_at;                   /* The worker is not asked to repeat its declaration before this time. */
	bool rules_wait;                   /* Its start rules wait for other workers to leave. */
	bool warn;                         /* the worker does not know these warnings yet */
	bool of_task;                      /* of a worker job: it gets the calls of its build, whatever is registered */
};

/* Replaces the offers with the poll's. Returns false if it has responded with an error. */
bool offers_read(struct exchange *exchange, struct worker_offers *offers);
/* Pins the offers that ask for it. Returns true if there were any. */
bool offers_pin(struct http *http, struct worker_offers *offers);
/* Compares the offers with the definitions, if those have changed. Returns true if that has changed an offer. */
bool offers_review(struct http *http, struct worker_offers *offers);
/* Writes members of a response. */
void offers_write_advice(struct worker_offers *offers, msec now, struct json_writer *json);
void offers_finish(struct worker_offers *offers);

/* worker_logs.c */
struct worker_log {
	char *process; /* NULL: not known */
	void *open;
	uint32_t ref; /* of the open log */
	bool failed;
};

/* The logs of the calls that a worker has ended last. Its polls travel on several connections, so a result can overtake
 * the last lines of its call. */
#define ENDED_LOGS_KEPT 256
struct ended_logs {
	struct call_name calls[ENDED_LOGS_KEPT];
	struct worker_log logs[ENDED_LOGS_KEPT];
	size_t next;
};

/* `ref` is that of a run within an activation, or 0. */
void worker_log_write(struct http *http, struct worker_log *log, const struct call_name *call, uint32_t ref,
                      struct slice text);
/* Logs the traceback of a failed result, and those within the answer to an activation. */
void worker_log_failure(struct http *http, struct worker_log *log, const struct call_name *call, uint32_t ref,
                        struct slice traceback);
void worker_log_answer(struct http *http, struct worker_log *log, const struct call_name *call, struct slice answer);
/* Closes the log and moves it to `ended`. */
void worker_log_end(struct http *http, struct worker_log *log, const struct call_name *call, struct ended_logs *ended);
/* As worker_log_write, for a call that has ended. Does nothing if the call is not in `ended`. */
void ended_logs_write(struct http *http, struct ended_logs *ended, const struct call_name *call, uint32_t ref,
                      struct slice text);
void ended_logs_finish(struct ended_logs *ended);

#endif

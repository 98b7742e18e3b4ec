/* How a command builds a request, sends it, and waits for something to happen. base/json_reader.h reads the responses.
 *
 *	struct reply reply;
 *	int code = ask(context, REQUEST(stop_job, StopJob, .job = id), &reply);
 */
#ifndef CLUSTERCTL_ASK_H
#define CLUSTERCTL_ASK_H

#include "command.h"

#include "base/json_reader.h"

/* A pointer to a request that lives until the end of the enclosing block. The arguments are a member of Request's
 * `body`, the type of that member, and initializers of its fields, or NO_FIELDS. A NULL string is sent as empty. */
#define REQUEST(member, type, ...) REQUEST_WITH(member, (&(Clusterd__Wire__##type){__VA_ARGS__}))
#define NO_FIELDS .base.descriptor = NULL
/* The same for a body that exists. */
#define REQUEST_WITH(member, body) request_complete(&(Clusterd__Wire__Request){.member = (body)}, #member)
#define QUERY(text, values, count) \
	REQUEST(query, Query, .sql = unconst(text), .parameters = unconst(values), .n_parameters = (count))
Clusterd__Wire__Request *request_complete(Clusterd__Wire__Request *request, const char *member); /* for the macros */

/* A reply for the functions of output.h, from the names of columns and a JSON array of rows. It lives like a request. */
#define ROWS(names, count, json)                                                                                   \
	(&(struct reply){                                                                                          \
		.response = &(Clusterd__Wire__Response){.rows = &(Clusterd__Wire__Rows){.columns = unconst(names), \
	                                                                                .n_columns = (count)}},    \
		.payload = (json)})

/* The fields of messages are not const, although sending does not change them. */
static inline void *unconst(const void *pointer)
{
	return (void *)(uintptr_t)pointer;
}

/* Connects if necessary, and sends a request without a payload. Returns 0 and a reply to release, or an exit code after
 * printing the error. `ret_reply` may be NULL, here and below. */
int ask(struct context *context, Clusterd__Wire__Request *request, struct reply *ret_reply);
/* These need a connection, print nothing, and return an ERR_ code with its message in the context. */
int try_ask(struct context *context, Clusterd__Wire__Request *request, struct reply *ret_reply);
int try_ask_within(struct context *context, msec timeout, Clusterd__Wire__Request *request, struct reply *ret_reply);

/* For a command that asks repeatedly until something has happened, or until --timeout has passed:
 *
 *	struct waiting waiting = {.context = context, .interval = 200};
 *	while (code == 0 && !done)
 *		code = wait_more(&waiting, "the rollout continues in the background") ...
 *	waiting_finish(&waiting);
 */
struct waiting {
	struct context *context;
	msec interval;
	uint64_t job; /* if not 0, the user is told from time to time what this job waits for */

	bool begun;
	msec deadline;
	msec explain_at;
	struct buffer explanation;
};
/* Pauses for one interval and returns 0, or prints "timed out; CONSEQUENCE" and returns EXIT_TIME. */
int wait_more(struct waiting *waiting, const char *consequence);
void waiting_finish(struct waiting *waiting); /* needed only with a job */

#endif

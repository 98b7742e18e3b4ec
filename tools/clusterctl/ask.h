/* How a command builds a request, sends it, and waits for something to happen. base/json_reader.h reads the responses.
 *
 *	struct reply reply;
 *	int code = ask(context, REQUEST(stop_job, StopJob, .job = id), &reply);
 */
#ifndef CLUSTERCTL_ASK_H
#define CLUSTERCTL_ASK_H

#include "command.h"

#include "base/json_reader.h"
#include "queries/request_builder.h"

/* A reply for the functions of output.h, from the names of columns and a JSON array of rows. It lives like a request. */
#define ROWS(names, count, json)                                                                                   \
	(&(struct reply){                                                                                          \
		.response = &(Clusterd__Wire__Response){.rows = &(Clusterd__Wire__Rows){.columns = unconst(names), \
	                                                                                .n_columns = (count)}},    \
		.payload = (json)})

/* Connects if necessary, and sends a request without a payload. Returns 0 and a reply to release, or an exit code after
 * printing the error. `ret_reply` may be NULL, here and below. */
int ask(struct context *context, Clusterd__Wire__Request *request, struct reply *ret_reply);
/* These need a connection, print nothing, and return an ERR_ code with its message in the context. */
int try_ask(struct context *context, Clusterd__Wire__Request *request, struct reply *ret_reply);
int try_ask_within(struct context *context, msec timeout, Clusterd__Wire__Request *request, struct reply *ret_reply);

/* As try_ask with a payload. The payload of the response is in the context, until the next call of this function. It is
 * empty after an error, and `ret_json` may be NULL. */
int try_send(struct context *context, Clusterd__Wire__Request *request, struct slice payload, struct slice *ret_json);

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

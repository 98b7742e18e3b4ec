/* How a command builds a request, sends it, and waits for something to happen. base/json_reader.h reads the responses.
 *
 *	struct reply reply;
 *	int code = ask(context, REQUEST(stop_job, StopJob, .job = id), &reply);
 */
#ifndef CLUSTERCTL_ASK_H
#define CLUSTERCTL_ASK_H

#include "command.h"

#include "base/json_reader.h"
#include "queries/operation.h"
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

/* Runs an operation to its end. Like try_ask, it needs a connection and returns an ERR_ code. */
int try_operation(struct context *context, struct client_operation *operation);
/* Ends the transfer that this ContinueVolume request belongs to, because a node has only a few places for transfers and a
 * task may be waiting for the volume. The error in the context stays. */
void cancel_transfer(struct context *context, Clusterd__Wire__Request *request);

/* Fails with ERR_UNSUPPORTED if the request has a field that an older server would ignore. The functions of this file call it.
 * A command calls it too if it sends the request in another way, or does work that a later refusal would waste. */
int check_needs(struct context *context, const Clusterd__Wire__Request *request);

/* As try_ask with a payload. The response is `last_reply` of the context, until the next call. */
int try_send(struct context *context, Clusterd__Wire__Request *request, struct slice payload);
/* As ask and try_ask, for a response whose payload is JSON, and for the first row of a query. The result lasts as long as the
 * command, and is empty after an error or without a row. Polling uses no memory as long as the result stays the same. */
int ask_json(struct context *context, Clusterd__Wire__Request *request, struct slice *ret_json);
int try_json(struct context *context, Clusterd__Wire__Request *request, struct slice *ret_json);
int ask_row(struct context *context, Clusterd__Wire__Request *request, struct slice *ret_row);
int try_row(struct context *context, Clusterd__Wire__Request *request, struct slice *ret_row);
/* A column of a row. NULL is 0, or the empty string. */
#define cell_number(row, column) json_number(json_at(row, column))
#define cell_is(row, column, text) json_is(json_at(row, column), text)
#define cell_text(context, row, column) json_keep(&(context)->arena, json_at(row, column))
/* A number as the parameter of a query. It lives like a request. */
#define DECIMAL(number) write_decimal((char[24]){0}, (uint64_t)(number))
char *write_decimal(char text[24], uint64_t number);

/* --timeout if it was given, and otherwise a limit that suits the request, which may be MSEC_NEVER. */
msec timeout_or(const struct context *context, msec otherwise);
void allow_time(struct context *context, msec otherwise); /* gives that to the following requests */

/* For a command that asks repeatedly until something has happened, or until --timeout has passed:
 *
 *	struct waiting waiting = {.context = context, .interval = 200};
 *	while (code == 0 && !done)
 *		code = wait_more(&waiting, "the rollout continues in the background") ...
 *	waiting_finish(&waiting);
 */
struct waiting {
	struct context *context; /* it need not be connected */
	msec interval;
	msec interval_max; /* if not 0, the interval grows to this as time passes */
	msec limit;        /* applies without --timeout; 0: none */
	uint64_t job;      /* if not 0, the user is told from time to time what this job waits for */

	msec start, explained; /* 0: not yet */
	struct buffer explanation;
};
/* Pauses for one interval and returns 0, or returns EXIT_TIME. It then prints "timed out; CONSEQUENCE" unless that is NULL. */
int wait_more(struct waiting *waiting, const char *consequence);
msec waiting_time(struct waiting *waiting); /* since the first call of any of these */
/* True every OBSTACLE_MS, for a command that says by itself why it waits. */
bool waiting_should_explain(struct waiting *waiting);
void waiting_finish(struct waiting *waiting); /* needed only with a job */

#endif

/* Requests, which are signals with one durable reply; the redelivery of signals; and traceparents. requests.c describes
 * the design. Only the first two functions are for callers outside the state machine. The functions without a
 * `struct error` return the catalog's code. */
#ifndef CLUSTERD_COORDINATOR_STATE_REQUESTS_H
#define CLUSTERD_COORDINATOR_STATE_REQUESTS_H

#include "catalog/tables/requests.h"
#include "coordinator/state/machine.h"
#include "workflow/code/answer.h"

#define OPEN_REQUESTS_MAX 10000 /* of one instance, including signals that may be redelivered */

/* The types of the error of an unanswered request. */
#define NOT_RECEIVED "NotReceived"
#define NO_REPLY "NoReply"

/* Where a signal comes from, if the state machine sends it itself. */
struct signal_source {
	const Log__Entry *start;             /* This start carries the signal. */
	bool began;                          /* That start has created the instance. */
	const struct catalog_request *moved; /* This is the row of a signal that is being redelivered. */
	uint64_t asker;                      /* This instance waits for the reply in its call `asker_ref`. */
	uint32_t asker_ref;
};
#define FROM_CLIENT ((struct signal_source){0})

/* The traceparent of the instance's start, or an empty slice. It is valid while the instance is in memory. */
struct slice running_traceparent(struct machine *machine, struct running *running);
/* Gives a new instance its traceparent, and adds that to the detail of its `start` event. */
struct slice requests_begin(struct machine *machine, struct running *running, struct slice traceparent,
                            struct buffer *detail);
/* Adds the event of a COMMAND_SIGNAL, and its row if it needs one. Sets the answer to the id of a request, or to a refusal.
 * `key` is in the form of signal_key. */
int signal_record(struct machine *machine, struct running *running, const Log__Entry *command,
                  struct signal_source source, struct slice key, struct answer *ret_answer);
/* A wait has taken the signal at `seq`. For a function, writes the members that its outcome gains to `outcome`. Unless
 * the workflow `may_reply` by itself, a request gets the reply null. */
int signal_received(struct machine *machine, struct running *running, uint64_t seq, bool may_reply,
                    struct json_writer *outcome);
/* The same for the signal that the wait of a .flow workflow is about to take from the queue, if there is one. */
int signal_taking(struct machine *machine, const struct call *wait, struct slice key);
int signal_given_back(struct machine *machine, struct running *running, uint64_t seq);

/* Applies the command `reply` of a function. */
int request_reply(struct machine *machine, struct running *running, const struct code_command *command);
/* For a function that restarts: it can no longer reply to what it has received. */
int requests_forget(struct machine *machine, struct running *running);
/* For an instance that is about to finish in `state`, before its last event. */
int requests_end(struct machine *machine, struct running *running, const char *state);
/* Gives a pending request a final state other than REQUEST_REPLIED. */
int request_settle_error(struct machine *machine, struct catalog_request *row, enum request_state state,
                         struct code_error error);

/* redelivery.c */
/* Whether a signal that has asked for no redelivery gets one if its instance completes. */
bool redelivery_is_default(const struct machine *machine, const Log__Entry *signal, struct signal_source source);
/* Appends the `start` of a row. */
void redelivery_describe(struct signal_source source, bool is_default, struct buffer *out);
/* For a row with a `start` whose instance is ending without its signal. Returns 1 if the signal is to be redelivered. Else
 * it returns 0 or an error, and has reported the signal if the instance completes. */
int redelivery_decide(struct machine *machine, const struct catalog_request *row, bool completes);
/* Sends the signal of a row, whose instance has finished without receiving it, to the next instance with its key. */
int redelivery_settle(struct machine *machine, uint64_t id, struct error *error);

#endif

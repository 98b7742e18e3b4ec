/* libclusterd on a libevent loop, for commands: signals, children and timers are awaited beside the cluster. One request after another,
 * each blocking until its answer is there, or until a signal interrupts it. */
#ifndef CLUSTERCTL_CLIENT_H
#define CLUSTERCTL_CLIENT_H

#include "base/buffer.h"
#include "base/error.h"
#include "base/time.h"
#include "client/clusterd.h"
#include "net/loop.h"
#include "proto/wire.pb-c.h"

#include <stdbool.h>

struct client;

#define CLIENT_PATIENCE_MS 30000 /* without a time limit: for no node that serves */

struct client_options {
	const char *address; /* HOST:PORT,HOST:PORT,… or the path of a socket */
	const char *name;
	msec timeout;        /* to connect and for each answer; MSEC_NEVER: none */
	const char *token;   /* shown over TCP; NULL: that of the user's own secret */
	const char *cluster; /* the id of the only cluster to talk to; outlives the client; NULL: any */
	enum clusterd_consistency consistency; /* of what is read, where a request does not say otherwise */
	const char *namespace;                 /* NULL or "": none */
};

/* An answer; released with reply_finish. */
struct reply {
	const Clusterd__Wire__Response *response;
	struct slice payload; /* a NUL that does not count stands behind it */
	struct clusterd_reply *held;
};
void reply_finish(struct reply *reply);

/* ERR_CLOSED: nobody is there (exit code 3); ERR_DENIED: the token is not right, or missing. */
int client_open(const struct client_options *options, struct client **ret_client, struct error *error);
void client_close(struct client *client); /* closes its session; NULL is fine */

/* Sends and waits for the (first) answer, as libclusterd does: again, and to other nodes, until the time is out. An error in the answer
 * is returned as such. Without a time limit it gives up when no node has served for half a minute.
 * 0: release ret_reply, which may be NULL. */
int client_ask(struct client *client, Clusterd__Wire__Request *request, struct slice payload, struct reply *ret_reply,
               struct error *error);
/* client_ask in two halves, so that several requests with one answer each can be in progress. client_collect and client_abandon
 * release what client_send has returned. */
struct sent_request *client_send(struct client *client, Clusterd__Wire__Request *request, struct slice payload);
int client_collect(struct client *client, struct sent_request *take_sent, struct reply *ret_reply, struct error *error);
void client_abandon(struct sent_request *take_sent);
/* The text of an error that client_ask gave, all of it: what is wrong with files may be long. `client` may be NULL. */
const char *client_whole_text(const struct client *client, const struct error *error);
/* The next answer of the last request, whose answers are `more`. */
int client_next(struct client *client, struct reply *ret_reply, struct error *error);
/* Leaves the last request alone: no more answers of it are wanted. */
void client_leave(struct client *client);
/* Whether the nodes now refuse the token, for commands that would otherwise wait for them to come back. */
bool client_is_denied(const struct client *client, struct clusterd_error *ret_error);
void client_set_timeout(struct client *client, msec timeout);
msec client_clock(const struct client *client); /* monotonic */
/* Waits until `*flag` is set by a callback, until `deadline` (MSEC_NEVER: none), or until client_interrupt. true: it is set. */
bool client_await(struct client *client, const bool *flag, msec deadline);
/* Waits until `deadline` or client_interrupt. */
void client_idle(struct client *client, msec deadline);
/* For who prints what comes from callbacks, as long as somebody reads: writes what was printed, waits for more, calls them. false: nobody
 * reads it any more. */
bool client_follow(struct client *client);
/* Somebody may still read stdout. */
bool output_is_read(void);
/* For who asks again and again, and may have nothing to print for long: this process ends well as soon as nobody reads it any more. */
void client_end_with_reader(struct client *client);
/* From within a call of the loop (a signal): until client_go_on nobody waits; client_ask gives ERR_TIMEOUT. */
void client_interrupt(struct client *client);
bool client_interrupted(const struct client *client);
void client_go_on(struct client *client);

/* What is awaited by callbacks. They are called while the loop runs: in client_await, client_idle and client_ask. */
struct loop *client_loop(struct client *client);
struct clusterd_client *client_library(struct client *client);

#endif

/* A client, for the files beside it. */
#ifndef CLUSTERD_CLIENT_CLIENT_H
#define CLUSTERD_CLIENT_CLIENT_H

#include "client/failover.h"
#include "client/request.h"

struct clusterd_client {
	struct link_base base;
	struct link *link;
	struct failover failover;
	struct requests requests;
	Clusterd__Wire__Consistency consistency;
	bool turns;     /* inside of a turn: in a callback, that is */
	bool in_node;   /* it runs on the loop of the node that it asks, so it must never block */
	bool welcomed;  /* or each address has failed; see clusterd_client_connect */
	uint32_t users; /* watches, leases, contenders, workers */
	/* It is a tool for the whole cluster; see NAMESPACE_ALL. */
	bool has_all_namespaces;
	/* If this is set, it sees each change before that is sent. An error that it returns ends the request. */
	int (*check_change)(const struct clusterd_client *client, const Clusterd__Wire__Request *message,
	                    struct error *error);
};

/* Takes the time for what is begun outside of a turn. */
void client_look_at_clock(struct clusterd_client *client);
/* ERR_CONFLICT: from inside a callback nothing may. */
int client_may_block(const struct clusterd_client *client, struct error *error);
/* Turns until `*flag`, or `deadline`: ERR_TIMEOUT; ERR_CONFLICT: from inside a callback. */
int client_turn_until(struct clusterd_client *client, const bool *flag, msec deadline, struct error *error);
/* Turns until `*flag`, `deadline`, or until a signal has come. ERR_CONFLICT. */
int client_turn_for(struct clusterd_client *client, const bool *flag, msec deadline, struct error *error);
/* Copies an error into the caller's; both may be NULL. Returns the code. */
int client_say(struct clusterd_error *error, const struct error *from);
/* Fills in the caller's error, which may be NULL, and returns the code. */
int client_fail(struct clusterd_error *error, int code, const char *format, ...) __attribute__((format(printf, 3, 4)));
/* A deadline from a timeout that counts from now. */
msec client_deadline(const struct clusterd_client *client, msec timeout_ms);
/* The timeout of what is asked now, in a call that asks several things until `deadline`. */
int client_left(msec deadline);

#endif

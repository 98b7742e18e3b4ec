/* Private to process/isolation: the process that connects a sandbox's network with the host's. See network.c. */
#ifndef CLUSTERD_PROCESS_ISOLATION_FORWARDER_H
#define CLUSTERD_PROCESS_ISOLATION_FORWARDER_H

#include "base/time.h"
#include "net/address.h"

#include <sys/queue.h>

/* An address of the sandbox to which the task's ports are forwarded. Clients appear to come from it. It must not be a
 * loopback address, because programs such as PostgreSQL let those in without a password. */
#define FORWARDED_HOST "169.254.78.1"

enum side { HOST, SANDBOX };

/* A socket that takes connections or datagrams on one side. They are passed to `target` on the other. */
struct door {
	enum { DOOR_STREAM, DOOR_DATAGRAM } kind; /* first */
	enum side side;
	int socket;
	struct address address;
	struct address target; /* size 0: the address that the client has connected to */
	bool wanted;
	LIST_ENTRY(door) link;
};

/* ---- relay.c ---- */

/* `monitor` creates the sockets of the sandbox's side. Returns false on failure. */
bool relay_init(int monitor);
int relay_socket(enum side side, int family, int type, int protocol); /* nonblocking; -1 with errno set */
bool relay_open(struct door *door);                                   /* false, with errno set */
/* Relays for `duration`. Returns false as soon as the monitor has ended. */
bool relay_run(msec duration);
/* Relays until no connection is left, for `duration` at most. */
void relay_drain(msec duration);

/* ---- forwarder.c ---- */

struct isolated;
/* Opens the first doors, or fails with isolated_fail. */
void forwarder_open(struct isolated *isolated);
/* Returns when the monitor has ended. */
void forwarder_run(void);

#endif

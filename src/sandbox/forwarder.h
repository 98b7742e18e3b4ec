/* Private to sandbox: the process that connects a sandbox's network with the host's. See network.c. */
#ifndef CLUSTERD_SANDBOX_FORWARDER_H
#define CLUSTERD_SANDBOX_FORWARDER_H

#include "base/time.h"
#include "net/address.h"
#include "sandbox/frames.h"

#include <sys/queue.h>

#define TAP_MTU 65520
#define TAP_MTU_TEXT "65520"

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

/* Another descriptor that the relay's loop watches. Start with it zeroed, apart from `socket` and `ready`. */
struct hook {
	int kind; /* first */
	int socket;
	void (*ready)(struct hook *hook);
	uint32_t events;
};

/* ---- relay.c ---- */

/* `monitor` creates the sockets of the sandbox's side. Returns false on failure. */
bool relay_init(int monitor);
int relay_socket(enum side side, int family, int type, int protocol); /* nonblocking; -1 with errno set */
bool relay_open(struct door *door);                                   /* false, with errno set */
int relay_accept(int listener);                      /* nonblocking; -1 if there is no connection to take */
void relay_hook(struct hook *hook, uint32_t events); /* of epoll; 0: none */
void relay_close(int socket);                        /* no event of it is reported afterwards */
bool relay_has_monitor(void);
/* Handles one event, or waits `until` that time, which may be MSEC_NEVER. Returns false if the monitor has ended. */
bool relay_step(msec until);
/* Relays until no connection is left, for `duration` at most. */
void relay_drain(msec duration);

/* ---- listeners.c ---- */

/* Whether a TCP connection to this IPv4 address would find a listener. `diagnosis` is a NETLINK_SOCK_DIAG socket. */
bool listeners_accept(int diagnosis, const struct address *address);
/* Gets all TCP listeners of the host whenever they or /etc/resolv.conf have changed. */
typedef void listeners_changed(const struct address *listeners, size_t count);
/* Makes the first call. The forwarders that share `directory` share the work. Returns false if the kernel has no list. */
bool listeners_open(const char *directory, listeners_changed *changed);
msec listeners_follow(void); /* returns when it has to be called again, if no event comes first */
void listeners_close(void);

/* ---- uplink.c, slirp.c ---- */

/* The program that connects a sandbox with other machines. */
struct uplink {
	enum { UPLINK_NONE, UPLINK_PASTA, UPLINK_SLIRP } kind;
	const char *program;
};

struct isolated;
/* These fail with isolated_fail. uplink_prepare runs in the sandbox's network, and returns its tap device or -1. */
struct uplink uplink_choose(struct isolated *isolated);
int uplink_prepare(const struct isolated *isolated, struct uplink uplink);
pid_t uplink_start(struct isolated *isolated, struct uplink uplink, pid_t monitor, int take_tap); /* 0: none */
pid_t slirp_start(struct isolated *isolated, const char *program, int take_tap);
/* As fork. The child's output goes to the file `ret_messages`, whose last line uplink_fail reports. */
pid_t uplink_fork(const struct isolated *isolated, int *ret_messages);
_Noreturn void uplink_fail(const struct isolated *isolated, const char *name, int messages);
/* Gives an interface an IPv4 address and a mask, both as ADDRESS:1, and brings it up. Returns false with errno set. */
bool interface_configure(const char *name, const char *address, const char *mask);

/* ---- forwarder.c ---- */

/* Opens the first doors, or fails with isolated_fail. */
void forwarder_open(struct isolated *isolated);
/* Returns when the monitor has ended. */
void forwarder_run(void);

#endif

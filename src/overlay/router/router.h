/* The router is the process that attaches a node's tasks to cluster networks. It owns a network namespace, in which the
 * kernel routes, filters and translates their packets (overlay/rules.h); no packet passes through the process. It also
 * answers their DNS queries and holds their published ports.
 *
 * The daemon starts it when the first map arrives, and gives it each map as a file (overlay/protocol.h). It outlives
 * the daemon, so connections and names keep working during a restart. It cleans up and exits when no task is attached
 * and there is no map, or neither a daemon nor an ingress. If it is killed, its namespace goes with it; the daemon
 * starts another, and the monitors attach their tasks again.
 *
 *   router.c       the event loop: the map, the status, and when to apply
 *   attachments.c  the connections of monitors
 *   resolver.c     DNS; upstream.c passes queries on
 *   probes.c       whether peers can be reached
 *   kernel.c       on a thread, makes the kernel match the map; with host.c, tunnel.c, resets.c and commands.c
 *   trial.c        in the daemon, finds out whether a router would work */
#ifndef CLUSTERD_OVERLAY_ROUTER_ROUTER_H
#define CLUSTERD_OVERLAY_ROUTER_ROUTER_H

#include "base/error.h"
#include "base/time.h"

#define ROUTER_ARGUMENT "--router-1" /* followed by the absolute path of its directory */

/* Call it early in main. If this process is to be a router, it exits once that runs in the background. */
void router_main(int argc, char **argv);

/* The Debian package that has one of the router's programs. */
const char *router_package_of(const char *program);

enum router_finding { ROUTER_UNKNOWN, ROUTER_ABSENT, ROUTER_PRESENT };

struct router_trial {
	struct error obstacle; /* why this process cannot run a router, as the end of a sentence; code 0: it can */
	bool temporary;        /* a program has failed, and might not the next time */
	enum router_finding nftables, veth, wireguard; /* of the kernel */
};

/* Loads a sample of every rule, and creates a link, in a network namespace that it then discards. With `tunnel` it also
 * tries the kernel's WireGuard. Each of up to three programs may take `time_limit`. Any thread may call it. */
void router_try(msec time_limit, bool tunnel, struct router_trial *ret_trial);

#endif

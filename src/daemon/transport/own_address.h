/* Chooses the address that a node advertises when it listens on all interfaces and has no --advertise. */
#ifndef CLUSTERD_DAEMON_TRANSPORT_OWN_ADDRESS_H
#define CLUSTERD_DAEMON_TRANSPORT_OWN_ADDRESS_H

#include "daemon/config.h"
#include "net/address.h"

#include <net/if.h>

/* In the data directory: the last address that came from an option or from the route, or else an empty line. A member that
 * lacks the file joined with release 0.7 or earlier, and takes its first address at each start. */
#define OWN_ADDRESS_FILE "advertised"

/* An address of this machine that is neither loopback nor an IPv6 link-local one. */
struct own_address {
	struct address address;
	char interface[IF_NAMESIZE];
	bool lasting;   /* not a temporary or deprecated IPv6 address, nor a self-assigned IPv4 address */
	bool connected; /* its interface has a carrier */
	bool routed;    /* the source of the route to --join, or of a first server's default route */
	bool on_link;   /* The route of `routed` leads to a link-local address. */
	bool former;    /* the node has been a member with it */
};

const struct own_address *own_address_choose(const struct own_address *all, size_t count); /* NULL if there are none */
/* Looks at the machine, and may wait for a name server. `is_member`: the node has joined a cluster at an earlier start.
 * The result is `routed` if the route has decided. */
bool own_address_find(const struct config *config, bool ipv6, bool is_member, struct own_address *ret_address);
/* For a node that has not joined yet: whether it advertises a fallback, and a start would now find a route from another
 * address. `seeds` are what discovery has found. Waits for a name server only if one of them suggests such a route. */
bool own_address_is_outdated(const struct config *config, const char *advertised, const char *const *seeds,
                             size_t count);

/* The address from which this machine would send to the target. Sends nothing. */
bool own_address_towards(const struct address *target, struct address *ret_source);
bool own_address_is_local(const struct address *address); /* of this machine */

#endif

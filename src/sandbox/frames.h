/* Private to sandbox: the addresses in the network of a sandbox.
 *
 * slirp4netns puts the host at the second address of its network, but tasks know the
 * host by the first, and have the second themselves. The two are therefore exchanged in every frame, in both
 * directions. */
#ifndef CLUSTERD_SANDBOX_FRAMES_H
#define CLUSTERD_SANDBOX_FRAMES_H

#include <stddef.h>
#include <stdint.h>

/* Link-local, so that they hide no address of the host or its network. */
#define NETWORK_RANGE "169.254.77.0/24"
#define NETWORK_GATEWAY "169.254.77.1"
#define NETWORK_OWN_ADDRESS "169.254.77.2"

/* An address of the sandbox to which the task's ports are forwarded. Clients appear to come from it. It must not be a
 * loopback address, because programs such as PostgreSQL let those in without a password. */
#define FORWARDED_HOST "169.254.78.1"

/* Exchanges the two addresses in an Ethernet frame with ARP or IPv4, and corrects its checksums. The frame may be
 * malformed. */
void frame_exchange_addresses(uint8_t *frame, size_t size);

#endif

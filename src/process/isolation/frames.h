/* Private to process/isolation. slirp4netns puts the host at the second address of its network, but tasks know the
 * host by the first, and have the second themselves. The two are therefore exchanged in every frame, in both
 * directions. */
#ifndef CLUSTERD_PROCESS_ISOLATION_FRAMES_H
#define CLUSTERD_PROCESS_ISOLATION_FRAMES_H

#include <stddef.h>
#include <stdint.h>

/* Link-local, so that they hide no address of the host or its network. */
#define NETWORK_RANGE "169.254.77.0/24"
#define NETWORK_GATEWAY "169.254.77.1"
#define NETWORK_OWN_ADDRESS "169.254.77.2"

/* Exchanges the two addresses in an Ethernet frame with ARP or IPv4, and corrects its checksums. The frame may be
 * malformed. */
void frame_exchange_addresses(uint8_t *frame, size_t size);

#endif

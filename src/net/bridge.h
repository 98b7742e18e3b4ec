/* Copies the bytes of two streams to each other until one of them ends. A stream is not read while more than
 * BRIDGE_QUEUE_MAX bytes wait for the other, so a slow receiver slows the sender. */
#ifndef CLUSTERD_NET_BRIDGE_H
#define CLUSTERD_NET_BRIDGE_H

#include "net/stream.h"

#include <sys/queue.h>

#define BRIDGE_QUEUE_MAX (256u << 10)

/* All zero is empty. */
struct bridges {
	LIST_HEAD(, bridge) all;
	uint32_t count;
};

void bridges_add(struct bridges *bridges, struct loop *loop, struct stream *take_one, struct stream *take_other);
void bridges_close(struct bridges *bridges); /* all of them */

#endif

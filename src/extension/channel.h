/* RPC frames, and the ordered channel that carries them to one node. The payload of a FRAME_RPC is a sequence of them:
 *
 *   offset  size
 *        0     1  kind
 *        1     1  flags
 *        2     1  length of the service name
 *        3     1  length of the method name
 *        4     4  value; see enum rpc_kind
 *        8     8  the caller's id of the call
 *       16     8  timestamp
 *       24     8  position: the channel's byte count after this frame; 0 in RPC_ACK and RPC_RESET
 *       32     8  the last position that the sender has received
 *       40     8  size of the data
 *       48        service, method, data
 *
 * Integers are little-endian. */
#ifndef CLUSTERD_EXTENSION_CHANNEL_H
#define CLUSTERD_EXTENSION_CHANNEL_H

#include "base/slice.h"

#include <stdint.h>

#define RPC_HEADER_SIZE 48
#define RPC_WINDOW (512u << 10)   /* unacknowledged bytes of a channel, and also of one direction of a call */
#define RPC_QUEUE_MAX (32u << 20) /* bytes waiting for a channel; beyond it, requests and replies are refused */

struct extensions;

enum rpc_kind {
	RPC_REQUEST = 1, /* value: the timeout in milliseconds */
	RPC_MESSAGE,
	RPC_REPLY,
	RPC_ERROR,  /* value: the negated code; data: the text */
	RPC_CREDIT, /* value: bytes of messages that were consumed */
	RPC_ACK,
	RPC_RESET, /* the sender has dropped its calls; `call` is the last position it had received by then */
	RPC_KIND_END,
};

enum { RPC_FROM_CALLER = 1, RPC_LAST = 2 };

struct rpc_frame {
	enum rpc_kind kind;
	uint8_t flags;
	uint32_t value;
	uint64_t call;
	uint64_t timestamp;
	struct slice service;
	struct slice method;
	struct slice data;
};

/* Sends or queues a frame with a new timestamp, and returns its position. */
uint64_t channel_send(struct extensions *runtime, uint64_t node, const struct rpc_frame *frame);
bool channel_is_full(const struct extensions *runtime, uint64_t node);
/* Hands the small frames of this loop iteration to their connections. */
void channels_send_batches(struct extensions *runtime);
void channels_destroy(struct extensions *runtime);

#endif

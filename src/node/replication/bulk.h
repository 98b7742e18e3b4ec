/* Holds bulk data back in the node that sends it. Nothing overtakes on a connection, so whatever is written to one delays the
 * heartbeats and renewals behind it. Bulk frames are therefore written only within a window (send_window.h), and one that does
 * not fit is sent in pieces.
 *
 * Frames wait in one queue for each kind, and the queues take turns. A small frame is sent at once, unless it belongs behind a
 * waiting frame of its kind: one with the same stream or session. Stream 0 counts as every stream. When the connection
 * breaks, waiting frames are lost like those on it.
 *
 * The payload of FRAME_PIECE is four little-endian 64-bit numbers, and then some bytes of an encoded frame, or none:
 *
 *   position  the count of bulk bytes sent so far, including frames that were sent whole
 *   time      the sender's monotonic clock
 *   queue     enum bulk_queue
 *   offset    of the bytes within their frame
 *
 * The receiver returns the numbers in a FRAME_PIECE_ACK. */
#ifndef CLUSTERD_NODE_REPLICATION_BULK_H
#define CLUSTERD_NODE_REPLICATION_BULK_H

#include "node/node_internal.h"

#define BULK_SMALL_MAX 1024 /* bytes */

enum bulk_queue { BULK_LOG, BULK_REQUESTS, BULK_RESPONSES, BULK_SUPPLY, BULK_CALLS, BULK_QUEUES };

struct bulk_frame {
	int type;
	uint32_t stream;
	uint64_t session; /* of a write; else 0 */
	const ProtobufCMessage *message;
	const struct slice *payload;
	size_t payload_count;
};

typedef void bulk_deliver(struct node *node, uint64_t member, int frame_type, uint32_t stream,
                          const ProtobufCMessage *message, struct slice payload);

/* A member that has not been added gets every frame at once. */
void bulk_add_member(struct node *node, uint64_t member);
void bulk_forget_member(struct node *node, uint64_t member);
void bulk_peer_down(struct node *node, uint64_t member);

void bulk_send(struct node *node, uint64_t member, const struct bulk_frame *frame);
bool bulk_holds(const struct node *node, uint64_t member, enum bulk_queue queue);
/* Drops the waiting frames of this stream; 0: of all. */
void bulk_cancel(struct node *node, uint64_t member, enum bulk_queue queue, uint32_t stream);

/* Calls `deliver` if the piece completes a frame. */
void bulk_take_piece(struct node *node, uint64_t member, struct slice payload, bulk_deliver *deliver);
msec bulk_last_piece(const struct node *node, uint64_t member, enum bulk_queue queue); /* its arrival; 0: none */
void bulk_take_acknowledgement(struct node *node, uint64_t member, struct slice payload);

void bulk_turn(struct node *node, msec now);
msec bulk_deadline(const struct node *node);
void bulk_destroy(struct node *node);

#endif

/* See bulk.h. */
#include "node/replication/internal.h"

#include "base/memory.h"
#include "wire/message.h"

#include <assert.h>

#define PIECES_PER_WINDOW 4
#define PIECE_MAX (256u << 10)
#define HELD_MAX \
	(96u << 20)      /* for one member; more goes to the transport, which closes a connection that is too full */
#define ASK_AGAIN_MS 250 /* acknowledgements use the member's connection, which can break unnoticed */

enum { HEAD_POSITION, HEAD_TIME, HEAD_QUEUE, HEAD_OFFSET, HEAD_NUMBERS };
#define HEAD_SIZE (HEAD_NUMBERS * sizeof(uint64_t))

struct held_frame {
	uint32_t stream;
	uint64_t session;
	struct buffer bytes;
	size_t sent;
	TAILQ_ENTRY(held_frame) link;
};

struct bulk_peer {
	uint64_t member;
	struct send_window window;
	uint64_t sent, asked, acknowledged; /* positions */
	TAILQ_HEAD(, held_frame) queues[BULK_QUEUES];
	size_t held_bytes;
	unsigned turn; /* the queue that has sent the last piece */
	struct buffer incoming[BULK_QUEUES];
	msec last_piece[BULK_QUEUES];
	UT_hash_handle hh;
};

/* BULK_QUEUES: such frames are never held. */
static enum bulk_queue queue_of(int frame_type)
{
	switch (frame_type) {
	case FRAME_RAFT:
		return BULK_LOG;
	case FRAME_FORWARD:
	case FRAME_FORWARD_CANCEL:
		return BULK_REQUESTS;
	case FRAME_FORWARDED:
		return BULK_RESPONSES;
	case FRAME_FETCHED:
		return BULK_SUPPLY;
	case FRAME_SURVEY:
	case FRAME_PLACES:
	case FRAME_ASSIGNMENT:
	case FRAME_ABANDON:
	case FRAME_RESULT:
	case FRAME_RESULT_TAKEN:
	case FRAME_HEARTBEAT:
		return BULK_CALLS;
	default:
		return BULK_QUEUES;
	}
}

/* --- members --- */

static struct bulk_peer *find(const struct node *node, uint64_t member)
{
	struct bulk_peer *peer;
	HASH_FIND(hh, node->replica->bulk_peers, &member, sizeof member, peer);
	return peer;
}

static struct bulk_peer *find_or_add(struct node *node, uint64_t member)
{
	struct bulk_peer *peer = find(node, member);
	if (peer != NULL)
		return peer;
	peer = mem_zero(sizeof *peer);
	peer->member = member;
	send_window_init(&peer->window, node->replica->election_timeout);
	for (unsigned queue = 0; queue < BULK_QUEUES; queue++)
		TAILQ_INIT(&peer->queues[queue]);
	HASH_ADD(hh, node->replica->bulk_peers, member, sizeof peer->member, peer);
	return peer;
}

static void drop(struct bulk_peer *peer, unsigned queue, struct held_frame *held)
{
	TAILQ_REMOVE(&peer->queues[queue], held, link);
	peer->held_bytes -= held->bytes.size;
	buffer_finish(&held->bytes);
	mem_free(held);
}

void bulk_peer_down(struct node *node, uint64_t member)
{
	struct bulk_peer *peer = find(node, member);
	if (peer == NULL)
		return;
	for (unsigned queue = 0; queue < BULK_QUEUES; queue++) {
		while (!TAILQ_EMPTY(&peer->queues[queue]))
			drop(peer, queue, TAILQ_FIRST(&peer->queues[queue]));
	}
	assert(peer->held_bytes == 0);
	peer->acknowledged = peer->asked = peer->sent;
	send_window_init(&peer->window, node->replica->election_timeout);
}

void bulk_add_member(struct node *node, uint64_t member)
{
	find_or_add(node, member);
}

void bulk_forget_member(struct node *node, uint64_t member)
{
	struct bulk_peer *peer = find(node, member);
	if (peer == NULL)
		return;
	bulk_peer_down(node, member);
	for (unsigned queue = 0; queue < BULK_QUEUES; queue++)
		buffer_finish(&peer->incoming[queue]);
	HASH_DELETE(hh, node->replica->bulk_peers, peer);
	mem_free(peer);
}

void bulk_destroy(struct node *node)
{
	while (node->replica->bulk_peers != NULL)
		bulk_forget_member(node, node->replica->bulk_peers->member);
}

/* --- sending --- */

static void send_piece(struct node *node, struct bulk_peer *peer, size_t offset, struct slice bytes, msec now)
{
	peer->sent += bytes.size;
	peer->asked = peer->sent;
	const uint64_t numbers[HEAD_NUMBERS] = {peer->sent, (uint64_t)now, peer->turn, offset};
	char head[HEAD_SIZE];
	for (size_t i = 0; i < HEAD_SIZE; i++)
		head[i] = (char)(numbers[i / 8] >> (i % 8 * 8));
	const struct slice parts[] = {{head, HEAD_SIZE}, bytes};
	node->host->peers.send(node->context, peer->member, FRAME_PIECE, 0, NULL, parts, bytes.size != 0 ? 2 : 1);
}

static void ask_for_acknowledgement(struct node *node, struct bulk_peer *peer, msec now)
{
	send_piece(node, peer, 0, SLICE(""), now);
}

static void send_held(struct node *node, struct bulk_peer *peer, msec now)
{
	uint64_t window = send_window_size(&peer->window, now);
	size_t most = window / PIECES_PER_WINDOW < PIECE_MAX ? window / PIECES_PER_WINDOW : PIECE_MAX;
	while (peer->held_bytes > (peer->sent - peer->acknowledged + most <= window ? 0 : HELD_MAX)) {
		peer->turn = (peer->turn + 1) % BULK_QUEUES;
		struct held_frame *held = TAILQ_FIRST(&peer->queues[peer->turn]);
		if (held == NULL)
			continue;
		size_t left = held->bytes.size - held->sent;
		struct slice bytes = {held->bytes.data + held->sent, left < most ? left : most};
		send_piece(node, peer, held->sent, bytes, now);
		held->sent += bytes.size;
		if (held->sent == held->bytes.size)
			drop(peer, peer->turn, held);
	}
	if (peer->held_bytes == 0)
		return;
	if (peer->asked < peer->sent)
		ask_for_acknowledgement(node, peer, now);
	node->replica->bulk_at = msec_earlier(node->replica->bulk_at, now + ASK_AGAIN_MS);
}

/* A frame that is too large is dropped, as by the transport. */
static void hold(struct bulk_peer *peer, const struct bulk_frame *frame, size_t size)
{
	struct held_frame *held = mem_zero(sizeof *held);
	buffer_reserve(&held->bytes, FRAME_HEADER_SIZE + size);
	TAILQ_INSERT_TAIL(&peer->queues[queue_of(frame->type)], held, link);
	if (message_frame_parts(&held->bytes, (enum frame_type)frame->type, frame->stream, frame->message,
	                        frame->payload, frame->payload_count) != 0) {
		drop(peer, queue_of(frame->type), held);
		return;
	}
	for (size_t i = 0; i < frame->payload_count; i++)
		buffer_append_slice(&held->bytes, frame->payload[i]);
	held->stream = frame->stream;
	held->session = frame->session;
	peer->held_bytes += held->bytes.size;
}

static bool follows_held(const struct bulk_peer *peer, const struct bulk_frame *frame)
{
	const struct held_frame *held;
	TAILQ_FOREACH (held, &peer->queues[queue_of(frame->type)], link) {
		if (frame->stream == 0 || held->stream == 0 || held->stream == frame->stream ||
		    (frame->session != 0 && held->session == frame->session))
			return true;
	}
	return false;
}

static void send_whole(struct node *node, uint64_t member, const struct bulk_frame *frame)
{
	node->host->peers.send(node->context, member, frame->type, frame->stream, frame->message, frame->payload,
	                       frame->payload_count);
}

/* The message of a Raft frame is small, and measuring it would slow down every write. */
static size_t size_of(const struct bulk_frame *frame)
{
	bool counts = frame->message != NULL && frame->type != FRAME_RAFT;
	size_t size = counts ? protobuf_c_message_get_packed_size(frame->message) : 0;
	for (size_t i = 0; i < frame->payload_count; i++)
		size += frame->payload[i].size;
	return size;
}

void bulk_send(struct node *node, uint64_t member, const struct bulk_frame *frame)
{
	struct bulk_peer *peer = find(node, member);
	size_t size = size_of(frame);
	assert(queue_of(frame->type) < BULK_QUEUES);
	if (peer == NULL || (size <= BULK_SMALL_MAX && !follows_held(peer, frame))) {
		send_whole(node, member, frame);
		return;
	}
	msec now = node->host->clock.now(node->context);
	uint64_t window = send_window_size(&peer->window, now);
	if (peer->held_bytes > 0 || peer->sent - peer->acknowledged + size > window) {
		hold(peer, frame, size);
		send_held(node, peer, now);
		return;
	}
	send_whole(node, member, frame);
	peer->sent += size;
	if (peer->sent - peer->asked >= window / 2)
		ask_for_acknowledgement(node, peer, now);
}

void node_respond_to_member(struct node *node, uint64_t member, uint32_t stream,
                            const Clusterd__Wire__Response *response, struct slice payload)
{
	bulk_send(node, member,
	          &(struct bulk_frame){FRAME_FORWARDED, stream, 0, &response->base, &payload, payload.size != 0});
}

bool bulk_holds(const struct node *node, uint64_t member, enum bulk_queue queue)
{
	const struct bulk_peer *peer = find(node, member);
	return peer != NULL && !TAILQ_EMPTY(&peer->queues[queue]);
}

void bulk_cancel(struct node *node, uint64_t member, enum bulk_queue queue, uint32_t stream)
{
	struct bulk_peer *peer = find(node, member);
	struct held_frame *held = peer != NULL ? TAILQ_FIRST(&peer->queues[queue]) : NULL;
	for (struct held_frame *next; held != NULL; held = next) {
		next = TAILQ_NEXT(held, link);
		if (stream == 0 || held->stream == stream)
			drop(peer, queue, held);
	}
}

void bulk_turn(struct node *node, msec now)
{
	if (now < node->replica->bulk_at)
		return;
	node->replica->bulk_at = MSEC_NEVER;
	for (struct bulk_peer *peer = node->replica->bulk_peers; peer != NULL; peer = peer->hh.next) {
		if (peer->held_bytes > 0) {
			ask_for_acknowledgement(node, peer, now);
			node->replica->bulk_at = now + ASK_AGAIN_MS;
		}
	}
}

msec bulk_deadline(const struct node *node)
{
	return node->replica->bulk_at;
}

/* --- receiving --- */

static bool read_head(struct node *node, struct slice payload, uint64_t numbers[HEAD_NUMBERS])
{
	for (size_t i = 0; i < HEAD_SIZE && i < payload.size; i++)
		numbers[i / 8] |= (uint64_t)(unsigned char)payload.data[i] << (i % 8 * 8);
	bool valid = payload.size >= HEAD_SIZE && numbers[HEAD_QUEUE] < BULK_QUEUES;
	node->counts.messages_refused += !valid;
	return valid;
}

void bulk_take_acknowledgement(struct node *node, uint64_t member, struct slice payload)
{
	uint64_t head[HEAD_NUMBERS] = {0};
	struct bulk_peer *peer = find(node, member);
	msec now = node->host->clock.now(node->context);
	/* It may be meant for an earlier connection or process of this node. */
	if (!read_head(node, payload, head) || peer == NULL || head[HEAD_POSITION] <= peer->acknowledged ||
	    head[HEAD_POSITION] > peer->asked || head[HEAD_TIME] > (uint64_t)now)
		return;
	send_window_acknowledged(&peer->window, head[HEAD_POSITION] - peer->acknowledged, now - (msec)head[HEAD_TIME],
	                         peer->held_bytes > 0, now);
	peer->acknowledged = head[HEAD_POSITION];
	send_held(node, peer, now);
}

static void deliver_if_complete(struct node *node, struct bulk_peer *peer, enum bulk_queue queue, bulk_deliver *deliver)
{
	struct buffer bytes = peer->incoming[queue];
	struct arena arena = {0};
	struct error error = {0};
	struct frame frame;
	ProtobufCMessage *message = NULL;
	size_t size;
	int code = frame_parse(buffer_slice(&bytes), &frame, &size, &error);
	if (code == 0)
		return;
	peer->incoming[queue] = BUFFER_EMPTY;
	if (code == 1 && size == bytes.size && queue_of((int)frame.type) == queue &&
	    (message_of_frame(frame.type) == NULL ||
	     message_unpack(message_of_frame(frame.type), frame.message, &arena, &message, &error) == 0))
		deliver(node, peer->member, (int)frame.type, frame.stream, message, frame.payload);
	else
		node->counts.messages_refused++;
	arena_finish(&arena);
	buffer_finish(&bytes);
}

msec bulk_last_piece(const struct node *node, uint64_t member, enum bulk_queue queue)
{
	const struct bulk_peer *peer = find(node, member);
	return peer != NULL ? peer->last_piece[queue] : 0;
}

void bulk_take_piece(struct node *node, uint64_t member, struct slice payload, bulk_deliver *deliver)
{
	uint64_t head[HEAD_NUMBERS] = {0};
	if (!read_head(node, payload, head))
		return;
	node->host->peers.send(node->context, member, FRAME_PIECE_ACK, 0, NULL,
	                       &(struct slice){payload.data, HEAD_SIZE}, 1);
	if (payload.size == HEAD_SIZE)
		return;
	struct bulk_peer *peer = find_or_add(node, member);
	struct buffer *incoming = &peer->incoming[head[HEAD_QUEUE]];
	peer->last_piece[head[HEAD_QUEUE]] = node->host->clock.now(node->context);
	/* The sender has cancelled the last frame, or pieces were lost with a connection. */
	if (head[HEAD_OFFSET] != incoming->size)
		buffer_clear(incoming);
	if (head[HEAD_OFFSET] != incoming->size)
		return;
	buffer_append(incoming, payload.data + HEAD_SIZE, payload.size - HEAD_SIZE);
	deliver_if_complete(node, peer, (enum bulk_queue)head[HEAD_QUEUE], deliver);
}

/* Carries RPC frames over the peer connections, which they share with Raft. To keep a heartbeat from waiting behind
 * them, frames are handed to a connection only while less than RPC_WINDOW bytes are unacknowledged. That bounds what
 * sits in the buffers of both kernels too. The other frames wait here.
 *
 * Acknowledgements are cumulative, so a later one repairs a lost one. Positions start at a random number, which keeps
 * those of an earlier process out of range. Frames to the node itself are delivered by a timer. */
#include "extension/internal.h"

#include <endian.h>

#define ACK_BYTES (RPC_WINDOW / 4)
#define BATCH_FRAME_MAX 4096 /* smaller frames share a FRAME_RPC and its checksum */
#define BATCH_MAX 32768
#define RETRY_MS 50
#define GIVE_UP_MS 5000

struct queued_frame {
	STAILQ_ENTRY(queued_frame) entry;
	size_t size;
	char bytes[];
};

struct channel {
	uint64_t node;
	struct extensions *runtime;
	STAILQ_HEAD(, queued_frame) queue;
	uint64_t first; /* positions of outgoing frames: first <= acked <= sent <= last */
	uint64_t acked;
	uint64_t sent;
	uint64_t last;
	uint64_t received;
	size_t unreported; /* bytes received since the last outgoing frame */
	bool open;
	bool must_reset;
	uint64_t reset_position;
	msec waiting_since; /* for the connection; 0: not waiting */
	struct buffer batch;
	bool batching; /* it is in the runtime's list */
	SLIST_ENTRY(channel) batching_entry;
	struct loop_timer *timer;
	UT_hash_handle hh;
};

static void put_u64(char *to, uint64_t value)
{
	value = htole64(value);
	memcpy(to, &value, sizeof value);
}

static uint64_t get_u64(const char *from)
{
	uint64_t value;
	memcpy(&value, from, sizeof value);
	return le64toh(value);
}

static void write_header(struct channel *channel, const struct rpc_frame *frame, uint64_t position, char *header)
{
	put_u64(header, (uint64_t)frame->kind | (uint64_t)frame->flags << 8 | frame->service.size << 16 |
	                        frame->method.size << 24 | (uint64_t)frame->value << 32);
	put_u64(header + 8, frame->call);
	put_u64(header + 16, clock_stamp(channel->runtime, loop_wall(channel->runtime->loop)));
	put_u64(header + 24, position);
	put_u64(header + 32, 0);
	put_u64(header + 40, frame->data.size);
}

/* Returns the size of the first frame in `bytes`, or 0 if it is invalid. */
static size_t parse(struct slice bytes, struct rpc_frame *ret_frame)
{
	if (bytes.size < RPC_HEADER_SIZE)
		return 0;
	uint64_t head = get_u64(bytes.data);
	uint8_t kind = (uint8_t)head;
	size_t service = (uint8_t)(head >> 16);
	size_t method = (uint8_t)(head >> 24);
	uint64_t size = get_u64(bytes.data + 40);
	size_t rest = bytes.size - RPC_HEADER_SIZE;
	const char *names = bytes.data + RPC_HEADER_SIZE;
	if (kind == 0 || kind >= RPC_KIND_END || service + method > rest || size > rest - service - method)
		return 0;
	*ret_frame = (struct rpc_frame){
		.kind = (enum rpc_kind)kind,
		.flags = (uint8_t)(head >> 8),
		.value = (uint32_t)(head >> 32),
		.call = get_u64(bytes.data + 8),
		.timestamp = get_u64(bytes.data + 16),
		.service = {names, service},
		.method = {names + service, method},
		.data = {names + service + method, (size_t)size},
	};
	return RPC_HEADER_SIZE + service + method + (size_t)size;
}

static struct channel *find(const struct extensions *runtime, uint64_t node)
{
	struct channel *channel;
	HASH_FIND(hh, runtime->channels, &node, sizeof node, channel);
	return channel;
}

static bool is_local(const struct channel *channel)
{
	return channel->node == channel->runtime->node_id;
}

static void clear_queue(struct channel *channel)
{
	struct queued_frame *frame = STAILQ_FIRST(&channel->queue);
	while (frame != NULL) {
		struct queued_frame *next = STAILQ_NEXT(frame, entry);
		mem_free(frame);
		frame = next;
	}
	STAILQ_INIT(&channel->queue);
	buffer_finish(&channel->batch);
	channel->acked = channel->sent = channel->last;
}

static void send_batch(struct channel *channel)
{
	struct extensions *runtime = channel->runtime;
	struct slice bytes = buffer_slice(&channel->batch);
	/* If the connection was replaced since the batch began, extensions_peer_down follows. */
	if (bytes.size != 0 && runtime->handler->connect(runtime->context, channel->node) != 0)
		runtime->handler->send(runtime->context, channel->node, &bytes, 1);
	buffer_clear(&channel->batch);
}

void channels_send_batches(struct extensions *runtime)
{
	struct channel *channel;
	while ((channel = SLIST_FIRST(&runtime->batching)) != NULL) {
		SLIST_REMOVE_HEAD(&runtime->batching, batching_entry);
		channel->batching = false;
		send_batch(channel);
	}
}

/* `header` is where the first part points. */
static void transmit(struct channel *channel, char *header, const struct slice *parts, size_t count)
{
	struct extensions *runtime = channel->runtime;
	put_u64(header + 32, channel->received);
	channel->unreported = 0;
	bool large = parts[count - 1].size > BATCH_FRAME_MAX;
	if (large || channel->batch.size > BATCH_MAX)
		send_batch(channel);
	if (large) {
		runtime->handler->send(runtime->context, channel->node, parts, count);
		return;
	}
	for (size_t i = 0; i < count; i++)
		buffer_append_slice(&channel->batch, parts[i]);
	if (!channel->batching)
		SLIST_INSERT_HEAD(&runtime->batching, channel, batching_entry);
	channel->batching = true;
}

static void send_control(struct channel *channel, enum rpc_kind kind, uint64_t argument)
{
	char header[RPC_HEADER_SIZE];
	write_header(channel, &(struct rpc_frame){.kind = kind, .call = argument}, 0, header);
	transmit(channel, header, &(struct slice){header, sizeof header}, 1);
}

/* Gossip must vouch for the very process, identified by its generation, that answered this connection. */
static bool try_open(struct channel *channel)
{
	struct extensions *runtime = channel->runtime;
	struct gossip_member member;
	uint64_t generation = runtime->handler->connect(runtime->context, channel->node);
	if (channel->open && generation != 0)
		return true;
	channel->open = gossip_find(node_gossip(runtime->node), channel->node, &member) &&
	                member.generation == generation;
	if (!channel->open) {
		if (channel->waiting_since == 0)
			channel->waiting_since = loop_now(runtime->loop);
		loop_timer_set(channel->timer, loop_now(runtime->loop) + RETRY_MS);
		return false;
	}
	channel->waiting_since = 0;
	if (channel->must_reset)
		send_control(channel, RPC_RESET, channel->reset_position);
	channel->must_reset = false;
	return true;
}

static void flush(struct channel *channel)
{
	struct queued_frame *frame;
	if (!try_open(channel))
		return;
	while (channel->sent - channel->acked < RPC_WINDOW && (frame = STAILQ_FIRST(&channel->queue)) != NULL) {
		STAILQ_REMOVE_HEAD(&channel->queue, entry);
		channel->sent += frame->size;
		transmit(channel, frame->bytes, &(struct slice){frame->bytes, frame->size}, 1);
		mem_free(frame);
	}
	if (channel->unreported >= ACK_BYTES)
		send_control(channel, RPC_ACK, 0);
}

static void deliver_locally(struct channel *channel)
{
	struct extensions *runtime = channel->runtime;
	uint64_t end = channel->last < channel->sent + RPC_WINDOW ? channel->last : channel->sent + RPC_WINDOW;
	struct queued_frame *queued;
	while (channel->sent < end && (queued = STAILQ_FIRST(&channel->queue)) != NULL) {
		struct rpc_frame frame;
		STAILQ_REMOVE_HEAD(&channel->queue, entry);
		channel->sent += queued->size;
		runtime->counts.bytes_received += queued->size;
		if (parse((struct slice){queued->bytes, queued->size}, &frame) != 0)
			rpc_receive(runtime, channel->node, &frame);
		mem_free(queued);
	}
	if (!STAILQ_EMPTY(&channel->queue))
		loop_timer_set(channel->timer, loop_now(runtime->loop));
}

static void on_timer(void *context)
{
	struct channel *channel = context;
	if (is_local(channel))
		deliver_locally(channel);
	else if (channel->waiting_since != 0 && loop_now(channel->runtime->loop) - channel->waiting_since > GIVE_UP_MS)
		extensions_peer_down(channel->runtime, channel->node);
	else
		flush(channel);
}

static struct channel *find_or_create(struct extensions *runtime, uint64_t node)
{
	struct channel *channel = find(runtime, node);
	if (channel != NULL)
		return channel;
	channel = mem_zero(sizeof *channel);
	channel->node = node;
	channel->runtime = runtime;
	STAILQ_INIT(&channel->queue);
	channel->first = channel->acked = channel->sent = channel->last = (random_next(&runtime->random) >> 2) + 1;
	channel->timer = loop_timer_create(runtime->loop, on_timer, channel);
	HASH_ADD(hh, runtime->channels, node, sizeof channel->node, channel);
	return channel;
}

static void enqueue(struct channel *channel, const struct slice *parts, size_t count, size_t size)
{
	struct queued_frame *queued = mem_alloc(sizeof *queued + size);
	queued->size = 0;
	for (size_t i = 0; i < count; i++) {
		memcpy(queued->bytes + queued->size, parts[i].data, parts[i].size);
		queued->size += parts[i].size;
	}
	STAILQ_INSERT_TAIL(&channel->queue, queued, entry);
}

uint64_t channel_send(struct extensions *runtime, uint64_t node, const struct rpc_frame *frame)
{
	struct channel *channel = find_or_create(runtime, node);
	char head[RPC_HEADER_SIZE + 2 * CLUSTERD_RPC_NAME_MAX];
	struct slice parts[] = {{head, RPC_HEADER_SIZE + frame->service.size + frame->method.size}, frame->data};
	size_t count = frame->data.size != 0 ? 2 : 1;
	size_t size = parts[0].size + frame->data.size;
	if (frame->kind == RPC_REQUEST) {
		memcpy(head + RPC_HEADER_SIZE, frame->service.data, frame->service.size);
		memcpy(head + RPC_HEADER_SIZE + frame->service.size, frame->method.data, frame->method.size);
	}
	channel->last += size;
	runtime->counts.bytes_sent += size;
	write_header(channel, frame, channel->last, head);
	if (is_local(channel)) {
		enqueue(channel, parts, count, size);
		loop_timer_set(channel->timer, loop_now(runtime->loop));
	} else if (STAILQ_EMPTY(&channel->queue) && try_open(channel) && channel->sent - channel->acked < RPC_WINDOW) {
		channel->sent += size;
		transmit(channel, head, parts, count);
	} else {
		enqueue(channel, parts, count, size);
	}
	return channel->last;
}

bool channel_is_full(const struct extensions *runtime, uint64_t node)
{
	const struct channel *channel = find(runtime, node);
	return channel != NULL && channel->last - channel->sent >= RPC_QUEUE_MAX;
}

static void receive(struct channel *channel, struct slice bytes, struct rpc_frame *frame)
{
	struct extensions *runtime = channel->runtime;
	uint64_t position = get_u64(bytes.data + 24);
	uint64_t acked = get_u64(bytes.data + 32);
	if (acked > channel->acked && acked <= channel->sent)
		channel->acked = acked;
	if (position != 0) {
		channel->received = position;
		channel->unreported += bytes.size;
		runtime->counts.bytes_received += bytes.size;
	}
	if (frame->kind == RPC_RESET && (frame->call < channel->first || frame->call > channel->last))
		frame->call = 0;
	clock_witness(runtime, frame->timestamp, loop_wall(runtime->loop));
	rpc_receive(runtime, channel->node, frame);
}

void extensions_frame(struct extensions *extensions, uint64_t member, struct slice payload)
{
	struct channel *channel = find_or_create(extensions, member);
	struct rpc_frame frame;
	for (size_t size; (size = parse(payload, &frame)) != 0;) {
		receive(channel, (struct slice){payload.data, size}, &frame);
		payload = (struct slice){payload.data + size, payload.size - size};
	}
	if (payload.size != 0) {
		extensions->counts.invalid_frames++;
		rpc_warn(extensions, "ignored an invalid RPC frame from %s", members_name(extensions, member));
	}
	if (!STAILQ_EMPTY(&channel->queue) || channel->unreported >= ACK_BYTES)
		flush(channel);
}

void extensions_peer_up(struct extensions *extensions, uint64_t member)
{
	struct channel *channel = extensions != NULL ? find(extensions, member) : NULL;
	if (channel == NULL)
		return;
	if (channel->sent != channel->acked) /* The previous connection was dropped without notice. */
		extensions_peer_down(extensions, member);
	channel->open = false;
	flush(channel);
}

void extensions_peer_down(struct extensions *extensions, uint64_t member)
{
	struct channel *channel = extensions != NULL ? find(extensions, member) : NULL;
	if (channel == NULL)
		return;
	clear_queue(channel);
	channel->open = false;
	channel->must_reset = true;
	channel->reset_position = channel->received;
	channel->waiting_since = 0;
	loop_timer_set(channel->timer, MSEC_NEVER);
	rpc_connection_lost(extensions, member);
}

void channels_destroy(struct extensions *runtime)
{
	struct channel *channel = runtime->channels;
	HASH_CLEAR(hh, runtime->channels);
	while (channel != NULL) {
		struct channel *next = channel->hh.next;
		clear_queue(channel);
		loop_timer_destroy(channel->timer);
		mem_free(channel);
		channel = next;
	}
}

/* See bridge.h. */
#include "net/bridge.h"

#include "base/memory.h"

#define LINGER_MS 2000 /* for the last bytes of a stream that has ended to reach the other */

struct bridge {
	struct bridges *owner;
	struct stream *streams[2];
	struct loop *loop;
	struct loop_timer *linger; /* NULL until a stream has ended */
	LIST_ENTRY(bridge) entry;
};

static void destroy(void *context)
{
	struct bridge *bridge = context;
	LIST_REMOVE(bridge, entry);
	bridge->owner->count--;
	loop_timer_destroy(bridge->linger);
	stream_destroy(bridge->streams[0]);
	stream_destroy(bridge->streams[1]);
	mem_free(bridge);
}

static struct stream *opposite(const struct bridge *bridge, const struct stream *stream)
{
	return bridge->streams[bridge->streams[0] == stream];
}

static void readable(void *context, struct stream *stream, struct buffer *input)
{
	struct stream *other = opposite(context, stream);
	stream_write(other, input->data, input->size);
	buffer_consume(input, input->size);
	if (stream_queued(other) > BRIDGE_QUEUE_MAX)
		stream_set_reading(stream, false);
}

static void drained(void *context, struct stream *stream)
{
	stream_set_reading(opposite(context, stream), true);
}

static void closed(void *context, struct stream *stream, const char *reason)
{
	struct bridge *bridge = context;
	(void)reason;
	if (bridge->linger != NULL) {
		destroy(bridge);
		return;
	}
	stream_finish(opposite(bridge, stream));
	bridge->linger = loop_timer_create(bridge->loop, destroy, bridge);
	loop_timer_set(bridge->linger, loop_now(bridge->loop) + LINGER_MS);
}

void bridges_add(struct bridges *bridges, struct loop *loop, struct stream *take_one, struct stream *take_other)
{
	static const struct stream_handler handler = {readable, closed, drained};
	struct bridge *bridge = mem_alloc(sizeof *bridge);
	*bridge = (struct bridge){.owner = bridges, .streams = {take_one, take_other}, .loop = loop};
	LIST_INSERT_HEAD(&bridges->all, bridge, entry);
	bridges->count++;
	for (int i = 0; i < 2; i++) {
		stream_set_high_mark(bridge->streams[i], BRIDGE_QUEUE_MAX / 2);
		stream_set_handler(bridge->streams[i], &handler, bridge);
	}
}

void bridges_close(struct bridges *bridges)
{
	struct bridge *next;
	for (struct bridge *bridge = LIST_FIRST(&bridges->all); bridge != NULL; bridge = next) {
		next = LIST_NEXT(bridge, entry);
		destroy(bridge);
	}
}

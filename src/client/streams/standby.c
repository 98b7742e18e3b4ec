/* A subscriber's second connection; see standby.h. */
#include "client/streams/standby.h"

#include <sys/epoll.h>

#define READ_SIZE 4096

static void find_start(struct standby *standby)
{
	struct stream_frame frame;
	struct error error;
	size_t size;
	int got = stream_frame_read(buffer_slice(&standby->input), STREAM_FRAME_MAX, false, &frame, &size, &error);
	channel_watch(standby->channel, got == 0 ? EPOLLIN : 0);
	if (got == 1 && frame.type == (standby->with_state ? STREAM_STATE : STREAM_START)) {
		standby->ready = true;
		if (!standby->with_state)
			standby->from = frame.time;
		standby->on_ready(standby->context);
	} else if (got != 0) {
		standby_close(standby);
	}
}

static void readable(void *context, uint32_t events)
{
	struct standby *standby = context;
	(void)events;
	if (channel_read(standby->channel, &standby->input, READ_SIZE, NULL) < 0)
		standby_close(standby);
	else
		find_start(standby);
}

static void connected(void *context, const struct greeting *greeting, struct channel *take_channel,
                      struct buffer *take_rest, const struct error *error)
{
	struct standby *standby = context;
	standby->visit = NULL;
	if (error != NULL)
		return;
	standby->channel = take_channel;
	standby->input = *take_rest;
	channel_pass(take_channel, readable, standby);
	if (greeting->life == standby->life)
		find_start(standby);
	else
		standby_close(standby);
}

void standby_open(struct standby *standby, struct visitor *visitor, const char *address, struct greeting_config config)
{
	if (standby->visit != NULL || standby->channel != NULL)
		return;
	standby->with_state = !config.no_state;
	standby->from = config.from;
	standby->life = config.life;
	standby->visit = visit_begin(visitor, address, &config, connected, standby);
}

void standby_close(struct standby *standby)
{
	visit_cancel(standby->visit);
	channel_destroy(standby->channel);
	buffer_finish(&standby->input);
	*standby = (struct standby){.on_ready = standby->on_ready, .context = standby->context};
}

struct channel *standby_take(struct standby *standby, struct buffer *ret_input)
{
	struct channel *channel = standby->channel;
	*ret_input = standby->input;
	standby->channel = NULL;
	standby->input = BUFFER_EMPTY;
	standby_close(standby);
	return channel;
}

#include "client/streams/subscriber.h"

#include "base/memory.h"

#include <string.h>
#include <sys/epoll.h>
#include <sys/ioctl.h>

#define READ_SIZE (256u << 10)
#define READ_MORE_SIZE (32u << 10) /* after a read of this size, more is probably waiting */
#define TURN_SIZE (2u << 20)
#define PAUSE_MIN_MS 50
#define PAUSE_MAX_MS 1000
#define OUTAGE_CHECK_MS 500
#define DRAIN_MS 200
#define DRAIN_SIZE (32u << 20) /* more than the socket buffers of both sides hold */

static void intake_ready(void *context, uint32_t events);
static void connect_soon(struct intake *intake);
static void take_input(struct intake *intake);

/* --- connections --------------------------------------------------------------------------------------------------- */

static void hang_up(struct intake *intake)
{
	visit_cancel(intake->visit);
	intake->visit = NULL;
	channel_destroy(intake->channel);
	intake->channel = NULL;
	buffer_finish(&intake->input);
	epochs_start(&intake->epochs, intake->epochs.from); /* the rest of what is held comes no more */
	timers_set(&intake->subscriber->client->base.timers, &intake->timer, MSEC_NEVER);
	timers_set(&intake->subscriber->client->base.timers, &intake->move, MSEC_NEVER);
	timers_set(&intake->subscriber->client->base.timers, &intake->outage, MSEC_NEVER);
	standby_close(&intake->standby);
	intake->current = intake->superseded = intake->interrupted = false;
}

static void check_outage_later(struct intake *intake)
{
	struct link_base *base = &intake->subscriber->client->base;
	timers_set(&base->timers, &intake->outage, base->now + OUTAGE_CHECK_MS);
}

static void use_channel(struct intake *intake, struct channel *take_channel, struct buffer *take_rest)
{
	intake->channel = take_channel;
	intake->input = *take_rest;
	channel_pass(take_channel, intake_ready, intake);
	if (intake->subscriber->finder != NULL) {
		channel_probe_often(take_channel);
		check_outage_later(intake);
	}
	if (!intake->subscriber->paused)
		channel_watch(take_channel, EPOLLIN);
}

/* Returns the first epoch that the subscriber expects, or CLUSTERD_FROM_NOW. */
static uint64_t first_due(const struct intake *intake)
{
	uint64_t from = intake->subscriber->options.from;
	if (intake->started || intake->follows_restart)
		return intake->epochs.from;
	return from == CLUSTERD_FROM_NOW && intake->awaited ? 0 : from;
}

static void update_greeting(struct intake *intake)
{
	const struct clusterd_subscriber *subscriber = intake->subscriber;
	intake->config.from = first_due(intake);
	intake->config.session = subscriber->finder != NULL ? finder_session(subscriber->finder) : 0;
}

static void open_standby(struct intake *intake, uint64_t from, bool with_state)
{
	update_greeting(intake);
	struct greeting_config config = intake->config;
	config.from = from;
	config.no_state = !with_state;
	standby_open(&intake->standby, &intake->visitor, intake->address, config);
}

static bool standby_lacks_state(const struct intake *intake)
{
	return intake->subscriber->options.collection && !intake->config.no_state && !intake->standby.with_state;
}

static void check_outage(void *context)
{
	struct intake *intake = context;
	check_outage_later(intake);
	if (channel_is_silent(intake->channel)) {
		intake->interrupted = true;
	} else if (!intake->interrupted) {
		standby_close(&intake->standby); /* Nobody reads it, so it would block the publisher. */
	} else if (intake->config.subscriber != 0 && intake->current && !intake->superseded &&
	           !intake->subscriber->paused) {
		open_standby(intake, intake->epochs.from, false);
	}
}

static void use_standby(struct intake *intake)
{
	struct buffer input;
	struct channel *channel = standby_take(&intake->standby, &input);
	hang_up(intake);
	use_channel(intake, channel, &input);
	take_input(intake);
}

/* If the standby would leave a gap, the missing epochs may still arrive on the first connection. */
static void standby_ready(void *context)
{
	struct intake *intake = context;
	struct clusterd_subscriber *subscriber = intake->subscriber;
	uint64_t from = intake->standby.from;
	if (!intake->interrupted || intake->superseded || subscriber->paused) {
		standby_close(&intake->standby);
	} else if (from == intake->epochs.from) {
		subscriber_hold(subscriber);
		use_standby(intake);
		subscriber_release(subscriber);
	} else if (standby_lacks_state(intake)) {
		standby_close(&intake->standby);
		open_standby(intake, from, true);
	}
}

/* For when the first connection has ended. After a gap, a collection needs a new state. */
static bool standby_can_continue(const struct intake *intake)
{
	return intake->standby.ready && intake->standby.from >= intake->epochs.from && !intake->superseded &&
	       !standby_lacks_state(intake);
}

/* An ended partition follows a new publisher until the whole subscription has reported its end. */
bool intake_may_reopen(const struct intake *intake)
{
	const struct clusterd_subscriber *subscriber = intake->subscriber;
	return intake->ended && intake->successor != SUCCESSOR_NONE && subscriber->options.wanted != CLUSTERD_STATE &&
	       subscriber->frontier != STREAM_TIME_END && !subscriber->destroyed;
}

static void reopen(struct intake *intake)
{
	intake->ended = false;
	intake->reopened = true;
	epochs_start(&intake->epochs, intake->reached);
	subscriber_look_at_frontier(intake->subscriber, true);
}

static void follow_successor(struct intake *intake)
{
	if (intake_may_reopen(intake) && intake->successor == SUCCESSOR_CERTAIN)
		reopen(intake);
	connect_soon(intake);
}

static void reconnect(struct intake *intake, const struct error *error)
{
	struct clusterd_subscriber *subscriber = intake->subscriber;
	struct clusterd_error public;
	hang_up(intake);
	if (intake->ended && !intake_may_reopen(intake))
		return;
	if (visit_is_final(error->code)) {
		subscriber_fail(subscriber, error);
		return;
	}
	client_say(&public, error);
	connect_soon(intake);
	subscriber_tell(subscriber, (struct clusterd_subscriber_news){
					    .event = CLUSTERD_SUBSCRIBER_LOST, .part = intake->part, .error = &public});
}

static void lost(struct intake *intake, const struct error *error)
{
	if (!intake->ended && !visit_is_final(error->code))
		subscriber_look_around(intake->subscriber);
	reconnect(intake, error);
}

/* --- what was said ------------------------------------------------------------------------------------------------- */

static void missed(struct intake *intake, uint64_t from, uint64_t to)
{
	subscriber_tell(intake->subscriber,
	                (struct clusterd_subscriber_news){
				.event = CLUSTERD_SUBSCRIBER_MISSED, .part = intake->part, .from = from, .to = to});
}

static void show(struct intake *intake, enum stream_frame_type type, uint64_t time, struct slice body)
{
	struct clusterd_subscriber *subscriber = intake->subscriber;
	struct clusterd_message message = {.time = time, .part = intake->part, .state = type == STREAM_STATE};
	struct slice part;
	while (!subscriber->destroyed && stream_parts_next(type, &body, &part, &message.count)) {
		message.data = part.data;
		message.size = part.size;
		subscriber->options.came(subscriber->options.context, &message);
	}
}

static void end(struct intake *intake)
{
	intake->ended = true;
	hang_up(intake);
	subscriber_look_at_frontier(intake->subscriber, false);
	follow_successor(intake);
}

static void take_start(struct intake *intake, uint64_t from)
{
	const struct clusterd_subscriber_options *options = &intake->subscriber->options;
	uint64_t due = first_due(intake);
	bool gap = options->wanted != CLUSTERD_STATE && due != CLUSTERD_FROM_NOW && due < from;
	if (options->state_complete != nullptr && options->collection && options->wanted != CLUSTERD_CHANGES)
		options->state_complete(options->context, intake->part);
	intake->started = intake->current = true;
	intake->pause = 0;
	epochs_start(&intake->epochs, from);
	if (from != STREAM_TIME_END)
		intake->reached = from;
	if (gap && !(options->collection && options->wanted != CLUSTERD_CHANGES))
		missed(intake, due, from);
	if (intake->subscriber->destroyed)
		return;
	subscriber_look_at_frontier(intake->subscriber, false);
	if (intake->subscriber->destroyed || (options->wanted != CLUSTERD_STATE && from != STREAM_TIME_END))
		return;
	epochs_start(&intake->epochs, STREAM_TIME_END);
	end(intake);
}

static void take_frontier(struct intake *intake, uint64_t frontier)
{
	struct clusterd_subscriber *subscriber = intake->subscriber;
	struct epoch *epoch;
	while (!subscriber->destroyed && (epoch = epochs_take(&intake->epochs, frontier)) != NULL) {
		if (epoch->lost)
			missed(intake, epoch->time, epoch->time + 1);
		else
			show(intake, epoch->type, epoch->time, buffer_slice(&epoch->body));
		intake->reached = epoch->time + 1;
		epoch_destroy(epoch);
	}
	if (subscriber->destroyed)
		return;
	if (frontier == STREAM_TIME_END) {
		end(intake);
		return;
	}
	intake->reached = intake->epochs.from;
	subscriber_look_at_frontier(subscriber, false);
}

static int take_state(struct intake *intake, const struct stream_frame *frame, struct error *error)
{
	int code = stream_parts_check(STREAM_STATE, frame->body, error);
	if (code != 0)
		return code;
	intake->current = false;
	if (frame->time == 0)
		subscriber_tell(intake->subscriber, (struct clusterd_subscriber_news){
							    .event = CLUSTERD_SUBSCRIBER_RESET, .part = intake->part});
	show(intake, STREAM_STATE, 0, frame->body);
	return 0;
}

static int take_data(struct intake *intake, const struct stream_frame *frame, struct error *error)
{
	int code = stream_parts_check(frame->type, frame->body, error);
	return code != 0 ? code : epochs_add(&intake->epochs, frame, error);
}

static int take_frame(struct intake *intake, const struct stream_frame *frame, struct error *error)
{
	bool collection = intake->subscriber->options.collection;
	if (frame->type == STREAM_REFUSAL) {
		refusal_read(frame, error);
		return error->code != 0 ? error->code : ERR_CLOSED;
	}
	if (frame->type == STREAM_START) {
		take_start(intake, frame->time);
		return 0;
	}
	if (frame->type == STREAM_STATE && collection)
		return take_state(intake, frame, error);
	if (!intake->started ||
	    (frame->type != STREAM_FRONTIER && frame->type != (collection ? STREAM_CHANGES : STREAM_DATA)))
		return error_set(error, ERR_INVALID, "unexpected frame of type %d", (int)frame->type);
	if (frame->type != STREAM_FRONTIER)
		return take_data(intake, frame, error);
	take_frontier(intake, frame->time);
	return 0;
}

/* What is whole of the input. A call may end the connection, or all of it. */
static void take_input(struct intake *intake)
{
	struct clusterd_subscriber *subscriber = intake->subscriber;
	struct error error = {0};
	size_t taken = 0;
	int got = 1;
	while (got == 1 && !subscriber->destroyed && !subscriber->paused && intake->channel != NULL) {
		struct slice rest = {intake->input.data + taken, intake->input.size - taken};
		struct stream_frame frame;
		size_t size;
		got = stream_frame_read(rest, STREAM_FRAME_MAX, false, &frame, &size, &error);
		if (got != 1)
			break;
		taken += size;
		int code = take_frame(intake, &frame, &error);
		got = code != 0 ? code : 1;
	}
	if (subscriber->destroyed || intake->channel == NULL)
		return;
	if (got < 0)
		lost(intake, &error);
	else
		buffer_consume(&intake->input, taken);
}

static void intake_ready(void *context, uint32_t events)
{
	struct intake *intake = context;
	struct clusterd_subscriber *subscriber = intake->subscriber;
	struct error error;
	ssize_t got = READ_SIZE;
	(void)events;
	subscriber_hold(subscriber);
	for (size_t turn = 0; turn < TURN_SIZE && got >= READ_MORE_SIZE; turn += (size_t)got) {
		if (subscriber->destroyed || subscriber->paused || intake->channel == NULL)
			break;
		got = channel_read(intake->channel, &intake->input, READ_SIZE, &error);
		intake->drained += got > 0 ? (size_t)got : 0;
		if (got > 0 && intake->interrupted) {
			intake->interrupted = false;
			check_outage_later(intake); /* The standby is still of use if this connection is about to end. */
		}
		if (got < 0 && standby_can_continue(intake))
			use_standby(intake);
		else if (got < 0)
			lost(intake, &error);
		else if (got > 0)
			take_input(intake);
	}
	subscriber_release(subscriber);
}

/* --- connecting ---------------------------------------------------------------------------------------------------- */

static void restarted(struct intake *intake)
{
	struct clusterd_subscriber *subscriber = intake->subscriber;
	bool has_position = subscriber->options.life != 0;
	uint64_t incomplete = has_position ? first_due(intake) : intake->epochs.from;
	intake->started = false;
	intake->reached = 0;
	intake->follows_restart = has_position || (subscriber->finder != NULL && !subscriber->options.keeper);
	epochs_start(&intake->epochs, 0);
	subscriber_look_at_frontier(subscriber, true);
	subscriber_tell(subscriber, (struct clusterd_subscriber_news){.event = CLUSTERD_SUBSCRIBER_RESTARTED,
	                                                              .part = intake->part, .from = incomplete,
	                                                              .to = intake->reopened ? CLUSTERD_TIME_END : 0});
}

static void visited(void *context, const struct greeting *greeting, struct channel *take_channel,
                    struct buffer *take_rest, const struct error *error)
{
	struct intake *intake = context;
	struct clusterd_subscriber *subscriber = intake->subscriber;
	intake->visit = NULL;
	subscriber_hold(subscriber);
	if (error != NULL) {
		lost(intake, error);
		subscriber_release(subscriber);
		return;
	}
	use_channel(intake, take_channel, take_rest);
	bool is_new = intake->config.life != 0 && intake->config.life != greeting->life;
	if (is_new && intake_may_reopen(intake))
		reopen(intake);
	intake->successor = SUCCESSOR_NONE;
	if (intake->ended) {
		hang_up(intake);
		subscriber_release(subscriber);
		return;
	}
	if (is_new)
		restarted(intake);
	intake->reopened = false;
	intake->config.life = greeting->life;
	subscriber_tell(subscriber, (struct clusterd_subscriber_news){.event = CLUSTERD_SUBSCRIBER_CONNECTED,
	                                                              .part = intake->part});
	take_input(intake);
	subscriber_release(subscriber);
}

static void time_has_come(void *context)
{
	struct intake *intake = context;
	struct clusterd_subscriber *subscriber = intake->subscriber;
	if (intake->channel != NULL) {
		subscriber_hold(subscriber);
		take_input(intake);
		subscriber_release(subscriber);
		return;
	}
	update_greeting(intake);
	intake->visit = visit_begin(&intake->visitor, intake->address, &intake->config, visited, intake);
}

static void connect_soon(struct intake *intake)
{
	struct link_base *base = &intake->subscriber->client->base;
	if (intake->ended && !(intake_may_reopen(intake) && finder_lists(intake->subscriber->finder, intake->part)))
		return;
	if (intake->address == NULL || intake->visit != NULL || intake->channel != NULL)
		return;
	timers_set(&base->timers, &intake->timer, base->now + intake->pause);
	intake->pause = backoff_next(intake->pause, PAUSE_MIN_MS, PAUSE_MAX_MS);
}

/* A publisher that has finished gives its name back while its last messages are still on their way, so those are read first. */
static void move_when_drained(void *context)
{
	struct intake *intake = context;
	struct clusterd_subscriber *subscriber = intake->subscriber;
	struct link_base *base = &subscriber->client->base;
	struct error why;
	int unread = 0;
	ioctl(intake->channel->descriptor, FIONREAD, &unread);
	if (subscriber->paused || intake->timer.place != 0 || (unread > 0 && intake->drained < DRAIN_SIZE)) {
		timers_set(&base->timers, &intake->move, base->now + DRAIN_MS);
		return;
	}
	error_set(&why, ERR_CLOSED, "%s has a new publisher at %s", intake->topic, intake->address);
	subscriber_hold(subscriber);
	reconnect(intake, &why);
	subscriber_release(subscriber);
}

static void note_publication(struct intake *intake, const char *address)
{
	const struct finder *finder = intake->subscriber->finder;
	uint64_t publication = finder != NULL ? finder_publication(finder, intake->part) : 0;
	if (publication <= intake->publication)
		return;
	intake->publication = publication;
	intake->reopened = false;
	if (intake->address != NULL && intake->successor != SUCCESSOR_CERTAIN)
		intake->successor = strcmp(intake->address, address) != 0 ? SUCCESSOR_CERTAIN : SUCCESSOR_POSSIBLE;
}

void intake_place(struct intake *intake, const char *address, uint64_t allocation)
{
	struct link_base *base = &intake->subscriber->client->base;
	note_publication(intake, address);
	if (!intake->started && intake->subscriber->finder != NULL && intake->address == NULL)
		intake->awaited = finder_has_waited(intake->subscriber->finder);
	if (intake->address == NULL || strcmp(intake->address, address) != 0 ||
	    intake->visitor.allocation != allocation) {
		intake->visitor.allocation = allocation;
		intake->superseded = intake->channel != NULL;
		intake->drained = 0;
		timers_set(&base->timers, &intake->move, intake->superseded ? base->now + DRAIN_MS : MSEC_NEVER);
		mem_free(intake->address);
		intake->address = mem_string(address);
		intake->pause = 0;
		/* Who is on the way to the former address goes to this one. */
		visit_cancel(intake->visit);
		intake->visit = NULL;
	}
	follow_successor(intake);
}

void intake_pause(struct intake *intake, bool pause)
{
	struct link_base *base = &intake->subscriber->client->base;
	if (intake->channel == NULL)
		return;
	channel_watch(intake->channel, pause ? 0 : EPOLLIN);
	timers_set(&base->timers, &intake->timer, pause ? MSEC_NEVER : base->now);
}

/* --- life ---------------------------------------------------------------------------------------------------------- */

void intake_init(struct intake *intake, struct clusterd_subscriber *subscriber, const char *topic, uint32_t part)
{
	const struct clusterd_subscriber_options *options = &subscriber->options;
	*intake = (struct intake){.subscriber = subscriber, .part = part, .topic = mem_string(topic)};
	intake->timer = (struct timer){.call = time_has_come, .context = intake};
	intake->move = (struct timer){.call = move_when_drained, .context = intake};
	intake->outage = (struct timer){.call = check_outage, .context = intake};
	intake->standby = (struct standby){.on_ready = standby_ready, .context = intake};
	intake->visitor = (struct visitor){.client = subscriber->client, .listed = subscriber->finder != NULL};
	epochs_init(&intake->epochs, options->held_max);
	intake->config = (struct greeting_config){
		.topic = intake->topic,
		.kind = options->collection ? CLUSTERD__STREAM__KIND__KIND_COLLECTION
	                                    : CLUSTERD__STREAM__KIND__KIND_STREAM,
		/* Where the cluster was asked, it has compared them. */
		.schema = subscriber->finder == NULL && options->schema != NULL ? options->schema : "",
		.name = subscriber->client->base.name,
		.from_zero = options->from == 0 && options->life == 0,
		.no_state = options->wanted == CLUSTERD_CHANGES,
		.no_changes = options->wanted == CLUSTERD_STATE,
		.life = options->life,
		.subscriber = subscriber->id,
	};
}

void intake_finish(struct intake *intake)
{
	hang_up(intake);
	epochs_finish(&intake->epochs);
	mem_free(intake->topic);
	mem_free(intake->address);
}

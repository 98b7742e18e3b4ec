#include "client/streams/publisher.h"

#include "base/memory.h"
#include "client/streams/first_epoch.h"
#include "client/streams/liveness.h"

#include <inttypes.h>
#include <string.h>
#include <sys/epoll.h>

/* Everything that is said is in the backlog once, and each feed has a cursor in it. How far a feed may fall behind is looked at before
 * something is added: so what waits is bounded whatever a subscriber does. */

#define BATCH_SIZE (64u << 10) /* so much goes out without waiting for more */
#define PARTS_MAX 32           /* of one write */
#define TURN_SIZE (4u << 20)   /* to one feed without looking at others */
#define ACKNOWLEDGED_MS 20     /* no event reports an acknowledgement, so it is polled at least this often */

/* --- telling ------------------------------------------------------------------------------------------------------- */

static void publisher_free(struct clusterd_publisher *publisher)
{
	mem_free(publisher);
}

/* false: it was destroyed. */
static bool tell_of(struct clusterd_publisher *publisher, bool ready, bool listed, const struct error *error)
{
	struct clusterd_error public = {0};
	struct clusterd_publisher_news news = {publisher->subscriber_count, ready, listed, error != NULL ? &public : NULL};
	if (publisher->options.told == NULL || publisher->tells)
		return true;
	client_say(&public, error);
	publisher->tells = true;
	publisher->options.told(publisher->options.context, &news);
	publisher->tells = false;
	if (!publisher->destroyed)
		return true;
	publisher_free(publisher);
	return false;
}

static bool tell(struct clusterd_publisher *publisher, bool ready)
{
	return tell_of(publisher, ready, false, NULL);
}

/* --- feeds --------------------------------------------------------------------------------------------------------- */

static void send_soon(struct clusterd_publisher *publisher)
{
	struct link_base *base = &publisher->client->base;
	publisher->drained = false;
	if (publisher->timer.place == 0)
		timers_set(&base->timers, &publisher->timer, base->now);
}

static void listed(void *context, const struct error *error)
{
	struct clusterd_publisher *publisher = context;
	const uint64_t *subscribers;
	if (error == NULL) {
		size_t count = listing_subscribers(publisher->listing, &subscribers);
		audience_name(&publisher->audience, subscribers, count);
	}
	send_soon(publisher);
	tell_of(publisher, false, error == NULL, error);
}

static void give_up_audience(void *context)
{
	struct clusterd_publisher *publisher = context;
	publisher->absent = publisher->audience.count;
	audience_finish(&publisher->audience);
	send_soon(publisher);
}

static bool expects_audience(const struct clusterd_publisher *publisher)
{
	const struct audience *audience = &publisher->audience;
	return audience->backlog != NULL && (audience->named || publisher->listing != NULL);
}

static void limit_wait_for_audience(struct clusterd_publisher *publisher)
{
	struct link_base *base = &publisher->client->base;
	if (expects_audience(publisher) && publisher->audience.named && publisher->audience_timer.place == 0)
		timers_set(&base->timers, &publisher->audience_timer, timers_now() + AUDIENCE_WAIT_MS);
}

static bool shares_subscriber(const struct feed *feed)
{
	const struct feed *other;
	TAILQ_FOREACH (other, &feed->publisher->feeds, entry) {
		if (other != feed && feed->subscriber != 0 && other->subscriber == feed->subscriber)
			return true;
	}
	return false;
}

static void feed_end(struct feed *feed)
{
	struct clusterd_publisher *publisher = feed->publisher;
	send_soon(publisher); /* and tell how many there are */
	if (channel_is_silent(feed->channel))
		publisher->unreachable++;
	backlog_leave(&publisher->backlog, &feed->cursor);
	liveness_destroy(feed->liveness);
	channel_destroy(feed->channel);
	TAILQ_REMOVE(&publisher->feeds, feed, entry);
	publisher->feed_count--;
	if (!shares_subscriber(feed))
		publisher->subscriber_count--;
	publisher->room = 0;
	mem_free(feed);
}

static bool has_all_it_wants(const struct feed *feed)
{
	return feed->no_changes && !feed->held && feed->cursor.state == NULL && feed->cursor.note_at == feed->cursor.note_end;
}

static bool feed_has_more(const struct feed *feed)
{
	return (!feed->held && backlog_has_more(&feed->publisher->backlog, &feed->cursor)) || channel_has_output(feed->channel);
}

/* false: it has ended. */
static bool feed_write(struct feed *feed)
{
	struct clusterd_publisher *publisher = feed->publisher;
	struct backlog *backlog = &publisher->backlog;
	struct iovec parts[PARTS_MAX];
	for (size_t sent = 0; sent < TURN_SIZE;) {
		size_t count = feed->held || has_all_it_wants(feed) ? 0 : backlog_parts(&feed->cursor, parts, PARTS_MAX);
		if (count == 0 && !channel_has_output(feed->channel))
			break;
		ssize_t written = channel_write(feed->channel, parts, count, NULL);
		if (written < 0) {
			feed_end(feed);
			return false;
		}
		if (written != 0)
			backlog_got(backlog, &feed->cursor, (size_t)written);
		sent += (size_t)written;
		feed->waits = (written == 0 && count != 0) || channel_has_output(feed->channel);
		if (feed->waits)
			break;
		if (has_all_it_wants(feed)) {
			feed_end(feed);
			return false;
		}
	}
	channel_watch(feed->channel, feed_has_more(feed) ? EPOLLIN | EPOLLOUT : EPOLLIN);
	return true;
}

/* The frontier that was said and is not in the backlog yet: it waits for room, since nothing else bounds how often it moves. */
static void catch_up(struct clusterd_publisher *publisher)
{
	if (publisher->frontier == publisher->backlog.frontier)
		return;
	backlog_advance(&publisher->backlog, publisher->frontier);
	publisher->room -= publisher->room < STREAM_HEADER_SIZE ? publisher->room : STREAM_HEADER_SIZE;
	send_soon(publisher);
}

/* How the feeds are, after something has changed: who waits for that, is told. */
static void look(struct clusterd_publisher *publisher)
{
	const struct feed *feed;
	if (publisher->subscriber_count != publisher->told_count || publisher->unreachable != publisher->told_unreachable) {
		publisher->told_count = publisher->subscriber_count;
		publisher->told_unreachable = publisher->unreachable;
		if (!tell(publisher, false))
			return;
	}
	if (publisher->frontier != publisher->backlog.frontier && publisher_has_room(publisher, 1))
		catch_up(publisher);
	publisher->drained = publisher->frontier == publisher->backlog.frontier &&
	                     backlog_unsealed(&publisher->backlog) == 0 && !expects_audience(publisher);
	TAILQ_FOREACH (feed, &publisher->feeds, entry)
		publisher->drained = publisher->drained && !feed_has_more(feed);
	if (!publisher->blocked || !publisher_has_room(publisher, 1))
		return;
	publisher->blocked = false;
	publisher->can_send = true;
	tell(publisher, true);
}

static void feed_ready(void *context, uint32_t events)
{
	struct feed *feed = context;
	struct clusterd_publisher *publisher = feed->publisher;
	feed->waits = false;
	/* A subscriber says nothing: what comes from it is its end. */
	if (events & (EPOLLIN | EPOLLHUP | EPOLLERR | EPOLLRDHUP))
		feed_end(feed);
	else
		feed_write(feed);
	look(publisher);
}

static int check_guest(const struct clusterd_publisher *publisher, const struct buffer *rest, struct error *error)
{
	if (publisher->feed_count >= publisher->options.subscribers_max)
		return error_set(error, ERR_BUSY, "too many subscribers (limit %u)",
		                 publisher->options.subscribers_max);
	if (rest->size != 0)
		return error_set(error, ERR_INVALID, "unexpected data from a subscriber after the handshake");
	return 0;
}

static int take_guest(void *context, const struct greeting *greeting, struct channel *take_channel,
                      struct buffer *take_rest, struct error *error)
{
	struct clusterd_publisher *publisher = context;
	bool wants_state = publisher->state != NULL && !greeting->no_state;
	struct backlog_state *state = NULL;
	int code = check_guest(publisher, take_rest, error);
	if (code != 0)
		return code;
	if (wants_state && publisher->has_begun && (state = publisher->state(publisher->state_context)) == NULL)
		return error_set(error, ERR_BUSY, "too many subscribers are receiving the state; try again later");
	buffer_finish(take_rest);
	struct feed *feed = mem_zero(sizeof *feed);
	feed->publisher = publisher;
	feed->channel = take_channel;
	feed->subscriber = greeting->subscriber;
	if (publisher->options.drop_unreachable && greeting->session != 0)
		feed->liveness = liveness_create(publisher->client, take_channel, greeting->session);
	channel_pass(take_channel, feed_ready, feed);
	TAILQ_INSERT_TAIL(&publisher->feeds, feed, entry);
	publisher->feed_count++;
	if (!shares_subscriber(feed)) {
		publisher->subscriber_count++;
		publisher->admitted++;
	}
	uint64_t from = publisher->state != NULL ? STREAM_FROM_NOW : greeting->from;
	bool has_waited = expects_audience(publisher) && audience_expects(&publisher->audience, greeting->subscriber);
	if (from == STREAM_FROM_NOW && !wants_state && has_waited)
		from = 0;
	bool resumes = publisher->state == NULL && greeting->resumes;
	feed->held = !publisher->has_begun && (wants_state || resumes);
	feed->from = resumes && publisher->has_begun && from < publisher->first_epoch ? publisher->first_epoch : from;
	feed->no_changes = wants_state && greeting->no_changes;
	backlog_join(&publisher->backlog, &feed->cursor, feed->from);
	audience_arrived(&publisher->audience, greeting->subscriber);
	if (state != NULL) {
		backlog_restart(&publisher->backlog, &feed->cursor, state);
		backlog_state_release(state);
	}
	publisher->room = 0;
	send_soon(publisher);
	feed_write(feed);
	return 0;
}

/* --- sending ------------------------------------------------------------------------------------------------------- */

/* To all that take it. */
static void push(struct clusterd_publisher *publisher)
{
	struct feed *feed;
	struct feed *next;
	backlog_seal(&publisher->backlog);
	for (feed = TAILQ_FIRST(&publisher->feeds); feed != NULL; feed = next) {
		next = TAILQ_NEXT(feed, entry);
		if (!feed->waits)
			feed_write(feed);
	}
}

static void send_what_is_there(void *context)
{
	struct clusterd_publisher *publisher = context;
	push(publisher);
	look(publisher);
}

/* Returns how many bytes of its largest burst the feed has yet to receive. */
static size_t burst_left(const struct feed *feed)
{
	const struct backlog *backlog = &feed->publisher->backlog;
	uint64_t got = backlog_size(backlog) - backlog_unsealed(backlog) - backlog_lag(backlog, &feed->cursor);
	uint64_t from = got > feed->burst_begin ? got : feed->burst_begin;
	return from < feed->burst_end ? (size_t)(feed->burst_end - from) : 0;
}

/* A burst is a large message or epoch that was added at once, from `begin` on. No subscriber can take it that fast, so
 * the largest burst in a feed's queue does not make it slow. The others do, which keeps the queue bounded. A publisher
 * that blocks loses nothing by waiting, so it makes no such allowance. */
static void note_burst(struct clusterd_publisher *publisher, uint64_t begin)
{
	struct feed *feed;
	uint64_t end = backlog_size(&publisher->backlog);
	if (end - begin < BATCH_SIZE || publisher->options.slow == CLUSTERD_SLOW_BLOCK)
		return;
	backlog_seal(&publisher->backlog);
	TAILQ_FOREACH (feed, &publisher->feeds, entry) {
		if (end - begin > burst_left(feed)) {
			feed->burst_begin = begin;
			feed->burst_end = end;
		}
	}
}

/* A feed for which more waits than may: makes room, if that is what is to be done. false: the publisher has to wait for it. */
static bool deal_with(struct feed *feed)
{
	struct clusterd_publisher *publisher = feed->publisher;
	if (publisher->options.slow == CLUSTERD_SLOW_BLOCK)
		return false;
	bool drops = publisher->options.slow == CLUSTERD_SLOW_DROP;
	struct backlog_state *state = drops && publisher->state != NULL ? publisher->state(publisher->state_context)
	                                                                : NULL;
	if (!drops || (publisher->state != NULL && state == NULL)) {
		publisher->disconnected++;
		feed_end(feed);
		return true;
	}
	publisher->dropped++;
	if (state != NULL)
		backlog_restart(&publisher->backlog, &feed->cursor, state);
	else
		backlog_skip(&publisher->backlog, &feed->cursor, publisher->options.queue_size / 2);
	backlog_state_release(state);
	return true;
}

bool publisher_has_room(struct clusterd_publisher *publisher, size_t size)
{
	/* Who was blocked goes on when there is room for more than a little. */
	size_t limit = publisher->blocked ? publisher->options.queue_size / 4 * 3 : publisher->options.queue_size;
	size_t most = 0;
	struct feed *feed;
	struct feed *next;
	if (size <= publisher->room)
		return true;
	/* What is left of it is too little: who asks for less is not to believe that there is some. */
	publisher->room = 0;
	push(publisher);
	if (publisher->audience.backlog != NULL && backlog_size(&publisher->backlog) < limit) {
		most = (size_t)backlog_size(&publisher->backlog);
	} else if (expects_audience(publisher) && publisher->options.slow == CLUSTERD_SLOW_BLOCK) {
		limit_wait_for_audience(publisher);
		return false;
	} else {
		audience_finish(&publisher->audience);
	}
	for (feed = TAILQ_FIRST(&publisher->feeds); feed != NULL; feed = next) {
		size_t lag = backlog_lag(&publisher->backlog, &feed->cursor) - burst_left(feed);
		next = TAILQ_NEXT(feed, entry);
		if (lag >= limit) {
			if (!deal_with(feed))
				return false;
		} else if (lag > most) {
			most = lag;
		}
	}
	publisher->room = limit - most > BATCH_SIZE ? limit - most : BATCH_SIZE;
	return true;
}

int publisher_make_room(struct clusterd_publisher *publisher, size_t size, struct error *error)
{
	if (size <= publisher->room || publisher_has_room(publisher, size))
		return 0;
	publisher->blocked = true;
	publisher->can_send = false;
	if (publisher->start.is_pending)
		return error_set(error, ERR_BUSY, "the queue is full, and the name is not listed yet");
	return error_set(error, ERR_BUSY, "a subscriber is too slow: more than %zu bytes are queued for it",
	                 publisher->options.queue_size);
}

void publisher_put(struct clusterd_publisher *publisher, uint64_t time, struct slice part, int64_t count)
{
	size_t size = part.size + STREAM_ITEM_HEAD + STREAM_HEADER_SIZE;
	catch_up(publisher);
	backlog_add(&publisher->backlog, publisher->type, time, part, count);
	publisher->room -= size < publisher->room ? size : publisher->room;
	if (backlog_unsealed(&publisher->backlog) >= BATCH_SIZE)
		push(publisher);
	send_soon(publisher);
}

int publisher_add(struct clusterd_publisher *publisher, uint64_t time, struct slice part, int64_t count,
                  struct error *error)
{
	if (part.size > STREAM_MESSAGE_MAX)
		return error_set(error, ERR_LIMIT, "the message is too large (limit %u bytes, got %zu)", STREAM_MESSAGE_MAX,
		                 part.size);
	if (time < publisher->frontier || time == STREAM_TIME_END)
		return error_set(error, ERR_INVALID, "epoch %" PRIu64 " is already complete: the frontier is %" PRIu64,
		                 time, publisher->frontier);
	bool is_unchecked = publisher->whole_epochs && publisher->options.slow != CLUSTERD_SLOW_BLOCK;
	int code = is_unchecked ? 0 : publisher_make_room(publisher, part.size + STREAM_ITEM_HEAD + STREAM_HEADER_SIZE, error);
	if (code != 0)
		return code;
	uint64_t begin = backlog_size(&publisher->backlog);
	publisher_put(publisher, time, part, count);
	first_epoch_lower(publisher, time);
	if (backlog_size(&publisher->backlog) >= BATCH_SIZE) /* The held feeds must not fill their queues. */
		first_epoch_begin(publisher);
	if (!publisher->whole_epochs)
		note_burst(publisher, begin);
	return 0;
}

int publisher_advance(struct clusterd_publisher *publisher, uint64_t frontier, struct error *error)
{
	if (frontier < publisher->frontier)
		return error_set(error, ERR_INVALID, "the frontier is already at %" PRIu64 " and cannot move back", publisher->frontier);
	if (publisher->state == NULL && frontier > 0) {
		first_epoch_lower(publisher, frontier);
		first_epoch_begin(publisher);
	}
	publisher->frontier = frontier;
	if (publisher->whole_epochs)
		note_burst(publisher, publisher->epoch_begin);
	if (publisher_has_room(publisher, STREAM_HEADER_SIZE))
		catch_up(publisher);
	else
		publisher->drained = false;
	publisher->epoch_begin = backlog_size(&publisher->backlog);
	return 0;
}

/* --- life ---------------------------------------------------------------------------------------------------------- */

static int check(const struct clusterd_publisher_options *options, struct error *error)
{
	if (options->topic == NULL)
		return error_set(error, ERR_INVALID, "a topic name is required");
	if (options->slow < CLUSTERD_SLOW_BLOCK || options->slow > CLUSTERD_SLOW_DISCONNECT)
		return error_set(error, ERR_INVALID, "invalid slow-subscriber policy %d", options->slow);
	if ((options->flags & ~(uint64_t)CLUSTERD_WHOLE_EPOCHS) != 0)
		return error_set(error, ERR_INVALID, "the publisher option `flags` has an unknown flag");
	if (options->drop_unreachable && options->unlisted)
		return error_set(error, ERR_INVALID, "drop_unreachable cannot be used with unlisted, whose subscribers have no sessions");
	return 0;
}

static int open_door(struct clusterd_publisher *publisher, const struct clusterd_publisher_options *options,
                     struct error *error)
{
	char *topic = options->partitions == 0 ? mem_string(options->topic)
	                                       : mem_format("%s.%u", options->topic, options->partition);
	struct door_options door = {
		.topic = topic,
		.kind = publisher->state != NULL ? CLUSTERD__STREAM__KIND__KIND_COLLECTION
	                                         : CLUSTERD__STREAM__KIND__KIND_STREAM,
		.schema = options->schema != NULL ? options->schema : "",
		.listen = options->listen,
		.advertise = options->advertise,
		.listed = !options->unlisted,
		.allocation = options->allocation,
		.life = publisher->state != NULL ? 0 : options->life, /* A collection always counts from epoch 0. */
		.guest = take_guest,
		.context = publisher,
	};
	int code = door_open(publisher->client, &door, &publisher->door, error);
	mem_free(topic);
	return code;
}

static void list(struct clusterd_publisher *publisher, const struct clusterd_publisher_options *options, int kind)
{
	struct clusterd_publish_options listing = CLUSTERD_PUBLISH_OPTIONS;
	listing.topic = options->topic;
	listing.kind = kind;
	listing.schema = options->schema;
	listing.partitions = options->partitions;
	listing.part = options->partition;
	publisher->listing = listing_create(publisher->client, &listing, publisher->door, options->listen == NULL,
	                                    &publisher->start, listed, publisher);
}

int publisher_create(struct clusterd_client *client, const struct clusterd_publisher_options *options, int kind,
                     publisher_state *state, void *state_context, struct clusterd_publisher **ret_publisher,
                     struct error *error)
{
	struct clusterd_publisher_options known = CLUSTERD_PUBLISHER_OPTIONS;
	memcpy(&known, options, options->size < sizeof known ? options->size : sizeof known);
	int code = check(&known, error);
	if (code != 0)
		return code;
	struct clusterd_publisher *publisher = mem_zero(sizeof *publisher);
	publisher->client = client;
	publisher->options = known;
	publisher->options.queue_size = known.queue_size != 0 ? known.queue_size : PUBLISHER_QUEUE_DEFAULT;
	publisher->options.subscribers_max = known.subscribers_max != 0 ? known.subscribers_max
	                                                                : PUBLISHER_SUBSCRIBERS_DEFAULT;
	publisher->whole_epochs = state != NULL || (known.flags & CLUSTERD_WHOLE_EPOCHS) != 0;
	publisher->has_begun = state == NULL && known.life == 0;
	publisher->first_epoch = publisher->has_begun ? 0 : FIRST_EPOCH_UNKNOWN;
	publisher->state = state;
	publisher->state_context = state_context;
	publisher->type = state != NULL ? STREAM_CHANGES : STREAM_DATA;
	publisher->timer = (struct timer){.call = send_what_is_there, .context = publisher};
	publisher->audience_timer = (struct timer){.call = give_up_audience, .context = publisher};
	publisher->drained = true;
	TAILQ_INIT(&publisher->feeds);
	client_look_at_clock(client);
	code = open_door(publisher, &known, error);
	if (code != 0) {
		mem_free(publisher);
		return code;
	}
	door_refuse_state(publisher->door, kind == CLUSTERD_TOPIC_KEEPER);
	backlog_init(&publisher->backlog, known.kept_size);
	client->users++;
	if (!known.unlisted && kind != CLUSTERD_TOPIC_KEEPER)
		audience_init(&publisher->audience, &publisher->backlog);
	if (!known.unlisted)
		list(publisher, &known, kind);
	*ret_publisher = publisher;
	return 0;
}

int clusterd_publisher_create(struct clusterd_client *client, const struct clusterd_publisher_options *options,
                              struct clusterd_publisher **ret_publisher, struct clusterd_error *error)
{
	struct error failure = {0};
	int code = publisher_create(client, options, CLUSTERD_TOPIC_STREAM, NULL, NULL, ret_publisher, &failure);
	return code == 0 ? 0 : client_say(error, &failure);
}

void clusterd_publisher_destroy(struct clusterd_publisher *publisher)
{
	if (publisher == NULL)
		return;
	listing_destroy(publisher->listing);
	push(publisher);
	while (!TAILQ_EMPTY(&publisher->feeds))
		feed_end(TAILQ_FIRST(&publisher->feeds));
	timers_set(&publisher->client->base.timers, &publisher->timer, MSEC_NEVER);
	timers_set(&publisher->client->base.timers, &publisher->audience_timer, MSEC_NEVER);
	audience_finish(&publisher->audience);
	door_close(publisher->door);
	backlog_finish(&publisher->backlog);
	publisher->client->users--;
	if (publisher->tells)
		publisher->destroyed = true;
	else
		publisher_free(publisher);
}

/* --- for its owner ------------------------------------------------------------------------------------------------- */

const char *clusterd_publisher_address(const struct clusterd_publisher *publisher)
{
	return door_address(publisher->door);
}

const char *clusterd_publisher_warning(const struct clusterd_publisher *publisher)
{
	return listing_warning(publisher->listing);
}

int clusterd_publisher_send(struct clusterd_publisher *publisher, uint64_t time, const void *data, size_t size,
                            struct clusterd_error *error)
{
	struct error failure;
	int code = publisher_add(publisher, time, (struct slice){data, size}, 1, &failure);
	return code == 0 ? 0 : client_say(error, &failure);
}

int clusterd_publisher_advance(struct clusterd_publisher *publisher, uint64_t frontier, struct clusterd_error *error)
{
	struct error failure;
	int code = publisher_advance(publisher, frontier, &failure);
	return code == 0 ? 0 : client_say(error, &failure);
}

int clusterd_publisher_wait(struct clusterd_publisher *publisher, int timeout_ms, struct clusterd_error *error)
{
	struct clusterd_client *client = publisher->client;
	struct error failure;
	client_look_at_clock(client);
	msec deadline = client_deadline(client, timeout_ms);
	if (!publisher_has_room(publisher, 1) && listing_start_wait(client, &publisher->start, deadline, &failure) != 0)
		return client_say(error, &failure);
	publisher->can_send = publisher_has_room(publisher, 1);
	publisher->blocked = !publisher->can_send;
	int code = client_turn_until(client, &publisher->can_send, deadline, &failure);
	if (code == ERR_TIMEOUT)
		error_set(&failure, code, "timed out waiting for a slow subscriber");
	return code == 0 ? 0 : client_say(error, &failure);
}

int clusterd_publisher_flush(struct clusterd_publisher *publisher, int timeout_ms, struct clusterd_error *error)
{
	struct clusterd_client *client = publisher->client;
	struct error failure;
	client_look_at_clock(client);
	msec deadline = client_deadline(client, timeout_ms);
	if (listing_start_wait(client, &publisher->start, deadline, &failure) != 0)
		return client_say(error, &failure);
	send_soon(publisher);
	limit_wait_for_audience(publisher);
	int code = client_turn_until(client, &publisher->drained, deadline, &failure);
	if (code == ERR_TIMEOUT)
		error_set(&failure, code, "timed out waiting for subscribers to receive all messages");
	return code == 0 ? 0 : client_say(error, &failure);
}

static bool is_acknowledged(const struct clusterd_publisher *publisher)
{
	const struct feed *feed;
	TAILQ_FOREACH (feed, &publisher->feeds, entry) {
		if (feed_has_more(feed) || !channel_is_acknowledged(feed->channel))
			return false;
	}
	return true;
}

static int wait_until_acknowledged(struct clusterd_publisher *publisher, msec deadline, struct error *error)
{
	const bool never = false;
	int code = 0;
	for (msec pause = 1; code == 0 && !is_acknowledged(publisher); pause = backoff_next(pause, 0, ACKNOWLEDGED_MS)) {
		msec now = timers_now();
		if (now >= deadline)
			return error_set(error, ERR_TIMEOUT, "timed out waiting for subscribers to receive all messages");
		code = client_turn_for(publisher->client, &never, msec_earlier(deadline, now + pause), error);
	}
	return code;
}

int clusterd_publisher_finish(struct clusterd_publisher *publisher, int timeout_ms, struct clusterd_error *error)
{
	struct error failure;
	uint64_t unreachable = publisher->unreachable;
	client_look_at_clock(publisher->client);
	msec deadline = client_deadline(publisher->client, timeout_ms);
	publisher_advance(publisher, STREAM_TIME_END, &failure);
	int code = clusterd_publisher_flush(publisher, timeout_ms, error);
	if (code != 0 || publisher->options.slow != CLUSTERD_SLOW_BLOCK)
		return code;
	code = wait_until_acknowledged(publisher, deadline, &failure);
	if (code == 0 && publisher->unreachable != unreachable)
		code = error_set(&failure, ERR_IO,
		                 "the last messages may not have reached %" PRIu64 " of the subscribers, whose machines stopped answering",
		                 publisher->unreachable - unreachable);
	return code == 0 ? 0 : client_say(error, &failure);
}

uint64_t clusterd_publisher_unreachable(const struct clusterd_publisher *publisher)
{
	return publisher->unreachable;
}

bool clusterd_publisher_is_replaced(struct clusterd_publisher *publisher, int timeout_ms)
{
	return publisher->listing != NULL && listing_is_replaced(publisher->listing, timeout_ms);
}

int clusterd_publisher_withdraw(struct clusterd_publisher *publisher, int timeout_ms, struct clusterd_error *error)
{
	struct listing *listing = publisher->listing;
	publisher->listing = NULL;
	return listing_withdraw(listing, timeout_ms, error);
}

void clusterd_publisher_figures(const struct clusterd_publisher *publisher, struct clusterd_publisher_figures *figures)
{
	const struct feed *feed;
	struct clusterd_publisher_figures found = {
		.size = figures->size,
		.subscribers = publisher->subscriber_count,
		.memory = publisher->backlog.memory,
		.dropped = publisher->dropped,
		.disconnected = publisher->disconnected,
		.admitted = publisher->admitted,
		.absent = publisher->absent,
	};
	TAILQ_FOREACH (feed, &publisher->feeds, entry) {
		size_t lag = backlog_lag(&publisher->backlog, &feed->cursor);
		found.waits = lag > found.waits ? lag : found.waits;
	}
	memcpy(figures, &found, figures->size < sizeof found ? figures->size : sizeof found);
}

#include "client/streams/subscriber.h"

#include "base/memory.h"
#include "client/streams/door.h"

#include <string.h>

/* --- telling ------------------------------------------------------------------------------------------------------- */

static void subscriber_free(struct clusterd_subscriber *subscriber)
{
	interest_finish(&subscriber->interest);
	finder_destroy(subscriber->finder);
	for (size_t i = 0; i < subscriber->intake_count; i++)
		intake_finish(&subscriber->intakes[i]);
	mem_free(subscriber->intakes);
	mem_free((char *)(uintptr_t)subscriber->options.topic);
	mem_free((char *)(uintptr_t)subscriber->options.schema);
	mem_free(subscriber);
}

void subscriber_hold(struct clusterd_subscriber *subscriber)
{
	subscriber->uses++;
}

void subscriber_release(struct clusterd_subscriber *subscriber)
{
	if (--subscriber->uses == 0 && subscriber->destroyed)
		subscriber_free(subscriber);
}

void subscriber_tell(struct clusterd_subscriber *subscriber, struct clusterd_subscriber_news news)
{
	if (subscriber->options.told != NULL && !subscriber->destroyed && !subscriber->failed)
		subscriber->options.told(subscriber->options.context, &news);
}

void subscriber_fail(struct clusterd_subscriber *subscriber, const struct error *error)
{
	struct clusterd_error public;
	client_say(&public, error);
	interest_finish(&subscriber->interest);
	subscriber_tell(subscriber,
	                (struct clusterd_subscriber_news){.event = CLUSTERD_SUBSCRIBER_FAILED, .error = &public});
	subscriber->failed = true;
}

void subscriber_look_at_frontier(struct clusterd_subscriber *subscriber, bool back)
{
	uint64_t frontier = CLUSTERD_TIME_END;
	for (size_t i = 0; i < subscriber->intake_count; i++) {
		const struct intake *intake = &subscriber->intakes[i];
		uint64_t at = intake->started ? intake->epochs.from : 0;
		frontier = at < frontier ? at : frontier;
	}
	if (frontier == CLUSTERD_TIME_END)
		interest_finish(&subscriber->interest);
	bool moved = frontier > subscriber->frontier;
	if (moved || back)
		subscriber->frontier = frontier;
	if (moved)
		subscriber_tell(subscriber, (struct clusterd_subscriber_news){.event = CLUSTERD_SUBSCRIBER_FRONTIER,
		                                                              .from = frontier});
}

/* --- parts --------------------------------------------------------------------------------------------------------- */

static bool found(void *context, const struct clusterd_topic *topic, uint32_t part)
{
	struct clusterd_subscriber *subscriber = context;
	bool whole = topic->partitions != 0 && strcmp(topic->name, subscriber->options.topic) == 0;
	subscriber->intake_count = whole ? topic->partitions : 1;
	subscriber->intakes = mem_array(subscriber->intake_count, sizeof *subscriber->intakes);
	for (uint32_t i = 0; i < subscriber->intake_count; i++) {
		char *name = whole ? mem_format("%s.%u", topic->name, i) : mem_string(subscriber->options.topic);
		intake_init(&subscriber->intakes[i], subscriber, name, whole ? i : part);
		mem_free(name);
	}
	return true;
}

static bool placed(void *context, uint32_t part, const char *address, uint64_t allocation)
{
	struct clusterd_subscriber *subscriber = context;
	for (size_t i = 0; i < subscriber->intake_count; i++) {
		if (subscriber->intakes[i].part == part)
			intake_place(&subscriber->intakes[i], address, allocation);
	}
	return true;
}

static void not_found(void *context, const struct error *error)
{
	struct clusterd_subscriber *subscriber = context;
	subscriber_hold(subscriber);
	subscriber_fail(subscriber, error);
	subscriber_release(subscriber);
}

static const struct finder_handler finder_handler = {found, placed, not_found};

static void find(struct clusterd_subscriber *subscriber)
{
	const struct clusterd_subscriber_options *options = &subscriber->options;
	struct finder_options wanted = {
		.topic = options->topic,
		.kind = options->keeper       ? CLUSTERD_TOPIC_KEEPER
	                : options->collection ? CLUSTERD_TOPIC_COLLECTION
	                                      : CLUSTERD_TOPIC_STREAM,
		.schema = options->schema,
		.wait = options->wait,
		.notes_absence = !options->keeper,
		.lasting = options->wanted != CLUSTERD_STATE,
	};
	if (!options->keeper && subscriber->id != 0)
		interest_init(&subscriber->interest, subscriber->client, options->topic, subscriber->id);
	subscriber->finder = finder_create(subscriber->client, &wanted, &finder_handler, subscriber);
}

void subscriber_look_around(struct clusterd_subscriber *subscriber)
{
	if (subscriber->finder != NULL)
		finder_turn(subscriber->finder);
}

/* --- life ---------------------------------------------------------------------------------------------------------- */

static int check(const struct clusterd_subscriber_options *options, struct error *error)
{
	if (options->topic == NULL || options->topic[0] == '\0' || options->came == NULL)
		return error_set(error, ERR_INVALID, "a subscriber requires a topic and a message callback");
	if (strlen(options->topic) > GREETING_TOPIC_MAX)
		return error_set(error, ERR_LIMIT, "the topic name is too long (limit %d bytes, got %zu)",
		                 GREETING_TOPIC_MAX, strlen(options->topic));
	if (options->wanted < CLUSTERD_STATE_AND_CHANGES || options->wanted > CLUSTERD_CHANGES)
		return error_set(error, ERR_INVALID, "invalid value %d for the subscriber option `wanted`",
		                 options->wanted);
	if (options->life != 0 && (options->from == CLUSTERD_FROM_NOW || options->collection || options->keeper))
		return error_set(error, ERR_INVALID, "the subscriber option `life` requires `from` and a stream");
	if (options->life == 0 && options->from != 0 && options->from != CLUSTERD_FROM_NOW)
		return error_set(error, ERR_INVALID,
		                 "the subscriber option `from` above 0 requires `life`, because each publisher numbers "
		                 "its own epochs; save clusterd_subscriber_life with the epoch");
	return options->address != NULL ? address_check(options->address, error) : 0;
}

int clusterd_subscriber_create(struct clusterd_client *client, const struct clusterd_subscriber_options *options,
                               struct clusterd_subscriber **ret_subscriber, struct clusterd_error *error)
{
	struct clusterd_subscriber_options known = CLUSTERD_SUBSCRIBER_OPTIONS;
	struct error failure = {0};
	memcpy(&known, options, options->size < sizeof known ? options->size : sizeof known);
	if (check(&known, &failure) != 0)
		return client_say(error, &failure);
	struct clusterd_subscriber *subscriber = mem_zero(sizeof *subscriber);
	subscriber->client = client;
	subscriber->options = known;
	subscriber->options.topic = mem_string(known.topic);
	subscriber->options.schema = mem_string(known.schema);
	subscriber->options.address = NULL;
	subscriber->options.collection = known.collection || known.keeper;
	if (known.held_max == 0)
		subscriber->options.held_max = SUBSCRIBER_HELD_DEFAULT;
	if (channel_draw(&subscriber->id, sizeof subscriber->id, NULL) != 0)
		subscriber->id = 0;
	client_look_at_clock(client);
	client->users++;
	if (known.address != NULL) {
		struct clusterd_topic alone = {.name = subscriber->options.topic};
		found(subscriber, &alone, 0);
		placed(subscriber, 0, known.address, 0);
	} else {
		find(subscriber);
	}
	*ret_subscriber = subscriber;
	return 0;
}

void clusterd_subscriber_destroy(struct clusterd_subscriber *subscriber)
{
	if (subscriber == NULL)
		return;
	subscriber->client->users--;
	subscriber->destroyed = true;
	subscriber_hold(subscriber);
	subscriber_release(subscriber);
}

void clusterd_subscriber_pause(struct clusterd_subscriber *subscriber, bool pause)
{
	if (subscriber->paused == pause)
		return;
	subscriber->paused = pause;
	client_look_at_clock(subscriber->client);
	for (size_t i = 0; i < subscriber->intake_count; i++)
		intake_pause(&subscriber->intakes[i], pause);
}

uint64_t clusterd_subscriber_frontier(const struct clusterd_subscriber *subscriber)
{
	return subscriber->frontier;
}

uint64_t clusterd_subscriber_life(const struct clusterd_subscriber *subscriber, uint32_t part)
{
	size_t index = subscriber->intake_count > 1 ? part : 0;
	bool has_part = index < subscriber->intake_count && subscriber->intakes[index].part == part;
	return has_part ? subscriber->intakes[index].config.life : 0;
}

/* In rising order of importance. */
enum part_state { PART_CURRENT, PART_LOADING, PART_DISCONNECTED, PART_UNLISTED, PART_AWAITED, PART_ABANDONED };

static enum part_state part_state(const struct intake *intake)
{
	const struct finder *finder = intake->subscriber->finder;
	if (intake->ended && !intake_may_reopen(intake))
		return PART_CURRENT;
	bool connected = intake->channel != NULL && !channel_is_silent(intake->channel);
	if (finder == NULL || finder_lists(finder, intake->part)) {
		if (!connected || intake->superseded || intake->interrupted)
			return PART_DISCONNECTED;
		return intake->current ? PART_CURRENT : PART_LOADING;
	}
	if (connected) /* The end of the stream may still be unread. */
		return PART_UNLISTED;
	return intake->address != NULL ? PART_ABANDONED : PART_AWAITED;
}

int clusterd_subscriber_check(const struct clusterd_subscriber *subscriber, struct clusterd_error *error)
{
	struct error why = {0};
	enum part_state worst = PART_CURRENT;
	const char *topic = subscriber->options.topic;
	for (size_t i = 0; i < subscriber->intake_count; i++) {
		enum part_state state = part_state(&subscriber->intakes[i]);
		if (state > worst) {
			worst = state;
			topic = subscriber->intakes[i].topic;
		}
	}
	if (subscriber->intake_count == 0)
		error_set(&why, ERR_CLOSED, "%s has not been found yet", topic);
	else if (worst == PART_LOADING && subscriber->options.collection && subscriber->options.wanted != CLUSTERD_CHANGES)
		error_set(&why, ERR_BUSY, "the publisher of %s is still loading or sending its state", topic);
	else if (worst == PART_LOADING)
		error_set(&why, ERR_CLOSED, "the publisher of %s has not yet said where its epochs begin", topic);
	else if (worst == PART_DISCONNECTED)
		error_set(&why, ERR_CLOSED, "not connected to the publisher of %s", topic);
	else if (worst == PART_UNLISTED)
		error_set(&why, ERR_CLOSED, "the cluster lists no publisher of %s", topic);
	else if (worst == PART_AWAITED)
		error_set(&why, ERR_NOT_FOUND, "the cluster lists no publisher of %s, which has finished or not yet started", topic);
	else if (worst == PART_ABANDONED)
		error_set(&why, ERR_EXPIRED,
		          "the cluster lists no publisher of %s, and the stream's end has not arrived, so messages may be missing", topic);
	return why.code != 0 ? client_say(error, &why) : 0;
}

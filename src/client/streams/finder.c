#include "client/streams/finder.h"

#include "base/memory.h"

#include <string.h>

#define RETRY_MS 200

/* One thing after another: it is waited for until it is there, subscribed to, and watched as long as the subscription lasts. What is asked
 * was always begun after the answer before it, so nothing that happens in between is missed, whichever answer comes first. */

struct finder {
	struct clusterd_client *client;
	char *topic;
	char *whole; /* without a part */
	char *schema;
	uint32_t part;
	bool is_part;
	int kind;
	bool wait;
	bool notes_absence;
	bool was_absent;  /* The first lookup has found nothing. */
	bool placed_once; /* The handler has had the publishers of the first answer. */
	bool wants_session;
	bool found;
	uint64_t subscribed; /* the topic's id */
	uint32_t partitions;
	uint64_t *listed; /* the publication of each part, or 0; NULL until it is found */
	char *worker; /* of a keeper: the address in use */
	struct clusterd_reply *servers; /* For a service that is a keeper, this is the last answer. */
	size_t server;                  /* The publication with this index is in use. */
	bool has_tried;                 /* A subscription has been asked for. */
	struct clusterd_session *session;
	struct clusterd_request *request;
	struct clusterd_topic_watch *watch; /* NULL: it is not subscribed to */
	struct timer timer;
	const struct finder_handler *handler;
	void *context;
};

static void fail(struct finder *finder, int code, const char *text)
{
	struct error why = {0};
	error_set(&why, code, "%s", text);
	finder->handler->failed(finder->context, &why);
}

static void try_later(struct finder *finder)
{
	struct link_base *base = &finder->client->base;
	if (finder->request == NULL)
		timers_set(&base->timers, &finder->timer, base->now + RETRY_MS);
}

/* For it to be there; else that it is not is its end. */
static bool waits(const struct finder *finder)
{
	return finder->wait || finder->found;
}

/* --- where its parts are ------------------------------------------------------------------------------------------- */

static void forget_places(struct finder *finder)
{
	if (finder->listed != NULL)
		memset(finder->listed, 0, ((size_t)finder->partitions + 1) * sizeof *finder->listed);
}

uint64_t finder_publication(const struct finder *finder, uint32_t part)
{
	return finder->listed != NULL && part <= finder->partitions ? finder->listed[part] : 0;
}

bool finder_lists(const struct finder *finder, uint32_t part)
{
	return finder_publication(finder, part) != 0;
}

/* The expiry of this client's session says nothing about the publishers, so they count as listed until the cluster denies it. */
static bool lists_any(const struct finder *finder)
{
	for (uint32_t part = 0; part <= finder->partitions; part++) {
		if (finder_lists(finder, part))
			return true;
	}
	return false;
}

/* Returns the index of the worker in use, or the number of publications if the topic does not list it. */
static size_t find_worker(const struct finder *finder, const struct clusterd_reply *reply, const struct clusterd_topic *topic)
{
	for (size_t i = 0; i < topic->publication_count; i++) {
		struct clusterd_publication publication;
		clusterd_reply_publication(reply, i, &publication);
		if (finder->worker != NULL && strcmp(publication.address, finder->worker) == 0)
			return i;
	}
	return topic->publication_count;
}

static bool use_server(struct finder *finder, size_t index)
{
	struct clusterd_topic topic;
	struct clusterd_publication server;
	clusterd_reply_topic(finder->servers, &topic);
	finder->server = index % topic.publication_count;
	clusterd_reply_publication(finder->servers, finder->server, &server);
	finder->listed[0] = server.id;
	mem_free(finder->worker);
	finder->worker = mem_string(server.address);
	return finder->handler->placed(finder->context, 0, server.address, server.allocation);
}

/* A caller stays with its server while that is listed. The node rotates the servers in its answer to a subscription, but not
 * in that to a watch. So the callers of a server that has left use their sessions' ids to spread over the others. */
static bool choose_server(struct finder *finder, struct clusterd_reply *reply, const struct clusterd_topic *topic)
{
	size_t index = find_worker(finder, reply, topic);
	if (index == topic->publication_count)
		index = finder->watch != NULL ? (size_t)finder_session(finder) : 0;
	clusterd_reply_destroy(finder->servers);
	finder->servers = clusterd_reply_hold(reply);
	return use_server(finder, index);
}

void finder_next_server(struct finder *finder)
{
	use_server(finder, finder->server + 1);
}

/* false: the finder may be gone. */
static bool place(struct finder *finder, struct clusterd_reply *reply, const struct clusterd_topic *topic)
{
	bool is_service = finder->kind == CLUSTERD_TOPIC_SERVICE;
	if (!finder->found) {
		finder->found = true;
		finder->partitions = topic->partitions;
		finder->listed = mem_zero(((size_t)finder->partitions + 1) * sizeof *finder->listed);
		if (!is_service && !finder->handler->found(finder->context, topic, finder->part))
			return false;
	} else if (topic->partitions != finder->partitions) {
		struct error why;
		error_set(&why, ERR_CONFLICT, "the topic's number of partitions has changed from %u to %u; subscribe again",
		          finder->partitions, topic->partitions);
		fail(finder, why.code, why.text);
		return false;
	}
	if (is_service && !finder->handler->found(finder->context, topic, finder->part))
		return false;
	if (is_service && topic->kind == CLUSTERD_TOPIC_KEEPER)
		return choose_server(finder, reply, topic);
	forget_places(finder);
	for (size_t i = 0; i < topic->publication_count; i++) {
		struct clusterd_publication publication;
		clusterd_reply_publication(reply, i, &publication);
		if (finder->is_part && publication.part != finder->part)
			continue;
		if (publication.part <= finder->partitions)
			finder->listed[publication.part] = publication.id != 0 ? publication.id : 1; /* $catalog has no id */
		if (finder->kind == CLUSTERD_TOPIC_KEEPER) {
			mem_free(finder->worker);
			finder->worker = mem_string(publication.address);
		}
		if (!finder->handler->placed(finder->context, publication.part, publication.address, publication.allocation))
			return false;
		if (finder->kind == CLUSTERD_TOPIC_KEEPER)
			break; /* the first one is to be used */
	}
	finder->placed_once = true;
	return true;
}

static void begin_anew(struct finder *finder)
{
	clusterd_topic_watch_destroy(finder->watch);
	finder->watch = NULL;
	try_later(finder);
}

static void topic_changed(void *context, struct clusterd_reply *reply, const struct clusterd_error *error)
{
	struct finder *finder = context;
	struct clusterd_topic topic;
	if (error != NULL) {
		fail(finder, error->code, error->text);
		return;
	}
	if (!clusterd_reply_topic(reply, &topic))
		return;
	if (finder->kind == CLUSTERD_TOPIC_KEEPER && find_worker(finder, reply, &topic) < topic.publication_count)
		return;
	if (finder->kind != CLUSTERD_TOPIC_KEEPER && topic.id == finder->subscribed) {
		place(finder, reply, &topic);
		return;
	}
	forget_places(finder);
	begin_anew(finder); /* the subscription went with the topic, or the keeper has lost this worker */
}

/* --- subscribing --------------------------------------------------------------------------------------------------- */

static void subscribed(void *context, struct clusterd_reply *reply, const struct clusterd_error *error)
{
	struct finder *finder = context;
	struct clusterd_topic topic = {0};
	int code = error != NULL ? error->code : clusterd_reply_topic(reply, &topic) ? 0 : CLUSTERD_ERR_NOT_FOUND;
	finder->request = NULL;
	if (code == CLUSTERD_ERR_NOT_FOUND && finder->notes_absence && finder->was_absent && !finder->found) {
		fail(finder, ERR_EXPIRED, "the publisher has left before this subscriber could connect, so all its messages were missed");
		return;
	}
	if (code == CLUSTERD_ERR_NOT_FOUND && !finder->found) { /* Waiting for a topic stores nothing in the cluster. */
		clusterd_session_destroy(finder->session);
		finder->session = NULL;
	}
	if (code == CLUSTERD_ERR_EXPIRED || (code == CLUSTERD_ERR_NOT_FOUND && waits(finder))) {
		try_later(finder);
		return;
	}
	if (code != 0) {
		fail(finder, code, error != NULL ? error->text : "the topic no longer exists");
		return;
	}
	if (finder->kind == CLUSTERD_TOPIC_SERVICE && topic.kind != CLUSTERD_TOPIC_SERVICE && topic.kind != CLUSTERD_TOPIC_KEEPER) {
		struct error why;
		error_set(&why, ERR_CONFLICT, "topic \"%s\" is a %s, not a service", topic.name,
		          topic.kind == CLUSTERD_TOPIC_STREAM ? "stream" : "collection");
		fail(finder, why.code, why.text);
		return;
	}
	finder->subscribed = topic.id;
	if (place(finder, reply, &topic))
		finder->watch = clusterd_topic_watch_create(finder->client, finder->whole, topic_changed, finder);
}

static void session_changed(void *context, uint64_t id, const struct clusterd_error *error)
{
	struct finder *finder = context;
	if (id != 0 && finder->kind == CLUSTERD_TOPIC_KEEPER)
		timers_set(&finder->client->base.timers, &finder->timer, finder->client->base.now);
	if (id != 0)
		return;
	clusterd_request_cancel(finder->request);
	finder->request = NULL;
	clusterd_session_destroy(finder->session);
	finder->session = NULL;
	if (error->code == CLUSTERD_ERR_EXPIRED)
		begin_anew(finder);
	else
		fail(finder, error->code, error->text);
}

static void subscribe(struct finder *finder)
{
	if (finder->session == NULL)
		finder->session = clusterd_session_create(finder->client, 0, session_changed, finder);
	int kind = finder->kind == CLUSTERD_TOPIC_SERVICE ? CLUSTERD_TOPIC_ANY : finder->kind; /* It may be a keeper. */
	finder->has_tried = true;
	finder->request = clusterd_topic_subscribe_begin(finder->session, finder->topic, kind, finder->schema,
	                                                 CLUSTERD_NO_TIMEOUT, subscribed, finder);
}

/* --- looking up ---------------------------------------------------------------------------------------------------- */

/* Which worker of a keeper: each answer has another one first. Nobody subscribes to keepers, since that would be to all of them. */
static void use_worker(struct finder *finder, struct clusterd_reply *reply)
{
	struct clusterd_topic topic = {0};
	if (!clusterd_reply_topic(reply, &topic) || topic.kind != CLUSTERD_TOPIC_KEEPER)
		fail(finder, ERR_CONFLICT, "the topic is not a keeper");
	else if (finder->schema != NULL && strcmp(finder->schema, topic.schema) != 0)
		fail(finder, ERR_TYPE, "the keeper has a different schema");
	else if (place(finder, reply, &topic) && finder->watch == NULL)
		finder->watch = clusterd_topic_watch_create(finder->client, finder->whole, topic_changed, finder);
}

static void looked_up(void *context, struct clusterd_reply *reply, const struct clusterd_error *error)
{
	struct finder *finder = context;
	finder->request = NULL;
	if (error != NULL && error->code == CLUSTERD_ERR_NOT_FOUND)
		forget_places(finder);
	if (error != NULL && error->code == CLUSTERD_ERR_NOT_FOUND && finder->wait && !finder->found && !finder->was_absent) {
		finder->was_absent = true;
		timers_set(&finder->client->base.timers, &finder->timer, finder->client->base.now);
		return;
	}
	if (error != NULL && error->code != CLUSTERD_ERR_TIMEOUT &&
	    (error->code != CLUSTERD_ERR_NOT_FOUND || !waits(finder)))
		fail(finder, error->code, error->text);
	else if (error != NULL)
		try_later(finder);
	else if (finder->kind == CLUSTERD_TOPIC_KEEPER)
		use_worker(finder, reply);
	else
		subscribe(finder);
}

static bool lookup_waits(const struct finder *finder)
{
	if (finder->notes_absence && !finder->found && !finder->was_absent)
		return false;
	return waits(finder) && !lists_any(finder);
}

static void time_has_come(void *context)
{
	struct finder *finder = context;
	if (finder->request != NULL)
		return;
	/* A lookup before the subscription would rotate a keeper twice, and so all callers would get the same one of two servers. */
	bool skips_lookup = finder->kind == CLUSTERD_TOPIC_SERVICE && !finder->has_tried;
	if (finder->wants_session && finder->session == NULL)
		finder->session = clusterd_session_create(finder->client, 0, session_changed, finder);
	else if (finder->kind == CLUSTERD_TOPIC_KEEPER || (waits(finder) && !skips_lookup))
		finder->request = clusterd_topic_lookup_begin(finder->client, finder->topic, lookup_waits(finder),
		                                              CLUSTERD_NO_TIMEOUT, looked_up, finder);
	else
		subscribe(finder);
}

bool finder_has_waited(const struct finder *finder)
{
	return finder->notes_absence && (finder->was_absent || finder->placed_once);
}

uint64_t finder_session(const struct finder *finder)
{
	return finder->session != NULL ? clusterd_session_id(finder->session) : 0;
}

void finder_turn(struct finder *finder)
{
	if (finder->kind == CLUSTERD_TOPIC_KEEPER)
		try_later(finder);
}

/* --- life ---------------------------------------------------------------------------------------------------------- */

/* "t.3" is part 3 of "t". */
static void split(struct finder *finder)
{
	const char *dot = strrchr(finder->topic, '.');
	uint32_t part = 0;
	size_t digits = dot != NULL ? strspn(dot + 1, "0123456789") : 0;
	finder->is_part = digits > 0 && digits < 6 && dot != finder->topic && dot[1 + digits] == '\0';
	finder->whole = finder->is_part ? mem_format("%.*s", (int)(dot - finder->topic), finder->topic)
	                                : mem_string(finder->topic);
	for (const char *at = dot; finder->is_part && *++at != '\0';)
		part = 10 * part + (uint32_t)(*at - '0');
	finder->part = part;
}

struct finder *finder_create(struct clusterd_client *client, const struct finder_options *options,
                             const struct finder_handler *handler, void *context)
{
	struct finder *finder = mem_zero(sizeof *finder);
	finder->client = client;
	finder->topic = mem_string(options->topic);
	finder->schema = mem_string(options->schema);
	finder->kind = options->kind;
	finder->wait = options->wait;
	finder->notes_absence = options->notes_absence;
	finder->wants_session = options->kind == CLUSTERD_TOPIC_KEEPER && options->lasting;
	finder->handler = handler;
	finder->context = context;
	finder->timer = (struct timer){.call = time_has_come, .context = finder};
	split(finder);
	timers_set(&client->base.timers, &finder->timer, client->base.now);
	return finder;
}

void finder_destroy(struct finder *finder)
{
	if (finder == NULL)
		return;
	timers_set(&finder->client->base.timers, &finder->timer, MSEC_NEVER);
	clusterd_request_cancel(finder->request);
	clusterd_topic_watch_destroy(finder->watch);
	clusterd_session_destroy(finder->session);
	clusterd_reply_destroy(finder->servers);
	mem_free(finder->listed);
	mem_free(finder->worker);
	mem_free(finder->topic);
	mem_free(finder->whole);
	mem_free(finder->schema);
	mem_free(finder);
}

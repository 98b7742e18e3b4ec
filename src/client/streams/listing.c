#include "client/streams/listing.h"

#include "base/memory.h"
#include "client/session.h"
#include "wire/probe.h"

#include <stdlib.h>

#define RETRY_MS 500

struct listing {
	struct clusterd_client *client;
	struct clusterd_publish_options options; /* It owns the topic and the schema. */
	struct door *door;
	struct clusterd_session *session;
	struct clusterd_request *request;
	struct clusterd_request *probe;
	uint64_t publication; /* the id that it last had */
	const Clusterd__Wire__Published *published; /* It is valid only while `told` reports the publication. */
	bool unreachable; /* from some machines of the cluster, by default */
	struct timer timer; /* to try again */
	listing_told *told;
	void *context;
};

static void publish(struct listing *listing);

static void try_later(struct listing *listing, const struct clusterd_error *error)
{
	struct link_base *base = &listing->client->base;
	struct error why = {0};
	bool taken_from_task = error->code == CLUSTERD_ERR_EXISTS && getenv("CLUSTERD_ALLOCATION") != NULL;
	error_set(&why, error->code, "%s%s", error->text,
	          taken_from_task ? "; if that is the task which this one replaces, set update = {stop_first: true} in the job"
	                            "; tasks that run together need a name or a partition each" : "");
	timers_set(&base->timers, &listing->timer, base->now + RETRY_MS);
	listing->told(listing->context, &why);
}

static void published(void *context, struct clusterd_reply *reply, const struct clusterd_error *error)
{
	struct listing *listing = context;
	if (error == NULL) {
		bool has_body = reply->response->body_case == CLUSTERD__WIRE__RESPONSE__BODY_PUBLISHED;
		listing->publication = clusterd_reply_id(reply);
		listing->published = has_body ? reply->response->published : NULL;
	}
	listing->request = NULL;
	/* The program's task may belong to another cluster or namespace. But a task that has ended since it was listed must not take
	 * the name back from its successor. */
	bool has_foreign_task = error != NULL && error->code == CLUSTERD_ERR_NOT_FOUND && listing->publication == 0;
	if (error == NULL)
		listing->told(listing->context, NULL);
	else if (has_foreign_task && door_forget_default_allocation(listing->door))
		publish(listing);
	else if (error->code != CLUSTERD_ERR_EXPIRED) /* of that the session tells */
		try_later(listing, error);
}

/* Another session is opened some time later, in which it is published again. */
static void session_changed(void *context, uint64_t id, const struct clusterd_error *error)
{
	struct listing *listing = context;
	if (id != 0)
		return;
	clusterd_request_cancel(listing->request);
	listing->request = NULL;
	clusterd_session_destroy(listing->session);
	listing->session = NULL;
	try_later(listing, error);
}

static void publish(struct listing *listing)
{
	if (listing->session == NULL)
		listing->session = clusterd_session_create(listing->client, 0, session_changed, listing);
	listing->options.allocation = door_allocation(listing->door);
	listing->request = clusterd_topic_publish_begin(listing->session, &listing->options, CLUSTERD_NO_TIMEOUT,
	                                                published, listing);
}

static void time_has_come(void *context)
{
	publish(context);
}

static void probed(void *context, struct clusterd_reply *reply, const struct error *error)
{
	struct listing *listing = context;
	listing->probe = NULL;
	listing->unreachable = error == NULL &&
	                       slice_is(probe_member(buffer_slice(&reply->payload), PROBE_SEVERAL_MACHINES), "true");
}

size_t listing_subscribers(const struct listing *listing, const uint64_t **ret_subscribers)
{
	*ret_subscribers = listing->published != NULL ? listing->published->subscribers : NULL;
	return listing->published != NULL ? listing->published->n_subscribers : 0;
}

const char *listing_warning(const struct listing *listing)
{
	if (listing == NULL || !listing->unreachable)
		return NULL;
	return "listening on loopback, which the other machines of the cluster cannot reach";
}

struct listing *listing_create(struct clusterd_client *client, const struct clusterd_publish_options *options,
                               struct door *door, bool default_address, listing_told *told, void *context)
{
	struct probe probe;
	struct listing *listing = mem_zero(sizeof *listing);
	listing->client = client;
	listing->options = *options;
	listing->options.topic = mem_string(options->topic);
	listing->options.schema = mem_string(options->schema);
	listing->options.address = door_address(door);
	listing->door = door;
	listing->timer = (struct timer){.call = time_has_come, .context = listing};
	listing->told = told;
	listing->context = context;
	if (default_address) /* The node answers this at once, and so before the publication. */
		listing->probe = request_begin(client, probe_request(&probe), SLICE(""), CLUSTERD_NO_TIMEOUT, probed, listing);
	publish(listing);
	return listing;
}

bool listing_is_replaced(struct listing *listing, int timeout_ms)
{
	struct clusterd_reply *reply;
	struct clusterd_topic topic = {0};
	bool replaced = false;
	if (listing->options.kind == CLUSTERD_TOPIC_KEEPER ||
	    clusterd_topic_lookup(listing->client, listing->options.topic, false, &reply, timeout_ms, NULL) != 0)
		return false;
	uint64_t session = listing->session != NULL ? clusterd_session_id(listing->session) : 0;
	clusterd_reply_topic(reply, &topic);
	for (size_t i = 0; i < topic.publication_count && !replaced; i++) {
		struct clusterd_publication other;
		clusterd_reply_publication(reply, i, &other);
		replaced = other.part == listing->options.part && other.id > listing->publication && other.session != session;
	}
	clusterd_reply_destroy(reply);
	return replaced;
}

int listing_withdraw(struct listing *listing, int timeout_ms, struct clusterd_error *error)
{
	if (listing == NULL)
		return 0;
	struct clusterd_session *session = listing->session;
	listing->session = NULL;
	listing_destroy(listing);
	if (session == NULL)
		return 0;
	session->told = NULL;
	int code = clusterd_session_id(session) != 0 ? clusterd_session_close(session, timeout_ms, error) : 0;
	clusterd_session_destroy(session);
	return code;
}

void listing_destroy(struct listing *listing)
{
	if (listing == NULL)
		return;
	timers_set(&listing->client->base.timers, &listing->timer, MSEC_NEVER);
	clusterd_request_cancel(listing->request);
	clusterd_request_cancel(listing->probe);
	clusterd_session_destroy(listing->session);
	mem_free((char *)(uintptr_t)listing->options.topic);
	mem_free((char *)(uintptr_t)listing->options.schema);
	mem_free(listing);
}

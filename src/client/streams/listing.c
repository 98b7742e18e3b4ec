#include "client/streams/listing.h"

#include "base/memory.h"
#include "client/session.h"
#include "client/streams/reachable.h"

#include <stdlib.h>

#define RETRY_MS 500

struct listing {
	struct clusterd_client *client;
	struct clusterd_publish_options options; /* It owns the topic and the schema. */
	struct door *door;
	struct clusterd_session *session;
	struct clusterd_request *request;
	struct reachable_search *search;
	struct listing_start *start;
	uint64_t publication; /* the id that it last had */
	const Clusterd__Wire__Published *published; /* It is valid only while `told` reports the publication. */
	bool needs_address;
	const char *warning;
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
	if (listing->start->is_pending) {
		listing->start->error = why;
		listing->start->is_over = why.code == ERR_IO || why.code == ERR_DENIED || why.code == ERR_INVALID;
	}
	timers_set(&base->timers, &listing->timer, base->now + RETRY_MS);
	listing->told(listing->context, &why);
}

static void published(void *context, struct clusterd_reply *reply, const struct clusterd_error *error)
{
	struct listing *listing = context;
	if (error == NULL) {
		bool has_body = reply->response->body_case == CLUSTERD__WIRE__RESPONSE__BODY_PUBLISHED;
		*listing->start = (struct listing_start){.is_over = true};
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

static void address_found(void *context, const struct reachable *found, const struct error *error)
{
	struct listing *listing = context;
	struct clusterd_error public;
	struct error failure;
	listing->search = NULL;
	if (error != NULL || door_move(listing->door, found->listen, found->advertise, &failure) != 0) {
		client_say(&public, error != NULL ? error : &failure);
		try_later(listing, &public);
		return;
	}
	listing->needs_address = false;
	listing->warning = found->warning;
	publish(listing);
}

static void publish(struct listing *listing)
{
	if (listing->needs_address) {
		listing->search = reachable_begin(listing->client, CLUSTERD_NO_TIMEOUT, address_found, listing);
		return;
	}
	if (listing->session == NULL)
		listing->session = clusterd_session_create(listing->client, 0, session_changed, listing);
	listing->options.address = door_address(listing->door);
	listing->options.allocation = door_allocation(listing->door);
	listing->request = clusterd_topic_publish_begin(listing->session, &listing->options, CLUSTERD_NO_TIMEOUT,
	                                                published, listing);
}

static void time_has_come(void *context)
{
	publish(context);
}

int listing_start_check(const struct listing_start *start, struct error *error)
{
	if (!start->is_pending)
		return 0;
	if (start->error.code == 0)
		return error_set(error, ERR_TIMEOUT, "the name is not listed: the cluster has not answered yet");
	return error_set(error, start->error.code, "the name is not listed: %.450s", start->error.text);
}

int listing_start_wait(struct clusterd_client *client, const struct listing_start *start, msec deadline,
                       struct error *error)
{
	if (start->is_pending && client_turn_until(client, &start->is_over, deadline, error) == ERR_CONFLICT)
		return ERR_CONFLICT;
	return listing_start_check(start, error);
}

size_t listing_subscribers(const struct listing *listing, const uint64_t **ret_subscribers)
{
	*ret_subscribers = listing->published != NULL ? listing->published->subscribers : NULL;
	return listing->published != NULL ? listing->published->n_subscribers : 0;
}

const char *listing_warning(const struct listing *listing)
{
	return listing != NULL ? listing->warning : NULL;
}

struct listing *listing_create(struct clusterd_client *client, const struct clusterd_publish_options *options,
                               struct door *door, bool default_address, struct listing_start *start,
                               listing_told *told, void *context)
{
	struct listing *listing = mem_zero(sizeof *listing);
	listing->client = client;
	listing->options = *options;
	listing->options.topic = mem_string(options->topic);
	listing->options.schema = mem_string(options->schema);
	listing->door = door;
	listing->timer = (struct timer){.call = time_has_come, .context = listing};
	listing->told = told;
	listing->context = context;
	listing->needs_address = default_address;
	listing->start = start;
	*start = (struct listing_start){.is_pending = true};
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
	listing->start->is_over = true;
	error_set(&listing->start->error, ERR_CLOSED, "it was withdrawn");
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
	reachable_cancel(listing->search);
	clusterd_session_destroy(listing->session);
	mem_free((char *)(uintptr_t)listing->options.topic);
	mem_free((char *)(uintptr_t)listing->options.schema);
	mem_free(listing);
}

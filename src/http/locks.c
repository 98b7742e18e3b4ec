/* Locks over HTTP. They share their queue with the client library (client/contender.c): each contender has the key
 * lock/NAME/LEASE, the oldest key holds the lock, and each waiter watches its key and the one before. The server keeps
 * nothing between requests, so a waiter can continue on another node. An election is the same below election/. */
#include "http/internal.h"

#define PLACE_LOST "place_lost" /* the client can join the queue again, with a new lease */

struct contender {
	char *directory;
	char *key;
	struct native own_watch;
	/* The current pass over the queue. */
	uint64_t token; /* the version that created its own key; 0: not known yet */
	uint64_t nearest;
	struct buffer before; /* the key created at `nearest` */
	uint64_t from;
	bool seen;
};

static struct contender *contender_create(struct exchange *exchange, const char *kind)
{
	struct contender *contender = arena_alloc(&exchange->arena, sizeof *contender);
	char *key = mem_format("%s/%s/%020" PRId64, kind, parameter_text(exchange, "name"),
	                       parameter_number(exchange, "lease"));
	contender->key = arena_string(&exchange->arena, slice_of(key));
	contender->directory = arena_string(&exchange->arena, (struct slice){key, strlen(key) - 20});
	mem_free(key);
	exchange->state = contender;
	return contender;
}

static void contender_finish(struct exchange *exchange)
{
	struct contender *contender = exchange->state;
	native_finish(&contender->own_watch);
	buffer_finish(&contender->before);
}

static void reply_standing(struct exchange *exchange, bool held)
{
	const struct contender *contender = exchange->state;
	json_begin_object(&exchange->json, NULL);
	json_write_bool(&exchange->json, "held", held);
	json_write_string(&exchange->json, "key", contender->key);
	if (held)
		json_write_uint(&exchange->json, "token", contender->token);
	else
		json_write_null(&exchange->json, "token");
	json_end_object(&exchange->json);
	reply_json(exchange);
}

static void reply_queued(struct exchange *exchange)
{
	reply_standing(exchange, false);
}

static void read_queue(struct exchange *exchange, const char *after);

static void key_changed(struct exchange *exchange, const Clusterd__Wire__Response *response, struct slice payload)
{
	(void)response;
	(void)payload;
	read_queue(exchange, "");
}

static bool watch_failed(struct exchange *exchange, const Clusterd__Wire__Error *error)
{
	if (error->code == ERR_COMPACTED)
		read_queue(exchange, "");
	return error->code == ERR_COMPACTED;
}

static void watch_key(struct exchange *exchange, struct native *native, struct slice key)
{
	struct contender *contender = exchange->state;
	Clusterd__Wire__WatchKeys *body = native_prepare(exchange, native, BODY(WATCH_KEYS));
	body->key = arena_string(&exchange->arena, key);
	body->from = contender->from;
	native->failed = watch_failed;
	native_wait(native, SLICE(""), key_changed, exchange->wait_until, reply_queued);
}

static void wait_in_queue(struct exchange *exchange)
{
	struct contender *contender = exchange->state;
	watch_key(exchange, &exchange->native, buffer_slice(&contender->before));
	watch_key(exchange, &contender->own_watch, slice_of(contender->key));
}

static void note_key(struct contender *contender, const Clusterd__Wire__Key *key)
{
	contender->seen = contender->seen ||
	                  (strcmp(key->key, contender->key) == 0 && key->created == contender->token);
	/* A deeper key belongs to another lock. */
	if (strchr(key->key + strlen(contender->directory), '/') != NULL || key->created >= contender->token ||
	    key->created <= contender->nearest)
		return;
	contender->nearest = key->created;
	buffer_clear(&contender->before);
	buffer_append_string(&contender->before, key->key);
}

static void take_page(struct exchange *exchange, const Clusterd__Wire__Response *response, struct slice payload)
{
	(void)payload;
	struct contender *contender = exchange->state;
	const Clusterd__Wire__Keys *keys = response->keys;
	for (size_t i = 0; i < keys->n_keys; i++)
		note_key(contender, keys->keys[i]);
	if (contender->from == 0)
		contender->from = keys->version + 1;
	if (keys->truncated)
		read_queue(exchange, keys->keys[keys->n_keys - 1]->key);
	else if (!contender->seen)
		reply_not_found(exchange, PLACE_LOST,
		                "the place in the queue was lost: its lease ended, or it was released");
	else if (contender->nearest == 0 || exchange->wait_until <= loop_now(exchange->http->loop))
		reply_standing(exchange, contender->nearest == 0);
	else
		wait_in_queue(exchange);
}

static void read_queue(struct exchange *exchange, const char *after)
{
	struct contender *contender = exchange->state;
	Clusterd__Wire__ListKeys *body = native_prepare(exchange, &exchange->native, BODY(LIST_KEYS));
	native_finish(&contender->own_watch);
	if (after[0] == '\0') {
		contender->nearest = contender->from = 0;
		contender->seen = false;
	}
	body->prefix = contender->directory;
	body->after = arena_string(&exchange->arena, slice_of(after));
	body->keys_only = true;
	native_send(&exchange->native, SLICE(""), take_page);
}

static void joined(struct exchange *exchange, const Clusterd__Wire__Response *response, struct slice payload)
{
	(void)payload;
	struct contender *contender = exchange->state;
	bool is_new = response->body_case == CLUSTERD__WIRE__RESPONSE__BODY_WRITTEN;
	contender->token = is_new ? response->written->version : response->keys->keys[0]->created;
	read_queue(exchange, "");
}

static bool place_lost(struct exchange *exchange, const Clusterd__Wire__Error *error)
{
	if (error->code == ERR_NOT_FOUND)
		reply_not_found(exchange, PLACE_LOST, error->text);
	return error->code == ERR_NOT_FOUND;
}

static bool already_queued(struct exchange *exchange, const Clusterd__Wire__Error *error)
{
	if (error->code != ERR_CONFLICT)
		return place_lost(exchange, error);
	Clusterd__Wire__Get *body = native_prepare(exchange, &exchange->native, BODY(GET));
	body->key = ((struct contender *)exchange->state)->key;
	exchange->native.failed = place_lost;
	native_send(&exchange->native, SLICE(""), joined);
	return true;
}

static void contend(struct exchange *exchange, const char *kind)
{
	Clusterd__Wire__Put *body = native_bind(exchange);
	if (body->lease == 0) {
		reply_invalid(exchange, "lease must be the id of a lease; create one with POST /v1/leases");
		return;
	}
	body->key = contender_create(exchange, kind)->key;
	body->conditional = true;
	exchange->cleanup = contender_finish;
	exchange->native.failed = already_queued;
	native_send(&exchange->native, slice_of(parameter_text(exchange, "value")), joined);
}

static void acquire(struct exchange *exchange)
{
	contend(exchange, "lock");
}

static void campaign(struct exchange *exchange)
{
	contend(exchange, "election");
}

static void release(struct exchange *exchange)
{
	Clusterd__Wire__DeleteKey *body = native_prepare(exchange, &exchange->native, BODY(DELETE_KEY));
	body->key = contender_create(exchange, "lock")->key;
	native_send(&exchange->native, SLICE(""), reply_payload);
}

#define NAME PATH("name", AS_TEXT, "The name of the lock, which may contain slashes")
#define LEASE MEMBER("lease", AS_NUMBER, "The contender's lease", .field = "lease", .required = true)

/* clang-format off */
const struct route lock_routes[] = {
	{"POST", "/v1/locks/{name*}/acquire", "acquireLock", "Join a lock's queue and wait; repeat it to keep waiting", acquire,
	 .request = BODY(PUT), .response = "{held:boolean,key:string,token:integer?}",
	 .parameters = PARAMETERS(NAME, WAIT, LEASE, MEMBER("value", AS_TEXT, "The value of the contender's key"))},
	{"POST", "/v1/locks/{name*}/release", "releaseLock", "Release a lock, or leave its queue", release,
	 .request = BODY(DELETE_KEY), .parameters = PARAMETERS(NAME, LEASE)},
	{"POST", "/v1/elections/{name}/campaign", "campaign", "Join an election and wait to lead; repeat it to keep waiting",
	 campaign, .request = BODY(PUT), .tokens = FOR_ROLES, .response = "{held:boolean,key:string,token:integer?}",
	 .parameters = PARAMETERS(PATH("name", AS_TEXT, "The name of the election"), WAIT, LEASE,
		MEMBER("value", AS_TEXT, "What observers see while this candidate leads"))},
	{.method = NULL},
};
/* clang-format on */

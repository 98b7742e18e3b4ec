#include "client/client.h"

#include "base/memory.h"
#include "records/election_keys.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

/* Each contender has a key that is bound to a lease of its own, below a directory of keys; the one whose key was created first has it,
 * each other one waits for the one before it. The version of the key is the fencing token. */

#define TTL_MS 10000

struct clusterd_contender {
	uint32_t holds; /* its owner, and a call that blocks on it: it may be destroyed in a callback meanwhile */
	struct clusterd_client *client;
	char *directory; /* ends with '/' */
	char *value;
	size_t value_size;
	uint64_t ttl_ms;
	struct clusterd_lease *lease;
	char *key;      /* NULL: not known yet */
	uint64_t token; /* version of the key; 0: it is not there yet */
	enum clusterd_standing standing;
	bool leaves;  /* of its own accord */
	bool settled; /* it does not wait any more */
	bool lost;
	bool yields; /* It was asked to step down, and keeps its lease until its owner gives it up. */
	msec ends; /* when it was lost: the end of its lease, as far as it is known */
	struct error why;
	struct clusterd_request *request;
	struct clusterd_watch *watch; /* of the key before it; or of its own, when it holds */
	struct clusterd_watch *place; /* of its own key, while it waits */
	struct clusterd_watch *asked; /* A leader watches the key that asks it to step down. */
	/* While it looks at the queue. */
	bool seen_own;
	uint64_t nearest;
	char *before;
	uint64_t from;
	clusterd_standing_changed *changed;
	void *context;
};

static void join(struct clusterd_contender *contender);
static void look(struct clusterd_contender *contender, const char *after);

static void stop_watching(struct clusterd_contender *contender)
{
	clusterd_request_cancel(contender->request);
	clusterd_watch_destroy(contender->watch);
	clusterd_watch_destroy(contender->place);
	clusterd_watch_destroy(contender->asked);
	contender->request = NULL;
	contender->watch = contender->place = contender->asked = NULL;
}

static void let_go(struct clusterd_contender *contender)
{
	stop_watching(contender);
	clusterd_lease_destroy(contender->lease);
	contender->lease = NULL;
}

static void forget_place(struct clusterd_contender *contender)
{
	mem_free(contender->key);
	contender->key = NULL;
	contender->token = 0;
}

static void report_loss(struct clusterd_contender *contender, int code, const char *reason)
{
	struct clusterd_error error = {0};
	error_set(&contender->why, code, "lost %.*s: %s", (int)strlen(contender->directory) - 1,
	          contender->directory, reason);
	client_say(&error, &contender->why);
	if (contender->standing == CLUSTERD_WAITS)
		forget_place(contender);
	contender->standing = CLUSTERD_LOST;
	contender->settled = contender->lost = true;
	if (contender->changed != NULL)
		contender->changed(contender->context, CLUSTERD_LOST, contender->token, &error);
}

static void lose(struct clusterd_contender *contender, int code, const char *reason)
{
	contender->ends = timers_now() + (msec)clusterd_contender_left_ms(contender);
	let_go(contender);
	if (!contender->lost)
		report_loss(contender, code, reason);
}

/* Its lease is gone, or its key. Who has only waited has lost no more than a place in the queue, and takes another one. */
static void lose_place(struct clusterd_contender *contender, int code, const char *reason)
{
	bool may_pass = code == ERR_NOT_FOUND || request_may_pass(code);
	if (contender->standing != CLUSTERD_WAITS || contender->leaves || !may_pass) {
		lose(contender, code, reason);
		return;
	}
	let_go(contender);
	/* Its lease may live on, and nobody is to wait for the old place. */
	if (contender->key != NULL)
		clusterd_key_delete_begin(contender->client, contender->key, CLUSTERD_ALWAYS, CLUSTERD_NO_TIMEOUT, NULL, NULL);
	forget_place(contender);
	join(contender);
}

/* --- holding ------------------------------------------------------------------------------------------------------- */

static void own_changed(void *context, const struct clusterd_key *key, const struct clusterd_error *error)
{
	struct clusterd_contender *contender = context;
	if (error != NULL && error->code == ERR_COMPACTED) {
		clusterd_watch_destroy(contender->watch);
		contender->watch = NULL;
		look(contender, NULL);
	} else if (error != NULL) {
		lose(contender, ERR_EXPIRED, error->text);
	} else if (key->deleted) {
		lose(contender, ERR_EXPIRED, "its key was deleted");
	}
}

static void watch_for_request(struct clusterd_contender *contender);

/* A token that may not read the key never steps down. */
static void asked_to_yield(void *context, const struct clusterd_key *key, const struct clusterd_error *error)
{
	struct clusterd_contender *contender = context;
	char token[24];
	snprintf(token, sizeof token, "%" PRIu64, contender->token);
	if (error != NULL && error->code == ERR_COMPACTED) {
		watch_for_request(contender);
	} else if (error == NULL && !key->deleted && slice_is((struct slice){key->value, key->value_size}, token)) {
		stop_watching(contender);
		contender->yields = true;
		report_loss(contender, ERR_EXPIRED, "its group is being rebalanced");
	}
}

/* Only an election with a slash in its name can belong to a group. */
static void watch_for_request(struct clusterd_contender *contender)
{
	struct clusterd_watch_options options = CLUSTERD_WATCH_OPTIONS;
	const char *name = strchr(contender->directory, '/') + 1;
	size_t size = strlen(name) - 1;
	if (strncmp(contender->directory, ELECTION_PREFIX, strlen(ELECTION_PREFIX)) != 0 || !memchr(name, '/', size))
		return;
	char *key = mem_format(ELECTION_YIELD_PREFIX "%.*s", (int)size, name);
	options.key = key;
	options.state = true;
	options.changed = asked_to_yield;
	options.context = contender;
	clusterd_watch_destroy(contender->asked);
	contender->asked = clusterd_watch_create(contender->client, &options);
	mem_free(key);
}

static void hold(struct clusterd_contender *contender)
{
	struct clusterd_watch_options options = CLUSTERD_WATCH_OPTIONS;
	bool is_new = contender->standing == CLUSTERD_WAITS;
	/* The answer is that old: either the lease is about to tell of its end, or it has been kept meanwhile. */
	if (clusterd_lease_left_ms(contender->lease) == 0) {
		look(contender, NULL);
		return;
	}
	options.key = contender->key;
	options.from = contender->from;
	options.changed = own_changed;
	options.context = contender;
	contender->watch = clusterd_watch_create(contender->client, &options);
	watch_for_request(contender);
	contender->standing = CLUSTERD_HOLDS;
	contender->settled = true;
	if (is_new && contender->changed != NULL)
		contender->changed(contender->context, CLUSTERD_HOLDS, contender->token, NULL);
}

/* --- waiting ------------------------------------------------------------------------------------------------------- */

static void queue_changed(void *context, const struct clusterd_key *key, const struct clusterd_error *error)
{
	struct clusterd_contender *contender = context;
	if (error != NULL && error->code != ERR_COMPACTED) {
		lose(contender, error->code, error->text);
	} else if (error != NULL || key->deleted) {
		clusterd_watch_destroy(contender->watch);
		clusterd_watch_destroy(contender->place);
		contender->watch = contender->place = NULL;
		look(contender, NULL);
	}
}

static void wait_for_before(struct clusterd_contender *contender)
{
	struct clusterd_watch_options options = CLUSTERD_WATCH_OPTIONS;
	options.key = contender->before;
	options.from = contender->from;
	options.changed = queue_changed;
	options.context = contender;
	contender->watch = clusterd_watch_create(contender->client, &options);
	options.key = contender->key;
	contender->place = clusterd_watch_create(contender->client, &options);
}

static void note(struct clusterd_contender *contender, const Clusterd__Wire__Key *key)
{
	if (strcmp(key->key, contender->key) == 0 && key->created == contender->token)
		contender->seen_own = true;
	/* Keys of deeper directories are of something else. */
	if (strchr(key->key + strlen(contender->directory), '/') != NULL)
		return;
	if (key->created >= contender->token || key->created <= contender->nearest)
		return;
	contender->nearest = key->created;
	mem_free(contender->before);
	contender->before = mem_string(key->key);
}

static void take_queue(void *context, struct clusterd_reply *reply, const struct error *error)
{
	struct clusterd_contender *contender = context;
	contender->request = NULL;
	if (error != NULL && request_may_pass(error->code)) {
		look(contender, NULL);
		return;
	}
	if (error != NULL || reply->response->body_case != CLUSTERD__WIRE__RESPONSE__BODY_KEYS) {
		lose(contender, error != NULL ? error->code : ERR_INVALID,
		     error != NULL ? error->text : "unexpected response from the node");
		return;
	}
	const Clusterd__Wire__Keys *keys = reply->response->keys;
	for (size_t i = 0; i < keys->n_keys; i++) {
		if (strncmp(keys->keys[i]->key, contender->directory, strlen(contender->directory)) == 0)
			note(contender, keys->keys[i]);
	}
	if (contender->from == 0)
		contender->from = keys->version + 1;
	if (keys->truncated && keys->n_keys > 0)
		look(contender, keys->keys[keys->n_keys - 1]->key);
	else if (!contender->seen_own)
		lose_place(contender, ERR_EXPIRED, "its key no longer exists");
	else if (contender->before == NULL)
		hold(contender);
	else
		wait_for_before(contender);
}

/* The last one that was created before this one's; page by page. Another consistency than the strongest would not do. */
static void look(struct clusterd_contender *contender, const char *after)
{
	Clusterd__Wire__Request message = CLUSTERD__WIRE__REQUEST__INIT;
	Clusterd__Wire__ListKeys body = CLUSTERD__WIRE__LIST_KEYS__INIT;
	if (after == NULL) {
		contender->seen_own = false;
		contender->nearest = contender->from = 0;
		mem_free(contender->before);
		contender->before = NULL;
	}
	body.prefix = contender->directory;
	body.after = after != NULL ? (char *)(uintptr_t)after : body.after;
	body.keys_only = true;
	message.body_case = CLUSTERD__WIRE__REQUEST__BODY_LIST_KEYS;
	message.list_keys = &body;
	contender->request = request_begin_strictly(contender->client, &message, CLUSTERD_NO_TIMEOUT, take_queue,
	                                            contender);
}

/* --- joining ------------------------------------------------------------------------------------------------------- */

static void take_place(void *context, struct clusterd_reply *reply, const struct error *error)
{
	struct clusterd_contender *contender = context;
	contender->request = NULL;
	if (error != NULL) {
		lose_place(contender, error->code, error->text);
	} else if (reply->response->body_case != CLUSTERD__WIRE__RESPONSE__BODY_WRITTEN) {
		lose(contender, ERR_INVALID, "unexpected response from the node");
	} else {
		contender->token = reply->response->written->version;
		look(contender, NULL);
	}
}

static void lease_told(void *context, uint64_t lease, const struct clusterd_error *error)
{
	struct clusterd_contender *contender = context;
	Clusterd__Wire__Request message = CLUSTERD__WIRE__REQUEST__INIT;
	Clusterd__Wire__Put body = CLUSTERD__WIRE__PUT__INIT;
	if (error != NULL) {
		lose_place(contender, error->code, error->text);
		return;
	}
	contender->key = mem_format("%s%020" PRIu64, contender->directory, lease);
	body.key = contender->key;
	body.lease = lease;
	body.conditional = true;
	message.body_case = CLUSTERD__WIRE__REQUEST__BODY_PUT;
	message.put = &body;
	contender->request = request_begin(contender->client, &message,
	                                   (struct slice){contender->value, contender->value_size}, CLUSTERD_NO_TIMEOUT,
	                                   take_place, contender);
}

static void join(struct clusterd_contender *contender)
{
	char host[65] = "";
	gethostname(host, sizeof host - 1);
	char *owner = mem_format("%s:%ld", host, (long)getpid());
	contender->lease = clusterd_lease_create(contender->client, contender->ttl_ms, owner, lease_told, contender);
	mem_free(owner);
}

static struct clusterd_contender *contender_create(struct clusterd_client *client, const char *kind,
                                                   const struct clusterd_contender_options *options)
{
	struct clusterd_contender_options known = CLUSTERD_CONTENDER_OPTIONS;
	struct clusterd_contender *contender = mem_zero(sizeof *contender);
	memcpy(&known, options, options->size < sizeof known ? options->size : sizeof known);
	assert(known.name != NULL);
	contender->holds = 1;
	contender->client = client;
	contender->directory = mem_format("%s/%s/", kind, known.name);
	contender->value = mem_copy(known.value != NULL ? known.value : "", known.value_size);
	contender->value_size = known.value_size;
	contender->ttl_ms = known.ttl_ms != 0 ? known.ttl_ms : TTL_MS;
	contender->changed = known.changed;
	contender->context = known.context;
	client->users++;
	join(contender);
	return contender;
}

struct clusterd_contender *clusterd_lock_create(struct clusterd_client *client,
                                                const struct clusterd_contender_options *options)
{
	return contender_create(client, "lock", options);
}

struct clusterd_contender *clusterd_campaign_create(struct clusterd_client *client,
                                                    const struct clusterd_contender_options *options)
{
	return contender_create(client, "election", options);
}

/* --- for its owner ------------------------------------------------------------------------------------------------- */

enum clusterd_standing clusterd_contender_standing(const struct clusterd_contender *contender)
{
	return contender->standing;
}

bool clusterd_contender_yields(const struct clusterd_contender *contender)
{
	return contender->yields;
}

/* Who compares the key with the token writes only while it holds. So both are told once it does, and stay when it is lost: 0 is the version
 * of a key that is gone. */
uint64_t clusterd_contender_token(const struct clusterd_contender *contender)
{
	return contender->standing != CLUSTERD_WAITS ? contender->token : 0;
}

const char *clusterd_contender_key(const struct clusterd_contender *contender)
{
	return contender->standing != CLUSTERD_WAITS ? contender->key : NULL;
}

uint64_t clusterd_contender_left_ms(const struct clusterd_contender *contender)
{
	msec left = contender->ends - timers_now();
	if (contender->lease != NULL)
		return clusterd_lease_left_ms(contender->lease);
	return left > 0 ? (uint64_t)left : 0;
}

static void release(struct clusterd_contender *contender)
{
	if (--contender->holds != 0)
		return;
	mem_free(contender->directory);
	mem_free(contender->value);
	mem_free(contender->key);
	mem_free(contender->before);
	mem_free(contender);
}

static void give_up(struct clusterd_contender *contender)
{
	contender->changed = NULL;
	lose(contender, ERR_EXPIRED, "it was released");
}

/* Of a call that has blocked on it. */
static int end_call(struct clusterd_contender *contender, const struct error *failure, struct clusterd_error *error)
{
	int code = client_say(error, failure == NULL && contender->lost ? &contender->why : failure);
	release(contender);
	return code;
}

static void explain_waiting(const struct clusterd_contender *contender, struct error *ret_error)
{
	const struct link *link = contender->client->link;
	int size = (int)strlen(contender->directory) - 1;
	if (contender->token != 0)
		error_set(ret_error, ERR_TIMEOUT, "timed out waiting for %.*s, which is held by another client", size,
		          contender->directory);
	else if (link_failure(link)->code == 0 && contender->client->requests.write_refused.code != 0)
		error_set(ret_error, ERR_TIMEOUT, "timed out trying to acquire %.*s: %s", size, contender->directory,
		          contender->client->requests.write_refused.text);
	else if (link_failure(link)->code != 0)
		error_set(ret_error, ERR_TIMEOUT, "cannot reach a node to acquire %.*s: %s", size, contender->directory,
		          link_failure(link)->text);
	else
		error_set(ret_error, ERR_TIMEOUT, "timed out waiting for %s", link_address(link));
}

int clusterd_contender_wait(struct clusterd_contender *contender, uint64_t *ret_token, int timeout_ms,
                            struct clusterd_error *error)
{
	struct error failure;
	contender->holds++;
	if (contender->settled)
		clusterd_client_dispatch(contender->client); /* who asks again and again is to keep it, and to hear that it is lost */
	client_look_at_clock(contender->client);
	int code = client_turn_until(contender->client, &contender->settled,
	                             client_deadline(contender->client, timeout_ms), &failure);
	if (code == ERR_TIMEOUT)
		explain_waiting(contender, &failure);
	if (code == 0 && !contender->lost && ret_token != NULL)
		*ret_token = contender->token;
	return end_call(contender, code != 0 ? &failure : NULL, error);
}

int clusterd_contender_hold(struct clusterd_contender *contender, int timeout_ms, struct clusterd_error *error)
{
	struct error failure;
	client_look_at_clock(contender->client);
	contender->holds++;
	int code = client_turn_for(contender->client, &contender->lost, client_deadline(contender->client, timeout_ms),
	                           &failure);
	return end_call(contender, code != 0 ? &failure : NULL, error);
}

int clusterd_contender_leave(struct clusterd_contender *contender, int timeout_ms, struct clusterd_error *error)
{
	uint64_t lease = contender->lease != NULL ? clusterd_lease_id(contender->lease) : 0;
	struct error failure;
	if (client_may_block(contender->client, &failure) != 0)
		return client_say(error, &failure);
	contender->changed = NULL; /* the end of its key comes with the answer */
	contender->leaves = true;
	contender->holds++;
	int code = lease != 0 ? clusterd_lease_revoke(contender->client, lease, timeout_ms, error) : 0;
	give_up(contender);
	release(contender);
	return code == ERR_NOT_FOUND ? 0 : code;
}

void clusterd_contender_destroy(struct clusterd_contender *contender)
{
	if (contender == NULL)
		return;
	give_up(contender);
	contender->client->users--;
	release(contender);
}

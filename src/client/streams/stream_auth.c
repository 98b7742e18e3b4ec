/* The keys of a listed publication are fetched from the node at an interval, so that they follow a rotation of the
 * cluster secret. The list of valid tokens comes with them. While no node answers, the last keys, the last list and the
 * last known time stay in force. */
#include "client/streams/stream_auth.h"

#include "base/memory.h"
#include "wire/crypto/cipher.h"

#include <stdlib.h>
#include <string.h>

#define EARLY_REFRESH_MS 100 /* after an unknown key or holder; it bounds the requests that strangers can cause */

struct stream_auth {
	struct clusterd_client *client;
	struct stream_auth_options options;
	char *topic;
	char *address;
	struct token_key token_key;
	uint64_t key_ids[SECRET_KEYS_MAX];
	unsigned char keys[SECRET_KEYS_MAX][TICKET_KEY_SIZE];
	size_t key_count;
	uint64_t *holders; /* sorted; NULL until a node has sent them */
	size_t holder_count;
	uint64_t holders_hash;
	uint64_t holders_index;
	bool denied; /* the node refuses the publisher's own token */
	msec node_time;
	struct clusterd_request *request;
	struct timer timer;
	msec answered_at;
};

/* These differ from the token's keys for connections to a node, so that neither side can be confused with a node. */
void stream_auth_token_key(const char *token, struct token_key *ret_key)
{
	struct slice material = token[0] != '\0' ? slice_of(token) : SLICE("no token");
	derive_key(material, "stream token identity", SLICE(""), ret_key->identity, sizeof ret_key->identity);
	derive_key(material, "stream token key", SLICE(""), ret_key->key, sizeof ret_key->key);
}

/* The publisher may have moved to a node that is cut off and has an older list. If that node has a leader, its list is
 * current even with a lower index, because the repair of a cluster can set the log back. */
static void take_holders(struct stream_auth *auth, const Clusterd__Wire__PublicationKeys *keys)
{
	if (keys->holders_index == 0 || (keys->holders_index < auth->holders_index && !keys->has_leader))
		return;
	auth->holders_index = keys->holders_index;
	if (keys->n_holders == 0)
		return;
	mem_free(auth->holders);
	auth->holders = mem_array(keys->n_holders, sizeof *auth->holders);
	memcpy(auth->holders, keys->holders, keys->n_holders * sizeof *auth->holders);
	auth->holder_count = keys->n_holders;
	auth->holders_hash = keys->holders_hash;
}

static void take_keys(struct stream_auth *auth, const struct clusterd_reply *reply)
{
	if (reply->response->body_case != CLUSTERD__WIRE__RESPONSE__BODY_PUBLICATION_KEYS)
		return;
	const Clusterd__Wire__PublicationKeys *keys = reply->response->publication_keys;
	size_t count = keys->n_key_ids;
	if (count == 0 || count > SECRET_KEYS_MAX || reply->payload.size != count * TICKET_KEY_SIZE)
		return;
	memcpy(auth->key_ids, keys->key_ids, count * sizeof keys->key_ids[0]);
	memcpy(auth->keys, reply->payload.data, reply->payload.size);
	auth->key_count = count;
	auth->node_time = keys->now_ms;
	auth->denied = false;
	take_holders(auth, keys);
}

static void answered(void *context, struct clusterd_reply *reply, const struct error *error)
{
	struct stream_auth *auth = context;
	struct link_base *base = &auth->client->base;
	auth->request = NULL;
	auth->answered_at = base->now;
	timers_set(&base->timers, &auth->timer, base->now + STREAM_AUTH_REFRESH_MS);
	if (error == NULL)
		take_keys(auth, reply);
	else if (error->code == ERR_DENIED)
		auth->denied = true;
	auth->options.refreshed(auth->options.context);
}

static void refresh(void *context)
{
	struct stream_auth *auth = context;
	Clusterd__Wire__Request message = CLUSTERD__WIRE__REQUEST__INIT;
	Clusterd__Wire__GetPublicationKeys body = CLUSTERD__WIRE__GET_PUBLICATION_KEYS__INIT;
	body.topic = auth->topic;
	body.address = auth->address;
	body.allocation = auth->options.target.allocation;
	body.service = auth->options.target.service;
	body.holders_hash = auth->holders_hash;
	message.body_case = CLUSTERD__WIRE__REQUEST__BODY_GET_PUBLICATION_KEYS;
	message.get_publication_keys = &body;
	auth->request = request_begin(auth->client, &message, SLICE(""), CLUSTERD_NO_TIMEOUT, answered, auth);
}

struct stream_auth *stream_auth_create(struct clusterd_client *client, const struct stream_auth_options *options)
{
	struct stream_auth *auth = mem_zero(sizeof *auth);
	auth->client = client;
	auth->options = *options;
	auth->topic = mem_string(options->target.topic);
	auth->address = mem_string(options->target.address);
	auth->timer = (struct timer){.call = refresh, .context = auth};
	stream_auth_token_key(client->base.token, &auth->token_key);
	if (options->listed)
		refresh(auth);
	return auth;
}

void stream_auth_retarget(struct stream_auth *auth, const char *address, uint64_t allocation)
{
	timers_set(&auth->client->base.timers, &auth->timer, MSEC_NEVER);
	clusterd_request_cancel(auth->request);
	mem_free(auth->address);
	auth->address = mem_string(address);
	auth->options.target.allocation = allocation;
	auth->key_count = 0;
	refresh(auth);
}

void stream_auth_destroy(struct stream_auth *auth)
{
	if (auth == NULL)
		return;
	timers_set(&auth->client->base.timers, &auth->timer, MSEC_NEVER);
	clusterd_request_cancel(auth->request);
	mem_free(auth->topic);
	mem_free(auth->address);
	mem_free(auth->holders);
	explicit_bzero(auth, sizeof *auth);
	mem_free(auth);
}

static bool has_token(const struct stream_auth *auth)
{
	return auth->client->base.token[0] != '\0';
}

static bool is_valid_holder(const struct stream_auth *auth, uint64_t holder)
{
	return holder == TICKET_HOLDER_LOCAL || auth->holders == NULL ||
	       bsearch(&holder, auth->holders, auth->holder_count, sizeof holder, ticket_compare_holders) != NULL;
}

int stream_auth_check(const struct stream_auth *auth, struct slice identity, struct error *error)
{
	struct ticket_claims claims;
	if (auth->denied)
		return error_set(error, ERR_CLOSED, "the token of the publisher of %s is no longer valid", auth->topic);
	if (ticket_parse(identity, &claims) && !is_valid_holder(auth, claims.holder))
		return error_set(error, ERR_CLOSED, "the token of this ticket for %s is no longer valid", auth->topic);
	if (identity.size == TOKEN_IDENTITY_SIZE && !has_token(auth) && auth->options.listed)
		return error_set(
			error, ERR_DENIED,
			"%s accepts only clients with a ticket from a node; let the client find it through a node",
			auth->topic);
	return 0;
}

bool stream_auth_find_key(void *context, struct slice identity, unsigned char ret_key[TICKET_KEY_SIZE])
{
	struct stream_auth *auth = context;
	const struct token_key *own = &auth->token_key;
	struct ticket_claims claims;
	if (slice_equal(identity, (struct slice){(const char *)own->identity, sizeof own->identity})) {
		memcpy(ret_key, own->key, sizeof own->key);
		return true;
	}
	if (!auth->options.listed || !ticket_parse(identity, &claims) || claims.expiry < auth->node_time)
		return false;
	for (size_t i = 0; i < auth->key_count; i++) {
		if (auth->key_ids[i] == claims.key_id && is_valid_holder(auth, claims.holder)) {
			ticket_key(auth->keys[i], identity, ret_key);
			return true;
		}
	}
	if (auth->request == NULL)
		timers_set(&auth->client->base.timers, &auth->timer, auth->answered_at + EARLY_REFRESH_MS);
	return false;
}

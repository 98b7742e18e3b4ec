/* The keys of a listed publication are fetched from the node at an interval, so that they follow a rotation of the
 * cluster secret. While no node answers, the last keys and the last known time stay in force. */
#include "client/streams/admission.h"

#include "base/memory.h"
#include "wire/cipher.h"

#include <string.h>

#define EARLY_REFRESH_MS 100 /* after an unknown key; it bounds the requests that strangers can cause */

struct admission {
	struct clusterd_client *client;
	struct admission_options options;
	char *topic;
	char *address;
	struct token_key token_key;
	uint64_t key_ids[SECRET_KEYS_MAX];
	unsigned char keys[SECRET_KEYS_MAX][TICKET_KEY_SIZE];
	size_t key_count;
	msec node_time;
	bool require_tls;
	struct clusterd_request *request;
	struct timer timer;
	msec answered_at;
};

/* These differ from the token's keys for connections to a node, so that neither side can be confused with a node. */
void admission_token_key(const char *token, struct token_key *ret_key)
{
	struct slice material = token[0] != '\0' ? slice_of(token) : SLICE("no token");
	derive_key(material, "stream token identity", SLICE(""), ret_key->identity, sizeof ret_key->identity);
	derive_key(material, "stream token key", SLICE(""), ret_key->key, sizeof ret_key->key);
}

static void take_keys(struct admission *admission, const struct clusterd_reply *reply)
{
	if (reply->response->body_case != CLUSTERD__WIRE__RESPONSE__BODY_PUBLICATION_KEYS)
		return;
	const Clusterd__Wire__PublicationKeys *keys = reply->response->publication_keys;
	size_t count = keys->n_key_ids;
	if (count == 0 || count > SECRET_KEYS_MAX || reply->payload.size != count * TICKET_KEY_SIZE)
		return;
	memcpy(admission->key_ids, keys->key_ids, count * sizeof keys->key_ids[0]);
	memcpy(admission->keys, reply->payload.data, reply->payload.size);
	admission->key_count = count;
	admission->node_time = keys->now_ms;
	admission->require_tls = keys->require_tls != 0;
	if (admission->require_tls)
		admission->options.tls_required(admission->options.context);
}

static void answered(void *context, struct clusterd_reply *reply, const struct error *error)
{
	struct admission *admission = context;
	struct link_base *base = &admission->client->base;
	admission->request = NULL;
	admission->answered_at = base->now;
	timers_set(&base->timers, &admission->timer, base->now + ADMISSION_REFRESH_MS);
	if (error == NULL)
		take_keys(admission, reply);
	else if (error->code == ERR_DENIED)
		admission->key_count = 0; /* The keys may be those of a secret that was removed. */
}

static void refresh(void *context)
{
	struct admission *admission = context;
	Clusterd__Wire__Request message = CLUSTERD__WIRE__REQUEST__INIT;
	Clusterd__Wire__GetPublicationKeys body = CLUSTERD__WIRE__GET_PUBLICATION_KEYS__INIT;
	body.topic = admission->topic;
	body.address = admission->address;
	body.service = admission->options.target.service;
	message.body_case = CLUSTERD__WIRE__REQUEST__BODY_GET_PUBLICATION_KEYS;
	message.get_publication_keys = &body;
	admission->request = request_begin(admission->client, &message, SLICE(""), CLUSTERD_NO_TIMEOUT, answered,
	                                   admission);
}

struct admission *admission_create(struct clusterd_client *client, const struct admission_options *options)
{
	struct admission *admission = mem_zero(sizeof *admission);
	admission->client = client;
	admission->options = *options;
	admission->topic = mem_string(options->target.topic);
	admission->address = mem_string(options->target.address);
	admission->timer = (struct timer){.call = refresh, .context = admission};
	admission_token_key(client->base.token, &admission->token_key);
	if (options->listed)
		refresh(admission);
	return admission;
}

void admission_destroy(struct admission *admission)
{
	if (admission == NULL)
		return;
	timers_set(&admission->client->base.timers, &admission->timer, MSEC_NEVER);
	clusterd_request_cancel(admission->request);
	mem_free(admission->topic);
	mem_free(admission->address);
	explicit_bzero(admission, sizeof *admission);
	mem_free(admission);
}

static bool has_token(const struct admission *admission)
{
	return admission->client->base.token[0] != '\0';
}

bool admission_is_weak(const struct admission *admission, struct slice identity)
{
	return identity.size == 0 || (identity.size == TOKEN_IDENTITY_SIZE && !has_token(admission));
}

int admission_check_weak(const struct admission *admission, struct error *error)
{
	if (admission->require_tls)
		return error_set(error, ERR_DENIED,
		                 "%s accepts only encrypted and authenticated connections, because require_tls is set; "
		                 "upgrade the client, and let it find the topic through a node",
		                 admission->topic);
	if (!has_token(admission) && !admission->options.loopback)
		return error_set(
			error, ERR_DENIED,
			"%s accepts only clients with a ticket from a node; upgrade the client, and let it find "
			"the topic through a node",
			admission->topic);
	return 0;
}

bool admission_find_key(void *context, struct slice identity, unsigned char ret_key[TICKET_KEY_SIZE])
{
	struct admission *admission = context;
	const struct token_key *own = &admission->token_key;
	uint64_t key_id = 0;
	msec expiry = 0;
	if (slice_equal(identity, (struct slice){(const char *)own->identity, sizeof own->identity})) {
		memcpy(ret_key, own->key, sizeof own->key);
		return true;
	}
	if (!admission->options.listed || !ticket_parse(identity, &key_id, &expiry) || expiry < admission->node_time)
		return false;
	for (size_t i = 0; i < admission->key_count; i++) {
		if (admission->key_ids[i] == key_id) {
			ticket_key(admission->keys[i], identity, ret_key);
			return true;
		}
	}
	if (admission->request == NULL)
		timers_set(&admission->client->base.timers, &admission->timer,
		           admission->answered_at + EARLY_REFRESH_MS);
	return false;
}

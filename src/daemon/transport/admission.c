/* A TLS identity names either a key of the cluster secret or a client token. The role in the hello must match: a token
 * never makes its holder a node. */
#include "daemon/transport/admission.h"

#include "wire/crypto/peer_key.h"

_Static_assert(PEER_KEY_SIZE == TLS_KEY_SIZE && TOKEN_KEY_SIZE == TLS_KEY_SIZE, "both are pre-shared keys");
_Static_assert(PEER_IDENTITY_SIZE != TOKEN_IDENTITY_SIZE, "the size tells the identities apart");

static bool find_peer_key(const struct peers *peers, uint64_t id, unsigned char ret_key[TLS_KEY_SIZE])
{
	const struct secret *secret = peers_self(peers)->secret;
	struct peer_key key;
	size_t index = 0;
	if (!secret_find_key(secret, id, &index))
		return false;
	peer_key_derive(secret, index, &key);
	memcpy(ret_key, key.key, TLS_KEY_SIZE);
	explicit_bzero(&key, sizeof key);
	return true;
}

bool admission_find_key(void *context, struct slice identity, unsigned char ret_key[TLS_KEY_SIZE])
{
	const struct admission_rules *rules = ((const struct admission *)context)->rules;
	if (peer_key_id(identity) != 0)
		return rules->peers != NULL && find_peer_key(rules->peers, peer_key_id(identity), ret_key);
	if (identity.size != TOKEN_IDENTITY_SIZE || rules->node == NULL)
		return false;
	const struct credential *credential = node_credential(rules->node, (const unsigned char *)identity.data);
	if (credential != NULL)
		memcpy(ret_key, credential->key.key, TLS_KEY_SIZE);
	return credential != NULL;
}

static enum connection_refusal refuse(enum connection_refusal refusal, const char *text, struct error *error)
{
	error_set(error, ERR_DENIED, "%s", text);
	return refusal;
}

static enum connection_refusal refuse_token(bool has_token, struct error *error)
{
	refuse(REFUSAL_TOKEN, has_token ? CONNECTION_WRONG_TOKEN : CONNECTION_NO_TOKEN, error);
	error_because(error, ERR_DENIED, has_token ? REASON_WRONG_TOKEN : REASON_NO_TOKEN);
	return REFUSAL_TOKEN;
}

enum connection_refusal admission_check_hello(void *context, const Clusterd__Wire__Hello *hello, struct error *error)
{
	struct admission *admission = context;
	if (admission->tls == NULL)
		return refuse(REFUSAL_PLAINTEXT,
		              "this node accepts only TLS; upgrade the program or node that connects, and do not use "
		              "--plaintext or CLUSTERD_PLAINTEXT",
		              error);
	struct slice identity = tls_identity(admission->tls);
	if (hello->role != CLUSTERD__WIRE__ROLE__ROLE_PEER) {
		if (identity.size != TOKEN_IDENTITY_SIZE)
			return refuse(REFUSAL_ROLE, "the key of a node cannot be used to connect as a client", error);
		memcpy(admission->identity, identity.data, TOKEN_IDENTITY_SIZE);
		return REFUSAL_NONE;
	}
	if (peer_key_id(identity) == 0)
		return refuse(REFUSAL_ROLE, "a client token cannot be used to connect as a node", error);
	if (admission->rules->node != NULL && hello->peer != NULL)
		node_heard_cluster(admission->rules->node, hello->cluster_id, hello->peer->address);
	return REFUSAL_NONE;
}

bool admission_is_premature(const struct admission *admission)
{
	struct node *node = admission->rules->node;
	return tls_identity(admission->tls).size == TOKEN_IDENTITY_SIZE && node != NULL &&
	       node_credentials_pending(node);
}

enum connection_refusal admission_explain(const struct admission *admission, struct error *error)
{
	struct slice identity = tls_identity(admission->tls);
	if (error->code != ERR_DENIED)
		return REFUSAL_MALFORMED;
	if (peer_key_id(identity) != 0)
		return refuse(REFUSAL_PROOF, CONNECTION_WRONG_SECRET, error);
	return refuse_token(identity.size == TOKEN_IDENTITY_SIZE, error);
}

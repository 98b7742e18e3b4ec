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

void admission_tls_required(struct error *ret_error)
{
	error_set(ret_error, ERR_DENIED,
	          "this cluster requires TLS (setting require_tls); upgrade the client, and do not use --plaintext or "
	          "CLUSTERD_PLAINTEXT");
}

static enum connection_refusal check_peer(const struct admission *admission, struct error *error)
{
	const struct peers *peers = admission->rules->peers;
	if (admission->tls != NULL && peer_key_id(tls_identity(admission->tls)) == 0)
		return refuse(REFUSAL_ROLE, "a client token cannot be used to connect as a node", error);
	if (admission->tls == NULL && peers != NULL && !peers_plain_allowed(peers))
		return refuse(REFUSAL_PLAINTEXT, PEERS_TLS_REQUIRED, error);
	return REFUSAL_NONE;
}

static enum connection_refusal check_client(struct admission *admission, const char *token, struct error *error)
{
	const struct admission_rules *rules = admission->rules;
	if (admission->tls != NULL) {
		struct slice identity = tls_identity(admission->tls);
		if (identity.size != TOKEN_IDENTITY_SIZE)
			return refuse(REFUSAL_ROLE, "the key of a node cannot be used to connect as a client", error);
		memcpy(admission->identity, identity.data, TOKEN_IDENTITY_SIZE);
		return REFUSAL_NONE;
	}
	if (rules->require_tls) {
		admission_tls_required(error);
		return REFUSAL_PLAINTEXT;
	}
	const struct credential *credential = rules->node != NULL
	                                              ? node_credential_of_token(rules->node, slice_of(token))
	                                              : NULL;
	if (credential == NULL && token[0] != '\0' && rules->node != NULL && node_credentials_pending(rules->node)) {
		error_set(error, ERR_BUSY, "this node has just started and does not know the tokens yet; try again");
		return REFUSAL_TOKEN;
	}
	if (credential == NULL)
		return refuse_token(token[0] != '\0', error);
	memcpy(admission->identity, credential->key.identity, TOKEN_IDENTITY_SIZE);
	return REFUSAL_NONE;
}

enum connection_refusal admission_check_hello(void *context, const Clusterd__Wire__Hello *hello, struct error *error)
{
	const struct admission *admission = context;
	if (hello->role != CLUSTERD__WIRE__ROLE__ROLE_PEER)
		return check_client(context, hello->token, error);
	enum connection_refusal refusal = check_peer(admission, error);
	/* In plain text, the peer has not proved yet that it has the secret. */
	if (refusal == REFUSAL_NONE && admission->tls != NULL && admission->rules->node != NULL && hello->peer != NULL)
		node_heard_cluster(admission->rules->node, hello->cluster_id, hello->peer->address);
	return refusal;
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

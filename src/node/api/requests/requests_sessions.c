#include "node/api/consistency.h"
#include "node/api/handlers.h"
#include "node/api/namespaces.h"

#include "node/cluster/cluster.h"
#include "wire/crypto/login_token.h"
#include "wire/crypto/secret.h"

#include <inttypes.h>

/* Sessions: opened, closed, kept alive, and who may act in one. */

#define SECRET_SIZE_LEAST 16 /* bytes of a session's secret */
#define SECRET_SIZE_MOST 64

static struct slice shown_secret(const struct request *request)
{
	return (struct slice){(const char *)request->message->session_secret.data,
	                      request->message->session_secret.len};
}

/* The session of a named token or a task belongs to that credential, with or without a secret. */
static bool owns_sessions(const struct request *request)
{
	const Clusterd__Wire__Caller *caller = request->message->caller;
	return caller != NULL && caller->kind != CREDENTIAL_CLUSTER && !caller->shared_session;
}

static void make_proof(const struct request *request, char ret_proof[SECRET_TOKEN_SIZE])
{
	const Clusterd__Wire__Caller *caller = request->message->caller;
	struct buffer both = BUFFER_EMPTY;
	if (owns_sessions(request)) {
		buffer_append_slice(&both, shown_secret(request));
		buffer_append(&both, caller->identity.data, caller->identity.len);
	}
	secret_digest(owns_sessions(request) ? buffer_slice(&both) : shown_secret(request), ret_proof);
	buffer_finish(&both);
}

bool request_shows_secret(const struct request *request)
{
	const char *proof = machine_session_proof(request->node->machine, request->message->session);
	char shown[SECRET_TOKEN_SIZE];
	if (proof == NULL || (proof[0] == '\0' && !owns_sessions(request)))
		return true;
	make_proof(request, shown);
	if (proof[0] != '\0' && secret_equal(shown, proof, SESSION_PROOF_SIZE))
		return true;
	request_refuse(request, ERR_DENIED,
	               "session %" PRIu64 " belongs to another client: the session secret is missing or wrong",
	               request->message->session);
	return false;
}

void request_origin(const struct request *request, uint64_t claimed, uint64_t *ret_node, uint64_t *ret_allocation)
{
	const Clusterd__Wire__Caller *caller = request->message->caller;
	bool forwarded = (request->connection & NODE_PEER_CONNECTION) != 0;
	*ret_node = forwarded ? request->connection & ~NODE_PEER_CONNECTION : request->node->id;
	*ret_allocation = caller != NULL && caller->allocation != 0 ? caller->allocation : claimed;
}

void request_open_session(const struct request *request)
{
	struct node *node = request->node;
	uint64_t ttl = request->message->open_session->ttl_ms;
	struct slice secret = shown_secret(request);
	Log__Entry command = LOG_ENTRY(BODY_OPEN_SESSION(), .sequence = node->api->next_nonce);
	char proof[SECRET_TOKEN_SIZE], prefix[NAME_PREFIX_SIZE];
	/* Any other token could choose a new namespace for each session, so its sessions count for `default`. */
	if (request_is_confined(request) && versions_current(node) >= FEATURE_TEAM_LIMITS)
		command.prefix = to_bytes(request_prefix(request, prefix));
	if (machine_has_sessions(node->machine, to_slice(command.prefix), NODE_SESSIONS_MAX)) {
		node->counts.busy++;
		request_refuse(request, ERR_BUSY,
		               "too many sessions (limit %u); close unused sessions or wait for them to expire",
		               NODE_SESSIONS_MAX);
		return;
	}
	if (ttl != 0 && (ttl < SESSION_TTL_MIN || ttl > SESSION_TTL_MAX)) {
		request_refuse(request, ERR_LIMIT, "session TTL must be between %d ms and %d ms, not %" PRIu64,
		               SESSION_TTL_MIN, SESSION_TTL_MAX, ttl);
		return;
	}
	if (secret.size != 0 && (secret.size < SECRET_SIZE_LEAST || secret.size > SECRET_SIZE_MOST)) {
		request_refuse(request, ERR_LIMIT, "session secret must be %d to %d bytes, not %zu", SECRET_SIZE_LEAST,
		               SECRET_SIZE_MOST, secret.size);
		return;
	}
	if (secret.size != 0 || owns_sessions(request)) {
		make_proof(request, proof);
		command.open_session->proof = to_bytes((struct slice){proof, SESSION_PROOF_SIZE});
	}
	command.open_session->ttl_ms = (msec)ttl;
	request_origin(request, request->message->open_session->allocation, &command.open_session->node,
	               &command.open_session->allocation);
	node->api->next_nonce++;
	request_wait(request, WAIT_ANSWER, 0, command.sequence, 0);
	node_propose(node, &command, true);
}

void request_close_session(const struct request *request)
{
	Log__Entry command = ENTRY_CLOSE_SESSION();
	command.close_session->sessions = (uint64_t[]){request->message->session};
	command.close_session->n_sessions = 1;
	request_propose(request, &command);
}

static uint64_t time_to_live(const struct node *node, uint64_t session)
{
	msec ttl = machine_session_ttl(node->machine, session);
	return (uint64_t)(ttl != 0 ? ttl : machine_settings(node->machine)->session_ttl);
}

void respond_opened(struct node *node, uint64_t connection, uint32_t stream, uint64_t session)
{
	Clusterd__Wire__Response response = CLUSTERD__WIRE__RESPONSE__INIT;
	Clusterd__Wire__Opened opened = CLUSTERD__WIRE__OPENED__INIT;
	opened.session = session;
	opened.time_to_live_ms = time_to_live(node, session);
	response.body_case = CLUSTERD__WIRE__RESPONSE__BODY_OPENED;
	response.opened = &opened;
	node_respond(node, connection, stream, &response, SLICE(""));
}

void request_keep_session_arrived(const struct request *request)
{
	if (!request_shows_secret(request))
		return;
	/* It is heard of now, however long the answer takes. */
	bool known = machine_session_proof(request->node->machine, request->message->session) != NULL;
	if (known)
		session_touch(request->node, request->message->session, request->connection);
	if (known && !session_is_ending(request->node, request->message->session))
		consistency_renew(request);
	else
		consistency_read(request);
}

/* It was heard of when the request came; all that is left is to say so. */
void request_keep_session(const struct request *request)
{
	struct node *node = request->node;
	uint64_t session = request->message->session;
	if (!node->ready)
		request_refuse(request, ERR_NOT_LEADER, "cannot renew the session: this node is not the leader");
	else if (machine_session_proof(node->machine, session) == NULL)
		request_refuse(request, ERR_EXPIRED,
		               "session %" PRIu64 " is unknown or has expired; open a new session", session);
	else if (session_is_ending(node, session)) /* what is in the log already, nobody takes back */
		request_refuse(request, ERR_BUSY, "session %" PRIu64 " is expiring; try again to learn the outcome",
		               session);
	else
		respond_opened(node, request->connection, request->stream, session);
}

/* The clocks of the nodes may differ, so the expiry has only a generous bound. */
void request_log_out(const struct request *request)
{
	const Clusterd__Wire__Caller *caller = request->message->caller;
	uint64_t expires = request->message->log_out->expires_ms;
	Log__Entry command = ENTRY_TOKEN();
	if (caller == NULL || caller->identity.len != TOKEN_IDENTITY_SIZE || expires == 0 ||
	    expires > (uint64_t)(node_time(request->node) + 2 * LOGIN_MS)) {
		request_refuse(request, ERR_INVALID, "only the login of a browser can log out");
		return;
	}
	command.token->identity = caller->identity;
	command.token->login_expires_ms = (msec)expires;
	request_propose(request, &command);
}

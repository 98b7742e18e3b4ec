/* Named tokens: their requests, and how they reach the table of credentials on every node.
 *
 * A server reads them from its catalog. Agents have none, so the leader also sends the whole list to every live member
 * whenever it changes or the member reconnects, and each member confirms it. A list is identified by the log index at
 * which it was read, and a node keeps the newest one that it has seen from either source. The leader responds to a
 * change when all live members have confirmed it. The list also has the logins of browsers that have logged out. */
#include "node/api/access.h"

#include "base/json_reader.h"
#include "base/json_writer.h"
#include "base/memory.h"
#include "catalog/tables/access.h"
#include "coordinator/problems/list.h"
#include "coordinator/state/cluster/access.h"
#include "node/api/credentials.h"
#include "node/api/handlers.h"
#include "node/api/parts.h"
#include "node/cluster/people.h"
#include "records/bytes.h"
#include "records/name_patterns.h"
#include "records/node_faults.h"
#include "wire/crypto/envelope.h"
#include "wire/crypto/login_token.h"
#include "wire/frame.h"

#include <stdlib.h>

#define PURPOSE "token"
#define ENVELOPE_SIZE (TOKEN_KEY_SIZE + ENVELOPE_OVERHEAD)
#define CONFIRM_MS 3000 /* a change waits this long for members that seem to be alive */
#define RESEND_MS 1000
#define PENDING_MS 10000 /* after its start, an agent expects the list for this long */
#define ANNOUNCE_MS 1000
#define LOGIN_SIZE (TOKEN_IDENTITY_SIZE + 8)
#define DAY_MS (24 * 3600 * 1000LL)
#define WARNING_MAX_MS (30 * DAY_MS) /* A warning begins at most this long before a token expires. */
#define REFUSAL_MS (3600 * 1000LL)   /* A token counts as in use this long after its expiry or last use. */

/* A key stays once it is decrypted: an agent's copy of the envelope does not follow a rotation of the secret. */
struct token {
	struct credential credential;
	char envelope[ENVELOPE_SIZE];
	bool decrypted;
	uint64_t secret_revision; /* The key was decrypted under this revision of the cluster secret. */
	msec created;
};

struct token_list {
	struct token *items;
	size_t count, capacity;
	struct buffer ended_logins; /* sorted, in the form of Tokens.ended_logins */
};

/* What the leader knows about one member. */
struct recipient {
	uint64_t member;
	uint64_t sent, confirmed; /* indexes of lists */
	msec resend_at;
	UT_hash_handle hh;
};

struct tokens {
	struct token_list list;
	uint64_t index;
	uint64_t term; /* of the leader that last sent a list, or in which this node has started to send them */
	bool outdated; /* the catalog may have a newer list */
	uint64_t secret_revision;
	msec started; /* the time of the first turn */
	struct recipient *recipients;
	msec look_at; /* when the leader next looks at the members and the waiting responses */
	msec respond_by;
	msec announce_at; /* when the node next gossips its expiring tokens */
};

struct tokens *tokens_create(void)
{
	struct tokens *tokens = mem_zero(sizeof *tokens);
	tokens->outdated = true;
	tokens->started = tokens->look_at = tokens->respond_by = MSEC_NEVER;
	return tokens;
}

static void list_finish(struct token_list *list)
{
	if (list->items != NULL)
		explicit_bzero(list->items, list->count * sizeof *list->items);
	mem_free(list->items);
	buffer_finish(&list->ended_logins);
}

static void forget_recipients(struct tokens *tokens)
{
	struct recipient *recipient = tokens->recipients;
	HASH_CLEAR(hh, tokens->recipients);
	while (recipient != NULL) {
		struct recipient *next = recipient->hh.next;
		mem_free(recipient);
		recipient = next;
	}
}

void tokens_destroy(struct tokens *tokens)
{
	list_finish(&tokens->list);
	forget_recipients(tokens);
	mem_free(tokens);
}

/* --- this node's list --------------------------------------------------------------------------------------------- */

static void list_add(void *context, const struct catalog_token *row)
{
	struct token_list *list = context;
	enum token_role role;
	struct token_scope scope;
	/* A leader of release 0.11 sends the role of a confined token with a prefix. */
	if (token_scope_parse(name_without_prefix(SLICE("confined-"), row->role), row->workflows, row->keys, &role,
	                      &scope, NULL) != 0 ||
	    token_user_parse(role, row->unix_user, &scope, NULL) != 0 ||
	    token_namespace_parse(row->namespace, &scope, NULL) != 0 || token_name_check(row->name, NULL) != 0 ||
	    row->expires_ms < 0 || row->identity.size != TOKEN_IDENTITY_SIZE || row->envelope.size != ENVELOPE_SIZE ||
	    list->count == TOKENS_MAX)
		return;
	mem_grow(list->items, list->capacity, list->count + 1);
	struct token *token = &list->items[list->count++];
	*token = (struct token){.credential = {.kind = CREDENTIAL_NAMED, .role = role, .expires = row->expires_ms}};
	token->credential.scope = scope;
	token->created = row->created_ms;
	memcpy(token->credential.name, row->name.data, row->name.size);
	memcpy(token->credential.key.identity, row->identity.data, TOKEN_IDENTITY_SIZE);
	memcpy(token->envelope, row->envelope.data, ENVELOPE_SIZE);
}

static void login_pack(const void *identity, msec expires, unsigned char ret_login[LOGIN_SIZE])
{
	memcpy(ret_login, identity, TOKEN_IDENTITY_SIZE);
	for (size_t i = LOGIN_SIZE; i-- > TOKEN_IDENTITY_SIZE; expires >>= 8)
		ret_login[i] = (unsigned char)expires;
}

static void list_add_login(void *context, struct slice identity, msec expires)
{
	unsigned char login[LOGIN_SIZE];
	if (identity.size != TOKEN_IDENTITY_SIZE)
		return;
	login_pack(identity.data, expires, login);
	buffer_append_slice(&((struct token_list *)context)->ended_logins, (struct slice){(char *)login, LOGIN_SIZE});
}

static int compare_logins(const void *left, const void *right)
{
	return memcmp(left, right, LOGIN_SIZE);
}

bool node_login_has_ended(const struct node *node, const unsigned char identity[TOKEN_IDENTITY_SIZE], msec expires)
{
	const struct buffer *ended = &node->api->tokens->list.ended_logins;
	unsigned char login[LOGIN_SIZE];
	login_pack(identity, expires, login);
	return ended->size != 0 &&
	       bsearch(login, ended->data, ended->size / LOGIN_SIZE, LOGIN_SIZE, compare_logins) != NULL;
}

static bool decrypt(const struct node *node, struct slice name, struct slice envelope, unsigned char *ret_key)
{
	struct buffer key = BUFFER_EMPTY;
	bool opened = node->secret != NULL && envelope_open(node->secret, PURPOSE, name, envelope, &key, NULL) == 0 &&
	              key.size == TOKEN_KEY_SIZE;
	if (opened) {
		memcpy(ret_key, key.data, TOKEN_KEY_SIZE);
		explicit_bzero(key.data, key.size);
	}
	buffer_finish(&key);
	return opened;
}

static void update_credentials(struct node *node)
{
	struct tokens *tokens = node->api->tokens;
	struct credential *usable = mem_array(tokens->list.count + 1, sizeof *usable);
	size_t count = 0;
	for (size_t i = 0; i < tokens->list.count; i++) {
		struct token *token = &tokens->list.items[i];
		if (!token->decrypted) {
			token->decrypted = decrypt(node, slice_of(token->credential.name),
			                           (struct slice){token->envelope, ENVELOPE_SIZE},
			                           token->credential.key.key);
			token->secret_revision = secret_revision(node->secret);
		}
		if (token->decrypted)
			usable[count++] = token->credential;
	}
	tokens->secret_revision = secret_revision(node->secret);
	credentials_replace(node, CREDENTIAL_NAMED, usable, count);
	explicit_bzero(usable, count * sizeof *usable);
	mem_free(usable);
}

/* Copies the keys that decrypting again would give. Both lists are sorted by name. */
static void keep_keys(const struct token_list *old, struct token_list *new, uint64_t revision)
{
	for (size_t from = 0, to = 0; from < old->count && to < new->count;) {
		const struct token *known = &old->items[from];
		struct token *token = &new->items[to];
		int order = strcmp(known->credential.name, token->credential.name);
		if (order == 0 && known->decrypted && known->secret_revision == revision &&
		    memcmp(known->envelope, token->envelope, ENVELOPE_SIZE) == 0) {
			memcpy(token->credential.key.key, known->credential.key.key, TOKEN_KEY_SIZE);
			token->decrypted = true;
			token->secret_revision = revision;
		}
		from += order <= 0;
		to += order >= 0;
	}
}

static void adopt(struct node *node, struct token_list take_list, uint64_t index)
{
	struct tokens *tokens = node->api->tokens;
	bool same_logins = slice_equal(buffer_slice(&tokens->list.ended_logins), buffer_slice(&take_list.ended_logins));
	keep_keys(&tokens->list, &take_list, secret_revision(node->secret));
	list_finish(&tokens->list);
	tokens->list = take_list;
	tokens->index = index;
	update_credentials(node);
	if (!same_logins && node->host->clients.credential_ended != NULL)
		node->host->clients.credential_ended(node->context);
	tokens_members_changed(node);
}

static bool read_catalog(struct node *node, struct token_list *ret_list)
{
	struct error error;
	int code = catalog_tokens(node->catalog, list_add, ret_list);
	if (code == 0)
		code = catalog_ended_logins(node->catalog, list_add_login, ret_list);
	if (code == 0)
		return true;
	list_finish(ret_list);
	error_set(&error, code, "cannot read the catalog: %s", catalog_error(node->catalog));
	node_fail(node, &error);
	return false;
}

void tokens_changed(struct node *node)
{
	node->api->tokens->outdated = true;
}

void tokens_refresh(struct node *node)
{
	struct tokens *tokens = node->api->tokens;
	struct token_list list = {0};
	if (node->secret == NULL || node->failed)
		return;
	if (tokens->outdated && !node->agent && !node->installing && !catalog_committing(node->catalog)) {
		uint64_t applied = machine_applied_index(node->machine);
		tokens->outdated = false;
		if (applied >= tokens->index && read_catalog(node, &list))
			adopt(node, list, applied);
	}
	if (tokens->secret_revision != secret_revision(node->secret))
		update_credentials(node);
}

uint64_t tokens_index(const struct node *node)
{
	return node->api->tokens->index;
}

bool node_credentials_pending(const struct node *node)
{
	const struct tokens *tokens = node->api->tokens;
	return node->agent && tokens->term == 0 && node->host->clock.now(node->context) - PENDING_MS < tokens->started;
}

/* --- between nodes ------------------------------------------------------------------------------------------------ */

static void receive_list(struct node *node, uint64_t member, const Clusterd__Wire__Tokens *message)
{
	struct tokens *tokens = node->api->tokens;
	Clusterd__Wire__Tokens confirmation = CLUSTERD__WIRE__TOKENS__INIT;
	struct token_list list = {0};
	tokens_refresh(node);
	/* The repair of a cluster can set its log back, and an agent has no log that would go back with it. */
	if (message->index > tokens->index || (node->agent && message->term > tokens->term)) {
		for (size_t i = 0; i < message->n_tokens; i++) {
			const Clusterd__Wire__TokenRow *row = message->tokens[i];
			list_add(&list, &(struct catalog_token){slice_of(row->name), slice_of(row->role),
			                                        (msec)row->created_ms, (msec)row->expires_ms,
			                                        to_slice(row->identity), to_slice(row->envelope),
			                                        slice_of(row->workflows), slice_of(row->keys),
			                                        slice_of(row->user), slice_of(row->namespace_name)});
		}
		buffer_append_slice(&list.ended_logins, to_slice(message->ended_logins));
		adopt(node, list, message->index);
	}
	if (node->agent && message->term > tokens->term)
		tokens->term = message->term;
	confirmation.confirms = true;
	confirmation.index = tokens->index;
	node->host->peers.send(node->context, member, FRAME_TOKENS, 0, &confirmation.base, NULL, 0);
}

static struct recipient *recipient_find(const struct tokens *tokens, uint64_t member)
{
	struct recipient *recipient;
	HASH_FIND(hh, tokens->recipients, &member, sizeof member, recipient);
	return recipient;
}

void tokens_message(struct node *node, uint64_t member, const Clusterd__Wire__Tokens *message)
{
	struct recipient *recipient = recipient_find(node->api->tokens, member);
	if (!message->confirms && node->secret != NULL) {
		receive_list(node, member, message);
	} else if (message->confirms && recipient != NULL) {
		recipient->confirmed = message->index;
		tokens_members_changed(node);
	}
}

static bool distributes(const struct node *node)
{
	return node->leader && node->ready && !node->installing && node->secret != NULL;
}

void tokens_members_changed(struct node *node)
{
	if (distributes(node))
		node->api->tokens->look_at = 0;
}

void tokens_peer_changed(struct node *node, uint64_t member)
{
	struct tokens *tokens = node->api->tokens;
	struct recipient *recipient = recipient_find(tokens, member);
	if (recipient == NULL)
		return;
	HASH_DELETE(hh, tokens->recipients, recipient);
	mem_free(recipient);
	tokens_members_changed(node);
}

/* The envelopes are read again, because they may have been re-encrypted since the list last changed. */
static Clusterd__Wire__Tokens *build_message(struct node *node, struct arena *arena)
{
	struct token_list list = {0};
	if (!read_catalog(node, &list))
		return NULL;
	Clusterd__Wire__Tokens *message = arena_alloc(arena, sizeof *message);
	clusterd__wire__tokens__init(message);
	message->index = node->api->tokens->index;
	message->term = node->api->tokens->term;
	message->tokens = arena_alloc(arena, (list.count + 1) * sizeof(void *));
	for (size_t i = 0; i < list.count; i++) {
		struct token *token = arena_alloc(arena, sizeof *token);
		Clusterd__Wire__TokenRow *row = arena_alloc(arena, sizeof *row);
		*token = list.items[i];
		clusterd__wire__token_row__init(row);
		row->name = token->credential.name;
		row->role = (char *)(uintptr_t)token_role_wire_name(token->credential.role);
		row->workflows = token->credential.scope.workflows;
		row->keys = token->credential.scope.keys;
		row->user = token->credential.scope.user;
		if (token->credential.scope.namespace[0] != '\0' && row->user[0] == '\0')
			row->namespace_name = token->credential.scope.namespace;
		row->created_ms = (uint64_t)token->created;
		row->expires_ms = (uint64_t)token->credential.expires;
		row->identity = (ProtobufCBinaryData){TOKEN_IDENTITY_SIZE, token->credential.key.identity};
		row->envelope = (ProtobufCBinaryData){ENVELOPE_SIZE, (uint8_t *)token->envelope};
		message->tokens[message->n_tokens++] = row;
	}
	struct slice logins = buffer_slice(&list.ended_logins);
	message->ended_logins = to_bytes((struct slice){arena_string(arena, logins), logins.size});
	list_finish(&list);
	return message;
}

static bool has_confirmed(const struct tokens *tokens, const struct gossip_member *member)
{
	const struct recipient *recipient = recipient_find(tokens, member->id);
	return member->self || (recipient != NULL && recipient->confirmed >= tokens->index);
}

/* Returns true if a live member has yet to confirm the list. */
static bool send_lists(struct node *node, msec now)
{
	struct tokens *tokens = node->api->tokens;
	struct arena arena = {0};
	Clusterd__Wire__Tokens *message = NULL;
	struct gossip_member member;
	bool waits = false;
	for (uint64_t id = 0; !node->failed && gossip_next(node->gossip, id, &member); id = member.id) {
		if (has_confirmed(tokens, &member) || !gossip_is_live(&member))
			continue;
		waits = true;
		struct recipient *recipient = recipient_find(tokens, member.id);
		if (recipient == NULL) {
			recipient = mem_zero(sizeof *recipient);
			recipient->member = member.id;
			HASH_ADD(hh, tokens->recipients, member, sizeof recipient->member, recipient);
		}
		if (recipient->sent == tokens->index && now < recipient->resend_at)
			continue;
		recipient->sent = tokens->index;
		recipient->resend_at = now + RESEND_MS;
		message = message != NULL ? message : build_message(node, &arena);
		if (message != NULL)
			node->host->peers.send(node->context, member.id, FRAME_TOKENS, 0, &message->base, NULL, 0);
	}
	arena_finish(&arena);
	return waits;
}

static void respond_to_changes(struct node *node)
{
	struct tokens *tokens = node->api->tokens;
	struct buffer text = BUFFER_EMPTY;
	struct json_writer json = {.out = &text};
	struct gossip_member member;
	struct waiter waiter;
	tokens->respond_by = MSEC_NEVER;
	json_begin_object(&json, NULL);
	json_begin_array(&json, "unconfirmed");
	for (uint64_t id = 0; gossip_next(node->gossip, id, &member); id = member.id) {
		if (member.state != GOSSIP_LEFT && !has_confirmed(tokens, &member))
			json_write_string(&json, NULL, member.name);
	}
	json_end_array(&json);
	json_end_object(&json);
	while (waiters_take(node->waiters, WAIT_TOKENS, 0, 0, &waiter))
		respond_text(&(struct request){.node = node, .connection = waiter.connection, .stream = waiter.stream},
		             buffer_slice(&text));
	buffer_finish(&text);
}

void tokens_await_members(struct node *node, const struct waiter *waiter)
{
	struct request request = {.node = node, .connection = waiter->connection, .stream = waiter->stream};
	struct tokens *tokens = node->api->tokens;
	request_wait(&request, WAIT_TOKENS, 0, 0, 0);
	tokens->respond_by = msec_earlier(tokens->respond_by, node->host->clock.now(node->context) + CONFIRM_MS);
	tokens->look_at = 0;
}

/* --- tokens that expire while they are in use --------------------------------------------------------------------- */

/* As for a certificate, the warning takes the last sixth of its life. */
static msec warning_begins(const struct token *token)
{
	msec expires = token->credential.expires;
	return expires == 0 ? MSEC_NEVER : expires - msec_earlier((expires - token->created) / 6, WARNING_MAX_MS);
}

/* Only the node that a client talks to sees the use. The names that do not fit follow when others have been revoked. */
static void announce_expiring(struct node *node)
{
	const struct token_list *list = &node->api->tokens->list;
	struct buffer names = BUFFER_EMPTY;
	msec wall = node->host->clock.wall(node->context);
	bool has_noted = false;
	for (const struct token *token = list->items; token != NULL && token < list->items + list->count; token++) {
		const struct credential *credential = &token->credential;
		if (wall < warning_begins(token))
			continue;
		if (!has_noted)
			credentials_note_connections(node);
		has_noted = true;
		msec used = credentials_last_use(node, credential->key.identity);
		if (used >= warning_begins(token) &&
		    wall - REFUSAL_MS < (used > credential->expires ? used : credential->expires) &&
		    names.size + strlen(credential->name) + strlen(",\"\"]") <= FAULT_DETAIL_MAX)
			buffer_format(&names, "%c\"%s\"", names.size == 0 ? '[' : ',', credential->name);
	}
	buffer_append_string(&names, names.size != 0 ? "]" : "");
	node_set_fault_detail(node, KEY_EXPIRING_TOKENS, buffer_string(&names));
	buffer_finish(&names);
}

static void add_expiring(const struct node *node, struct slice name, struct problem_list *problems)
{
	const struct token_list *list = &node->api->tokens->list;
	msec wall = node->host->clock.wall(node->context);
	for (size_t i = 0; i < list->count; i++) {
		const struct credential *credential = &list->items[i].credential;
		long long days = (credential->expires - wall) / DAY_MS + 1;
		if (!json_is(name, credential->name) || wall < warning_begins(&list->items[i]))
			continue;
		if (wall < credential->expires)
			problem_add(problems, PROBLEM_TOKEN_EXPIRING, slice_of(credential->name),
			            "the token is in use, and expires within %lld day%s", days, days == 1 ? "" : "s");
		else
			problem_add(problems, PROBLEM_TOKEN_EXPIRING, slice_of(credential->name),
			            "the token is in use, and has expired");
	}
}

void tokens_find_problems(const struct node *node, struct problem_list *problems)
{
	struct gossip_member member;
	struct slice names;
	for (uint64_t id = 0; gossip_next(node->gossip, id, &member); id = member.id) {
		if (!gossip_is_live(&member) || !gossip_value(&member, KEY_EXPIRING_TOKENS, &names) ||
		    json_check(names, NULL) != 0)
			continue;
		JSON_EACH (name, names)
			add_expiring(node, name, problems);
	}
}

/* --- turns -------------------------------------------------------------------------------------------------------- */

void tokens_turn(struct node *node, msec now)
{
	struct tokens *tokens = node->api->tokens;
	tokens->started = msec_earlier(tokens->started, now);
	if (distributes(node) && tokens->term != raft_term(node->raft)) {
		tokens->term = raft_term(node->raft);
		tokens->outdated = true;
		forget_recipients(tokens);
	}
	tokens_refresh(node);
	if (now >= tokens->announce_at) {
		tokens->announce_at = now + ANNOUNCE_MS;
		announce_expiring(node);
	}
	if (now < tokens->look_at || catalog_committing(node->catalog)) /* Reading the catalog would block. */
		return;
	bool waits = distributes(node) && send_lists(node, now);
	if (tokens->respond_by != MSEC_NEVER && (!waits || now >= tokens->respond_by))
		respond_to_changes(node);
	tokens->look_at = waits ? msec_earlier(now + RESEND_MS, tokens->respond_by) : MSEC_NEVER;
}

msec tokens_deadline(const struct node *node)
{
	msec look_at = node->api->tokens->look_at;
	if (catalog_committing(node->catalog))
		return MSEC_NEVER;
	return look_at != 0 ? look_at : node->host->clock.now(node->context);
}

/* --- requests ----------------------------------------------------------------------------------------------------- */

static bool may_change(const struct request *request, const char *name)
{
	struct error error;
	if (token_name_check(slice_of(name), &error) != 0)
		request_refuse(request, error.code, "%s", error.text);
	else if (request->node->secret == NULL)
		request_refuse(request, ERR_UNSUPPORTED, "named tokens need a cluster secret");
	else
		return true;
	return false;
}

static void create_token(const struct request *request, const char *name)
{
	const Clusterd__Wire__CreateToken *body = request->message->create_token;
	Log__Entry command = ENTRY_TOKEN();
	struct buffer envelope = BUFFER_EMPTY;
	struct node *node = request->node;
	enum token_role role;
	struct token_scope scope;
	struct error error;
	/* A personal token is a matter of the whole cluster, so it can be created in `default`. */
	const char *namespace = body->user[0] != '\0' &&
	                                        strcmp(request->message->namespace_name, NAMESPACE_DEFAULT) == 0
	                                ? ""
	                                : request->message->namespace_name;
	if (token_scope_parse(slice_of(body->role), slice_of(body->workflows), slice_of(body->keys), &role, &scope,
	                      &error) != 0 ||
	    token_user_parse(role, slice_of(body->user), &scope, &error) != 0 ||
	    token_namespace_parse(slice_of(namespace), &scope, &error) != 0) {
		request_refuse(request, error.code, "%s", error.text);
	} else if (body->ttl_ms > TOKEN_TTL_MAX) {
		request_refuse(request, ERR_INVALID,
		               "the TTL must be at most 3650d; omit it for a token that never expires");
	} else if (body->identity.len != TOKEN_IDENTITY_SIZE || body->key.len != TOKEN_KEY_SIZE) {
		request_refuse(request, ERR_INVALID, "a token needs an identity of %d bytes and a key of %d",
		               TOKEN_IDENTITY_SIZE, TOKEN_KEY_SIZE);
	} else if (!name_patterns_name_events(slice_of(body->workflows)) ||
	           request_supported(request, FEATURE_EVENT_LOG, "a pattern with . / or -")) {
		envelope_seal(node->secret, PURPOSE, slice_of(name), (uint64_t)node_time(node), to_slice(body->key),
		              &envelope);
		command.token->name = bytes_of(name);
		command.token->role = bytes_of(token_role_name(role));
		command.token->workflows = bytes_of(scope.workflows);
		command.token->keys = bytes_of(scope.keys);
		command.token->user = bytes_of(scope.user);
		command.token->uid = people_find_uid(node, scope.user);
		command.token->namespace_name = bytes_of(namespace);
		command.token->ttl_ms = (msec)body->ttl_ms;
		command.token->identity = body->identity;
		command.token->envelope = to_bytes(buffer_slice(&envelope));
		request_propose(request, &command);
	}
	buffer_finish(&envelope);
}

static void revoke_token(const struct request *request, const char *name)
{
	request_propose(request, &ENTRY_TOKEN(.name = bytes_of(name)));
}

static void change_token(const struct request *request, const char *name,
                         void (*change)(const struct request *, const char *stored_name))
{
	struct arena arena = {};
	if (may_change(request, name) && (name = namespace_token_name(request, name, &arena)) != nullptr)
		change(request, name);
	arena_finish(&arena);
}

void request_create_token(const struct request *request)
{
	change_token(request, request->message->create_token->name, create_token);
}

bool token_seal_part(const struct request *request, const Clusterd__Wire__Part *part, struct buffer *out)
{
	struct slice value = to_slice(part->value);
	struct buffer envelope = BUFFER_EMPTY;
	struct error error = {ERR_INVALID, .text = "the part of a token needs an identity and a key"};
	if (!may_change(request, part->name))
		return false;
	if (value.size != TOKEN_IDENTITY_SIZE + TOKEN_KEY_SIZE ||
	    token_scope_parse(slice_of(token_role_wire_name(TOKEN_ROLE_APP)), slice_of(part->scope), SLICE(""),
	                      &(enum token_role){0}, &(struct token_scope){0}, &error) != 0) {
		request_refuse(request, error.code, "%s", error.text);
		return false;
	}
	envelope_seal(request->node->secret, PURPOSE, slice_of(part->name), (uint64_t)node_time(request->node),
	              (struct slice){value.data + TOKEN_IDENTITY_SIZE, TOKEN_KEY_SIZE}, &envelope);
	buffer_append_slice(out, (struct slice){value.data, TOKEN_IDENTITY_SIZE});
	buffer_append_slice(out, buffer_slice(&envelope));
	buffer_finish(&envelope);
	return true;
}

void request_revoke_token(const struct request *request)
{
	change_token(request, request->message->revoke_token->name, revoke_token);
}

struct listing {
	const struct request *request;
	struct json_writer json;
};

static void write_optional(struct json_writer *json, const char *key, struct slice text)
{
	if (text.size != 0)
		json_write_slice(json, key, text);
	else
		json_write_null(json, key);
}

static void write_token(void *context, const struct catalog_token *row)
{
	struct listing *listing = context;
	const struct node *node = listing->request->node;
	struct json_writer *json = &listing->json;
	unsigned char key[TOKEN_KEY_SIZE];
	if (!request_sees_token(listing->request, row->namespace))
		return;
	const char *state = decrypt(node, row->name, row->envelope, key) ? "active" : "unusable";
	explicit_bzero(key, sizeof key);
	if (row->expires_ms != 0 && row->expires_ms <= node->host->clock.wall(node->context))
		state = "expired";
	json_begin_object(json, NULL);
	json_write_slice(json, "name", row->name);
	json_write_slice(json, "role", row->role);
	json_write_string(json, "state", state);
	json_write_int(json, "created_ms", row->created_ms);
	if (row->expires_ms != 0)
		json_write_int(json, "expires_ms", row->expires_ms);
	else
		json_write_null(json, "expires_ms");
	write_optional(json, "workflows", row->workflows);
	write_optional(json, "keys", row->keys);
	write_optional(json, "user", row->unix_user);
	write_optional(json, "namespace", row->namespace);
	json_end_object(json);
}

void request_list_tokens(const struct request *request)
{
	struct buffer text = BUFFER_EMPTY;
	struct listing listing = {request, {.out = &text}};
	json_begin_array(&listing.json, NULL);
	int code = catalog_tokens(request->node->catalog, write_token, &listing);
	json_end_array(&listing.json);
	if (code != 0)
		request_catalog_fails(request);
	else
		respond_text(request, buffer_slice(&text));
	buffer_finish(&text);
}

/* The routes for named tokens, namespaces and the audit table. A new token is made here, so the node gets only its
 * identity and its key. */
#include "http/internal.h"

#include <stdlib.h>
#include <sys/random.h>

struct new_token {
	char text[TOKEN_TEXT_SIZE];
	struct token_key key;
	enum token_role role;
};

static void wipe_token(struct exchange *exchange)
{
	explicit_bzero(exchange->state, sizeof(struct new_token));
}

static void reply_token(struct exchange *exchange, const Clusterd__Wire__Response *response, struct slice payload)
{
	(void)response;
	const struct new_token *token = exchange->state;
	struct slice unconfirmed = SLICE("[]");
	json_member(payload, SLICE("unconfirmed"), &unconfirmed);
	json_begin_object(&exchange->json, NULL);
	json_write_string(&exchange->json, "name", parameter_text(exchange, "name"));
	json_write_string(&exchange->json, "role", token_role_name(token->role));
	json_write_string(&exchange->json, "token", token->text);
	json_write_raw(&exchange->json, "unconfirmed", unconfirmed);
	json_end_object(&exchange->json);
	reply_json(exchange);
}

/* An empty scope is most likely an unset variable, and would give a `work` token more rights than intended. */
static bool read_role(struct exchange *exchange, enum token_role *ret_role)
{
	const char *workflows = parameter_text(exchange, "workflows");
	const char *keys = parameter_text(exchange, "keys");
	struct token_scope scope;
	struct error error;
	if ((parameter_find(exchange, "workflows") != NULL && workflows[0] == '\0') ||
	    (parameter_find(exchange, "keys") != NULL && keys[0] == '\0'))
		reply_invalid(exchange, "workflows and keys must not be empty");
	else if (token_scope_parse(slice_of(parameter_text(exchange, "role")), slice_of(workflows), slice_of(keys),
	                           ret_role, &scope, &error) != 0 ||
	         token_user_parse(*ret_role, slice_of(parameter_text(exchange, "user")), &scope, &error) != 0)
		reply_error(exchange, error.code, error.text);
	else
		return true;
	return false;
}

static void create_token(struct exchange *exchange)
{
	unsigned char random[TOKEN_RANDOM_SIZE];
	enum token_role role;
	if (exchange->login_expires != 0) {
		reply_error(exchange, ERR_DENIED, "a login token cannot create tokens; run `clusterctl token create`");
		return;
	}
	if (parameter_find(exchange, "ttl") != NULL && parameter_number(exchange, "ttl") == 0) {
		reply_invalid(exchange, "ttl must be positive; omit it for a token that never expires");
		return;
	}
	if (!read_role(exchange, &role))
		return;
	struct new_token *token = arena_alloc(&exchange->arena, sizeof *token);
	if (getrandom(random, sizeof random, 0) != sizeof random)
		abort(); /* It worked at startup, and cannot fail afterwards for so few bytes. */
	token_format(random, token->text);
	explicit_bzero(random, sizeof random);
	token_derive(slice_of(token->text), &token->key);
	exchange->state = token;
	exchange->cleanup = wipe_token;
	Clusterd__Wire__CreateToken *body = native_bind(exchange);
	token->role = role;
	body->role = (char *)(uintptr_t)token_role_wire_name(role);
	body->identity = (ProtobufCBinaryData){TOKEN_IDENTITY_SIZE, token->key.identity};
	body->key = (ProtobufCBinaryData){TOKEN_KEY_SIZE, token->key.key};
	native_send(&exchange->native, SLICE(""), reply_token);
}

static void reply_tokens(struct exchange *exchange, const Clusterd__Wire__Response *response, struct slice payload)
{
	(void)response;
	json_begin_object(&exchange->json, NULL);
	json_write_raw(&exchange->json, "items", payload);
	json_write_null(&exchange->json, "next");
	json_end_object(&exchange->json);
	reply_json(exchange);
}

static void list_tokens(struct exchange *exchange)
{
	native_bind(exchange);
	native_send(&exchange->native, SLICE(""), reply_tokens);
}

static void reply_deletion(struct exchange *exchange, const Clusterd__Wire__Response *, struct slice payload)
{
	json_write_raw(&exchange->json, NULL, payload.size != 0 ? payload : SLICE("{\"deleting\":true}"));
	reply_json(exchange);
}

static void delete_namespace(struct exchange *exchange)
{
	native_bind(exchange);
	native_send(&exchange->native, SLICE(""), reply_deletion);
}

static void list_audit(struct exchange *exchange)
{
	struct query query = query_begin("SELECT id, time_ms, token, action, object FROM audit WHERE 1");
	query_filter(exchange, &query, "AND token = ?", "token");
	query_filter(exchange, &query, "AND id > ?", "after");
	query_reply_list(exchange, &query, "ORDER BY id");
}

/* clang-format off */
const struct route access_routes[] = {
	{"POST", "/v1/tokens", "createToken", "Create a token; only this response contains it", create_token,
	 .request = BODY(CREATE_TOKEN), .response = "{name:string,role:" ROLE_SHAPE ",token:string,unconfirmed:[string]}",
	 .parameters = PARAMETERS(
		MEMBER("name", AS_TEXT, "The name of the token", .field = "name", .required = true),
		MEMBER("role", AS_TEXT, "view, read, work, write, admin, app or submit", .required = true, .shape = ROLE_SHAPE),
		MEMBER("workflows", AS_TEXT, "For app and work: the names that it is limited to, such as Checkout,Cart*",
		       .field = "workflows"),
		MEMBER("keys", AS_TEXT, "For app: the prefix of the keys, locks and queues that it may use", .field = "keys"),
		MEMBER("user", AS_TEXT, "For submit: the Unix user that its jobs run as", .field = "user"),
		MEMBER("ttl", AS_DURATION, "How long it is valid; default: until it is revoked", .field = "ttl_ms"))},
	{"GET", "/v1/tokens", "listTokens", "List all named tokens", list_tokens, .request = BODY(LIST_TOKENS),
	 .response = LIST_OF("Token{name:string,role:" ROLE_SHAPE ",state:(active|expired|unusable),"
	                     "created_ms:integer,expires_ms:integer?,workflows?:string?,keys?:string?,user?:string?,"
						"namespace?:string?}"),
	 .parameters = PARAMETERS(CONSISTENCY)},
	{"DELETE", "/v1/tokens/{name}", "revokeToken", "Revoke a token and close its connections; its links keep working",
	 handle_native, .request = BODY(REVOKE_TOKEN), .response = "{unconfirmed:[string]}",
	 .parameters = PARAMETERS(PATH("name", AS_TEXT, "The name of the token", .field = "name"))},
	{"DELETE", "/v1/namespaces/{name}", "deleteNamespace", "Begin to delete a namespace, or show what it has",
	 delete_namespace, .request = BODY(DELETE_NAMESPACE),
	 .response = "{deleting:boolean,old_node?:string,content?:{jobs:integer,instances:integer,definitions:integer,"
	             "builds:integer,projects:integer,volumes:integer,secrets:integer,tokens:integer,events:integer,"
	             "keys:integer},count_limit?:integer}",
	 .parameters = PARAMETERS(
		PATH("name", AS_TEXT, "The name of the namespace", .field = "name"),
		QUERY("with_content", AS_BOOL, "Even if it is in use", .field = "with_content"),
		QUERY("dry_run", AS_BOOL, "Only count what it has, up to count_limit of each kind", .field = "dry_run"))},
	{"GET", "/v1/audit", "listAudit", "List administrative and definition changes, oldest first", list_audit,
	 .request = BODY(QUERY), .permission = PERMISSION_READ,
	 .response = LIST_OF("AuditRecord{id:integer,time_ms:integer,token:string,action:string,object:string}"),
	 .parameters = PARAMETERS(QUERY("token", AS_TEXT, "Only changes made with this token"), PAGE(AS_NUMBER))},
	{.method = NULL},
};
/* clang-format on */

/* `clusterctl token` and `clusterctl audit`. A new token is made here, so the node gets only its identity and key. */
#include "ask.h"

#include "base/json_writer.h"
#include "base/duration.h"
#include "base/memory.h"
#include "parse_time.h"
#include "wire/crypto/credential.h"
#include "wire/file_rights.h"
#include "queries/cluster.h"

#include <errno.h>
#include <inttypes.h>
#include <string.h>
#include <sys/random.h>
#include <time.h>

#define AUDIT_LIMIT_MAX 100000

/* As ask_json, and checks the text. */
static int ask_checked(struct context *context, Clusterd__Wire__Request *request, struct slice *ret_json)
{
	int code = ask_json(context, request, ret_json);
	if (code == 0 && json_check(*ret_json, NULL) != 0)
		return FAIL_WITH(EXIT_FAILED, "unexpected response from the node (expected JSON)");
	return code;
}

/* Returns the JSON array of the nodes that have not confirmed a change, and warns if there are any. */
static struct slice unconfirmed_nodes(struct slice payload, const char *consequence)
{
	struct slice nodes = json_get(payload, "unconfirmed");
	if (json_kind(nodes) != JSON_ARRAY)
		return SLICE("[]");
	if (json_count(nodes) != 0)
		print_error("warning: these nodes have not confirmed the change: %.*s; %s", SLICE_ARGS(nodes),
		            consequence);
	return nodes;
}

/* An empty scope is most likely an unset variable, and would give a `work` token more rights than intended. */
static bool read_scope(const struct arguments *arguments, const char *role_name, Clusterd__Wire__CreateToken *body)
{
	const char *workflows = flag_value(arguments, "--workflows");
	const char *keys = flag_value(arguments, "--keys");
	enum token_role role;
	struct token_scope scope;
	struct error error;
	if ((workflows != NULL && workflows[0] == '\0') || (keys != NULL && keys[0] == '\0'))
		return FAIL_WITH(false, "--workflows and --keys must not be empty");
	body->workflows = unconst(workflows != NULL ? workflows : "");
	body->keys = unconst(keys != NULL ? keys : "");
	body->user = unconst(flag_or(arguments, "--user", ""));
	if (token_scope_parse(slice_of(role_name), slice_of(body->workflows), slice_of(body->keys), &role, &scope,
	                      &error) != 0 ||
	    token_user_parse(role, slice_of(body->user), &scope, &error) != 0)
		return FAIL_WITH(false, "%s", error.text);
	body->role = unconst(token_role_wire_name(role));
	return true;
}

static bool read_token_options(const struct arguments *arguments, Clusterd__Wire__CreateToken *body)
{
	const char *role = flag_value(arguments, "--role");
	const char *ttl = flag_value(arguments, "--ttl");
	struct error error;
	int64_t ms = 0;
	if (token_name_check(slice_of(arguments->values[0]), &error) != 0)
		return FAIL_WITH(false, "%s", error.text);
	if (role == NULL || token_role_parse(slice_of(role)) == TOKEN_ROLE_NONE)
		return FAIL_WITH(false,
		                 "--role must be view, read, work, write or admin, or app with a scope, or submit "
		                 "with --user");
	if (ttl != NULL && (duration_parse(slice_of(ttl), &ms) != 0 || ms <= 0 || ms > TOKEN_TTL_MAX))
		return FAIL_WITH(false, "--ttl must be a duration such as 12h or 30d, from 1ms to 3650d");
	body->name = unconst(arguments->values[0]);
	body->ttl_ms = (uint64_t)ms;
	return read_scope(arguments, role, body);
}

static void print_token(const struct context *context, const struct arguments *arguments, const char *token,
                        struct slice payload)
{
	struct buffer text = BUFFER_EMPTY;
	struct json_writer json = {.out = &text};
	json_begin_object(&json, NULL);
	json_write_string(&json, "name", arguments->values[0]);
	json_write_string(&json, "role", flag_value(arguments, "--role"));
	json_write_string(&json, "token", token);
	json_write_raw(&json, "unconfirmed",
	               unconfirmed_nodes(payload, "they accept the token once they reach the leader"));
	json_end_object(&json);
	puts(context->form == OUTPUT_TABLE ? token : buffer_string(&text));
	buffer_finish(&text);
}

int run_token_create(struct context *context, const struct arguments *arguments)
{
	Clusterd__Wire__CreateToken body = CLUSTERD__WIRE__CREATE_TOKEN__INIT;
	unsigned char random[TOKEN_RANDOM_SIZE];
	char token[TOKEN_TEXT_SIZE];
	struct token_key key;
	struct slice json;
	if (!read_token_options(arguments, &body))
		return EXIT_USAGE;
	if (getrandom(random, sizeof random, 0) != sizeof random)
		return FAIL_WITH(EXIT_FAILED, "cannot get random numbers from the system: %s", strerror(errno));
	token_format(random, token);
	token_derive(slice_of(token), &key);
	body.identity = (ProtobufCBinaryData){TOKEN_IDENTITY_SIZE, key.identity};
	body.key = (ProtobufCBinaryData){TOKEN_KEY_SIZE, key.key};
	int code = ask_checked(context, REQUEST_WITH(create_token, &body), &json);
	if (code != 0)
		return code;
	print_token(context, arguments, token, json);
	return EXIT_DONE;
}

int run_token_list(struct context *context, const struct arguments *arguments)
{
	(void)arguments;
	struct slice json;
	int code = ask_checked(context, REQUEST(list_tokens, ListTokens, NO_FIELDS), &json);
	if (code != 0)
		return code;
	output_objects_report(context->form, json, stdout);
	return EXIT_DONE;
}

/* The issuer of a link is a token's full name, which is NAME@NAMESPACE unless the list has `name` itself. */
static int find_full_name(struct context *context, char **name)
{
	struct slice tokens;
	if (context->namespace == nullptr || !namespace_has_prefix(context->namespace))
		return EXIT_DONE;
	int code = ask_checked(context, REQUEST(list_tokens, ListTokens, NO_FIELDS), &tokens);
	if (code != 0)
		return code;
	JSON_EACH (token, tokens) {
		if (json_is(json_get(token, "name"), *name))
			return EXIT_DONE;
	}
	char *full = mem_format("%s@%s", *name, context->namespace);
	*name = unconst(arena_string(&context->arena, slice_of(full)));
	mem_free(full);
	return EXIT_DONE;
}

/* This follows the revocation of the token, so that the token cannot create another link in between. Only a client
 * outside the namespaces can revoke by issuer. */
static int revoke_links_of(struct context *context, char *name)
{
	client_close(context->client);
	context->client = nullptr;
	context->namespace = "";
	int code = need_client(context);
	if (code != 0)
		return FAIL_WITH(code, "token %s is revoked, but its links may still work", name);
	if (try_ask(context, REQUEST(revoke_links, RevokeLinks, .issuer = name), NULL) != 0) {
		error_prefix(&context->error, "token %s is revoked, but its links may still work", name);
		return report(context);
	}
	return FAIL_WITH(EXIT_DONE,
	                 "revoked the links of token %s. Links from before release 0.5 have no issuer; only "
	                 "`clusterctl link revoke --all` covers all of those",
	                 name);
}

int run_token_revoke(struct context *context, const struct arguments *arguments)
{
	Clusterd__Wire__RevokeToken body = CLUSTERD__WIRE__REVOKE_TOKEN__INIT;
	struct slice json;
	if (!check_text(arguments->values[0], "the name"))
		return EXIT_USAGE;
	char *issuer = body.name = unconst(arguments->values[0]);
	int code = find_full_name(context, &issuer);
	if (code != 0 || (code = ask_checked(context, REQUEST_WITH(revoke_token, &body), &json)) != 0)
		return code;
	unconfirmed_nodes(json, "until they reach the leader, the token may still read their local data");
	if (context->form != OUTPUT_TABLE)
		output_json(json, stdout);
	if (flag_given(arguments, "--links"))
		return revoke_links_of(context, issuer);
	return FAIL_WITH(
		EXIT_DONE,
		"any links that token %s has created still work; to end them, run `clusterctl link revoke --issuer %s`",
		issuer, issuer);
}

int run_audit(struct context *context, const struct arguments *arguments)
{
	const char *by = flag_value(arguments, "--by");
	const char *since = flag_value(arguments, "--since");
	const char *limit = flag_value(arguments, "--limit");
	long long count = 0;
	msec from = 0;
	if (since != NULL && !parse_time(since, (msec)time(NULL) * 1000, &from))
		return FAIL_WITH(EXIT_USAGE,
		                 "--since must be a duration such as 2h, or a time such as 2026-03-01T14:30");
	if (limit != NULL && json_integer(slice_of(limit), 1, AUDIT_LIMIT_MAX, &count) != 0)
		return FAIL_WITH(EXIT_USAGE, "--limit must be a number from 1 to %d", AUDIT_LIMIT_MAX);
	if (by != NULL && !check_text(by, "--by"))
		return EXIT_USAGE;
	const char *parameters[] = {by != NULL ? by : "", DECIMAL(from), limit != NULL ? limit : "100"};
	return print_query(context, AUDIT_TABLE, parameters, 3);
}

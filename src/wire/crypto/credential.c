/* The names of roles, what each may do, and the form of named tokens. */
#include "wire/crypto/credential.h"

#include "base/hex.h"
#include "base/utf8.h"
#include "records/name_patterns.h"

#include <stdio.h>
#include <string.h>

#define ROLE(name) (1u << TOKEN_ROLE_##name)

static const char *const role_names[] = {"none", "read", "work", "write",  "admin", "task",
                                         "app",  "work", "none", "submit", "view"};

const char *token_role_name(enum token_role role)
{
	return role_names[(unsigned)role <= TOKEN_ROLE_VIEW ? role : TOKEN_ROLE_NONE];
}

enum token_role token_role_parse(struct slice name)
{
	static const unsigned choices = ROLE(VIEW) | ROLE(READ) | ROLE(WORK) | ROLE(WRITE) | ROLE(ADMIN) | ROLE(APP) |
	                                ROLE(SUBMIT);
	for (enum token_role role = TOKEN_ROLE_READ; role <= TOKEN_ROLE_VIEW; role++) {
		if ((choices & 1u << role) != 0 && slice_is(name, role_names[role]))
			return role;
	}
	return TOKEN_ROLE_NONE;
}

const char *token_role_wire_name(enum token_role role)
{
	return role == TOKEN_ROLE_SCOPED_WORK ? "scoped-work" : token_role_name(role);
}

static int check_scope(enum token_role role, struct slice workflows, struct slice keys, struct error *error)
{
	if (role == TOKEN_ROLE_NONE)
		return error_set(error, ERR_INVALID,
		                 "the role must be view, read, work, write or admin, or app with a scope, or submit "
		                 "with a user");
	if (keys.size != 0 && role != TOKEN_ROLE_APP)
		return error_set(error, ERR_INVALID, "only the role app can be limited to keys");
	if (workflows.size != 0 && !token_role_is_scoped(role))
		return error_set(error, ERR_INVALID, "only the roles app and work can be limited to workflows");
	if (workflows.size == 0 && keys.size == 0 && token_role_is_scoped(role))
		return error_set(error, ERR_INVALID, "this role needs the workflows or the keys that it may use");
	if (workflows.size > SCOPE_WORKFLOWS_MAX || (workflows.size != 0 && !name_patterns_valid(workflows)))
		return error_set(error, ERR_INVALID,
		                 "the workflows must be names or patterns separated by commas, such as Checkout,Cart*, "
		                 "and at most %d bytes in all",
		                 SCOPE_WORKFLOWS_MAX);
	if (name_short(keys).size > SCOPE_KEYS_MAX || !utf8_is_text(keys))
		return error_set(error, ERR_INVALID, "the prefix of the keys must be text of at most %d bytes",
		                 SCOPE_KEYS_MAX);
	return 0;
}

int token_scope_parse(struct slice role, struct slice workflows, struct slice keys, enum token_role *ret_role,
                      struct token_scope *ret_scope, struct error *error)
{
	*ret_role = token_role_parse(role);
	if (slice_is(role, token_role_wire_name(TOKEN_ROLE_SCOPED_WORK)) ||
	    (*ret_role == TOKEN_ROLE_WORK && workflows.size != 0))
		*ret_role = TOKEN_ROLE_SCOPED_WORK;
	int code = check_scope(*ret_role, workflows, keys, error);
	if (code != 0)
		return code;
	*ret_scope = (struct token_scope){0};
	if (workflows.size != 0)
		memcpy(ret_scope->workflows, workflows.data, workflows.size);
	if (keys.size != 0)
		memcpy(ret_scope->keys, keys.data, keys.size);
	return 0;
}

int token_user_parse(enum token_role role, struct slice user, struct token_scope *scope, struct error *error)
{
	if (role != TOKEN_ROLE_SUBMIT)
		return user.size == 0 ? 0 : error_set(error, ERR_INVALID, "only the role submit can have a user");
	if (user.size == 0)
		return error_set(error, ERR_INVALID, "the role submit needs the Unix user that its jobs run as");
	int code = personal_check_owner(user, error);
	if (code == 0)
		snprintf(scope->user, sizeof scope->user, "%.*s", SLICE_ARGS(user));
	return code;
}

int token_namespace_parse(struct slice name, struct token_scope *scope, struct error *error)
{
	if (name.size != 0 && (scope->user[0] != '\0' || namespace_is_personal(name)))
		return error_set(error, ERR_INVALID,
		                 "personal tokens, and no others, have the namespace " NAMESPACE_OF_PERSON
		                 "USER; create them with `--namespace default`");
	if (scope->user[0] != '\0')
		namespace_of_person(slice_of(scope->user), scope->namespace);
	else if (name.size != 0 && namespace_check(name, error) != 0)
		return ERR_INVALID;
	else if (name.size != 0)
		snprintf(scope->namespace, sizeof scope->namespace, "%.*s", SLICE_ARGS(name));
	return 0;
}

int token_scope_deny(const struct credential *credential, const char *what, struct error *error)
{
	return error_set(error, ERR_DENIED,
	                 "permission denied: token \"%s\" has the role %s with a scope, which excludes %s",
	                 credential->name, token_role_name(credential->role), what);
}

int token_scope_check_name(const struct credential *credential, struct slice name, struct error *error)
{
	if (name_patterns_match(slice_of(credential->scope.workflows), name))
		return 0;
	return error_set(error, ERR_DENIED, "permission denied: %.*s is not among the workflows of token \"%s\"",
	                 SLICE_ARGS(utf8_cut(name, 128)), credential->name);
}

bool token_role_allows(enum token_role role, enum request_permission permission)
{
	static const unsigned roles[] = {
		[PERMISSION_ANY] = ROLE(VIEW) | ROLE(READ) | ROLE(WORK) | ROLE(WRITE) | ROLE(ADMIN) | ROLE(TASK),
		[PERMISSION_VIEW_OR_WORK] = ROLE(VIEW) | ROLE(READ) | ROLE(WORK) | ROLE(WRITE) | ROLE(ADMIN),
		[PERMISSION_VIEW] = ROLE(VIEW) | ROLE(READ) | ROLE(WRITE) | ROLE(ADMIN),
		[PERMISSION_READ_OR_WORK] = ROLE(READ) | ROLE(WORK) | ROLE(WRITE) | ROLE(ADMIN),
		[PERMISSION_READ] = ROLE(READ) | ROLE(WRITE) | ROLE(ADMIN),
		[PERMISSION_WORK] = ROLE(WORK) | ROLE(WRITE) | ROLE(ADMIN),
		[PERMISSION_WRITE] = ROLE(WRITE) | ROLE(ADMIN),
		[PERMISSION_ADMIN] = ROLE(ADMIN),
		[PERMISSION_NODE] = 0,
	};
	return (unsigned)role <= TOKEN_ROLE_VIEW && (roles[permission] & 1u << role) != 0;
}

int token_role_check(const char *name, enum token_role role, enum request_permission permission, const char *what,
                     struct error *error)
{
	static const char *const needed[] = {
		[PERMISSION_ANY] = "view, read, work, write or admin",
		[PERMISSION_VIEW_OR_WORK] = "view, read, work, write or admin",
		[PERMISSION_VIEW] = "view, read, write or admin",
		[PERMISSION_READ_OR_WORK] = "read, work, write or admin",
		[PERMISSION_READ] = "read, write or admin",
		[PERMISSION_WORK] = "work, write or admin",
		[PERMISSION_WRITE] = "write or admin",
		[PERMISSION_ADMIN] = "admin",
		[PERMISSION_NODE] = NULL,
	};
	if (token_role_allows(role, permission))
		return 0;
	if (needed[permission] == NULL)
		return error_set(error, ERR_DENIED, "permission denied: %s is not available to clients", what);
	if (role == TOKEN_ROLE_TASK)
		return error_set(error, ERR_DENIED,
		                 "permission denied: the credential of a task is limited to its own allocation; "
		                 "for %s, give the task a token with the role %s",
		                 what, needed[permission]);
	return error_set(error, ERR_DENIED, "permission denied: token \"%s\" has the role %s, but %s needs %s", name,
	                 token_role_name(role), what, needed[permission]);
}

int token_name_check(struct slice name, struct error *error)
{
	static const char allowed[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_.@-";
	bool valid = name.size >= 1 && name.size <= TOKEN_NAME_MAX && name.data[0] != '-' && name.data[0] != '.';
	for (size_t i = 0; i < name.size && valid; i++)
		valid = memchr(allowed, name.data[i], sizeof allowed - 1) != NULL;
	if (!valid)
		return error_set(error, ERR_INVALID,
		                 "a token name must be 1 to %d letters, digits or characters of \"_.@-\", and must not "
		                 "start with \"-\" or \".\"",
		                 TOKEN_NAME_MAX);
	if (slice_is(name, CLUSTER_TOKEN_NAME) || slice_is(name, LOCAL_TOKEN_NAME))
		return error_set(error, ERR_INVALID,
		                 "the name \"%.*s\" is reserved: it stands for %s, which cannot be created or revoked",
		                 SLICE_ARGS(name), slice_is(name, LOCAL_TOKEN_NAME) ? "the Unix socket" : "DIR/token");
	return 0;
}

void token_format(const unsigned char random[TOKEN_RANDOM_SIZE], char ret_token[TOKEN_TEXT_SIZE])
{
	memcpy(ret_token, TOKEN_PREFIX, sizeof TOKEN_PREFIX);
	hex_encode(random, TOKEN_RANDOM_SIZE, ret_token + strlen(TOKEN_PREFIX));
}

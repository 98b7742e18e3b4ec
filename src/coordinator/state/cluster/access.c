/* Creates and revokes named tokens, compares instances with their scopes, and writes and trims the audit table. The state
 * machine cannot read the keys of tokens; node/api/tokens.c decrypts them. */
#include "coordinator/state/cluster/access.h"

#include "base/utf8.h"
#include "catalog/tables/access.h"
#include "catalog/tables/link_revocations.h"
#include "coordinator/state/cluster/accounts.h"
#include "coordinator/state/cluster/file_owners.h"
#include "coordinator/state/instances/instance_keys.h"
#include "coordinator/state/internal.h"
#include "coordinator/state/jobs/job_builds.h"
#include "coordinator/state/keys/audited_keys.h"
#include "records/name_patterns.h"

#define CLUSTER_ISSUER "cluster"    /* the name of DIR/token, which has no row */
#define ENDED_LOGINS_MAX 250        /* for each token, so that the whole list fits in one message */
#define ENDED_LOGIN_KEPT_MS 3600000 /* after its expiry, for nodes whose clocks are behind */

struct token_search {
	const Log__Entry *command;
	msec now;
	size_t count;
	size_t valid_count;
	bool has_name;
	bool is_taken; /* A token that has not expired has the name or the identity. */
};

static void look_at_token(void *context, const struct catalog_token *row)
{
	struct token_search *search = context;
	bool valid = row->expires_ms == 0 || row->expires_ms > search->now;
	bool same_name = slice_equal(row->name, to_slice(search->command->token->name));
	search->count++;
	search->valid_count += valid;
	search->has_name |= same_name;
	search->is_taken |= valid &&
	                    (same_name || slice_equal(row->identity, to_slice(search->command->token->identity)));
}

static int create_token(struct machine *machine, const struct token_search *search, struct answer *ret_answer)
{
	const Log__Entry *command = search->command;
	const struct catalog_token row = {
		.name = to_slice(command->token->name),
		.role = to_slice(command->token->role),
		.created_ms = machine->now,
		.expires_ms = command->token->ttl_ms != 0 ? machine->now + command->token->ttl_ms : 0,
		.identity = to_slice(command->token->identity),
		.envelope = to_slice(command->token->envelope),
		.workflows = to_slice(command->token->workflows),
		.keys = to_slice(command->token->keys),
		.unix_user = to_slice(command->token->user),
		.namespace = to_slice(command->token->namespace_name),
	};
	if (search->is_taken) {
		*ret_answer = answer_error(ERR_EXISTS, "token %.*s already exists; revoke it, or choose another name",
		                           SLICE_ARGS(row.name));
		return 0;
	}
	if (search->valid_count >= TOKENS_MAX) {
		*ret_answer = answer_error(ERR_LIMIT, "too many tokens (limit %d); revoke unused ones", TOKENS_MAX);
		return 0;
	}
	int code = account_admit_token(machine, command->token, ret_answer);
	if (code != 0 || ret_answer->code != 0)
		return code;
	code = catalog_token_delete(machine->catalog, row.name);
	if (code == 0 && search->count >= TOKENS_MAX)
		code = catalog_tokens_delete_expired(machine->catalog, machine->now);
	return code != 0 ? code : catalog_token_insert(machine->catalog, &row);
}

static int end_login(struct machine *machine, const Log__Token *token, struct answer *ret_answer)
{
	int code = catalog_ended_logins_expire(machine->catalog, machine->now - ENDED_LOGIN_KEPT_MS);
	if (code == 0)
		code = catalog_login_end(machine->catalog, to_slice(token->identity), token->login_expires_ms,
		                         ENDED_LOGINS_MAX);
	if (code == 1)
		*ret_answer = answer_error(ERR_LIMIT,
		                           "too many logins of this token have ended recently (limit %d); revoke the "
		                           "token to end all of them",
		                           ENDED_LOGINS_MAX);
	return code < 0 ? code : 0;
}

static int apply_token(struct machine *machine, const Log__Entry *command, struct answer *ret_answer)
{
	struct token_search search = {.command = command, .now = machine->now};
	int code = catalog_tokens(machine->catalog, look_at_token, &search);
	if (code != 0)
		return code;
	if (command->token->role.len != 0)
		return create_token(machine, &search, ret_answer);
	if (search.has_name)
		return catalog_token_delete(machine->catalog, to_slice(command->token->name));
	*ret_answer = answer_error(ERR_NOT_FOUND, "there is no token %.*s", SLICE_ARGS(to_slice(command->token->name)));
	return 0;
}

static bool take_prefix(struct slice *text, struct slice prefix)
{
	if (text->size < prefix.size || memcmp(text->data, prefix.data, prefix.size) != 0)
		return false;
	*text = (struct slice){text->data + prefix.size, text->size - prefix.size};
	return true;
}

/* The issuer may be gone while its links are not, so an unknown one is no error. It may also be a misspelling. */
static int warn_of_unknown_issuer(struct machine *machine, struct slice issuer, struct answer *ret_answer)
{
	struct token_search search = {.command = &ENTRY_TOKEN(.name = to_bytes(issuer)), .now = machine->now};
	bool is_job = take_prefix(&issuer, SLICE(JOB_ISSUER_PREFIX));
	const struct definition *job = is_job ? registry_find(machine->registry, issuer, 0) : NULL;
	int code = catalog_tokens(machine->catalog, look_at_token, &search);
	bool known = is_job ? job != NULL && job->kind == DEFINITION_JOB
	                    : search.has_name || slice_is(issuer, CLUSTER_ISSUER);
	if (code == 0 && !known)
		ret_answer->text = text_create(SLICE(
			"{\"warning\":\"no token or job has this name, so this ends only the links of an earlier one; "
			"the issuer of a job's links is " JOB_ISSUER_PREFIX "NAME\"}"));
	return code;
}

static int apply_revoke_links(struct machine *machine, const Log__Entry *command, struct answer *ret_answer)
{
	struct slice target = to_slice(command->revoke_links->target);
	struct slice prefix = machine->version >= FEATURE_TEAM_LIMITS ? to_slice(command->prefix) : SLICE("");
	int64_t others = 0;
	/* A row is not needed once its links have expired, or once all links are revoked. */
	msec unneeded = slice_is(target, ALL_LINKS) ? machine->now : machine->now - LINK_REVOCATION_KEPT_MS;
	int code = catalog_revocations_delete(machine->catalog, target, unneeded);
	if (code != 0 || (code = catalog_revocations_count(machine->catalog, target, prefix, &others)) != 0)
		return code;
	if (others < LINK_REVOCATIONS_MAX || slice_is(target, ALL_LINKS)) {
		code = catalog_revocation_put(machine->catalog, target, prefix, machine->now);
		bool of_issuer = take_prefix(&target, SLICE("issuer "));
		return code == 0 && of_issuer ? warn_of_unknown_issuer(machine, target, ret_answer) : code;
	}
	*ret_answer = answer_error(ERR_LIMIT, "too many revocations of links (limit %d); revoke all links instead",
	                           LINK_REVOCATIONS_MAX);
	return 0;
}

int apply_access(struct machine *machine, const Log__Entry *command, struct answer *ret_answer)
{
	if (command_kind(command) == COMMAND_TOKEN)
		return command->token->login_expires_ms != 0 ? end_login(machine, command->token, ret_answer)
		                                             : apply_token(machine, command, ret_answer);
	return command_kind(command) == COMMAND_REVOKE_LINKS ? apply_revoke_links(machine, command, ret_answer)
	                                                     : apply_claim_file(machine, command);
}

bool scope_has_workflow(const struct machine *machine, struct slice scope, struct slice name)
{
	return take_prefix(&scope, SLICE(JOB_SCOPE_PREFIX)) ? job_has_deployed(machine, scope, name)
	                                                    : name_patterns_match(scope, name);
}

void scope_print_patterns(const struct machine *machine, struct slice scope, struct buffer *out)
{
	if (take_prefix(&scope, SLICE(JOB_SCOPE_PREFIX)))
		job_print_deployed(machine, scope, out);
	else
		buffer_append_slice(out, scope);
}

int instance_in_scope(struct machine *machine, uint64_t id, struct slice workflows)
{
	struct catalog_instance row;
	int code = id <= INT64_MAX ? catalog_instance_read(machine->catalog, id, &row) : ERR_NOT_FOUND;
	if (code != 0)
		return code == ERR_NOT_FOUND ? 0 : code;
	return scope_has_workflow(machine, workflows, row.process);
}

static int key_is_outside_scope(struct machine *machine, struct slice key, struct slice workflows)
{
	uint64_t holder = 0;
	int code = key.size != 0 ? catalog_instance_by_key(machine->catalog, key, SLICE(""), &holder) : ERR_NOT_FOUND;
	if (code != 0 && code != ERR_CONFLICT)
		return code == ERR_NOT_FOUND ? 0 : code;
	code = instance_in_scope(machine, holder, workflows);
	return code < 0 ? code : !code;
}

int lost_key_is_outside_scope(struct machine *machine, uint64_t id, struct slice workflows)
{
	struct buffer key = BUFFER_EMPTY;
	uint64_t holder;
	int code = instance_key_find_lost(machine, id, &key, &holder);
	if (code == 0)
		code = key_is_outside_scope(machine, buffer_slice(&key), workflows);
	buffer_finish(&key);
	return code;
}

int apply_in_scope(struct machine *machine, const Log__Entry *command,
                   int (*apply)(struct machine *, const Log__Entry *, struct answer *, struct error *),
                   struct answer *ret_answer, struct error *error)
{
	int outside = 0;
	if (command->scope.len != 0 && machine->version >= FEATURE_SCOPED_TOKENS)
		outside = command_kind(command) == COMMAND_START
		                  ? key_is_outside_scope(machine, to_slice(command->start->key),
		                                         to_slice(command->scope))
		                  : lost_key_is_outside_scope(machine, command->retry->instance,
		                                              to_slice(command->scope));
	if (outside < 0)
		return error_set(error, outside, "cannot read the catalog: %s", catalog_error(machine->catalog));
	if (outside == 0)
		return apply(machine, command, ret_answer, error);
	*ret_answer = answer_error(ERR_DENIED, KEY_OUTSIDE_SCOPE);
	return 0;
}

static int audit_branch(struct machine *machine, const Log__Entry *command, bool held)
{
	Log__Write *const *writes = held ? command->transact->writes : command->transact->otherwise;
	size_t count = held ? command->transact->n_writes : command->transact->n_otherwise;
	int code = 0;
	for (size_t i = 0; i < count && code == 0; i++) {
		const struct catalog_audit row = {machine->now, to_slice(command->audit->token),
		                                  to_slice(command->audit->action),
		                                  utf8_cut(to_slice(writes[i]->key), AUDIT_TEXT_MAX)};
		if (!writes[i]->remove && put_is_take_over(to_slice(writes[i]->key), to_slice(writes[i]->value)))
			code = catalog_audit_insert(machine->catalog, &row, machine->version >= FEATURE_POLICY);
	}
	return code;
}

int audit_record(struct machine *machine, const Log__Entry *command, const struct answer *answer)
{
	if (command->audit == NULL || command->audit->action.len == 0 || answer->code != 0)
		return 0;
	if (command_kind(command) == COMMAND_TRANSACT && machine->version >= FEATURE_AUDITED_TRANSACTIONS)
		return audit_branch(machine, command, answer->existed);
	const struct catalog_audit row = {machine->now, to_slice(command->audit->token),
	                                  to_slice(command->audit->action), to_slice(command->audit->object)};
	return catalog_audit_insert(machine->catalog, &row, machine->version >= FEATURE_POLICY);
}

int audit_has_expired(struct machine *machine, msec now)
{
	const struct machine_settings *settings = &machine->settings;
	return catalog_audit_has_expired(machine->catalog, machine_time_before(machine, now, settings->audit_retention),
	                                 settings->audit_count);
}

int audit_expire(struct machine *machine)
{
	const struct machine_settings *settings = &machine->settings;
	msec before = machine_time_before(machine, machine->now, settings->audit_retention);
	return catalog_audit_expire(machine->catalog, before, settings->audit_count);
}

/* See registry_declare.h. */
#include "workflow/registry/registry_declare.h"

#include "base/json.h"
#include "base/memory.h"
#include "workflow/code/declaration.h"
#include "workflow/code/rule_claims.h"
#include "workflow/code/schedule.h"
#include "workflow/code/start_rules.h"
#include "workflow/code/signature.h"
#include "workflow/jobs/job.h"
#include "workflow/registry/owners.h"
#include "workflow/types/sent_values.h"

/* Any earlier version counts, so that a restarted old worker does not become the newest. */
const struct definition *registry_find_declared(const struct registry *registry, const struct definition *definition)
{
	const struct definition *newest = registry_find(registry, definition->name, 0);
	for (uint32_t version = newest != NULL ? newest->version : 0; version > 0; version--) {
		const struct definition *each = registry_find(registry, definition->name, version);
		if (each->declared && each->fingerprint == definition->fingerprint)
			return each;
	}
	return NULL;
}

static int refuse_name(const struct definition *owner, struct error *error)
{
	struct error owned;
	if (definition_check_unowned(owner, &owned) != 0)
		return error_set(error, ERR_INVALID, "%s", owned.text);
	const char *origin = !owner->declared                ? " of a .flow file"
	                     : owner->kind != DEFINITION_JOB ? " of a worker"
	                                                     : "";
	return error_set(error, ERR_INVALID, "%.*s is a %s%s; choose another name", SLICE_ARGS(owner->name),
	                 definition_kind_name(owner->kind), origin);
}

int registry_schedule_unit(struct registry *registry, uint64_t version, struct unit *unit,
                           struct registration *registration, struct error *error)
{
	if (version < FEATURE_CODE_SCHEDULES)
		return error_set(error, ERR_VERSION,
		                 "schedules from code need state machine version %d; upgrade all servers first",
		                 FEATURE_CODE_SCHEDULES);
	struct definition *job = arena_alloc(&unit->arena, sizeof *job);
	int result = schedule_read(&unit->arena, unit->source_text, job, error);
	if (result != 0)
		return result;
	declaration_add_prefix(&unit->arena, unit->prefix, job);
	bool is_own = names_share_namespace(job->name, job->job->workflow);
	result = schedule_check_workflow(version, job, is_own ? registry_find(registry, job->job->workflow, 0) : NULL,
	                                 error);
	if (result != 0)
		return result;
	const struct definition *newest = registry_find(registry, job->name, 0);
	if (newest != NULL && (!newest->declared || newest->kind != DEFINITION_JOB))
		return refuse_name(newest, error);
	bool is_same = newest != NULL && newest->fingerprint == job->fingerprint;
	unit->since = registry_since(registry) > FEATURE_CODE_SCHEDULES ? registry_since(registry)
	                                                                : FEATURE_CODE_SCHEDULES;
	unit->since = unit->prefix.size != 0 ? FEATURE_NAMESPACES : unit->since;
	declaration_complete(&unit->arena, job, newest != NULL ? newest->version + 1 : 1, unit->since);
	registration->entries = mem_array(1, sizeof *registration->entries);
	registration->entries[0] = (struct registered){is_same ? newest : job, !is_same};
	registration->count = 1;
	registration->new_count = !is_same;
	return 0;
}

static int check_handlers(const struct registry *registry, uint64_t version, struct unit *unit,
                          const struct definition *definitions, uint32_t count, struct error *error)
{
	int code = 0;
	for (uint32_t i = 0; i < count && code == 0; i++) {
		if (definitions[i].rules == NULL || definitions[i].rules->on_failure.data == NULL)
			continue;
		struct slice name = name_with_prefix(&unit->arena, unit->prefix, definitions[i].rules->on_failure);
		const struct definition *handler = registry_find(registry, name, 0);
		for (uint32_t at = 0; at < count; at++)
			handler = slice_equal(definitions[at].name, name) ? &definitions[at] : handler;
		code = start_rules_check_handler(version, &definitions[i], handler, error);
	}
	return code;
}

int registry_declare_unit(struct registry *registry, uint64_t version, struct unit *unit,
                          struct registration *registration, struct error *error)
{
	struct definition *definitions;
	if (version < FEATURE_CODE_WORKFLOWS)
		return error_set(
			error, ERR_VERSION,
			"declaring steps and workflows needs state machine version %d; upgrade all servers first",
			FEATURE_CODE_WORKFLOWS);
	bool as_newest = false;
	int result = declarations_read(&unit->arena, version, unit->source_text, &definitions, &registration->count,
	                               version >= FEATURE_DECLARE_NEWEST ? &as_newest : NULL, error);
	if (result != 0)
		return result;
	uint32_t since = as_newest ? FEATURE_DECLARE_NEWEST : FEATURE_CODE_WORKFLOWS;
	for (uint32_t i = 0; i < registration->count && since < FEATURE_PLAIN_TASKS; i++)
		since = definitions[i].step != NULL                          ? FEATURE_PLAIN_TASKS
		        : definitions[i].schedule == NULL                    ? since
		        : json_count(definitions[i].schedule->job->args) > 0 ? FEATURE_ENCODED_VALUES
		                                                             : FEATURE_CODE_SCHEDULES;
	for (uint32_t i = 0; i < registration->count; i++)
		since = definitions[i].settings.jitter ? FEATURE_RETRY_TIMES : since;
	for (uint32_t i = 0; i < registration->count; i++) {
		if (definitions[i].argument_files.size + definitions[i].result_files.size != 0)
			since = FEATURE_DECLARED_FILES;
	}
	for (uint32_t i = 0; i < registration->count; i++)
		since = declaration_has_loose_files(&definitions[i]) ? FEATURE_LOOSE_FILES : since;
	for (uint32_t i = 0; i < registration->count; i++)
		declaration_add_prefix(&unit->arena, unit->prefix, &definitions[i]);
	for (uint32_t i = 0; i < registration->count; i++)
		since = definitions[i].rules != NULL ? FEATURE_START_RULES : since;
	struct slice unused;
	since = json_member(json_trim(unit->source_text), SLICE("program"), &unused) ? FEATURE_START_RULES : since;
	if ((result = check_handlers(registry, version, unit, definitions, registration->count, error)) != 0)
		return result;
	since = unit->prefix.size != 0 ? FEATURE_NAMESPACES : since;
	if (since > version)
		return error_set(error, ERR_VERSION,
		                 "plain tasks and codecs need state machine version %d; upgrade all servers first",
		                 FEATURE_PLAIN_TASKS);
	unit->since = registry_since(registry) > since ? registry_since(registry) : since;
	registration->entries = mem_array((size_t)registration->count + 1, sizeof *registration->entries);
	for (uint32_t i = 0; i < registration->count; i++) {
		struct definition *definition = &definitions[i];
		const struct definition *same = registry_find_declared(registry, definition);
		const struct definition *newest = registry_find(registry, definition->name, 0);
		/* Only the newest version's start rules apply, and they must be those of the code that runs. */
		if (same != NULL && !as_newest && start_rules_hash(same->rules) != start_rules_hash(newest->rules))
			definition->restores = claim_rank(same);
		if (same != newest && (as_newest || definition->restores != 0))
			same = NULL;
		/* The same code with an older SDK must not take the type File away from its callers. */
		if (same == NULL && !as_newest && newest != NULL && newest->plain != NULL &&
		    newest->plain->fingerprint == definition->fingerprint)
			same = newest;
		if (same == NULL && newest != NULL && (!newest->declared || newest->kind == DEFINITION_JOB)) {
			mem_free(registration->entries);
			return refuse_name(newest, error);
		}
		if (same == NULL)
			declaration_complete(&unit->arena, definition, newest != NULL ? newest->version + 1 : 1,
			                     unit->since);
		registration->entries[i] = (struct registered){same != NULL ? same : definition, same == NULL};
		registration->new_count += same == NULL;
	}
	return 0;
}

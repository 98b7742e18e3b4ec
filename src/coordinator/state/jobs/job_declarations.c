/* What the builds of worker jobs declare. A declaration is kept with its build and registered only by a promotion, so a
 * build that is merely started or checked changes no step's settings. An active job owns the names of all its builds that
 * have been promoted and not released. */
#include "coordinator/state/jobs/internal.h"

#include "base/json.h"
#include "base/json_writer.h"
#include "base/memory.h"
#include "base/utf8.h"
#include "coordinator/problems/notice.h"
#include "coordinator/state/owners.h"
#include "records/name_patterns.h"
#include "workflow/code/declaration.h"
#include "workflow/code/start_rules.h"

#include <assert.h>

#define WARNING DECLARATION_PATH ":1:1: warning: " /* the form of the checker's diagnostics */

/* --- reading --- */

static struct build_name *name_find(const struct build_declaration *declaration, struct slice name)
{
	struct build_name *found = NULL;
	if (declaration != NULL)
		HASH_FIND(hh, declaration->names, name.data, name.size, found);
	return found;
}

/* The table has the names as the worker has written them. */
const struct build_name *build_name(const struct build *build, struct slice name)
{
	return names_share_namespace(build->definition->name, name) ? name_find(build->declaration, name_short(name))
	                                                            : NULL;
}

void build_declaration_destroy(struct build_declaration *declaration)
{
	if (declaration == NULL)
		return;
	HASH_CLEAR(hh, declaration->names);
	arena_finish(&declaration->arena);
	mem_free(declaration);
}

static struct slice keep(struct build_declaration *declaration, struct slice text)
{
	return (struct slice){arena_string(&declaration->arena, text), text.size};
}

/* The registry does not know `pinned`, `move` and `results`. It has to make these definitions the newest even if it has had them
 * before. */
static void split(struct build_declaration *declaration, uint64_t version, struct slice *ret_pinned,
                  struct slice *ret_moves, struct slice *ret_results)
{
	struct buffer text = BUFFER_EMPTY;
	struct json_iterator members;
	struct slice key;
	struct slice value;
	buffer_append_string(&text, "{\"newest\":true");
	json_iterate(&members, json_trim(declaration->text));
	while (json_next(&members, &key, &value)) {
		if (slice_is(key, "pinned"))
			*ret_pinned = value;
		else if (slice_is(key, "move"))
			*ret_moves = value;
		else if (slice_is(key, "results"))
			*ret_results = value;
		else if (!slice_is(key, "newest") && (version < FEATURE_START_RULES || !slice_is(key, "program")))
			buffer_format(&text, ",\"%.*s\":%.*s", SLICE_ARGS(key), SLICE_ARGS(value));
	}
	buffer_append_char(&text, '}');
	declaration->registered = keep(declaration, buffer_slice(&text));
	buffer_finish(&text);
}

static int read_pinned(struct build_declaration *declaration, struct slice list, struct error *error)
{
	struct json_iterator items;
	struct slice key;
	struct slice item;
	if (json_kind(list) != JSON_ARRAY)
		return error_set(error, ERR_INVALID, "pinned must be an array of the names of workflows");
	json_iterate(&items, list);
	while (json_next(&items, &key, &item)) {
		struct build_name *name = json_kind(item) == JSON_STRING
		                                  ? name_find(declaration, (struct slice){item.data + 1, item.size - 2})
		                                  : NULL;
		if (name == NULL || name->declared->kind != DEFINITION_WORKFLOW)
			return error_set(error, ERR_INVALID, "pinned has %.*s, which is not a declared workflow",
			                 SLICE_ARGS(utf8_cut(item, 130)));
		name->pinned = true;
	}
	return 0;
}

static int read_moves(struct build_declaration *declaration, struct slice object, struct error *error)
{
	struct json_iterator members;
	struct slice key;
	struct slice value;
	declaration->states_moves = true;
	if (json_kind(object) != JSON_OBJECT)
		return error_set(error, ERR_INVALID, "move must be an object");
	json_iterate(&members, object);
	while (json_next(&members, &key, &value)) {
		struct build_name *name = name_find(declaration, key);
		bool automatic = slice_is(value, "\"automatic\"");
		if (name == NULL || name->declared->kind != DEFINITION_WORKFLOW ||
		    !(automatic || slice_is(value, "\"never\"")))
			return error_set(error, ERR_INVALID,
			                 "%.*s in move must be a declared workflow with automatic or never",
			                 SLICE_ARGS(utf8_cut(key, 130)));
		if (automatic && name->pinned)
			return error_set(error, ERR_INVALID, "%.*s cannot both be pinned and move automatically",
			                 SLICE_ARGS(key));
		name->move = automatic ? JOB_MOVE_AUTOMATIC : JOB_MOVE_NEVER;
	}
	return 0;
}

static int read_results(struct build_declaration *declaration, struct slice object, struct error *error)
{
	struct json_iterator members;
	struct slice key;
	struct slice value;
	if (json_kind(object) != JSON_OBJECT)
		return error_set(error, ERR_INVALID, "results must be an object");
	json_iterate(&members, object);
	while (json_next(&members, &key, &value)) {
		struct build_name *name = name_find(declaration, key);
		if (name == NULL || json_kind(value) != JSON_STRING)
			return error_set(error, ERR_INVALID, "%.*s in results must be a declared name with a string",
			                 SLICE_ARGS(utf8_cut(key, 130)));
		name->result_digest = value;
	}
	return 0;
}

/* The setting `workflows` need not repeat the job's own names. */
static void set_scope(struct build_declaration *declaration, struct slice patterns)
{
	struct buffer scope = BUFFER_EMPTY;
	if (patterns.data == NULL)
		return;
	buffer_append_slice(&scope, patterns);
	for (const struct build_name *name = declaration->names; name != NULL; name = name->hh.next)
		buffer_format(&scope, "%s%.*s", scope.size != 0 ? "," : "", SLICE_ARGS(name->declared->name));
	declaration->scope = keep(declaration, slice_of(buffer_string(&scope)));
	buffer_finish(&scope);
}

int build_declaration_read(const struct build *build, uint64_t version, struct slice text,
                           struct build_declaration **ret_declaration, struct error *error)
{
	struct slice pinned = SLICE("[]");
	struct slice moves = {0};
	struct slice results = SLICE("{}");
	struct definition *definitions;
	uint32_t count = 0;
	bool newest;
	if (text.size > REGISTRY_SOURCE_SIZE_MAX)
		return error_set(error, ERR_LIMIT, "declarations can have at most 1 MiB");
	if (text.size == 0 || json_check(text, NULL) != 0 || json_kind(json_trim(text)) != JSON_OBJECT)
		return error_set(error, ERR_INVALID, "a declaration must be a JSON object");
	struct build_declaration *declaration = mem_zero(sizeof *declaration);
	declaration->text = keep(declaration, text);
	split(declaration, version, &pinned, &moves, &results);
	int code = declarations_read(&declaration->arena, version, declaration->registered, &definitions, &count,
	                             &newest, error);
	for (uint32_t i = 0; i < count && code == 0; i++) {
		struct build_name *name = arena_alloc(&declaration->arena, sizeof *name);
		*name = (struct build_name){.declared = &definitions[i], .build = build};
		HASH_ADD_KEYPTR(hh, declaration->names, definitions[i].name.data, definitions[i].name.size, name);
		declaration_add_prefix(&declaration->arena, name_prefix(build->definition->name), &definitions[i]);
	}
	if (code == 0)
		code = read_pinned(declaration, pinned, error);
	if (code == 0 && moves.data != NULL)
		code = read_moves(declaration, moves, error);
	if (code == 0)
		code = read_results(declaration, results, error);
	if (code != 0) {
		build_declaration_destroy(declaration);
		return code;
	}
	set_scope(declaration, build->definition->job->worker.workflows);
	*ret_declaration = declaration;
	return 0;
}

/* --- owners --- */

static struct build_name *latest_owner(const struct machine *machine, struct slice name)
{
	struct build_name *owner;
	HASH_FIND(by_owner, machine->builds.owners, name.data, name.size, owner);
	return owner;
}

const struct build_name *machine_name_owner(const struct machine *machine, struct slice name)
{
	const struct build_name *owner = latest_owner(machine, name);
	while (owner != NULL && build_worker_job(machine, owner->build) == NULL)
		owner = owner->older;
	return owner;
}

bool job_has_deployed(const struct machine *machine, struct slice job, struct slice name)
{
	const struct build_name *owner = machine_name_owner(machine, name);
	owner = owner != NULL ? owner : latest_owner(machine, name);
	return owner != NULL && slice_equal(owner->build->definition->name, job);
}

void job_print_deployed(const struct machine *machine, struct slice job, struct buffer *out)
{
	for (const struct build_name *name = machine->builds.owners; name != NULL; name = name->by_owner.next) {
		if (job_has_deployed(machine, job, name->declared->name))
			buffer_format(out, "%s%.*s", out->size != 0 ? "," : "", SLICE_ARGS(name->declared->name));
	}
}

static void set_latest_owner(struct machine *machine, struct build_name *before, struct build_name *now)
{
	if (before != NULL)
		HASH_DELETE(by_owner, machine->builds.owners, before);
	if (now != NULL)
		HASH_ADD_KEYPTR(by_owner, machine->builds.owners, now->declared->name.data, now->declared->name.size,
		                now);
}

/* The first one is the same whenever it is looked up, so a server that has restarted agrees with the others. */
static const struct definition *first_equal_version(const struct machine *machine, const struct definition *declared)
{
	const struct definition *version = registry_find(machine->registry, declared->name, 1);
	while (version != NULL && !(version->declared && version->fingerprint == declared->fingerprint))
		version = version->newer;
	return version;
}

void build_own_names(struct machine *machine, struct build *build)
{
	for (struct build_name *name = build->declaration->names; name != NULL; name = name->hh.next) {
		name->registered = first_equal_version(machine, name->declared);
		name->older = latest_owner(machine, name->declared->name);
		set_latest_owner(machine, name->older, name);
	}
}

void build_disown_names(struct machine *machine, struct build *build)
{
	if (build->promoted == 0 || build->declaration == NULL)
		return;
	for (struct build_name *name = build->declaration->names; name != NULL; name = name->hh.next) {
		struct build_name *newer = latest_owner(machine, name->declared->name);
		assert(newer != NULL);
		if (newer == name) {
			set_latest_owner(machine, name, name->older);
			continue;
		}
		while (newer->older != name)
			newer = newer->older;
		newer->older = name->older;
	}
}

/* A job with a scope may declare new names, but may take over only existing ones that its scope has. */
static bool takes_over_outside_scope(const struct machine *machine, const struct build *build,
                                     const struct definition *declared)
{
	struct slice scope = build->definition->job->worker.workflows;
	if (machine->version < FEATURE_LINK_OWNERS || scope.data == NULL || build->promoted != 0 ||
	    declared->kind == DEFINITION_JOB || name_patterns_match(scope, declared->name))
		return false;
	for (const struct build_name *owner = latest_owner(machine, declared->name); owner != NULL;
	     owner = owner->older) {
		if (slice_equal(owner->build->definition->name, build->definition->name))
			return false;
	}
	return registry_find(machine->registry, declared->name, 0) != NULL;
}

/* A name passes to another job when its owner's current build has dropped it, and the other job's scope asks for it. */
static bool may_pass_to(const struct machine *machine, const struct build_name *owner, const struct build *build)
{
	struct slice scope = build->definition->job->worker.workflows;
	return machine->version >= FEATURE_PASSED_NAMES && owner->build->state == BUILD_OLD && scope.data != NULL &&
	       name_patterns_match(scope, owner->declared->name);
}

static int check_owners(const struct machine *machine, const struct build *build,
                        const struct build_declaration *declaration, struct error *error)
{
	for (const struct build_name *name = declaration->names; name != NULL; name = name->hh.next) {
		const struct build_name *owner = machine_name_owner(machine, name->declared->name);
		if (owner != NULL && !slice_equal(owner->build->definition->name, build->definition->name) &&
		    !may_pass_to(machine, owner, build))
			return error_set(
				error, ERR_DENIED,
				"permission denied: %.*s belongs to the worker job %.*s; choose another name, or "
				"stop that job%s",
				SLICE_ARGS(name->declared->name), SLICE_ARGS(owner->build->definition->name),
				machine->version >= FEATURE_PASSED_NAMES
					? ". To move it here, deploy that job without it, and this one with "
					  "`--workflows` that match it"
					: "");
		if (machine->version >= FEATURE_LASTING_PROBLEMS && notice_owns_name(name->declared->name))
			return error_set(error, ERR_DENIED, "permission denied: %.*s is reserved for notices",
			                 SLICE_ARGS(name->declared->name));
		if (declaration->scope.data != NULL &&
		    start_rules_check_scope(name->declared, name_prefix(build->definition->name), declaration->scope,
		                            error) != 0)
			return ERR_DENIED;
		if (takes_over_outside_scope(machine, build, name->declared))
			return error_set(
				error, ERR_DENIED,
				"permission denied: %.*s already exists, and is outside the scope of job %.*s; "
				"choose another name, or add it to the setting `workflows` to take it over",
				SLICE_ARGS(name->declared->name), SLICE_ARGS(build->definition->name));
	}
	return 0;
}

int builds_check_registration(const struct machine *machine, const struct registration *registration,
                              struct error *error)
{
	for (uint32_t i = 0; i < registration->count; i++) {
		const struct definition *definition = registration->entries[i].definition;
		struct name_owner owner = owner_of_name(machine, definition->name);
		if (owner.kind == OWNED_BY_WORKER && registration->entries[i].is_new)
			return error_set(
				error, ERR_CONFLICT,
				"%.*s belongs to the worker job %.*s; deploy the change as a new build, choose "
				"another name, or stop that job",
				SLICE_ARGS(definition->name), SLICE_ARGS(owner.name));
	}
	return 0;
}

/* --- declaring --- */

static int check_registrable(const struct machine *machine, const struct build *build,
                             const struct build_declaration *declaration, struct error *error)
{
	const struct source_file file = {.path = SLICE(DECLARATION_PATH),
	                                 .text = declaration->registered,
	                                 .prefix = name_prefix(build->definition->name)};
	struct registration registration;
	int code = check_owners(machine, build, declaration, error);
	if (code == 0)
		code = registry_register_at(machine->registry, machine->version, &file, 1, NULL, 0, true, &registration,
		                            NULL, error);
	if (code == 0)
		registration_finish(&registration);
	return code;
}

/* A promoted build must be able to start whatever has changed around it, or its instances would be stranded. */
static void warn_of_changes(const struct build *build, const struct build_declaration *declaration, struct buffer *out)
{
	for (const struct build_name *name = declaration->names; name != NULL; name = name->hh.next) {
		const struct build_name *first = build_name(build, name->declared->name);
		if (first == NULL || first->declared->fingerprint != name->declared->fingerprint)
			buffer_format(out,
			              WARNING "%.*s differs from what build %u declared when it was promoted, and the "
			                      "difference has no effect; deploy a new build\n",
			              SLICE_ARGS(name->declared->name), build->definition->version);
	}
}

static void print_response(const struct machine *machine, const struct build *build,
                           const struct build_declaration *declaration, struct buffer *out)
{
	struct buffer warnings = BUFFER_EMPTY;
	struct json_writer json = {.out = out};
	json_begin_object(&json, NULL);
	json_begin_array(&json, "processes");
	for (const struct build_name *name = declaration->names; name != NULL; name = name->hh.next) {
		const struct build_name *known = build_name(build, name->declared->name);
		json_begin_object(&json, NULL);
		json_write_slice(&json, "name", name->declared->name);
		json_write_uint(&json, "version",
		                known != NULL && known->registered != NULL ? known->registered->version : 0);
		json_write_string(&json, "kind", definition_kind_name(name->declared->kind));
		json_write_slice(&json, "signature", name->declared->signature);
		json_write_bool(&json, "is_new", false);
		json_end_object(&json);
		if (build->promoted == 0)
			rate_warn(machine, registry_find(machine->registry, name->declared->name, 0), name->declared,
			          &warnings);
	}
	json_end_array(&json);
	if (build->promoted != 0)
		warn_of_changes(build, declaration, &warnings);
	json_write_string(&json, "diagnostics", buffer_string(&warnings));
	json_end_object(&json);
	buffer_finish(&warnings);
}

int build_check_declaration(const struct machine *machine, const struct build *build, struct slice text,
                            struct buffer *out, bool *ret_is_new, struct error *error)
{
	struct build_declaration *declaration = NULL;
	int code = build_declaration_read(build, machine->version, text, &declaration, error);
	if (code != 0)
		return code;
	bool same = build->declaration != NULL && slice_equal(build->declaration->text, text);
	if (declaration->states_moves && machine->version < FEATURE_FIRST_BUILD)
		code = error_set(
			error, ERR_UNSUPPORTED,
			"the option `move` of a workflow needs release 0.5 on every server; upgrade all servers first");
	else if (build->promoted == 0)
		code = check_registrable(machine, build, declaration, error);
	else if (!same)
		code = check_owners(machine, build, declaration, error);
	if (code == 0) {
		print_response(machine, build, declaration, out);
		*ret_is_new = build->promoted == 0 && !same;
	}
	build_declaration_destroy(declaration);
	return code;
}

bool build_refusal_is_final(const struct machine *machine, const struct build *build, const struct error *refusal)
{
	return machine->version >= FEATURE_REFUSED_BUILDS && refusal->code == ERR_DENIED &&
	       build_is_rolling_out(machine, build);
}

bool build_is_refused(const struct machine *machine, const struct build *build)
{
	return build_is_rolling_out(machine, build) && rollout_is_refused(build_worker_job(machine, build));
}

int build_declare(struct machine *machine, struct build *build, struct slice text, struct answer *ret_answer)
{
	struct buffer response = BUFFER_EMPTY;
	struct error refusal = {0};
	bool is_new = false;
	if (build_check_declaration(machine, build, text, &response, &is_new, &refusal) != 0)
		*ret_answer = answer_error(refusal.code, "%s", refusal.text);
	else
		ret_answer->text = text_create(buffer_slice(&response));
	buffer_finish(&response);
	struct job *job = job_named(machine, build->definition->name);
	if (build_refusal_is_final(machine, build, &refusal))
		return rollout_refuse_build(machine, job, slice_of(refusal.text));
	int code = refusal.code == 0 && build_is_refused(machine, build) ? rollout_forget_refusal(machine, job) : 0;
	if (code != 0 || !is_new)
		return code;
	build_declaration_destroy(build->declaration);
	code = build_declaration_read(build, machine->version, text, &build->declaration, &refusal);
	assert(code == 0);
	return build_save(machine, build);
}

int build_register(struct machine *machine, const struct build *build, struct error *refusal)
{
	const Log__SourceFile file = LOG_SOURCE_FILE(.path = BYTES(DECLARATION_PATH),
	                                             .text = to_bytes(build->declaration->registered));
	const Log__Entry command = LOG_ENTRY(BODY_REGISTER(.files = LOG_ONE(&file), .n_files = 1),
	                                     .prefix = to_bytes(name_prefix(build->definition->name)));
	struct answer answer = {0};
	if (check_owners(machine, build, build->declaration, refusal) != 0)
		return 0;
	int code = apply_register(machine, &command, &answer);
	if (answer.code != 0)
		error_set(refusal, answer.code, "%s", answer.text->data);
	text_release(answer.text);
	return code;
}

/* --- workers that were started elsewhere --- */

static bool have_same_settings(const struct process_settings *one, const struct process_settings *other)
{
	return one->retries == other->retries && one->timeout == other->timeout &&
	       one->start_timeout == other->start_timeout && one->heartbeat == other->heartbeat &&
	       one->backoff == other->backoff && one->backoff_max == other->backoff_max &&
	       one->jitter == other->jitter && one->concurrency == other->concurrency &&
	       one->rate_count == other->rate_count && one->rate_period == other->rate_period &&
	       slice_equal(one->limit_by, other->limit_by);
}

void declarations_warn(const struct machine *machine, const struct registration *registration, struct buffer *out)
{
	for (uint32_t i = 0; i < registration->count && machine->version >= FEATURE_BUILDS; i++) {
		const struct definition *own = registration->entries[i].definition;
		const struct definition *newest = registry_find(machine->registry, own->name, 0);
		if (own->declared && definition_to_call(own)->kind == DEFINITION_PROCESS && newest != NULL &&
		    !have_same_settings(&own->settings, &newest->settings))
			buffer_format(out,
			              WARNING
			              "this worker's settings of %.*s (version %u) are not in effect, because "
			              "version %u has others; after a rollback, declare them again as the newest\n",
			              SLICE_ARGS(own->name), own->version, newest->version);
	}
}

#include "workflow/registry/registry.h"

#include "base/json.h"
#include "base/memory.h"
#include "base/utf8.h"
#include "lang/parser.h"
#include "workflow/attachments/attachment_paths.h"
#include "workflow/check/check.h"
#include "workflow/check/check_namespace.h"
#include "workflow/code/declaration.h"
#include "workflow/code/schedule.h"
#include "workflow/compiler/compile.h"
#include "workflow/definitions/fingerprint.h"
#include "workflow/jobs/job.h"
#include "workflow/definitions/latest.h"
#include "base/suggest.h"
#include "workflow/definitions/overrides.h"
#include "workflow/registry/owners.h"
#include "workflow/registry/registry_declare.h"
#include "workflow/registry/registry_internal.h"
#include "workflow/registry/released.h"
#include "workflow/jobs/step_job.h"
#include "workflow/registry/trust.h"
#include "workflow/registry/unit.h"

#include <assert.h>

int registry_create(struct registry **ret_registry)
{
	*ret_registry = mem_zero(sizeof **ret_registry);
	(*ret_registry)->released = unit_create(NULL, 0);
	return 0;
}

static void named_destroy(struct named *named)
{
	while (named->overrides != NULL) {
		struct known_overrides *known = named->overrides;
		HASH_DEL(named->overrides, known);
		mem_free(known);
	}
	while (named->derived != NULL) {
		struct derived *derived = named->derived;
		HASH_DEL(named->derived, derived);
		mem_free(derived);
	}
	HASH_CLEAR(hh, named->step_jobs);
	arena_finish(&named->step_job_arena);
	mem_free(named->versions);
	mem_free(named);
}

void registry_destroy(struct registry *registry)
{
	struct named *named;
	struct named *next;
	if (registry == NULL)
		return;
	HASH_ITER(hh, registry->names, named, next) {
		HASH_DEL(registry->names, named);
		named_destroy(named);
	}
	while (registry->units != NULL) {
		struct unit *unit = registry->units;
		registry->units = unit->next;
		unit_destroy(unit);
	}
	registry_free_released(registry);
	unit_destroy(registry->released);
	registry_destroy(registry->forgotten);
	mem_free(registry);
}

static struct named *find_named(const struct registry *registry, struct slice name)
{
	struct named *named;
	HASH_FIND(hh, registry->names, name.data, name.size, named);
	return named;
}

static const struct definition *find_derived(struct named *named, uint32_t version)
{
	uint32_t base = version & DEFINITION_VERSION_MASK;
	const struct known_overrides *known = named->overrides;
	struct derived *derived;
	HASH_FIND(hh, named->derived, &version, sizeof version, derived);
	if (derived != NULL)
		return &derived->definition;
	while (known != NULL && known->overrides->number != version >> DEFINITION_VERSION_BITS)
		known = known->hh.next;
	if (known == NULL || base == 0 || base > named->count || named->versions[base - 1]->kind != DEFINITION_PROCESS)
		return NULL;
	derived = mem_zero(sizeof *derived);
	derived->definition = *named->versions[base - 1];
	derived->definition.version = version;
	derived->definition.since = named->overrides_since;
	overrides_apply(known->overrides, &derived->definition.settings);
	HASH_ADD(hh, named->derived, definition.version, sizeof version, derived);
	return &derived->definition;
}

const struct definition *registry_find_for_call(const struct registry *registry, struct slice name, uint32_t version)
{
	struct named *named = find_named(registry, name);
	if (named != NULL && version >> DEFINITION_VERSION_BITS != 0)
		return find_derived(named, version);
	return registry_find(registry, name, version);
}

const struct definition *registry_step_job(const struct registry *registry, const struct definition *process, uint32_t attempt)
{
	struct named *named = find_named(registry, process->name);
	const uint32_t key[] = {process->version, process_memory_index(&process->settings, attempt)};
	struct step_job *job;
	HASH_FIND(hh, named->step_jobs, key, sizeof key, job);
	if (job == NULL) {
		job = arena_alloc(&named->step_job_arena, sizeof *job);
		*job = (struct step_job){.key = {key[0], key[1]}};
		const struct step_demand demand = step_demand_constant(&process->settings, attempt);
		job->definition = step_job_derive(process, &demand, &named->step_job_arena);
		HASH_ADD(hh, named->step_jobs, key, sizeof key, job);
	}
	return job->definition;
}

const struct definition *registry_find(const struct registry *registry, struct slice name, uint32_t version)
{
	const struct named *named = find_named(registry, name);
	if (named == NULL || version > named->count)
		return NULL;
	return named->versions[version == 0 ? named->count - 1 : version - 1];
}

const struct definition *registry_newest_of(const struct registry *registry, const struct definition *process)
{
	const struct named *named = find_named(registry, process->name);
	size_t version = named->count;
	assert(process->kind == DEFINITION_PROCESS && process->version <= named->count);
	while (version > process->version && !latest_has_signature(named->versions[version - 1], process))
		version--;
	return named->versions[version - 1];
}

const struct definition *registry_override(const struct registry *registry, const struct definition *process,
                                           const struct call_options *options)
{
	if (options == NULL || options->overrides == NULL)
		return process;
	return find_derived(find_named(registry, process->name),
	                    options->overrides->number << DEFINITION_VERSION_BITS | process->version);
}

const struct definition *registry_resolve_call(const struct registry *registry, const struct definition *process,
                                               const struct call_options *options, bool newest)
{
	if (newest || (options != NULL && options->latest))
		process = registry_newest_of(registry, process);
	return registry_override(registry, process, options);
}

uint32_t registry_since(const struct registry *registry)
{
	return registry->since;
}

struct slice registry_nearest(const struct registry *registry, struct slice name)
{
	struct suggestion suggestion;
	struct named *named;
	struct named *next;
	size_t prefix = name_prefix(name).size;
	suggestion_init(&suggestion, name_short(name));
	HASH_ITER (hh, registry->names, named, next) {
		if (names_share_namespace(named->name, name))
			suggestion_try(&suggestion, name_short(named->name));
	}
	struct slice nearest = suggestion.nearest;
	return nearest.size != 0 ? (struct slice){nearest.data - prefix, nearest.size + prefix} : nearest;
}

void registry_each_newest(const struct registry *registry, void (*each)(void *context, const struct definition *newest),
                          void *context)
{
	for (const struct named *named = registry->names; named != NULL; named = named->hh.next)
		if (named->count > 0)
			each(context, named->versions[named->count - 1]);
}

static void add_definition(struct registry *registry, const struct definition *definition)
{
	struct named *named = find_named(registry, definition->name);
	if (named == NULL) {
		named = mem_zero(sizeof *named);
		named->name = definition->name;
		HASH_ADD_KEYPTR(hh, registry->names, named->name.data, named->name.size, named);
	}
	if (named->count > 0)
		((struct definition *)(uintptr_t)named->versions[named->count - 1])->newer = definition;
	mem_grow(named->versions, named->capacity, named->count + 1);
	named->versions[named->count++] = definition;
}

static struct known_overrides *find_overrides(const struct named *named, const struct overrides *overrides)
{
	struct known_overrides *known = NULL;
	if (named != NULL)
		HASH_FIND(hh, named->overrides, overrides->key.data, overrides->key.size, known);
	return known;
}

/* Every node registers the same units in the same order, and so assigns the same numbers. */
static void add_overrides(struct registry *registry, struct overrides *overrides)
{
	struct named *named = find_named(registry, overrides->process);
	struct known_overrides *known = find_overrides(named, overrides);
	overrides->number = known != NULL ? known->overrides->number : HASH_COUNT(named->overrides) + 1;
	if (known != NULL)
		return;
	named->overrides_since = registry->units->since;
	known = mem_zero(sizeof *known);
	known->overrides = overrides;
	HASH_ADD_KEYPTR(hh, named->overrides, overrides->key.data, overrides->key.size, known);
}

static void check_overrides_fit(const struct checker *checker)
{
	uint32_t added = 0;
	for (const struct overrides *each = checker->unit->overrides; each != NULL; each = each->next)
		added += find_overrides(find_named(checker->registry, each->process), each) == NULL;
	for (const struct overrides *each = checker->unit->overrides; each != NULL; each = each->next) {
		const struct named *named = find_named(checker->registry, each->process);
		if ((named != NULL ? HASH_COUNT(named->overrides) : 0) + added <= OVERRIDES_MAX)
			continue;
		diagnostics_error(checker->diagnostics, each->span, "too many uses of `with`; the limit is %u for a process",
		                  OVERRIDES_MAX);
		return;
	}
}

/* Versions. */

/* All members of a component are what was registered before, or all are new. */
static void resolve_component(struct checker *checker, const struct components *components, uint32_t component)
{
	bool same = true;
	for (uint32_t i = components->first[component]; i < components->first[component + 1]; i++) {
		struct declared *declared = &checker->declared[components->members[i]];
		declared->resolved = registry_find(checker->registry, declared->definition->name, 0);
		trust_record(checker, declared->definition);
		same = same && declared->resolved != NULL && trust_repeats(declared->resolved, declared->definition);
	}
	for (uint32_t i = components->first[component]; !same && i < components->first[component + 1]; i++) {
		struct declared *declared = &checker->declared[components->members[i]];
		declared->definition->version = declared->resolved != NULL ? declared->resolved->version + 1 : 1;
		declared->resolved = declared->definition;
	}
}

static void resolve_versions(struct checker *checker)
{
	struct graph graph;
	struct components components;
	fingerprint_graph(checker, &graph);
	components_init(&components, &graph);
	for (uint32_t i = 0; i < components.count; i++) {
		fingerprint_component(checker, &components, i);
		resolve_component(checker, &components, i);
	}
	components_finish(&components);
	graph_finish(&graph);
}

static bool is_new(const struct declared *declared)
{
	return declared->resolved == declared->definition;
}

/* A job that has not changed is run in the version that it has, not as this unit repeats it. */
static void bind_jobs(const struct checker *checker)
{
	for (uint32_t i = 0; i < checker->declared_count; i++) {
		struct process_settings *settings = &checker->declared[i].definition->settings;
		if (settings->job != NULL && settings->job->version == 0)
			settings->job = registry_find(checker->registry, settings->job->name, 0);
	}
}

static void list_bound(const struct checker *checker, const struct declared *declared)
{
	struct definition *definition = declared->definition;
	size_t count = 0;
	for (const struct link *link = declared->links; link != NULL; link = link->next)
		count++;
	definition->bound = count > 0 ? arena_alloc(&checker->unit->arena, count * sizeof(void *)) : NULL;
	definition->bound_count = 0;
	for (const struct link *link = declared->links; link != NULL; link = link->next) {
		const struct target *target = &link->target;
		definition->bound[definition->bound_count++] = target->declared != NULL ? target->declared->resolved : target->definition;
	}
}

static void compile_all(struct checker *checker)
{
	for (uint32_t i = 0; i < checker->declared_count; i++) {
		struct declared *declared = &checker->declared[i];
		declared->definition->since = checker->unit->since;
		list_bound(checker, declared);
		if (declared->definition->kind == DEFINITION_WORKFLOW && is_new(declared))
			declared->definition->program = compile_workflow(checker, declared);
		if (declared->definition->kind == DEFINITION_PROCESS && is_new(declared))
			declared->definition->program = compile_process(checker, declared->definition);
	}
}

/* Registering. */

static int report(const struct diagnostics *found, struct buffer *diagnostics, struct error *error)
{
	struct buffer text = BUFFER_EMPTY;
	diagnostics_render(found, &text);
	if (diagnostics != NULL)
		buffer_append_slice(diagnostics, buffer_slice(&text));
	int result = 0;
	if (found->error_count > 0) {
		const char *end = memchr(text.data, '\n', text.size);
		struct slice line = {text.data, end != NULL ? (size_t)(end - text.data) : text.size};
		line = utf8_cut(line, 300);
		if (found->error_count == 1)
			result = error_set(error, ERR_INVALID, "%.*s", SLICE_ARGS(line));
		else
			result = error_set(error, ERR_INVALID, "%zu errors; the first: %.*s", found->error_count,
			                   SLICE_ARGS(line));
	}
	buffer_finish(&text);
	return result;
}

static int check_size(const struct source_file *files, size_t file_count, struct error *error)
{
	size_t size = 0;
	for (size_t i = 0; i < file_count; i++) {
		if (files[i].text.size > REGISTRY_SOURCE_SIZE_MAX - size)
			return error_set(error, ERR_LIMIT, "the files together are larger than %u bytes",
			                 REGISTRY_SOURCE_SIZE_MAX);
		size += files[i].text.size;
	}
	return 0;
}

static void fill_registration(const struct checker *checker, struct registration *registration)
{
	registration->entries = mem_array((size_t)checker->declared_count + 1, sizeof *registration->entries);
	registration->count = checker->declared_count;
	for (uint32_t i = 0; i < checker->declared_count; i++) {
		registration->entries[i].definition = checker->declared[i].resolved;
		registration->entries[i].is_new = is_new(&checker->declared[i]);
		registration->new_count += registration->entries[i].is_new;
	}
}

/* The unit has no errors: makes its definitions known. Takes the unit. */
static void keep_unit(struct registry *registry, struct unit *take_unit, bool dry_run,
                      struct registration *registration)
{
	if (registration->new_count == 0) {
		unit_destroy(take_unit);
		return;
	}
	if (dry_run) {
		registration->unit = take_unit;
		return;
	}
	take_unit->next = registry->units;
	registry->units = take_unit;
	registry->since = take_unit->since;
	bool has_workflow = false;
	for (uint32_t i = 0; i < registration->count; i++)
		has_workflow |= registration->entries[i].definition->program != NULL &&
		                registration->entries[i].definition->kind == DEFINITION_WORKFLOW;
	for (uint32_t i = 0; i < registration->count; i++) {
		const struct definition *definition = registration->entries[i].definition;
		if (!registration->entries[i].is_new)
			continue;
		((struct definition *)(uintptr_t)definition)->came_with_workflow = has_workflow;
		add_definition(registry, definition);
	}
	for (struct overrides *overrides = take_unit->overrides; overrides != NULL; overrides = overrides->next)
		add_overrides(registry, overrides);
}

/* `plain_files` goes in as that member of the checker, and comes back as its `has_plain_forms`. */
static int check_unit(struct registry *registry, uint64_t version, struct unit *unit, const struct attachment *attachments,
                      size_t attachment_count, bool *plain_files, struct registration *registration,
                      struct buffer *diagnostics, struct error *error)
{
	struct syntax syntax;
	struct diagnostics found = {.lf_only = version < FEATURE_CR_LINES};
	struct checker checker;
	int result = parser_parse(unit->sources, unit->source_count, &syntax, &found, error);
	if (result == ERR_LIMIT) {
		diagnostics_finish(&found);
		return result;
	}
	checker_init(&checker, unit, registry, &found);
	unit->since = registry->since;
	/* An older node would neither isolate the unit's work nor give its definitions the same versions. */
	if (unit->registrar != REGISTRAR_UNRECORDED && unit->since < FEATURE_DEFAULT_ISOLATION)
		unit->since = FEATURE_DEFAULT_ISOLATION;
	checker.version = version;
	checker.is_stored = registry->is_loading;
	/* A stored unit is loaded at the newest version, so only its registrar tells that an earlier release took it. */
	checker.is_strict = version >= FEATURE_SCRIPTS && (unit->registrar != REGISTRAR_UNRECORDED || registry->is_local);
	checker.attachments = attachments;
	checker.attachment_count = attachment_count;
	checker.plain_files = *plain_files;
	checker_run(&checker, &syntax);
	*plain_files = checker.has_plain_forms;
	if (found.error_count == 0)
		check_add_prefixes(&checker);
	if (found.error_count == 0) {
		resolve_versions(&checker);
		bind_jobs(&checker);
		compile_all(&checker);
		check_overrides_fit(&checker);
	}
	result = report(&found, diagnostics, error);
	if (result == 0)
		fill_registration(&checker, registration);
	checker_finish(&checker);
	syntax_finish(&syntax);
	diagnostics_finish(&found);
	return result;
}

/* Declarations. */

static bool is_object(struct slice text)
{
	const char *first = text.size != 0 ? json_skip_space(text.data, text.data + text.size) : NULL;
	return first != NULL && first < text.data + text.size && *first == '{';
}

/* Released builds. */

static bool unit_has_job(const struct unit *unit, const struct definition *job)
{
	for (size_t i = 0; i < unit->job_count; i++) {
		if (unit->jobs[i] == job)
			return true;
	}
	return false;
}

void registry_release_unit(struct registry *registry, const struct definition *job)
{
	struct unit *released = registry->released;
	struct unit **link = &registry->units;
	while (!unit_has_job(*link, job))
		link = &(*link)->next;
	struct unit *unit = *link;
	assert(unit->overrides == NULL);
	*link = unit->next;
	for (size_t i = 0; i < unit->job_count; i++) {
		if (unit->jobs[i]->version == 0)
			continue; /* The unit has only repeated it. */
		released_reset(unit->jobs[i]);
		mem_grow(released->jobs, released->job_capacity, released->job_count + 1);
		released->jobs[released->job_count++] = unit->jobs[i];
		unit->jobs[i] = NULL;
	}
	unit->next = registry->to_free;
	registry->to_free = unit;
}

void registry_free_released(struct registry *registry)
{
	while (registry->to_free != NULL) {
		struct unit *unit = registry->to_free;
		registry->to_free = unit->next;
		unit_destroy(unit);
	}
}

static bool is_released_source(const struct source_file *file)
{
	struct slice text = file->text;
	struct slice name;
	uint64_t fingerprint;
	bool valid = slice_is(file->path, RELEASED_PATH) && text.size != 0;
	while (valid && text.size != 0)
		valid = released_read_line(&text, &name, &fingerprint);
	return valid;
}

bool registry_load_released(struct registry *registry, const struct source_file *files, size_t file_count)
{
	struct slice name;
	uint64_t fingerprint;
	if (file_count != 1 || !is_released_source(&files[0]))
		return false;
	registry->since = registry->since > FEATURE_BUILDS ? registry->since : FEATURE_BUILDS;
	for (struct slice text = files[0].text; released_read_line(&text, &name, &fingerprint);) {
		const struct definition *newest = registry_find(registry, name, 0);
		struct definition *definition = unit_add_definition(registry->released, DEFINITION_JOB, name);
		definition->version = newest != NULL ? newest->version + 1 : 1;
		definition->fingerprint = fingerprint;
		released_reset(definition);
		add_definition(registry, definition);
	}
	return true;
}

int registry_register(struct registry *registry, const struct source_file *files, size_t file_count,
                      const struct attachment *attachments, size_t attachment_count, bool dry_run,
                      struct registration *ret_registration, struct buffer *diagnostics, struct error *error)
{
	return registry_register_at(registry, MACHINE_VERSION, files, file_count, attachments, attachment_count, dry_run,
	                            ret_registration, diagnostics, error);
}

int registry_register_at(struct registry *registry, uint64_t version, const struct source_file *files, size_t file_count,
                         const struct attachment *attachments, size_t attachment_count, bool dry_run,
                         struct registration *ret_registration, struct buffer *diagnostics, struct error *error)
{
	registry->is_local = true;
	int result = registry_register_as(registry, version, false, REGISTRAR_UNRECORDED, files, file_count, attachments,
	                                  attachment_count, dry_run, ret_registration, diagnostics, error);
	registry->is_local = false;
	return result;
}

int registry_load_unit(struct registry *registry, uint64_t version, enum registrar registrar,
                       const struct source_file *files, size_t file_count, const struct attachment *attachments,
                       size_t attachment_count, struct registration *ret_registration, struct buffer *diagnostics,
                       struct error *error)
{
	registry->is_loading = true;
	int result = registry_register_as(registry, version, false, registrar, files, file_count, attachments,
	                                  attachment_count, false, ret_registration, diagnostics, error);
	registry->is_loading = false;
	return result;
}

void registry_set_project(struct registry *registry, const struct definition *newest, struct slice project, bool pruned)
{
	struct definition *definition = (struct definition *)(uintptr_t)newest;
	assert(newest->newer == NULL);
	definition->project = unit_keep(registry->released, project);
	definition->pruned = pruned;
}

int registry_register_as(struct registry *registry, uint64_t version, bool is_applied, enum registrar registrar,
                         const struct source_file *files, size_t file_count, const struct attachment *attachments,
                         size_t attachment_count, bool dry_run, struct registration *ret_registration,
                         struct buffer *diagnostics, struct error *error)
{
	struct registration registration = {.count = 0};
	int result = check_size(files, file_count, error);
	if (result < 0)
		return result;
	if (version >= FEATURE_RELEASED_FILES && file_count == 1 && is_released_source(&files[0]))
		return error_set(error, ERR_INVALID, "the name " RELEASED_PATH " is reserved; give the file another one");
	struct unit *unit = unit_create(files, file_count);
	unit->registrar = registrar;
	bool plain_files = false;
	/* No .flow file starts with a brace, so this does not change what older versions accepted. */
	if (!is_applied && file_count == 1 && slice_is(files[0].path, DECLARATION_PATH) && is_object(files[0].text))
		result = registry_declare_unit(registry, version, unit, &registration, error);
	else if (!is_applied && file_count == 1 && slice_is(files[0].path, SCHEDULE_PATH) && is_object(files[0].text))
		result = registry_schedule_unit(registry, version, unit, &registration, error);
	else
		result = check_unit(registry, version, unit, attachments, attachment_count, &plain_files, &registration,
		                    diagnostics, error);
	/* A file may have been written for a worker that declared its Files as plain records. */
	if (result == ERR_INVALID && plain_files) {
		struct error ignored;
		struct buffer warnings = BUFFER_EMPTY;
		unit_destroy(unit);
		unit = unit_create(files, file_count);
		unit->registrar = registrar;
		if (check_unit(registry, version, unit, attachments, attachment_count, &plain_files, &registration, &warnings,
		               &ignored) == 0)
			result = 0;
		if (result == 0 && diagnostics != NULL) {
			buffer_clear(diagnostics);
			buffer_append_slice(diagnostics, buffer_slice(&warnings));
		}
		buffer_finish(&warnings);
	}
	if (result == 0 &&
	    ((result = trust_check(registry, unit, &registration, error)) != 0 ||
	     (!is_applied && (result = registration_check_owners(registry, &registration, error)) != 0))) {
		mem_free(registration.entries);
		if (diagnostics != NULL)
			buffer_clear(diagnostics); /* It has only warnings, which callers would show in place of the error. */
	}
	if (result < 0) {
		unit_destroy(unit);
		return result;
	}
	keep_unit(registry, unit, dry_run, &registration);
	*ret_registration = registration;
	return 0;
}

void registration_finish(struct registration *registration)
{
	mem_free(registration->entries);
	unit_destroy(registration->unit);
	*registration = (struct registration){.count = 0};
}

/* Attachments. */

int registry_attachments(const struct source_file *files, size_t file_count, struct buffer *ret_paths,
                         struct buffer *diagnostics, struct error *error)
{
	struct syntax syntax;
	struct diagnostics found = {.count = 0};
	int result = check_size(files, file_count, error);
	if (result < 0)
		return result;
	struct unit *unit = unit_create(files, file_count);
	result = parser_parse(unit->sources, unit->source_count, &syntax, &found, error);
	if (result == 0)
		attachment_paths_list(&syntax, ret_paths);
	if (result != ERR_LIMIT) {
		result = report(&found, diagnostics, error);
		syntax_finish(&syntax);
	}
	diagnostics_finish(&found);
	unit_destroy(unit);
	return result;
}

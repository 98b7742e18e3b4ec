#include "coordinator/state/jobs/internal.h"

#include "base/arena.h"
#include "base/json.h"
#include "base/memory.h"
#include "coordinator/state/cluster/namespace_deletion.h"
#include "coordinator/state/instances/queues.h"
#include "coordinator/state/instances/reuse.h"
#include "coordinator/state/jobs/job_files.h"
#include "coordinator/state/jobs/service_settings.h"
#include "coordinator/state/owners.h"
#include "coordinator/state/programs.h"
#include "coordinator/state/projects/projects.h"
#include "workflow/registry/forgotten.h"
#include "workflow/registry/released.h"

#include <inttypes.h>

/* Definitions. A unit is what was registered together; its sources are kept, and a restart registers the units again in the
 * order of their ids, which gives the same versions. */

static void append_field(struct buffer *out, const char *name, struct slice plain)
{
	buffer_format(out, "\"%s\":", name);
	json_quote(out, plain);
}

static void files_print(const Log__Entry *command, struct buffer *out)
{
	buffer_append_char(out, '[');
	for (size_t i = 0; i < command->register_->n_files; i++) {
		buffer_append_string(out, i > 0 ? ",{" : "{");
		append_field(out, "path", to_slice(command->register_->files[i]->path));
		buffer_append_char(out, ',');
		append_field(out, "text", to_slice(command->register_->files[i]->text));
		if (i == 0 && command->prefix.len != 0) { /* The namespace thus reaches every node with the unit. */
			buffer_append_char(out, ',');
			append_field(out, "prefix", to_slice(command->prefix));
			buffer_append_char(out, ',');
			append_field(out, "person", to_slice(command->person));
		}
		buffer_append_char(out, '}');
	}
	buffer_append_char(out, ']');
}

static void attachments_print(const Log__Entry *command, const struct registration *registration, struct buffer *out)
{
	buffer_append_char(out, '[');
	for (size_t i = 0; i < command->register_->n_attachments; i++) {
		buffer_append_string(out, i > 0 ? ",{" : "{");
		append_field(out, "path", to_slice(command->register_->attachments[i]->path));
		buffer_append_char(out, ',');
		append_field(out, "hash", to_slice(command->register_->attachments[i]->hash));
		if (registration_has_template(registration, to_slice(command->register_->attachments[i]->path),
		                              to_slice(command->register_->attachments[i]->hash))) {
			buffer_append_char(out, ',');
			append_field(out, "text", to_slice(command->register_->attachments[i]->content));
		}
		buffer_append_char(out, '}');
	}
	buffer_append_char(out, ']');
}

void command_print_sources(const Log__Entry *command, struct buffer *files, struct buffer *attachments)
{
	files_print(command, files);
	attachments_print(command, &(struct registration){0}, attachments);
}

void registration_print(const struct machine *machine, const Log__Entry *command,
                        const struct registration *registration, struct slice warnings, struct buffer *out)
{
	buffer_append_string(out, "{\"processes\":[");
	for (uint32_t i = 0; i < registration->count; i++) {
		const struct definition *definition = registration->entries[i].definition;
		buffer_append_string(out, i > 0 ? ",{" : "{");
		append_field(out, "name", definition->name);
		buffer_format(out, ",\"version\":%u,\"kind\":\"%s\",", definition->version, definition_kind_name(definition->kind));
		append_field(out, "signature", definition->signature);
		buffer_format(out, ",\"is_new\":%s}", registration->entries[i].is_new ? "true" : "false");
	}
	buffer_append_string(out, "],");
	program_print_claims(machine, command, registration, out);
	append_field(out, "diagnostics", warnings);
	buffer_append_char(out, '}');
}

static int store_unit(struct machine *machine, const Log__Entry *command, const struct registration *registration)
{
	struct buffer *text = &machine->scratch;
	struct buffer attachments = BUFFER_EMPTY;
	uint64_t unit = machine->next_unit++;
	int code = 0;
	buffer_clear(text);
	files_print(command, text);
	attachments_print(command, registration, &attachments);
	const struct catalog_unit stored = {unit, buffer_slice(text), buffer_slice(&attachments),
	                                    (enum registrar)command->register_->registrar};
	code = catalog_unit_insert(machine->catalog, &stored, machine->now);
	buffer_finish(&attachments);
	if (code == 0)
		code = attachments_store(machine, command);
	for (uint32_t i = 0; i < registration->count && code == 0; i++) {
		const struct definition *definition = registration->entries[i].definition;
		struct catalog_process row = {
			.name = definition->name,
			.version = definition->version,
			.kind = slice_of(definition_kind_name(definition->kind)),
			.signature = definition->signature,
			.source = definition->source,
			.registered_ms = machine->now,
			.unit = unit,
		};
		if (registration->entries[i].is_new)
			code = catalog_process_insert(machine->catalog, &row);
		if (registration->entries[i].is_new && code == 0)
			code = service_settings_store(machine->catalog, definition, machine->version);
		if (registration->entries[i].is_new && code == 0 && machine->version >= FEATURE_REFERENCES)
			code = references_store(machine->catalog, definition, machine->version);
		if (registration->entries[i].is_new && code == 0)
			code = queues_follow_declaration(machine, definition);
	}
	effect_add(machine, EFFECT_REGISTERED, 0);
	return code;
}

int register_command(struct machine *machine, const Log__Entry *command, bool dry_run,
                     struct registration *ret_registration, struct buffer *diagnostics, struct error *error)
{
	size_t file_count = command->register_->n_files;
	size_t attachment_count = command->register_->n_attachments;
	struct source_file *files = mem_array(file_count, sizeof *files);
	struct attachment *attachments = mem_array(attachment_count, sizeof *attachments);
	for (size_t i = 0; i < file_count; i++)
		files[i] = (struct source_file){to_slice(command->register_->files[i]->path),
		                                to_slice(command->register_->files[i]->text), to_slice(command->prefix),
		                                to_slice(command->person)};
	for (size_t i = 0; i < attachment_count; i++)
		attachments[i] = (struct attachment){to_slice(command->register_->attachments[i]->path),
		                                     to_slice(command->register_->attachments[i]->hash),
		                                     to_slice(command->register_->attachments[i]->content)};
	int code = registry_register_as(machine->registry, machine->version, command_is_apply(command),
	                                (enum registrar)command->register_->registrar, files, file_count, attachments,
	                                attachment_count, dry_run, ret_registration, diagnostics, error);
	mem_free(attachments);
	mem_free(files);
	return code;
}

int register_unit(struct machine *machine, const Log__Entry *command, struct registration *ret_registration,
                  struct buffer *ret_diagnostics, struct answer *ret_answer)
{
	struct error refused = {0};
	int code = register_command(machine, command, false, ret_registration, ret_diagnostics, &refused);
	if (code != 0) {
		*ret_answer = answer_error(refused.code, "%s", refused.text);
		code = 0;
	} else if (ret_registration->new_count > 0) {
		schedules_warn(machine, ret_registration,
		               command->register_->run_jobs || command->register_->project != NULL, ret_diagnostics);
		rates_warn(machine, ret_registration, ret_diagnostics);
		code = store_unit(machine, command, ret_registration);
		if (code != 0)
			registration_finish(ret_registration);
	}
	if (code != 0 || ret_answer->code != 0)
		return code;
	reuse_warn_of_retention(machine, ret_registration, ret_diagnostics);
	code = versions_restore_files(machine, command, ret_registration);
	if (code == 0)
		code = names_restore(machine, ret_registration);
	if (code == 0 && command->register_->project == NULL)
		code = registration_warn(machine, ret_registration, command->register_->run_jobs, ret_diagnostics);
	if (code != 0)
		registration_finish(ret_registration);
	return code;
}

int apply_register(struct machine *machine, const Log__Entry *command, struct answer *ret_answer)
{
	struct registration registration;
	struct buffer diagnostics = BUFFER_EMPTY;
	int outdated = program_is_outdated(machine, command, &registration, &diagnostics);
	int code = outdated < 0 ? outdated : 0;
	if (outdated == 0)
		code = register_unit(machine, command, &registration, &diagnostics, ret_answer);
	if (code == 0 && ret_answer->code == 0) {
		if (!outdated && (code = declared_schedules_follow(machine, &registration, &diagnostics)) == 0)
			code = program_follow(machine, command, &registration);
		declarations_warn(machine, &registration, &diagnostics);
		buffer_clear(&machine->scratch);
		registration_print(machine, command, &registration, buffer_slice(&diagnostics), &machine->scratch);
		*ret_answer = (struct answer){.text = text_create(buffer_slice(&machine->scratch))};
		registration_finish(&registration);
	}
	buffer_finish(&diagnostics);
	return code;
}

/* --- at start ------------------------------------------------------------------------------------------------------ */

struct loading {
	struct machine *machine;
	struct error *error;
};

static char *member_text(struct arena *arena, struct slice object, const char *name, size_t *ret_size)
{
	struct buffer plain = BUFFER_EMPTY;
	struct slice value = SLICE("\"\"");
	json_member(object, slice_of(name), &value);
	json_unquote(&plain, value);
	char *copy = arena_string(arena, buffer_slice(&plain));
	*ret_size = plain.size;
	buffer_finish(&plain);
	return copy;
}

bool machine_unit_is_new(const struct machine *machine, uint64_t unit)
{
	if (machine->first_new_unit != 0)
		return unit >= machine->first_new_unit;
	return machine->version >= FEATURE_CONTAINERS && unit > machine->last_old_unit;
}

/* Returns the machine version at which a stored unit is registered again, so that its instances replay as they ran. An
 * agent has no version, and replays nothing. */
static int version_of_unit(const struct machine *machine, uint64_t unit, uint64_t *ret_version)
{
	uint64_t last_lenient = 0, last_writing = 0;
	int code = catalog_meta_number(machine->catalog, META_LAST_LENIENT_UNIT, &last_lenient);
	if (code == 0)
		code = catalog_meta_number(machine->catalog, META_LAST_WRITING_UNIT, &last_writing);
	bool is_agent = machine->first_new_unit != 0;
	if (!machine_unit_is_new(machine, unit))
		*ret_version = FEATURE_CONTAINERS - 1;
	else if (!is_agent && (machine->version < FEATURE_UNREADABLE_FIELDS || unit <= last_lenient))
		*ret_version = FEATURE_UNREADABLE_FIELDS - 1;
	else if (!is_agent && (machine->version < FEATURE_TASK_LIMITS || unit <= last_writing))
		*ret_version = FEATURE_TASK_LIMITS - 1;
	else
		*ret_version = MACHINE_VERSION;
	return code;
}

static int unit_loaded(void *context, const struct catalog_unit *unit)
{
	uint64_t id = unit->id;
	struct slice files_json = unit->files;
	struct slice attachments_json = unit->attachments;
	struct loading *loading = context;
	uint64_t version;
	int code = version_of_unit(loading->machine, id, &version);
	if (code != 0)
		return error_set(loading->error, code, "%s", catalog_error(loading->machine->catalog));
	struct arena arena = {0};
	struct json_iterator rows;
	struct slice key;
	struct slice row;
	struct registration registration;
	struct buffer diagnostics = BUFFER_EMPTY;
	size_t file_count = json_count(files_json);
	size_t attachment_count = json_count(attachments_json);
	struct source_file *files = arena_alloc(&arena, (file_count + 1) * sizeof *files);
	struct attachment *attachments = arena_alloc(&arena, (attachment_count + 1) * sizeof *attachments);
	json_iterate(&rows, files_json);
	for (size_t i = 0; json_next(&rows, &key, &row); i++) {
		files[i].path.data = member_text(&arena, row, "path", &files[i].path.size);
		files[i].text.data = member_text(&arena, row, "text", &files[i].text.size);
		files[i].prefix.data = member_text(&arena, row, "prefix", &files[i].prefix.size);
		files[i].person.data = member_text(&arena, row, "person", &files[i].person.size);
	}
	json_iterate(&rows, attachments_json);
	for (size_t i = 0; json_next(&rows, &key, &row); i++) {
		attachments[i].path.data = member_text(&arena, row, "path", &attachments[i].path.size);
		attachments[i].hash.data = member_text(&arena, row, "hash", &attachments[i].hash.size);
		attachments[i].content.data = member_text(&arena, row, "text", &attachments[i].content.size);
	}
	if (registry_load_released(loading->machine->registry, files, file_count)) {
		arena_finish(&arena);
		return 0;
	}
	code = registry_load_unit(loading->machine->registry, version, unit->registrar, files, file_count, attachments,
	                          attachment_count, &registration, &diagnostics, loading->error);
	if (code == 0)
		registration_finish(&registration);
	else
		code = error_set(loading->error, ERR_CORRUPT, "unit %" PRIu64 " of the catalog cannot be registered again: %s", id,
		                 buffer_string(&diagnostics));
	buffer_finish(&diagnostics);
	arena_finish(&arena);
	return code;
}

int definitions_load(struct machine *machine, struct error *error)
{
	struct loading loading = {machine, error};
	struct error first = {0};
	loading.error = &first;
	int code = catalog_units(machine->catalog, unit_loaded, &loading);
	if (code == 0)
		code = name_owners_load(machine);
	if (code != 0)
		return error_set(error, code, "%s", first.code != 0 ? first.text : catalog_error(machine->catalog));
	return 0;
}

/* --- from another node --------------------------------------------------------------------------------------------- */

uint64_t machine_unit_count(const struct machine *machine)
{
	return machine->next_unit - 1;
}

static bool has_texts_only(struct slice row)
{
	struct json_iterator members;
	struct slice key;
	struct slice value;
	if (json_kind(row) != JSON_OBJECT)
		return false;
	json_iterate(&members, row);
	while (json_next(&members, &key, &value)) {
		if (json_kind(value) != JSON_STRING)
			return false;
	}
	return true;
}

/* As files_print and attachments_print make them. */
static bool is_list(struct slice json)
{
	struct json_iterator rows;
	struct slice key;
	struct slice row;
	if (json_check(json, NULL) != 0 || json_kind(json_trim(json)) != JSON_ARRAY)
		return false;
	json_iterate(&rows, json_trim(json));
	while (json_next(&rows, &key, &row)) {
		if (!has_texts_only(row))
			return false;
	}
	return true;
}

int machine_supply_unit(struct machine *machine, struct slice files, struct slice attachments, bool is_new,
                        enum registrar registrar, struct error *error)
{
	struct loading loading = {machine, error};
	if (!is_list(files) || !is_list(attachments))
		return error_set(error, ERR_INVALID, "malformed definition received from the leader");
	int code = machine_begin(machine, error);
	if (code != 0)
		return code;
	if (is_new && machine->first_new_unit == 0)
		machine->first_new_unit = machine->next_unit;
	const struct catalog_unit unit = {machine->next_unit, json_trim(files), json_trim(attachments), registrar};
	bool is_deleted = json_count(unit.files) == 0; /* It has gone with its namespace. */
	code = is_deleted ? 0 : unit_loaded(&loading, &unit);
	if (code != 0) {
		struct error ignored;
		machine_commit(machine, &ignored);
		return error->code = ERR_INVALID; /* the text has the compiler's messages */
	}
	code = is_deleted ? 0 : catalog_unit_insert(machine->catalog, &unit, 0);
	if (code != 0)
		return error_set(error, code, "%s", catalog_error(machine->catalog));
	machine->next_unit++;
	return machine_commit(machine, error);
}

/* The agent may have fetched units of a later namespace of that name. They are registered again, from version 1. */
int machine_forget_units(struct machine *machine, const struct namespace_deletion *deletion, struct error *error)
{
	struct loading loading = {machine, error};
	char prefix[NAME_PREFIX_SIZE];
	int code = machine_begin(machine, error);
	if (code != 0)
		return code;
	registry_forget(machine->registry, namespace_prefix(deletion->name, prefix));
	code = catalog_agent_delete_units(machine->catalog, slice_of(deletion->name), deletion->next_unit, unit_loaded,
	                                  &loading);
	if (code != 0 && error->code == 0)
		error_set(error, code, "%s", catalog_error(machine->catalog));
	return code != 0 ? code : machine_commit(machine, error);
}

int machine_supply_file(struct machine *machine, struct slice hash, bool executable, struct slice content,
                        struct error *error)
{
	int code = machine_begin(machine, error);
	if (code != 0)
		return code;
	code = catalog_file_insert(machine->catalog, hash, executable, content);
	if (code != 0)
		return error_set(error, code, "%s", catalog_error(machine->catalog));
	return machine_commit(machine, error);
}

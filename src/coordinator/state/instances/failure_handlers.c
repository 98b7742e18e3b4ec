/* The command that fails an instance also starts its handler, so there is exactly one handler for each failure. The handler
 * is an ordinary instance, which changes nothing about the failed one. Its label names that instance, and keeps its own
 * failure from starting a further handler. */
#include "coordinator/state/instances/failure_handlers.h"

#include "base/json_reader.h"
#include "base/json_writer.h"
#include "catalog/tables/instance_options.h"
#include "coordinator/state/functions/code_internal.h"
#include "coordinator/state/instances/flow_control.h"
#include "coordinator/state/workload.h"
#include "workflow/code/start_rules.h"
#include "workflow/types/encoded_value.h"

#include <inttypes.h>

#define FAILURE_LABEL "clusterd/failure-of"

static struct slice handler_of(const struct definition *workflow)
{
	while (workflow->newer != NULL)
		workflow = workflow->newer;
	return workflow->rules != NULL ? workflow->rules->on_failure : SLICE("");
}

/* An SDK decodes only whole arguments, so an encoded one cannot be a part of the handler's argument `args`. */
static bool has_encoded_part(const struct machine *machine, struct slice args)
{
	struct json_iterator members;
	struct slice name, value;
	for (json_iterate(&members, args); json_next(&members, &name, &value);) {
		if (value_is_encoded(machine->version, value))
			return true;
	}
	return false;
}

static void describe(const struct catalog_instance *row, bool with_args, struct buffer *out)
{
	struct json_writer json = {.out = out};
	buffer_clear(out);
	json_begin_object(&json, NULL);
	json_write_uint(&json, "instance", row->id);
	json_write_slice(&json, "workflow", name_short(row->process));
	if (row->key.data != NULL)
		json_write_slice(&json, "key", name_without_prefix(name_prefix(row->process), row->key));
	else
		json_write_raw(&json, "key", SLICE("null"));
	json_write_raw(&json, "args", with_args ? row->args : SLICE("null"));
	json_write_slice(&json, "error", row->error);
	json_end_object(&json);
}

/* The declaration was accepted because some version of the handler fitted, and versions are never deleted. */
static const struct definition *resolve(struct machine *machine, struct slice name, const struct catalog_instance *row,
                                        struct buffer *args)
{
	const struct definition *newest = registry_find(machine->registry, name, 0), *found = NULL;
	struct buffer offered = BUFFER_EMPTY;
	struct error unused;
	for (uint32_t version = newest != NULL ? newest->version : 0; version > 0 && found == NULL; version--) {
		const struct definition *handler = registry_find(machine->registry, name, version);
		for (int with_args = !has_encoded_part(machine, row->args);
		     with_args >= 0 && found == NULL && handler->kind == DEFINITION_WORKFLOW; with_args--) {
			describe(row, with_args, &offered);
			if (start_rules_select_args(machine->version, handler, buffer_slice(&offered), args, &unused) ==
			            0 &&
			    (!with_args || args->size <= machine->settings.value_max))
				found = handler;
		}
	}
	buffer_finish(&offered);
	return found;
}

/* Appends the types of the handler's arguments, of which only `args` has any. The types of the failed instance are the name
 * of an encoding, or a list of nodes whose last one is the root (docs/reference/value-types.md). */
static int describe_types(struct machine *machine, struct value_place failed, struct slice args, struct buffer *out)
{
	struct buffer stored = BUFFER_EMPTY;
	struct slice given;
	if (machine->version < FEATURE_FAILED_TYPES || !json_member(args, SLICE("args"), &given) ||
	    json_kind(given) == JSON_NULL)
		return 0;
	int code = catalog_types_read(machine->catalog, failed, &stored);
	struct slice types = stored.size != 0 ? json_trim(buffer_slice(&stored)) : SLICE("null");
	if (json_kind(types) == JSON_STRING)
		buffer_format(out, "[{\"is\":\"dict\",\"members\":{\"args\":%.*s}}]", SLICE_ARGS(types));
	else if (json_kind(types) == JSON_ARRAY && json_count(types) != 0)
		buffer_format(out, "%.*s,{\"is\":\"dict\",\"members\":{\"args\":%zu}}]", (int)types.size - 1,
		              types.data, (size_t)json_count(types) - 1);
	buffer_finish(&stored);
	return code;
}

static int start_for(struct machine *machine, const struct catalog_instance *row, uint32_t restart)
{
	struct arena arena = {0};
	struct buffer args = BUFFER_EMPTY, labels = BUFFER_EMPTY, types = BUFFER_EMPTY;
	struct slice name = handler_of(registry_find(machine->registry, row->process, row->version));
	buffer_format(&labels, "{\"" FAILURE_LABEL "\":\"%" PRIu64 "\"}", row->id);
	/* The row is valid only until the next one is read. */
	struct instance_origin origin = {
		.workflow = resolve(machine, name_with_prefix(&arena, name_prefix(row->process), name), row, &args),
		.priority = row->priority,
		.started_by = row->started_by.size != 0 ? slice_of(arena_string(&arena, row->started_by)) : SLICE(""),
		.labels = buffer_slice(&labels),
	};
	origin.args = buffer_slice(&args);
	int code = origin.workflow != NULL
	                   ? describe_types(machine, (struct value_place){row->id, VALUE_ARGS, restart}, origin.args,
	                                    &types)
	                   : history(machine, row->id, "child_warning", 0,
	                             SLICE("{\"message\":\"no version of the failure handler accepts this failure\"}"));
	origin.args_types = buffer_slice(&types);
	if (code == 0 && origin.workflow != NULL)
		code = flow_start(machine, &origin, &(struct stand_in){});
	buffer_finish(&types);
	buffer_finish(&args);
	buffer_finish(&labels);
	arena_finish(&arena);
	return code;
}

static int start_handler(struct machine *machine, uint64_t id, struct error *error)
{
	struct catalog_instance row;
	struct slice unused;
	buffer_clear(&machine->scratch);
	int code = catalog_labels(machine->catalog, id, &machine->scratch);
	if (code > 0 && json_member(buffer_slice(&machine->scratch), SLICE(FAILURE_LABEL), &unused))
		return 0;
	struct arena arena = {0};
	struct slice args = SLICE("");
	uint32_t restart = 0;
	if (code >= 0 && (code = journal_round_args(machine, &arena, id, &args, &restart)) == 0)
		code = catalog_instance_read(machine->catalog, id, &row);
	if (restart != 0)
		row.args = args;
	if (code == 0)
		code = start_for(machine, &row, restart);
	arena_finish(&arena);
	return code_catalog_error(machine, code, error);
}

void failure_handler_request(struct machine *machine, const struct running *running)
{
	if (handler_of(running->workflow).size != 0)
		code_defer(machine, start_handler, running->id);
}

/* See recorded_call.h. */
#include "coordinator/state/instances/recorded_call.h"

#include "coordinator/state/instances/internal.h"

#include <inttypes.h>

struct reading {
	const struct registry *registry;
	struct arena *arena;
	struct recorded_call call;
	bool found;
};

static void take_row(void *context, const struct catalog_call *row)
{
	struct reading *reading = context;
	reading->found = true;
	if (!slice_is(row->kind, "process"))
		return;
	reading->call.process = registry_find(reading->registry, row->process, row->version);
	reading->call.args = slice_of(arena_string(reading->arena, row->args));
	reading->call.node = row->node.size != 0 ? slice_of(arena_string(reading->arena, row->node)) : SLICE("");
	reading->call.attempt = attempt_number(row->attempt);
	reading->call.step = row->step;
}

int recorded_call_read(struct machine *machine, uint64_t instance, uint32_t ref, struct arena *arena,
                       struct recorded_call *ret_call, struct error *error)
{
	struct reading reading = {.registry = machine->registry, .arena = arena};
	struct catalog_instance row;
	struct instance_limits limits;
	bool renewed;
	int code = machine_flush_calls(machine);
	if (code == 0)
		code = catalog_call_read(machine->catalog, instance, ref, take_row, &reading);
	if (code == 0)
		code = reading.found ? catalog_instance_read(machine->catalog, instance, &row) : ERR_NOT_FOUND;
	if (code == ERR_NOT_FOUND)
		return error_set(error, code, "workflow %" PRIu64 " has no call %u; `workflow show` lists its calls",
		                 instance, ref);
	if (code != 0)
		return error_set(error, code, "cannot read the catalog: %s", catalog_error(machine->catalog));
	if (limits_parse(row.limits, &limits, &renewed) && limits.text_keeps_layout)
		reading.call.form = WORDS_AS_WRITTEN;
	*ret_call = reading.call;
	return 0;
}

bool recorded_call_apply_with(struct machine *machine, uint64_t instance, uint32_t ref, struct recorded_call *call)
{
	struct catalog_instance row;
	struct instance *engine = NULL;
	const struct call_options *options;
	enum instance_stop_kind stop;
	struct error error;
	if (catalog_instance_read(machine->catalog, instance, &row) != 0)
		return false;
	const struct definition *workflow = registry_find(machine->registry, row.process, row.version);
	if (workflow->program == NULL || !workflow->scoped)
		return true;
	bool found = replay_instance(machine, instance, call->step > 0 ? call->step - 1 : 0, &engine, &error) == 0 &&
	             instance_describe_call(engine, ref, &options, &stop);
	if (found)
		call->process = registry_override(machine->registry, call->process, options);
	instance_destroy(engine);
	return found;
}

/* The build of each instance: where it starts, and which build gets its calls. */
#include "coordinator/state/functions/code_internal.h"

#include "coordinator/state/jobs/internal.h"
#include "base/json.h"
#include "base/memory.h"
#include "catalog/tables/jobs/builds.h"
#include "workflow/code/signature.h"

struct binding {
	uint64_t instance;
	const struct definition *build;
	uint32_t refused_build;
	struct text *refusal;
	uint32_t move_to;
};

/* --- rows --- */

void instance_set_build(struct machine *machine, struct running *running, const struct definition *build,
                        uint32_t refused_build, struct slice refusal)
{
	struct builds *builds = &machine->builds;
	running->build = build;
	running->refused_build = refused_build;
	running_calls_changed(machine, running);
	mem_grow(builds->bindings, builds->binding_capacity, builds->binding_count + 1);
	builds->bindings[builds->binding_count++] = (struct binding){
		running->id, build, refused_build, refused_build != 0 ? text_create(refusal) : NULL, running->move_to};
}

int instance_builds_flush(struct machine *machine)
{
	struct builds *builds = &machine->builds;
	int code = 0;
	for (size_t i = 0; i < builds->binding_count; i++) {
		const struct binding *binding = &builds->bindings[i];
		const struct catalog_binding row = {
			.instance = binding->instance,
			.job = binding->build != NULL ? binding->build->name : (struct slice){0},
			.build = binding->build != NULL ? binding->build->version : 0,
			.refused_build = binding->refused_build,
			.refusal = binding->refusal != NULL ? text_slice(binding->refusal) : (struct slice){0},
			.move_to = binding->move_to,
		};
		if (code == 0)
			code = catalog_binding_put(machine->catalog, &row);
		text_release(binding->refusal);
	}
	builds->binding_count = 0;
	return code;
}

void instance_builds_release(struct machine *machine)
{
	for (size_t i = 0; i < machine->builds.binding_count; i++)
		text_release(machine->builds.bindings[i].refusal);
	mem_free(machine->builds.bindings);
}

struct found_binding {
	const struct machine *machine;
	const struct build *build;
	uint32_t refused_build;
	uint32_t move_to;
};

static void binding_found(void *context, const struct catalog_binding *row)
{
	struct found_binding *found = context;
	if (row->job.data != NULL)
		found->build = build_find(found->machine,
		                          registry_find(found->machine->registry, row->job, row->build));
	found->refused_build = row->refused_build;
	found->move_to = row->move_to;
}

int instance_load_build(struct machine *machine, struct running *running, uint64_t source)
{
	struct found_binding found = {.machine = machine};
	if (machine->builds.all == NULL || !runs_code(running))
		return 0;
	int code = instance_builds_flush(machine);
	if (code == 0)
		code = catalog_binding_read(machine->catalog, source, binding_found, &found);
	if (source == running->id) {
		running->build = found.build != NULL ? found.build->definition : NULL;
		running->refused_build = found.refused_build;
		running->move_to = found.move_to;
	} else if (found.build != NULL && found.build->promoted != 0) {
		instance_set_build(machine, running, found.build->definition, 0, SLICE(""));
	}
	return code;
}

const struct build *instance_build_of(const struct machine *machine, uint64_t instance)
{
	struct found_binding found = {.machine = machine};
	for (size_t i = machine->builds.binding_count; i > 0; i--) {
		if (machine->builds.bindings[i - 1].instance == instance)
			return build_find(machine, machine->builds.bindings[i - 1].build);
	}
	return catalog_binding_read(machine->catalog, instance, binding_found, &found) == 0 ? found.build : NULL;
}

/* --- which build gets a call --- */

/* Prefers the current build, unless the definition is an older version whose signature only an older build has. */
const struct build *definition_build(const struct machine *machine, const struct definition *definition)
{
	const struct build_name *owner = definition->declared ? machine_name_owner(machine, definition->name) : NULL;
	for (const struct build_name *name = owner; name != NULL; name = name->older) {
		if (declarations_share_signature(name->declared, definition) &&
		    build_worker_job(machine, name->build) != NULL)
			return name->build;
	}
	return owner != NULL ? owner->build : NULL;
}

void instance_bind(struct machine *machine, struct running *running, const struct definition *wanted)
{
	const struct build *build = wanted != NULL ? build_find(machine, wanted)
	                                           : definition_build(machine, running->workflow);
	/* A plain task has no journal to keep it on a build, so its call goes to the current one. */
	if (build != NULL && running->workflow->step == NULL)
		instance_set_build(machine, running, build->definition, 0, SLICE(""));
}

bool instance_has_journal(const struct running *running)
{
	const struct code_state *state = running->code;
	return state != NULL &&
	       (state->is.answered >= state->is.start_seq || state->is.next_ref != state->is.first_ref);
}

/* The pin holds from the first answer of a journal. */
bool instance_is_pinned(const struct running *running, const struct build *own)
{
	const struct build_name *name = own != NULL ? build_name(own, running->workflow->name) : NULL;
	return name != NULL && name->pinned && instance_has_journal(running);
}

/* While its job is stopped, workers that were started elsewhere may continue an instance. So may they continue one that
 * they began before the job existed. */
const struct build *call_build(const struct machine *machine, const struct call *call)
{
	const struct running *running = call->owner;
	if (machine->builds.all == NULL || !call->process->declared)
		return NULL;
	const struct build *own = build_find(machine, running->build);
	if (own != NULL && build_worker_job(machine, own) == NULL && !instance_is_pinned(running, own))
		own = NULL;
	if (call->process->duty != DUTY_CALL || (own != NULL && build_name(own, call->process->name) != NULL))
		return own;
	return own == NULL && running->refused_build != 0 ? NULL : definition_build(machine, call->process);
}

const struct definition *instance_own_step(const struct machine *machine, const struct running *running,
                                           struct slice name)
{
	const struct build *own = build_find(machine, running->build);
	const struct build_name *named = own != NULL ? build_name(own, name) : NULL;
	const struct definition *step = named != NULL ? definition_to_call(named->registered) : NULL;
	if (step == NULL || step->kind != DEFINITION_PROCESS)
		return NULL;
	const struct definition *newest = definition_to_call(registry_find(machine->registry, name, 0));
	bool same = newest->declared && newest->kind == DEFINITION_PROCESS &&
	            slice_equal(newest->signature, step->signature);
	return same ? NULL : step;
}

const struct definition *instance_own_child(const struct machine *machine, const struct running *running,
                                            struct slice name)
{
	const struct build *own = build_find(machine, running->build);
	const struct build_name *owner = own != NULL && build_worker_job(machine, own) != NULL
	                                         ? machine_name_owner(machine, name)
	                                         : NULL;
	const struct build_name *own_name = owner != NULL && owner->build != own ? build_name(own, name) : NULL;
	const struct definition *child = own_name != NULL ? own_name->registered : NULL;
	return child != NULL && child->kind == DEFINITION_WORKFLOW ? child : NULL;
}

/* The leader has added the build of the worker to the metadata of its answer. */
static const struct build *answering_build(const struct machine *machine, struct slice metadata)
{
	struct buffer name = BUFFER_EMPTY;
	struct slice job;
	struct slice number;
	long long version;
	if (json_check(metadata, NULL) != 0 || json_kind(metadata) != JSON_OBJECT ||
	    !json_member(metadata, SLICE("job"), &job) || json_kind(job) != JSON_STRING ||
	    !json_member(metadata, SLICE("build"), &number) || json_integer(number, 1, UINT32_MAX, &version) != 0)
		return NULL;
	json_unquote(&name, job);
	const struct definition *definition = registry_find(machine->registry, buffer_slice(&name), (uint32_t)version);
	buffer_finish(&name);
	return build_find(machine, definition);
}

/* An activation that was already on its way may be answered by the old build just after a move. The instance then goes
 * back, because the new build has not seen those operations. If the move was asked for, it is tried again. */
void instance_answered(struct machine *machine, struct running *running, const struct code_answer *answer,
                       struct slice metadata)
{
	if (machine->builds.all == NULL)
		return;
	const struct build *build = answering_build(machine, metadata);
	const struct definition *definition = build != NULL ? build->definition : NULL;
	bool restarts = answer->count > 0 && answer->commands[answer->count - 1].op == CODE_RESTART;
	if (definition == running->build && !(restarts && running->refused_build != 0))
		return;
	if (definition == NULL || running->build == NULL || !slice_equal(definition->name, running->build->name))
		running->move_to = 0; /* It is the number of another job's build. */
	instance_set_build(machine, running, definition, 0, SLICE(""));
}

/* Finds the callers outside a worker job that still need one of its old builds, because that is the last to have a step in
 * the form in which they call it. They are open calls, and workflows of .flow files, which are bound to a version of each
 * step. The active calls must be in memory, so only the leader asks, before it proposes a release. */
#include "coordinator/state/jobs/internal.h"

#include "base/memory.h"
#include "base/table.h"
#include "catalog/tables/jobs/builds.h"
#include "workflow/code/signature.h"
#include "workflow/compiler/program.h"

struct search {
	const struct machine *machine;
	const struct build *build;
	struct table seen; /* workflows, by their definitions */
	bool found;
	bool found_in_older; /* such a step is a plain task, or a workflow that is not the newest version calls it */
};

static bool declares(const struct build *build, const struct definition *step)
{
	const struct build_name *name = build_name(build, step->name);
	return name != NULL && declarations_share_signature(name->declared, step);
}

static bool is_last_to_declare(const struct search *search, const struct definition *step)
{
	const struct build *build = search->build;
	step = definition_to_call(step);
	if (!step->declared || step->kind != DEFINITION_PROCESS || step->duty != DUTY_CALL || !declares(build, step))
		return false;
	for (const struct build *other = machine_builds(search->machine); other != NULL; other = other->hh.next) {
		if (other->promoted > build->promoted && declares(other, step))
			return false;
	}
	return true;
}

static bool has_step_of_its_own(const struct search *search)
{
	for (const struct build_name *name = search->build->declaration->names; name != NULL; name = name->hh.next) {
		if (is_last_to_declare(search, name->declared))
			return true;
	}
	return false;
}

static bool has_open_call(const struct search *search)
{
	for (const struct call_queue *queue = machine_call_queues(search->machine); queue != NULL;
	     queue = queue->hh.next) {
		if (queue->calls != 0 && queue->process != NULL && is_last_to_declare(search, queue->process))
			return true;
	}
	for (const struct running *running = search->machine->instances; running != NULL; running = running->hh.next) {
		for (const struct call *call = running->calls; call != NULL; call = call->next) {
			if (call->kind == INSTANCE_CALL_PROCESS && call->state < CALL_DONE &&
			    is_last_to_declare(search, call->process))
				return true;
		}
	}
	return false;
}

/* Looks at what a workflow calls, also through other workflows. */
static void follow(struct search *search, const struct definition *root)
{
	const struct definition **pending = NULL;
	size_t count = 0;
	size_t capacity = 0;
	for (const struct definition *next = root; next != NULL; next = count > 0 ? pending[--count] : NULL) {
		search->found = search->found || is_last_to_declare(search, next);
		if (search->found || next->program == NULL || table_add(&search->seen, (uintptr_t)next, 1) > 1)
			continue;
		mem_grow(pending, capacity, count + next->program->callee_count);
		for (uint32_t i = 0; i < next->program->callee_count; i++)
			pending[count++] = next->program->callees[i];
	}
	mem_free(pending);
}

static void look_at_versions(void *context, const struct definition *newest)
{
	struct search *search = context;
	const struct definition *older = registry_find(search->machine->registry, newest->name, 1);
	if (newest->program != NULL)
		follow(search, newest);
	for (; older != NULL; older = older->newer) {
		search->found_in_older |= older->step != NULL && is_last_to_declare(search, older);
		for (uint32_t i = 0; older != newest && older->program != NULL && i < older->program->callee_count; i++)
			search->found_in_older |= is_last_to_declare(search, older->program->callees[i]);
	}
}

static bool look_at_running(void *context, struct slice name, uint32_t version, struct slice job)
{
	struct search *search = context;
	if (job.data == NULL)
		follow(search, registry_find(search->machine->registry, name, version));
	return search->found;
}

bool build_has_outside_callers(const struct machine *machine, const struct build *build)
{
	struct search search = {.machine = machine, .build = build};
	if (build->promoted == 0 || !has_step_of_its_own(&search))
		return false;
	registry_each_newest(machine->registry, look_at_versions, &search);
	bool found = search.found || has_open_call(&search);
	struct buffer group = BUFFER_EMPTY;
	if (!found && search.found_in_older)
		found = catalog_next_open_group(machine->catalog, &group, look_at_running, &search) != 0;
	buffer_finish(&group);
	table_finish(&search.seen);
	return found;
}

/* The build of a plain task. A task has no journal, so it runs on the newest build that has its signature, and its row
 * names no build. The table task_build has that rule for SQL. A move binds the task to a build, like any other instance. */
#include "coordinator/state/jobs/internal.h"

#include "catalog/tables/jobs/builds.h"
#include "workflow/code/signature.h"

int builds_record_plain_tasks(struct machine *machine)
{
	int code = 0;
	const struct build_name *name = machine->version >= FEATURE_TASK_BUILDS ? machine->builds.owners : NULL;
	for (; name != NULL && code == 0; name = name->by_owner.next) {
		const struct definition *task = registry_find(machine->registry, name->declared->name, 1);
		for (; task != NULL && code == 0; task = task->newer) {
			const struct build *build = task->step != NULL ? definition_build(machine, task) : NULL;
			if (build != NULL)
				code = catalog_task_build_put(machine->catalog, task->name, task->version,
				                              build->definition->name, build->definition->version);
		}
	}
	return code;
}

/* A retry calls the newest version. */
static const struct definition *called_version(const struct running *running)
{
	const struct call *call = running->calls;
	return call != NULL && call->kind == INSTANCE_CALL_PROCESS ? call->process : running->workflow->step;
}

const struct build *plain_task_build(const struct machine *machine, const struct running *running)
{
	const struct build *own = build_find(machine, running->build);
	return own != NULL && build_worker_job(machine, own) != NULL
	               ? own
	               : definition_build(machine, called_version(running));
}

enum move_obstacle plain_task_move_obstacle(const struct running *running, const struct build *to)
{
	const struct build_name *there = build_name(to, running->workflow->name);
	const struct definition *called = called_version(running);
	if (there == NULL || definition_to_call(there->declared)->kind != DEFINITION_PROCESS)
		return MOVE_MISSING;
	if (!declaration_takes_calls(there->declared, called) || !declarations_share_result(there->declared, called))
		return MOVE_TASK_SIGNATURE;
	return running->calls != NULL && running->calls->state == CALL_RUNNING ? MOVE_BUSY : MOVE_POSSIBLE;
}

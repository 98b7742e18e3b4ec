/* Tells the scheduler where a task belongs, and the user why it waits for that place. A task with volumes needs their
 * node (coordinator/state/job_volumes.c). Any other task that stops first prefers the node on which it last ran,
 * because it may have left data there. */
#include "node/jobs/placing_internal.h"

#include "catalog/tables/job_history.h"
#include "coordinator/assignment.h"

#include <inttypes.h>

/* After a rebuild, an earlier node of the same name may still be listed. */
static const struct node_use *live_node_named(const struct node *node, const char *name)
{
	for (const struct node_use *use = machine_nodes(node->machine); use != NULL; use = use->hh.next) {
		if (use->alive && strcmp(use->name, name) == 0 && tenant_of(node->placing, use->id)->up)
			return use;
	}
	return NULL;
}

struct scheduler_home homes_find(void *context, uint64_t id, uint32_t task)
{
	static const struct scheduler_home nowhere = {.required = true};
	struct node *node = context;
	const struct job *job = machine_job(node->machine, id);
	struct scheduler_home home = {0};
	struct volume_home volumes;
	if (job == NULL)
		return home;
	const struct definition *definition = job_placed_definition(job);
	if (machine_volume_home(node->machine, definition, task, &volumes) != 0 || volumes.split)
		return nowhere;
	const struct node_use *use = volumes.bound != 0 ? live_node_named(node, volumes.node) : NULL;
	const struct allocation *writer = NULL;
	if (definition->job->volume_count > 0)
		writer = machine_volume_writer(node->machine, definition->name, task, volumes.node);
	if (writer != NULL && writer->use != use)
		job_order_poll(node, id); /* its end frees nothing that the scheduler waits for */
	if (writer != NULL || (volumes.bound != 0 && use == NULL))
		return nowhere;
	if (use != NULL)
		return (struct scheduler_home){use->id, true};
	return catalog_task_last_node(node->catalog, id, task, &home.node) == 0 ? home : nowhere;
}

bool homes_hold(const struct node *node, const struct allocation *allocation)
{
	struct volume_home home;
	return machine_volume_home(node->machine, job_placed_definition(allocation->job), allocation->task, &home) !=
	               0 ||
	       strcmp(home.node, allocation->use->name) == 0;
}

void homes_note_start(struct placing *placing, uint64_t allocation, struct slice text)
{
	struct slice prefix = SLICE(ALLOCATION_VOLUME_MISSING);
	if (text.size >= prefix.size && slice_equal((struct slice){text.data, prefix.size}, prefix))
		table_put(&placing->volumes_missing, allocation, 1);
	else
		table_remove(&placing->volumes_missing, allocation);
}

static bool explain_task(const struct node *node, const struct job *job, uint32_t task, struct buffer *why)
{
	const struct definition *definition = job_placed_definition(job);
	struct volume_home home;
	if (machine_volume_home(node->machine, definition, task, &home) != 0 || home.bound == 0)
		return false;
	const struct node_use *use = live_node_named(node, home.node);
	const struct allocation *writer = machine_volume_writer(node->machine, definition->name, task, home.node);
	if (home.split)
		buffer_format(why, "the volumes of task %u are on different nodes; move them to one", task);
	else if (use == NULL)
		buffer_format(
			why,
			"the volume of task %u is on %s, which is away; bring the node back, import a backup, or start"
			" empty with `clusterctl volume forget`",
			task, home.node);
	else if (use->drain != DRAIN_NONE || !use->eligible)
		buffer_format(
			why,
			"the volume of task %u is on %s, which is %s; enable the node again, or move the volume with"
			" `clusterctl volume export` and `import`",
			task, home.node, use->drain != DRAIN_NONE ? "drained" : "not eligible");
	else if (writer != NULL)
		buffer_format(why, "the volume of task %u is in use by job %" PRIu64, task, writer->job->id);
	else if (scheduler_without_room(node->placing->scheduler, job->id) > 0)
		buffer_format(
			why,
			"the volume of task %u is on %s, which has no room for the task or does not match its settings",
			task, home.node);
	return why->size != 0;
}

bool homes_explain(const struct node *node, const struct job *job, struct buffer *why)
{
	bool waits = job_placed_definition(job)->job->volume_count > 0 && job->state != JOB_STOPPING;
	for (const struct allocation *one = job->allocations; one != NULL; one = allocation_next(one)) {
		if (one->phase != ALLOCATION_PLACED || table_get(&node->placing->volumes_missing, one->id, 0) == 0)
			continue;
		buffer_format(why,
		              "the volume of task %u is missing on %s; put its directory back, import a backup, or "
		              "start empty"
		              " with `clusterctl volume forget`",
		              one->task, one->use->name);
		return true;
	}
	for (const struct job_task *task = job->waiting; waits && task != NULL; task = task->hh.next) {
		if (explain_task(node, job, task->task, why))
			return true;
	}
	for (uint32_t task = job->next_task; waits && task < job->count && task < JOB_VOLUME_TASKS_MAX; task++) {
		if (explain_task(node, job, task, why))
			return true;
	}
	return false;
}

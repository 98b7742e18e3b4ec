/* Tells the scheduler where a task belongs, and the user why it waits for that place. A task with volumes needs their
 * node (coordinator/state/jobs/job_volumes.c), and so does a task with a host path (host_paths.h there).
 * Any other task that stops first prefers the node on which it last ran,
 * because it may have left data there. */
#include "node/jobs/placing_internal.h"

#include "base/memory.h"
#include "catalog/tables/jobs/job_history.h"
#include "catalog/tables/jobs/host_paths.h"
#include "coordinator/assignment.h"
#include "coordinator/state/jobs/awaited_nodes.h"
#include "coordinator/state/jobs/host_paths.h"

#include <inttypes.h>
#include <stdio.h>

#define NO_ROOM "the volume of task %u is on %s, which has no room for the task or does not match its settings"

struct homes_state {
	struct table waits; /* by allocation: why its node cannot give it its volumes */
};

static inline struct homes_state *state_of(const struct placing *placing)
{
	return placing->states[PART_HOMES];
}

/* After a rebuild, an earlier node of the same name may still be listed. */
const struct node_use *homes_live_node(const struct node *node, const char *name)
{
	for (const struct node_use *use = machine_nodes(node->machine); use != NULL; use = use->hh.next) {
		if (use->alive && strcmp(use->name, name) == 0 && contact_has(node, use->id))
			return use;
	}
	return NULL;
}

bool homes_may_use(const struct node *node, const struct job_settings *settings, struct slice name)
{
	bool is_member = false;
	for (const struct node_use *use = machine_nodes(node->machine); use != NULL; use = use->hh.next) {
		if (use->left || !slice_is(name, use->name))
			continue;
		if (scheduler_node_matches(node->placing->scheduler, use->id, settings))
			return true;
		is_member = true;
	}
	bool is_listed = settings->node_count == 0;
	for (uint32_t i = 0; i < settings->node_count; i++)
		is_listed |= slice_equal(settings->nodes[i], name);
	return !is_member && is_listed;
}

/* Whether the task would get a new volume, although a node that has not joined since a restore may have it. */
static bool awaits_node(const struct node *node, const struct job *job, const struct volume_home *home,
                        struct buffer *name)
{
	uint32_t count = job_placed_definition(job)->job->volume_count;
	return home->bound == 0 && count > 0 && machine_awaits_volumes(node->machine, job, name);
}

/* The same task of another service may have written to a path of this one, as before a change of the name. */
struct predecessor {
	const struct node *node;
	const struct definition *definition;
	uint32_t task;
	struct path_home home;
	bool has_ended; /* No active job of that name has the path any more. */
};

static void note_predecessor(void *context, const struct catalog_host_path *row)
{
	struct predecessor *found = context;
	struct machine *machine = found->node->machine;
	if (found->has_ended || row->task != found->task)
		return;
	const struct definition *other = registry_find(machine_registry(machine), row->job, 0);
	if (other == NULL || other->job == NULL || other->job->type != JOB_SERVICE ||
	    job_skips_host_path(other->job, row->path) ||
	    !homes_may_use(found->node, found->definition->job, row->node))
		return;
	const struct job *job = machine_job_named(machine, row->job);
	found->has_ended = job == NULL || !job_mounts_host_path(job->definition->job, row->path);
	snprintf(found->home.node, sizeof found->home.node, "%s", row->node.data);
	snprintf(found->home.path, sizeof found->home.path, "%s", row->path.data);
}

static void seek_predecessor(void *context, struct slice path)
{
	struct predecessor *found = context;
	if (!job_skips_host_path(found->definition->job, path))
		catalog_host_paths_named(found->node->catalog, path, note_predecessor, found);
}

/* Returns whether the task must start on the node in `ret_home`. Otherwise it prefers that node, if there is one. Unrelated
 * services may share a path such as /var/log, so one that is still active does not bind the task. */
static bool path_home_of(const struct node *node, const struct definition *definition, uint32_t task,
                         struct path_home *ret_home)
{
	struct predecessor found = {.node = node, .definition = definition, .task = task};
	if (machine_path_home(node->machine, definition, task, ret_home) != 0 || ret_home->node[0] != '\0')
		return true;
	if (job_stays_with_paths(definition->job) && definition->job->placement != JOB_PINNED)
		job_each_host_path(definition->job, seek_predecessor, &found);
	*ret_home = found.home;
	return found.has_ended;
}

/* Returns whether a host path ties the task to a node, which may be away. Otherwise `ret_home` may be a preference. */
static bool find_path_home(const struct node *node, const struct definition *definition, uint32_t task,
                           struct scheduler_home *ret_home)
{
	struct path_home path;
	bool is_tied = path_home_of(node, definition, task, &path);
	const struct node_use *use = path.node[0] != '\0' ? homes_live_node(node, path.node) : NULL;
	*ret_home = (struct scheduler_home){.node = use != NULL ? use->id : 0, .required = is_tied};
	return is_tied;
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
	const struct definition *definition = job_next_definition(node, job);
	if (machine_volume_home(node->machine, definition, task, &volumes) != 0 ||
	    awaits_node(node, job, &volumes, NULL)) {
		job_order_poll(node, id); /* Nothing else would make the scheduler ask again. */
		return nowhere;
	}
	if (volumes.split || volumes.moving != 0)
		return nowhere;
	const struct node_use *use = volumes.bound != 0 ? homes_live_node(node, volumes.node) : NULL;
	const struct allocation *writer = NULL;
	if (definition->job->volume_count > 0)
		writer = machine_volume_writer(node->machine, definition->name, task, volumes.node);
	if (writer != NULL && writer->use != use)
		job_order_poll(node, id); /* its end frees nothing that the scheduler waits for */
	if (writer != NULL || (volumes.bound != 0 && use == NULL))
		return (struct scheduler_home){.required = true, .later = use != NULL ? use->id : 0};
	if (use != NULL)
		return (struct scheduler_home){.node = use->id, .required = true};
	if (find_path_home(node, definition, task, &home) || home.node != 0)
		return home;
	home.yields = rebalance_moves_tasks(job);
	/* This is only a preference, so a failed read must not keep the task from running. */
	return catalog_task_last_node(node->catalog, id, task, 0, &home.node) == 0 ? home : (struct scheduler_home){0};
}

static bool has_path_on_its_node(const struct node *node, const struct allocation *allocation)
{
	struct path_home home;
	return machine_path_home(node->machine, job_placed_definition(allocation->job), allocation->task, &home) != 0 ||
	       strcmp(home.node, allocation->use->name) == 0;
}

bool homes_hold(const struct node *node, const struct allocation *allocation)
{
	struct volume_home home;
	return machine_volume_home(node->machine, job_placed_definition(allocation->job), allocation->task, &home) !=
	               0 ||
	       strcmp(home.node, allocation->use->name) == 0 || has_path_on_its_node(node, allocation);
}

bool homes_is_bound(const struct node *node, const struct allocation *allocation)
{
	return allocation->definition->job->volume_count > 0 || has_path_on_its_node(node, allocation);
}

/* This does not depend on the leader's connections, which a new leader has yet to make. */
bool homes_is_absent(const struct node *node, const struct job *job, uint32_t task, const struct allocation *one,
                     struct volume_home *ret_home)
{
	if (machine_volume_home(node->machine, job->definition, task, ret_home) != 0 || ret_home->bound == 0)
		return false;
	if (one != NULL)
		return losses_is_overdue(node, one);
	for (const struct node_use *use = machine_nodes(node->machine); use != NULL; use = use->hh.next) {
		if (use->alive && use->drain == DRAIN_NONE && strcmp(use->name, ret_home->node) == 0)
			return false;
	}
	return true;
}

/* What the user is told of such a wait, before and after the node's name. */
static const struct {
	const char *state;
	const char *remedy;
} waits_on_node[TASK_WAITS] = {
	[TASK_WAIT_VOLUME_MISSING] = {"is missing on", "put its directory back"},
	[TASK_WAIT_VOLUME_OUTDATED] = {"is an outdated copy on",
                                       "find the current one with `clusterctl volume list`, and choose either with "
                                       "`clusterctl volume adopt`"},
	[TASK_WAIT_VOLUME_EXPORTED] = {"is being exported from", "the task starts when that has ended"},
	[TASK_WAIT_VOLUME_STRAY] = {"is still used by a task of another data directory on",
                                    "stop the process that the node's log names"},
	[TASK_WAIT_VOLUME_IN_DOUBT] = {"is not the directory that is now on", VOLUME_DOUBT_REMEDY},
};

void homes_note_start(struct placing *placing, uint64_t allocation, uint32_t wait)
{
	table_remove(&state_of(placing)->waits, allocation);
	if (wait != TASK_WAIT_NONE && wait < TASK_WAITS)
		table_put(&state_of(placing)->waits, allocation, wait);
}

uint32_t homes_count_waiting(const struct node *node, const struct job *job)
{
	uint32_t count = 0;
	if (state_of(node->placing)->waits.count == 0)
		return 0;
	for (const struct allocation *one = job->allocations; one != NULL; one = allocation_next(one))
		count += one->phase == ALLOCATION_PLACED && table_get(&state_of(node->placing)->waits, one->id, 0) != 0;
	return count;
}

/* The leader does not know which of several volumes is lost, so the command is complete only if there is one. */
static void offer_empty_volume(const struct definition *definition, uint32_t task, struct buffer *why)
{
	const struct job_volume *volume = definition->job->volumes;
	buffer_append_string(why, ", import a backup, or start empty with `clusterctl volume forget");
	if (definition->job->volume_count == 1)
		buffer_format(why, " %.*s %.*s --task %u", SLICE_ARGS(volume_job_name(volume, definition->name)),
		              SLICE_ARGS(volume->name), volume->shared ? 0 : task);
	buffer_append_char(why, '`');
}

static bool explain_allocation(const struct node *node, const struct allocation *one, struct buffer *why)
{
	const struct job_settings *settings = job_placed_definition(one->job)->job;
	uint32_t wait = one->phase == ALLOCATION_PLACED ? table_get(&state_of(node->placing)->waits, one->id, 0) : 0;
	if (wait == TASK_WAIT_HOST_PATH)
		buffer_format(why,
		              "a host path of task %u is not the one that was used before on %s; " HOST_PATH_REMEDY,
		              one->task, one->use->name);
	else if (wait != 0)
		buffer_format(why, "the volume of task %u %s %s; %s", one->task, waits_on_node[wait].state,
		              one->use->name, waits_on_node[wait].remedy);
	else if (settings->volume_count > 0 && job_is_rolling_out(one->job) && allocation_is_outdated(one) &&
	         placing_stays(node->placing, one) && homes_hold(node, one) &&
	         !scheduler_can_stay(node->placing->scheduler, one->id, settings))
		buffer_format(why, NO_ROOM, one->task, one->use->name);
	if (wait == TASK_WAIT_VOLUME_MISSING)
		offer_empty_volume(job_placed_definition(one->job), one->task, why);
	if (wait == TASK_WAIT_VOLUME_MISSING || wait == TASK_WAIT_VOLUME_OUTDATED || wait == TASK_WAIT_VOLUME_IN_DOUBT)
		volume_stamps_offer_copies(node, job_placed_definition(one->job), one->task, one->use->name, why);
	return why->size != 0;
}

static bool explain_new_volume(const struct node *node, const struct job *job, uint32_t task,
                               const struct volume_home *home, struct buffer *why)
{
	struct buffer name = BUFFER_EMPTY;
	if (awaits_node(node, job, home, &name))
		buffer_format(why,
		              "the volume of task %u may be on %s, which has not joined since the restore; start that "
		              "node, or give it"
		              " up with `clusterctl member remove %s`",
		              task, buffer_string(&name), buffer_string(&name));
	buffer_finish(&name);
	return why->size != 0;
}

static bool explain_path(const struct node *node, const struct job *job, uint32_t task, struct buffer *why)
{
	struct path_home home;
	if (!path_home_of(node, job_placed_definition(job), task, &home) || home.node[0] == '\0')
		return false;
	const struct node_use *use = homes_live_node(node, home.node);
	bool is_closed = use != NULL && (use->drain != DRAIN_NONE || !use->eligible);
	if (use != NULL && !is_closed && scheduler_without_room(node->placing->scheduler, job->id) == 0)
		return false;
	buffer_format(
		why,
		"the host path %s of task %u is on %s, which %s; to start the task elsewhere without those files, "
		"run `clusterctl host-path forget %s --node %s`",
		home.path, task, home.node,
		use == NULL ? "is away"
		: is_closed ? "is drained or not eligible"
			    : "has no room for the task or does not match its settings",
		home.path, home.node);
	return true;
}

static bool explain_task(const struct node *node, const struct job *job, uint32_t task, struct buffer *why)
{
	const struct definition *definition = job_placed_definition(job);
	struct volume_home home;
	if (machine_volume_home(node->machine, definition, task, &home) != 0)
		return false;
	if (home.bound == 0)
		return explain_new_volume(node, job, task, &home, why) || explain_path(node, job, task, why);
	const struct node_use *use = homes_live_node(node, home.node);
	const struct allocation *writer = machine_volume_writer(node->machine, definition->name, task, home.node);
	if (home.moving != 0)
		buffer_format(why,
		              "the volume of task %u is being moved; if `clusterctl volume move` was interrupted, "
		              "repeat it, or run it with --cancel",
		              task);
	else if (home.split)
		buffer_format(why, "the volumes of task %u are on different nodes; move them to one", task);
	else if (use == NULL)
		buffer_format(why, "the volume of task %u is on %s, which is away; bring the node back", task,
		              home.node);
	else if (use->drain != DRAIN_NONE || !use->eligible)
		buffer_format(
			why,
			"the volume of task %u is on %s, which is %s; enable the node again, or move the volume with"
			" `clusterctl volume move`",
			task, home.node, use->drain != DRAIN_NONE ? "drained" : "not eligible");
	else if (writer != NULL)
		buffer_format(why, "the volume of task %u is in use by job %" PRIu64, task, writer->job->id);
	else if (scheduler_without_room(node->placing->scheduler, job->id) > 0)
		buffer_format(why, NO_ROOM, task, home.node);
	if (!home.split && use == NULL) {
		offer_empty_volume(definition, task, why);
		volume_stamps_offer_copies(node, definition, task, home.node, why);
	}
	return why->size != 0;
}

bool homes_explain(const struct node *node, const struct job *job, struct buffer *why)
{
	bool waits = job_may_have_data(job_placed_definition(job)->job) && job->state != JOB_STOPPING;
	for (const struct allocation *one = job->allocations; one != NULL; one = allocation_next(one)) {
		if (explain_allocation(node, one, why))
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

struct plan {
	const struct node *node;
	const struct definition *definition;
};

static struct scheduler_home find_planned(void *context, uint64_t id, uint32_t task)
{
	const struct plan *plan = context;
	struct volume_home home;
	struct scheduler_home path = {0};
	(void)id;
	if (machine_volume_home(plan->node->machine, plan->definition, task, &home) != 0 || home.bound == 0) {
		find_path_home(plan->node, plan->definition, task, &path);
		return path;
	}
	const struct node_use *use = home.split ? NULL : homes_live_node(plan->node, home.node);
	return (struct scheduler_home){.node = use != NULL ? use->id : 0, .required = true};
}

/* Appends the scheduler's reasons if no node at all could run a task of this version. */
static void explain_without_home(const struct node *node, uint64_t job, const struct definition *definition,
                                 struct buffer *why)
{
	struct job_settings anywhere = *definition->job;
	struct scheduler_placement place;
	struct buffer reasons = BUFFER_EMPTY;
	anywhere.volume_count = 0;
	if (scheduler_plan_update(node->placing->scheduler, job, &anywhere, 1, &place, 1, &reasons) == 0)
		buffer_append_slice(why, buffer_slice(&reasons));
	buffer_finish(&reasons);
}

size_t homes_plan(const struct node *node, uint64_t job, const struct definition *definition, uint32_t tasks,
                  struct scheduler_placement *ret_placements, size_t count, struct buffer *ret_why)
{
	struct scheduler *scheduler = node->placing->scheduler;
	struct volume_home home;
	scheduler_set_homes(scheduler, find_planned, &(struct plan){node, definition});
	size_t placed = scheduler_plan_update(scheduler, job, definition->job, tasks, ret_placements, count, ret_why);
	scheduler_set_homes(scheduler, homes_find, (void *)(uintptr_t)node);
	for (uint32_t task = 0; definition->job->volume_count > 0 && placed < tasks && task < tasks; task++) {
		bool waits = machine_volume_home(node->machine, definition, task, &home) == 0 && home.bound != 0;
		for (size_t i = 0; i < placed && waits; i++)
			waits = ret_placements[i].task != task;
		if (!waits)
			continue;
		buffer_clear(ret_why);
		buffer_format(ret_why, "task %u stays with its volume on %s, which cannot run it now\n", task,
		              home.node);
		explain_without_home(node, job, definition, ret_why);
		break;
	}
	return placed;
}

uint32_t homes_wait_of(const struct placing *placing, uint64_t allocation)
{
	return table_get(&state_of(placing)->waits, allocation, TASK_WAIT_NONE);
}

void *homes_create(void)
{
	return mem_zero(sizeof(struct homes_state));
}

void homes_clear(struct placing *placing)
{
	table_finish(&state_of(placing)->waits);
}

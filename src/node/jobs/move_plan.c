/* The leader's plan for `volume move`. A task needs all its volumes on one node, so the plan has every volume that is
 * connected to the named one through a task. It says whether the target could run those tasks, and how many of them are
 * still to stop or to start. The room is reserved when the move begins (job_room.c), and
 * coordinator/state/jobs/volume_moves.c keeps the data safe.
 *
 * The plan also has "jobs": [{"name", "active", "refusal", "order", "host_paths"}], with each job that would use the
 * volumes. The client has the target judge the "order". A restore asks with the payload "restore", and reads only that list. */
#include "node/jobs/placing_internal.h"

#include "base/json_reader.h"
#include "base/memory.h"
#include "catalog/tables/jobs/job_volumes.h"
#include "coordinator/state/jobs/host_paths.h"

struct planned {
	struct catalog_volume volume;
	struct catalog_volume_row row;
};

struct plan {
	const struct node *node;
	const struct node_use *target;
	struct planned *all;
	size_t count, capacity;
	struct arena arena;
	int code; /* of the catalog */
	struct error refusal;
	uint64_t cpu, memory; /* of the tasks that move */
	uint32_t writers, tasks_down;
	struct json_writer jobs;
};

static bool is_of_same_task(const struct catalog_volume *a, const struct catalog_volume *b)
{
	return slice_equal(a->job, b->job) && a->task == b->task;
}

static void add(struct plan *plan, struct catalog_volume volume)
{
	for (size_t i = 0; i < plan->count; i++) {
		if (is_of_same_task(&plan->all[i].volume, &volume) &&
		    slice_equal(plan->all[i].volume.name, volume.name))
			return;
	}
	volume.job = slice_of(arena_string(&plan->arena, volume.job));
	volume.name = slice_of(arena_string(&plan->arena, volume.name));
	mem_grow(plan->all, plan->capacity, plan->count + 1);
	plan->all[plan->count].volume = volume;
	int code = catalog_volume_read(plan->node->catalog, &volume, &plan->all[plan->count].row);
	plan->count += code == 0;
	plan->code = code != 0 && code != ERR_NOT_FOUND ? code : plan->code;
}

static bool concerns(const struct plan *plan, const struct definition *definition, uint32_t task)
{
	for (size_t i = 0; i < plan->count; i++) {
		if (task_has_volume(definition, task, &plan->all[i].volume))
			return true;
	}
	return false;
}

static void add_volumes_of(struct plan *plan, const struct definition *definition, uint32_t tasks)
{
	for (uint32_t task = 0; definition->job->volume_count > 0 && task < tasks; task++) {
		for (uint32_t i = 0; i < definition->job->volume_count && concerns(plan, definition, task); i++)
			add(plan, definition_volume(definition, i, task));
	}
}

/* A job that is stopped or scaled down will need its volumes together too. */
static void add_for_definition(void *context, const struct definition *definition)
{
	if (definition->kind == DEFINITION_JOB && definition->job != NULL)
		add_volumes_of(context, definition, JOB_VOLUME_TASKS_MAX);
}

static void write_job(struct plan *plan, const struct definition *definition, bool active, const char *refusal)
{
	struct buffer order = BUFFER_EMPTY;
	task_order_print_trial(definition, plan->node->machine, &order);
	json_begin_object(&plan->jobs, NULL);
	json_write_slice(&plan->jobs, "name", definition->name);
	json_write_bool(&plan->jobs, "active", active);
	json_write_string(&plan->jobs, "refusal", refusal);
	json_write_slice(&plan->jobs, "order", buffer_slice(&order));
	host_paths_write_of_job(definition, &plan->jobs);
	json_end_object(&plan->jobs);
	buffer_finish(&order);
}

/* A job that is not active refuses nothing, because it may be changed before it runs again. */
static void look_at_tasks(struct plan *plan, const struct definition *definition, uint32_t tasks, uint64_t job)
{
	const struct job_settings *settings = definition->job;
	const struct node_use *target = plan->target;
	bool active = job != 0;
	bool is_service = settings->type == JOB_SERVICE, fits = true, concerned = false;
	uint32_t moving = 0, there = 0;
	struct error refusal = {0};
	struct path_home path = {0};
	for (uint32_t task = 0; target != NULL && settings->volume_count > 0 && task < tasks && plan->code == 0;
	     task++) {
		struct volume_home home;
		plan->code = machine_volume_home(plan->node->machine, definition, task, &home);
		concerned = concerned || concerns(plan, definition, task);
		if (!home.split && strcmp(home.node, target->name) == 0) {
			there++;
		} else if (concerns(plan, definition, task)) {
			moving++;
			if (path.node[0] == '\0' || strcmp(path.node, target->name) == 0)
				machine_path_home(plan->node->machine, definition, task, &path);
			fits = fits && scheduler_can_take(plan->node->placing->scheduler, target->id, job, settings,
			                                  task, active && is_service ? moving : 1);
		}
	}
	if (!concerned)
		return;
	plan->cpu += active && is_service ? (uint64_t)moving * settings->cpu : 0;
	plan->memory += active && is_service ? moving * settings->memory : 0;
	if (target->drain != DRAIN_NONE || !target->eligible)
		error_set(&refusal, ERR_CONFLICT, "%s is drained or not eligible", target->name);
	else if (path.node[0] != '\0' && strcmp(path.node, target->name) != 0)
		error_set(&refusal, ERR_CONFLICT,
		          "job %.*s also writes to the host path %s on %s, which does not move; drain that node, copy "
		          "the "
		          "files, and run `clusterctl host-path forget` first",
		          SLICE_ARGS(definition->name), path.path, path.node);
	else if ((plan->cpu > 0 && target->cpu_taken + plan->cpu > target->cpu) ||
	         (plan->memory > 0 && target->memory_taken + plan->memory > target->memory))
		error_set(&refusal, ERR_CONFLICT,
		          "%s has too little free CPU or memory for the tasks; `clusterctl workload` shows what runs "
		          "there, "
		          "and `job pause` keeps an array from filling it again",
		          target->name);
	else if (!fits)
		error_set(&refusal, ERR_CONFLICT,
		          "%s does not match the settings of job %.*s, or has no room for its task", target->name,
		          SLICE_ARGS(definition->name));
	else if (moving > 0 && is_service && settings->max_per_node != 0 && moving + there > settings->max_per_node)
		error_set(&refusal, ERR_CONFLICT, "%s would have %u tasks of job %.*s, whose max_per_node is %u",
		          target->name, moving + there, SLICE_ARGS(definition->name), settings->max_per_node);
	if (active && refusal.code != 0)
		plan->refusal = refusal;
	write_job(plan, definition, active, refusal.text);
}

static void look_at_stopped(void *context, const struct definition *definition)
{
	struct plan *plan = context;
	if (definition->kind != DEFINITION_JOB || definition->job == NULL || definition->job->volume_count == 0)
		return;
	for (const struct job *job = machine_jobs(plan->node->machine); job != NULL; job = job->hh.next) {
		if (job->state != JOB_STOPPING && slice_equal(job->definition->name, definition->name))
			return;
	}
	look_at_tasks(plan, definition, definition->job->count, 0);
}

static void look_at_job(struct plan *plan, const struct job *job)
{
	const struct definition *definition = job_placed_definition(job);
	const struct job_settings *settings = definition->job;
	const struct node_use *target = plan->target;
	bool is_service = job_kind(job) == JOB_SERVICE && job->state != JOB_STOPPING;
	uint32_t tasks = job_kind(job) == JOB_PERIODIC ? settings->count : job->count;
	for (const struct allocation *one = job->allocations; one != NULL; one = allocation_next(one)) {
		bool has_volume = concerns(plan, one->definition, one->task);
		plan->writers += has_volume && one->use != target;
		plan->tasks_down += has_volume && is_service && !allocation_is_up(one);
	}
	for (const struct job_task *task = job->waiting; is_service && task != NULL; task = task->hh.next)
		plan->tasks_down += concerns(plan, definition, task->task);
	if (job->state != JOB_STOPPING)
		look_at_tasks(plan, definition, tasks, job->id);
}

static void look_at_target(struct plan *plan)
{
	const struct node_use *target = plan->target;
	if (target->drain != DRAIN_NONE || !target->eligible)
		error_set(&plan->refusal, ERR_CONFLICT, "%s is drained or not eligible", target->name);
	else if (plan->writers > 0 && machine_settings(plan->node->machine)->paused)
		error_set(&plan->refusal, ERR_CONFLICT,
		          "the cluster is paused, so the tasks would not start again; resume it with `clusterctl "
		          "setting set paused false`");
}

static void write_plan(const struct plan *plan, struct json_writer *json)
{
	char stamp[VOLUME_STAMP_SIZE];
	json_begin_object(json, NULL);
	json_write_uint(json, "target", plan->target != NULL ? plan->target->id : 0);
	json_write_string(json, "refusal", plan->refusal.text);
	json_write_uint(json, "writers", plan->writers);
	json_write_uint(json, "tasks_down", plan->tasks_down);
	json_write_raw(json, "jobs", buffer_slice(plan->jobs.out));
	json_begin_array(json, "volumes");
	for (const struct planned *one = plan->all; one < plan->all + plan->count; one++) {
		const struct node_use *source = homes_live_node(plan->node, one->row.node);
		json_begin_object(json, NULL);
		catalog_volume_write(json, &one->volume);
		json_write_string(json, "node", one->row.node);
		json_write_uint(json, "node_id", source != NULL ? source->id : 0);
		json_write_bool(json, "created", one->row.created);
		json_write_string(json, "stamp", volume_stamp_print(&one->row.stamp, stamp));
		json_write_string(json, "moving_to", one->row.moving_to);
		json_end_object(json);
	}
	json_end_array(json);
	json_end_object(json);
}

int move_check_room(struct node *node, struct slice volumes, const char *to, struct error *error)
{
	struct buffer jobs = BUFFER_EMPTY;
	struct plan plan = {.node = node, .target = homes_live_node(node, to), .jobs = {.out = &jobs}};
	if (!node->placing->leading || plan.target == NULL || json_check(volumes, NULL) != 0)
		return 0; /* The state machine refuses what is malformed or impossible. */
	rooms_settle(node);
	JSON_EACH (entry, volumes)
		add(&plan, catalog_volume_of_entry(&plan.arena, entry));
	json_begin_array(&plan.jobs, NULL);
	for (const struct job *job = machine_jobs(node->machine); job != NULL; job = job->hh.next) {
		if (job_kind(job) == JOB_SERVICE)
			look_at_job(&plan, job);
	}
	buffer_finish(&jobs);
	mem_free(plan.all);
	arena_finish(&plan.arena);
	return plan.refusal.code != 0 ? error_set(error, plan.refusal.code, "%s", plan.refusal.text) : 0;
}

void move_note_proposal(struct node *node, uint64_t stamp)
{
	if (node->placing->leading)
		decisions_await(node->placing, stamp);
}

int move_plan_print(const struct node *node, const Clusterd__Wire__PlanMove *request, bool restores, struct buffer *out,
                    struct error *error)
{
	if (!node->placing->leading)
		return error_set(error, ERR_BUSY, "the leader is not ready yet; try again");
	struct buffer jobs = BUFFER_EMPTY;
	struct plan plan = {.node = node, .target = homes_live_node(node, request->to), .jobs = {.out = &jobs}};
	int code = 0;
	add(&plan, (struct catalog_volume){slice_of(request->job), slice_of(request->name), request->task});
	if (restores)
		plan.count = 1; /* with an empty row if the catalog has none */
	json_begin_array(&plan.jobs, NULL);
	for (size_t known = 0; known < plan.count;) {
		known = plan.count;
		registry_each_newest(machine_registry(node->machine), add_for_definition, &plan);
		for (const struct job *job = machine_jobs(node->machine); job != NULL; job = job->hh.next)
			add_volumes_of(&plan, job_placed_definition(job), job->count);
	}
	for (const struct job *job = machine_jobs(node->machine); job != NULL; job = job->hh.next)
		look_at_job(&plan, job);
	registry_each_newest(machine_registry(node->machine), look_at_stopped, &plan);
	json_end_array(&plan.jobs);
	if (plan.target != NULL)
		look_at_target(&plan);
	if (plan.code != 0)
		code = error_set(error, ERR_IO, "the leader cannot read its catalog");
	else if (plan.count == 0)
		code = error_set(error, ERR_NOT_FOUND,
		                 "task %u of job %s has no volume %s; see `clusterctl volume list`", request->task,
		                 request->job, request->name);
	else
		write_plan(&plan, &(struct json_writer){.out = out});
	buffer_finish(&jobs);
	mem_free(plan.all);
	arena_finish(&plan.arena);
	return code;
}

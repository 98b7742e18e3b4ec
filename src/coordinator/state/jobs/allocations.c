#include "coordinator/state/jobs/internal.h"
#include "coordinator/state/instances/step_warnings.h"
#include "coordinator/state/jobs/job_arrays.h"
#include "coordinator/state/jobs/job_verdicts.h"
#include "coordinator/state/jobs/networks.h"
#include "coordinator/state/jobs/step_jobs.h"
#include "coordinator/state/jobs/task_ends.h"
#include "coordinator/state/jobs/task_steering.h"
#include "coordinator/state/usage.h"

#include "base/memory.h"
#include "catalog/tables/jobs/projects.h"
#include "coordinator/assignment.h"

#include <assert.h>
#include <inttypes.h>

/* Allocations: tasks that were given to a node, what has become of them, and what becomes of their tasks then. */

struct allocation *allocation_find(const struct machine *machine, uint64_t id)
{
	struct allocation *allocation;
	HASH_FIND(hh, machine->allocations, &id, sizeof id, allocation);
	return allocation;
}

const struct allocation *machine_allocation(const struct machine *machine, uint64_t id)
{
	return allocation_find(machine, id);
}

static struct job_task *task_waiting(const struct job *job, uint32_t task)
{
	struct job_task *waiting;
	HASH_FIND(hh, job->waiting, &task, sizeof task, waiting);
	return waiting;
}

static struct allocation *task_allocation(const struct job *job, uint32_t task)
{
	struct allocation *allocation;
	HASH_FIND(by_task, job->allocations, &task, sizeof task, allocation);
	return allocation;
}

static void emit(struct machine *machine, enum effect_kind kind, const struct allocation *allocation)
{
	struct effect *effect = effect_add(machine, kind, 0);
	effect->job = allocation->job->id;
	effect->allocation = allocation->id;
	effect->node = allocation->node;
	effect->task = allocation->task;
	effect->state = allocation_phase_names[allocation->phase];
}

void allocation_stop(struct machine *machine, struct allocation *allocation)
{
	if (allocation->stopping)
		return;
	allocation->stopping = true;
	allocation_dirty(machine, allocation);
	emit(machine, EFFECT_ALLOCATION_CHANGED, allocation);
}

/* --- placing ------------------------------------------------------------------------------------------------------- */

struct job_task *task_wait(struct job *job, uint32_t task)
{
	struct job_task *waiting = mem_zero(sizeof *waiting);
	waiting->task = task;
	HASH_ADD(hh, job->waiting, task, sizeof waiting->task, waiting);
	return waiting;
}

static int wait_write(struct machine *machine, const struct job *job, const struct job_task *waiting)
{
	struct catalog_task row = {
		.job = job->id,
		.task = job_task_index(job, waiting->task),
		.attempts = waiting->attempts,
		.failures = waiting->failures,
		.window_ms = waiting->window_ms,
		.due_ms = waiting->due_ms,
	};
	return catalog_task_put(machine->catalog, &row);
}

/* Tasks before this one that were never placed wait from now on like others. */
int job_reach_task(struct machine *machine, struct job *job, uint32_t task)
{
	int code = 0;
	for (; job->next_task < task && code == 0; job->next_task++) {
		/* The job was made smaller, and larger again, before that one has ended. */
		if (task_allocation(job, job->next_task) == NULL)
			code = wait_write(machine, job, task_wait(job, job->next_task));
	}
	return code;
}

static bool runs_on(const struct job *job, const struct node_use *use)
{
	const struct allocation *allocation;
	TAILQ_FOREACH (allocation, &use->allocations, of_node) {
		if (allocation->job == job)
			return true;
	}
	return false;
}

/* A group begins as a whole: nothing is added to what there is of it from before, whose oldest is the first to be outdated or to end. */
static bool ends_first(const struct job *job)
{
	const struct allocation *oldest = job->allocations;
	return job->definition->job->group && oldest != NULL && (oldest->stopping || oldest->definition != job->definition);
}

/* Whether the task is one to be placed, and what the job says of nodes that only the state machine can tell for sure. */
static bool may_place(const struct job *job, const struct job_settings *settings, uint32_t task, const struct node_use *use)
{
	if (job->state == JOB_STOPPING || job_kind(job) == JOB_PERIODIC || task_allocation(job, task) != NULL)
		return false;
	if (job_kind(job) == JOB_SYSTEM) /* its tasks are numbers that the scheduler has given to nodes */
		return task < JOB_COUNT_MAX && !runs_on(job, use);
	if (task >= job->count || ends_first(job))
		return false;
	if (task < job->next_task ? task_waiting(job, task) == NULL : task - job->next_task > PLACEMENTS_MAX)
		return false;
	return settings->placement != JOB_RANDOM || !runs_on(job, use);
}

static bool may_replace(const struct allocation *old, const struct job *job, const struct job_settings *settings,
                        const struct node_use *use)
{
	return old != NULL && old->job == job && old->replacement == NULL && old->replaces == NULL &&
	       !allocation_is_unwanted(old) && allocation_may_overlap(old) &&
	       (settings->placement != JOB_RANDOM || !runs_on(job, use));
}

static struct text *free_ids(struct machine *machine, const struct node_use *use, const struct resource_request *request)
{
	struct resource_ids ids;
	if (request->count == 0 || !node_use_choose_ids(use, request, &ids))
		return NULL;
	buffer_clear(&machine->scratch);
	resource_ids_print(&ids, &machine->scratch);
	return text_create(buffer_slice(&machine->scratch));
}

static struct allocation *allocation_place(struct machine *machine, struct job *job, const struct definition *definition,
                                           uint32_t task, struct node_use *use, const uint16_t *ports)
{
	struct allocation *allocation = allocation_add(machine, job, definition, use, machine->next_allocation++);
	allocation->task = task;
	allocation->attempt = 1;
	allocation->phase = ALLOCATION_PLACED;
	allocation->placed_ms = machine->now;
	for (uint32_t i = 0; i < definition->job->port_count; i++)
		allocation->ports[i] = ports[i];
	allocation->resources = free_ids(machine, use, &definition->job->resources);
	job->live++;
	node_use_take(use, allocation);
	allocation_dirty(machine, allocation);
	job_dirty(machine, job);
	emit(machine, EFFECT_ALLOCATION_PLACED, allocation);
	return allocation;
}

static int place(struct machine *machine, struct job *job, const struct definition *definition, uint32_t task,
                 struct node_use *use, const uint16_t *ports)
{
	int code = job_kind(job) == JOB_SYSTEM ? 0 : job_reach_task(machine, job, task);
	struct job_task *waiting = task_waiting(job, task);
	if (code != 0)
		return code;
	struct allocation *allocation = allocation_place(machine, job, definition, task, use, ports);
	if (waiting != NULL) {
		allocation->attempt = waiting->attempts + 1;
		allocation->failures = waiting->failures;
		allocation->window_ms = waiting->window_ms;
		HASH_DELETE(hh, job->waiting, waiting);
		mem_free(waiting);
		code = catalog_task_delete(machine->catalog, job->id, job_task_index(job, task));
	} else if (job->next_task <= task) {
		job->next_task = task + 1;
	}
	HASH_ADD(by_task, job->allocations, task, sizeof allocation->task, allocation);
	job_call_placed(machine, allocation);
	return code == 0 ? networks_add_task(machine, allocation) : code;
}

static int place_replacement(struct machine *machine, struct allocation *old, const struct definition *definition,
                             struct node_use *use, const uint16_t *ports)
{
	struct allocation *allocation = allocation_place(machine, old->job, definition, old->task, use, ports);
	allocation->attempt = old->attempt + 1;
	allocation->failures = old->failures;
	allocation->window_ms = old->window_ms;
	allocation->replaces = old;
	old->replacement = allocation;
	return networks_add_task(machine, allocation);
}

/* The version that the task would get, or NULL if the job's rollout no longer allows what the leader has decided. */
static const struct definition *version_to_place(const struct machine *machine, const struct job *job,
                                                 const struct allocation *old, uint32_t version)
{
	const struct definition *definition = job_placed_definition(job);
	if (version != 0 && version != definition->version)
		definition = job_mixes_versions(job) ? registry_find(machine->registry, job->definition->name, version) : NULL;
	bool adds_new = definition == job->definition && (old == NULL || allocation_is_outdated(old));
	if (definition == NULL || definition->kind != DEFINITION_JOB || (adds_new && job_has_all_canaries(machine, job)))
		return NULL;
	return definition;
}

static uint32_t smaller_cpu(const struct job_settings *settings, const struct allocation *old, const struct node_use *use)
{
	if (old == NULL || old->use != use)
		return 0;
	return settings->cpu < old->definition->job->cpu ? settings->cpu : old->definition->job->cpu;
}

/* The scheduler decides which pairs on one node share their CPU. This check allows it for all of them. */
static bool has_room(const struct machine *machine, const struct node_use *use, const struct job_settings *settings,
                     const struct allocation *old, const uint16_t *ports)
{
	const struct allocation *one;
	if (node_use_has_room(use, settings, ports))
		return true;
	struct node_use sharing = *use;
	sharing.cpu += smaller_cpu(settings, old, use);
	TAILQ_FOREACH (one, &use->allocations, of_node)
		sharing.cpu += smaller_cpu(one->definition->job, one->replaces, use);
	return machine->version >= FEATURE_SHARED_CPU && node_use_has_room(&sharing, settings, ports);
}

static int try_to_place(struct machine *machine, const Log__Placement *placement)
{
	uint16_t ports[JOB_PORTS_MAX] = {0};
	struct job *job = job_find(machine, placement->job);
	struct node_use *use = node_use_find(machine, placement->node);
	struct allocation *old = placement->replaces != 0 ? allocation_find(machine, placement->replaces) : NULL;
	const struct definition *definition = job != NULL ? version_to_place(machine, job, old, placement->version) : NULL;
	const struct job_settings *settings = definition != NULL ? definition->job : NULL;
	bool fits = settings != NULL && use != NULL && use->alive && use->eligible && use->drain == DRAIN_NONE &&
	            placement->n_ports == settings->port_count;
	for (size_t i = 0; fits && i < placement->n_ports; i++) {
		fits = placement->ports[i] <= UINT16_MAX;
		ports[i] = (uint16_t)placement->ports[i];
	}
	fits = fits && has_room(machine, use, settings, old, ports);
	if (placement->replaces != 0) { /* no refusal is reported: the leader examines the job again in any case */
		if (fits && may_replace(old, job, settings, use) &&
		    (machine->version < FEATURE_STOP_FIRST || !(allocation_stops_first(old) || job_stops_first(settings))))
			return place_replacement(machine, old, definition, use, ports);
		return 0;
	}
	fits = fits && may_place(job, settings, placement->task, use);
	int code = fits ? volumes_bind(machine, definition, placement->task, use, &fits) : 0;
	if (code != 0)
		return code;
	if (fits)
		return place(machine, job, definition, placement->task, use, ports);
	struct effect *effect = effect_add(machine, EFFECT_PLACEMENT_REFUSED, 0);
	effect->job = placement->job;
	effect->task = placement->task;
	effect->node = placement->node;
	return 0;
}

int apply_place(struct machine *machine, const Log__Entry *command)
{
	int code = 0;
	for (size_t i = 0; i < command->place->n_placements && code == 0; i++)
		code = try_to_place(machine, command->place->placements[i]);
	return code;
}

/* --- what becomes of a task ---------------------------------------------------------------------------------------- */

msec job_backoff(const struct job_settings *settings, uint32_t failures)
{
	return backoff_after(failures, settings->backoff, settings->backoff_max);
}

static int task_again(struct machine *machine, struct job *job, const struct allocation *ended, msec delay)
{
	if (job_kind(job) != JOB_SYSTEM && ended->task >= job->next_task)
		return 0; /* the job was made smaller meanwhile: it counts as never placed */
	struct job_task *waiting = task_wait(job, ended->task);
	bool never_began = ended->exit.cause == END_CAUSE_NODE_FAULT || ended->exit.cause == END_CAUSE_OTHER_UID;
	/* An attempt that its node could not start is not counted, so the next attempt is not a restart. */
	waiting->attempts = ended->attempt - never_began;
	waiting->last_node = ended->node;
	waiting->failures = ended->failures;
	waiting->window_ms = ended->window_ms;
	waiting->due_ms = delay > 0 ? machine->now + delay : 0;
	return wait_write(machine, job, waiting);
}

void allocation_print_exit(const struct allocation *ended, struct buffer *out)
{
	if (ended->exit.error != NULL)
		buffer_append_slice(out, text_slice(ended->exit.error));
	else if (ended->exit.signal != 0)
		buffer_format(out, "signal %d", ended->exit.signal);
	else
		buffer_format(out, "exit code %d", ended->exit.code);
}

static struct text *failure_text(uint64_t version, const struct allocation *ended, const char *node)
{
	struct buffer text = BUFFER_EMPTY;
	buffer_format(&text, WORDING(version, "task %u has failed %u time%s, at last on %s: ",
	        "task %u has failed %u time%s, most recently on %s: "), job_task_index(ended->job, ended->task), ended->failures,
	              ended->failures == 1 ? "" : "s", node);
	allocation_print_exit(ended, &text);
	struct text *reason = text_create(buffer_slice(&text));
	buffer_finish(&text);
	return reason;
}

/* Counts one more failure against `retries`; false: it was one too many. Where they are unlimited, only how long it waits depends on the
 * number: what has run for longer than any wait begins anew. */
static bool count_failure(struct machine *machine, struct allocation *ended)
{
	const struct job_settings *settings = ended->definition->job;
	if (settings->retries == JOB_UNLIMITED && ended->started_ms != 0 &&
	    machine->now - ended->started_ms > settings->backoff_max)
		ended->failures = 0;
	if (ended->window_ms == 0 ||
	    (settings->retries_within > 0 && machine->now - ended->window_ms > settings->retries_within)) {
		ended->window_ms = machine->now;
		ended->failures = 0;
	}
	ended->failures++;
	return settings->retries == JOB_UNLIMITED || ended->failures <= settings->retries;
}

/* The others of the group are ended too, and begun again with it: also those that had completed. What is a group is said by the job's
 * newest version, whichever the task is of. */
static int group_ends(struct machine *machine, struct job *job, uint32_t ended)
{
	struct allocation *other;
	struct allocation *next;
	int code = 0;
	HASH_ITER (by_task, job->allocations, other, next)
		allocation_stop(machine, other);
	if (job->state == JOB_RUNNING) {
		job->state = JOB_PENDING; /* until all have registered once more */
		job_changed(machine, job);
	}
	for (uint32_t task = 0; task < job->next_task && job->completed > 0 && code == 0; task++) {
		if (task == ended || task_allocation(job, task) != NULL || task_waiting(job, task) != NULL)
			continue;
		job->completed--;
		code = wait_write(machine, job, task_wait(job, task));
	}
	return code;
}

static bool has_succeeded(const struct allocation *ended)
{
	const struct job_settings *settings = ended->definition->job;
	return !settings->restart_on_success && ended->exit.error == NULL && ended->exit.code == 0 &&
	       ended->exit.signal == 0 && (ended->job->count == 1 || settings->end_alone);
}

/* A service that ends in this way is `stopped`, as after `job stop`, so its project records the difference. */
static int task_succeeded(struct machine *machine, struct job *job, const struct job_settings *settings)
{
	bool was_active = job->state < JOB_STOPPING;
	int code = settings->end_alone ? task_end_alone(machine, job, NULL) : job_stop(machine, job, NULL);
	if (code == 0 && was_active && job->state >= JOB_STOPPING && machine->version >= FEATURE_APPLY_SKIPS)
		code = catalog_project_service_exited(machine->catalog, job->definition->name, job->id);
	return code;
}

static int task_failed(struct machine *machine, struct job *job, struct allocation *ended, const char *node)
{
	const struct job_settings *settings = ended->definition->job;
	const struct job_settings *newest = job->definition->job;
	/* Its node has stopped it to work on a volume, which does not count against `retries`. */
	if (machine->version >= FEATURE_VOLUME_IMPORTS && ended->exit.backup_stop && settings->type == JOB_SERVICE &&
	    settings->retries != JOB_UNLIMITED)
		return task_again(machine, job, ended, 0);
	if (has_succeeded(ended))
		return task_succeeded(machine, job, settings);
	bool again = count_failure(machine, ended);
	if (!again && settings->end_alone)
		return task_end_alone(machine, job, failure_text(machine->version, ended, node));
	if (!again && job_is_build(job)) {
		/* A build that only some instances need must not end the job. */
		const struct build *current = machine_current_build(machine, job->definition->name);
		if (current == NULL || current->definition == job->definition)
			return job_stop(machine, job->periodic, failure_text(machine->version, ended, node));
		again = true;
	}
	if (!again || (newest->group && newest->group_policy == JOB_GROUP_STOP))
		return job_give_up_task(machine, job, ended->task, failure_text(machine->version, ended, node));
	int code = newest->group ? group_ends(machine, job, ended->task) : 0;
	return code == 0 ? task_again(machine, job, ended, job_backoff(settings, ended->failures)) : code;
}

static int fail_as_lost(struct machine *machine, const struct allocation *ended, const char *node)
{
	struct buffer text = BUFFER_EMPTY;
	buffer_format(&text, "task %u was lost on %s and is not repeated (on_lost = fail): ",
	              job_task_index(ended->job, ended->task), node);
	allocation_print_exit(ended, &text);
	int code = job_give_up_task(machine, ended->job, ended->task, text_create(buffer_slice(&text)));
	buffer_finish(&text);
	return code;
}

/* Once the first task of a personal group has completed, the others count as completed, however they end. */
static bool first_task_has_completed(const struct job *job)
{
	return job_is_personal_group(job) && job->state != JOB_STOPPING && job->next_task == job->count &&
	       task_allocation(job, 0) == NULL && task_waiting(job, 0) == NULL;
}

static int task_ended(struct machine *machine, struct allocation *ended, const char *node,
                      const Log__AllocationChange *change)
{
	struct job *job = ended->job;
	step_job_task_ended(ended, change);
	if (job->state == JOB_STOPPING)
		return 0;
	if ((ended->task != 0 || ended->phase == ALLOCATION_COMPLETED) && first_task_has_completed(job)) {
		for (struct allocation *other = job->allocations; other != NULL; other = other->by_task.next)
			allocation_stop(machine, other);
		job->completed++;
		return 0;
	}
	if (allocation_is_steered(machine, ended, STOPPED_ALONE) && ended->phase != ALLOCATION_COMPLETED)
		return job_note_stopped_task(machine, job, ended->task);
	bool declined = machine->version >= FEATURE_CONTAINERS ? change->declined
	                                                       : declined_in_release_0_3(to_slice(change->text));
	if (ended->phase == ALLOCATION_LOST && job_fails_lost(job, ended->definition->job) && !declined &&
	    (job_kind(job) == JOB_BATCH || !allocation_is_unwanted(ended)))
		return fail_as_lost(machine, ended, node);
	bool succeeded = machine->version >= FEATURE_GOOD_VERSIONS && ended->phase == ALLOCATION_FAILED && has_succeeded(ended);
	if (succeeded && ended->replaces != NULL) /* it would otherwise be started again and again */
		allocation_stop(machine, ended->replaces);
	int code = ended->phase == ALLOCATION_FAILED && !succeeded ? rollout_allocation_failed(machine, ended, node) : 0;
	if (code != 0 || job->state == JOB_STOPPING || job_is_over(job->state)) /* a refused build stops its job */
		return code;
	if (ended->replaces != NULL || ended->replacement != NULL)
		return 0; /* the task still has its other allocation */
	switch (ended->phase == ALLOCATION_FAILED && rollout_abandoned(ended) ? ALLOCATION_STOPPED : ended->phase) {
	case ALLOCATION_COMPLETED:
		job_call_output(job, change);
		job->completed++;
		return 0;
	case ALLOCATION_FAILED:
		return task_failed(machine, job, ended, node);
	case ALLOCATION_LOST:
		code = job->definition->job->group ? group_ends(machine, job, ended->task) : 0;
		return code == 0 ? task_again(machine, job, ended, 0) : code;
	default:
		if (job_kind(job) != JOB_SYSTEM && ended->task >= job->count)
			return 0;
		code = job->definition->job->group ? group_ends(machine, job, ended->task) : 0;
		return code == 0 ? task_again(machine, job, ended, 0) : code;
	}
}

/* --- what nodes say ------------------------------------------------------------------------------------------------ */

/* A batch job runs to an exit code of 0; what else ends was not asked to. Of a group that begins anew nothing is done, however it ends. */
static enum allocation_phase phase_of_end(const struct allocation *allocation, const Log__AllocationChange *change)
{
	if (change->event == ALLOCATION_EVENT_LOST)
		return ALLOCATION_LOST;
	if (first_task_has_completed(allocation->job))
		return ALLOCATION_COMPLETED;
	bool anew = allocation->stopping && allocation->definition->job->group;
	if (job_kind(allocation->job) == JOB_BATCH && change->exit_code == 0 && !anew)
		return ALLOCATION_COMPLETED;
	return allocation_is_unwanted(allocation) ? ALLOCATION_STOPPED : ALLOCATION_FAILED;
}

/* A worker asks for a new process with its exit code. A candidate has run no call, so it has no reason to. */
static bool asks_for_replacement(const struct machine *machine, const struct allocation *allocation,
                                 const Log__AllocationChange *change)
{
	if (machine->version < FEATURE_DISPOSABLE_WORKERS || !job_is_build(allocation->job) ||
	    change->event != ALLOCATION_EVENT_ENDED || change->exit_code != WORKER_EXIT_REPLACE)
		return false;
	const struct build *build = machine_build(machine, allocation->definition);
	return build != NULL && build->state != BUILD_CANDIDATE;
}

static int by_id(const struct allocation *left, const struct allocation *right)
{
	return (left->id > right->id) - (left->id < right->id);
}

/* The links of the ended allocation itself remain, for task_ended. A job's allocations stay in the order of their ids, which is
 * the order in which they are loaded. */
static void leave_task(struct job *job, struct allocation *ended)
{
	struct allocation *replacement = ended->replacement;
	if (ended->replaces != NULL) {
		ended->replaces->replacement = NULL;
		ended->replaces->partner_node = ended->node;
		return;
	}
	HASH_DELETE(by_task, job->allocations, ended);
	if (replacement == NULL)
		return;
	replacement->replaces = NULL;
	replacement->partner_node = ended->node;
	HASH_ADD_INORDER(by_task, job->allocations, task, sizeof replacement->task, replacement, by_id);
}

static int allocation_ends(struct machine *machine, struct allocation *allocation, const Log__AllocationChange *change)
{
	struct job *job = allocation->job;
	const char *node = allocation->use->name;
	allocation->phase = phase_of_end(allocation, change);
	if (machine->version >= FEATURE_VOLUME_IMPORTS && change->backup_stop &&
	    allocation->phase == ALLOCATION_COMPLETED)
		allocation->phase = ALLOCATION_FAILED; /* it was interrupted, whatever its exit code */
	bool is_requeued = allocation_is_steered(machine, allocation, STOPPED_TO_REQUEUE);
	if (is_requeued && allocation->phase == ALLOCATION_COMPLETED) /* A program may exit with 0 once it has asked for that. */
		allocation->phase = ALLOCATION_STOPPED;
	const struct job_settings *settings = allocation->definition->job;
	bool starts_once = !settings->requeue ||
	                   (machine->version >= FEATURE_SINGLE_STARTS && settings->starts_once && !is_requeued);
	/* No task of a group starts before all are placed, so a part of a group may always return to the queue. */
	bool is_part = job->definition->job->group && (job->waiting != NULL || job->next_task < job->count);
	if (allocation->phase == ALLOCATION_STOPPED && job_kind(job) == JOB_BATCH && starts_once && !is_part &&
	    job->state != JOB_STOPPING && !allocation_is_steered(machine, allocation, STOPPED_ALONE))
		allocation->phase = ALLOCATION_FAILED; /* It was preempted or drained. */
	if (asks_for_replacement(machine, allocation, change)) {
		allocation->phase = ALLOCATION_STOPPED;
		if (allocation->definition->job->retries == JOB_UNLIMITED)
			allocation->failures = 0; /* It has worked, so reset the backoff. */
	}
	allocation->exit.known = change->event == ALLOCATION_EVENT_ENDED;
	allocation->exit.code = change->exit_code;
	allocation->exit.signal = change->exit_signal;
	allocation->exit.backup_stop = machine->version >= FEATURE_PROBLEMS && change->backup_stop;
	allocation->exit.cause = change->end_cause;
	bool has_warning = machine->version >= FEATURE_SHARED_CPU && allocation->exit.error != NULL &&
	                   slice_is(text_slice(allocation->exit.error), STOPPED_FOR_ROOM);
	/* The text of a step that has returned a value holds its warnings, and is not an error. */
	bool has_notes = machine->version >= FEATURE_REUSED_WARNINGS && job->call.of.ref != 0 &&
	                 change->exit_code == 0 && change->output == OUTPUT_VALUE;
	bool warns = has_notes || (machine->version >= FEATURE_STEP_SETUP && job_is_step(job) && change->exit_code == 0 &&
	                           change->output != OUTPUT_NONE);
	if (change->text.len != 0 && !has_warning && !warns &&
	    !allocation_is_steered(machine, allocation, STOPPED_ALONE)) { /* else why it was told to */
		text_release(allocation->exit.error);
		allocation->exit.error = text_create(to_slice(change->text));
	}
	allocation->exit.at = machine->now;
	node_use_give(allocation);
	leave_task(job, allocation);
	HASH_DELETE(hh, machine->allocations, allocation);
	assert(job->live > 0);
	job->live--;
	job->failed += allocation->phase == ALLOCATION_FAILED;
	job->lost += allocation->phase == ALLOCATION_LOST;
	if (job_is_build(job)) {
		job->periodic->failed += allocation->phase == ALLOCATION_FAILED;
		job->periodic->lost += allocation->phase == ALLOCATION_LOST;
	}
	allocation_dirty(machine, allocation);
	emit(machine, EFFECT_ALLOCATION_ENDED, allocation);
	int code = networks_remove_task(machine, allocation);
	if (has_notes && change->text.len != 0)
		job_call_notes(machine, job, to_slice(change->text));
	else if (code == 0 && warns && job->state != JOB_STOPPING)
		code = step_warnings_record(machine, job->call.of.instance, (uint32_t)job->call.of.ref,
		                            to_slice(change->text));
	if (code == 0)
		code = job_note_completed(machine, allocation);
	if (code == 0)
		code = usage_record_task(machine, allocation,
		                         (struct program_usage){change->cpu_ms, change->peak_memory});
	if (code == 0)
		code = task_ended(machine, allocation, node, change);
	if (code != 0 || job_is_over(job->state))
		return code;
	job_changed(machine, job);
	return job_end_if_done(machine, job);
}

static void job_begins(struct machine *machine, struct job *job)
{
	if (job->state != JOB_PENDING)
		return;
	job->state = JOB_RUNNING;
	job->started_ms = machine->now;
	job_call_begun(machine, job);
	job_changed(machine, job);
}

static void note_registered(struct machine *machine, struct allocation *allocation)
{
	struct job *job = allocation->job;
	const struct allocation *other;
	uint32_t registered = 0;
	if (allocation->registered)
		return;
	allocation->registered = true;
	/* Those that the group has no more since it is smaller may still be there. */
	for (other = job->allocations; other != NULL; other = other->by_task.next)
		registered += other->registered && other->task < job->count;
	if (registered == job->count)
		job_begins(machine, job);
}

static int apply_change(struct machine *machine, const Log__AllocationChange *change)
{
	struct allocation *allocation = allocation_find(machine, change->id);
	if (allocation == NULL)
		return 0; /* told twice */
	bool ran = change->event == ALLOCATION_EVENT_STARTED ||
	           (change->event == ALLOCATION_EVENT_ENDED && (change->exit_code >= 0 || change->exit_signal != 0));
	int code = ran && allocation->phase == ALLOCATION_PLACED ? volumes_used(machine, allocation) : 0;
	if (code != 0)
		return code;
	switch ((enum command_allocation_event)change->event) {
	case ALLOCATION_EVENT_STARTED:
		if (allocation->phase == ALLOCATION_PLACED) {
			allocation->phase = ALLOCATION_RUNS;
			allocation->started_ms = machine->now;
			if (!allocation->job->definition->job->group)
				job_begins(machine, allocation->job);
			else if (job_is_personal(allocation->job))
				note_registered(machine, allocation);
		}
		break;
	case ALLOCATION_EVENT_CHECKED:
		allocation->checked = true;
		allocation->healthy = change->healthy;
		allocation->checked_ms = machine->now;
		if (change->healthy && (code = verdict_note_healthy(machine, allocation)) != 0)
			return code;
		break;
	case ALLOCATION_EVENT_SERVING:
		allocation->serving = change->healthy;
		break;
	case ALLOCATION_EVENT_REGISTERED:
		note_registered(machine, allocation);
		break;
	default:
		return allocation_ends(machine, allocation, change);
	}
	allocation_dirty(machine, allocation);
	emit(machine, EFFECT_ALLOCATION_CHANGED, allocation);
	return 0;
}

int apply_allocations(struct machine *machine, const Log__Entry *command, struct answer *ret_answer)
{
	int code = 0;
	ended_attempts_clear(&machine->ended_attempts);
	if (command->session != 0 && command->allocations->n_changes > 0) { /* a task itself has said it */
		uint64_t id = command->allocations->changes[0]->id;
		const struct allocation *allocation = allocation_find(machine, id);
		if (allocation == NULL)
			*ret_answer = answer_error(ERR_NOT_FOUND, "there is no allocation %" PRIu64 " that runs", id);
		else
			ret_answer->number = allocation->job->id;
	}
	for (size_t i = 0; i < command->allocations->n_changes && code == 0; i++)
		code = apply_change(machine, command->allocations->changes[i]);
	return code;
}

void apply_stop_allocations(struct machine *machine, const Log__Entry *command)
{
	for (size_t i = 0; i < command->stop_allocations->n_ids; i++) {
		struct allocation *allocation = allocation_find(machine, command->stop_allocations->ids[i]);
		if (allocation == NULL || allocation->stopping)
			continue;
		if (command->stop_allocations->reason.len != 0 && allocation->exit.error == NULL)
			allocation->exit.error = text_create(to_slice(command->stop_allocations->reason));
		allocation_stop(machine, allocation);
	}
}

/* The tasks of a build. One is healthy when its build has declared and it polls, and is replaced when it has stopped
 * polling. One that is to stop gets no more calls, and its signal only when it has finished those that it has. */
#include "node/jobs/placing_internal.h"

#include "base/memory.h"
#include "coordinator/dispatcher/dispatch_slots.h"

#define UNHEALTHY_AFTER_MS 5000 /* Its node has already waited for the next poll, and may only have restarted. */
#define REPLACED_AFTER_MS 20000

struct silent_task {
	uint64_t id;
	msec since;
	UT_hash_handle hh;
};

static void forget_silence(struct placing *placing, uint64_t id)
{
	struct silent_task *silent;
	HASH_FIND(hh, placing->builds.silent, &id, sizeof id, silent);
	if (silent == NULL)
		return;
	HASH_DELETE(hh, placing->builds.silent, silent);
	mem_free(silent);
}

static msec silence_of(struct placing *placing, uint64_t id, msec now)
{
	struct silent_task *silent;
	HASH_FIND(hh, placing->builds.silent, &id, sizeof id, silent);
	if (silent == NULL) {
		silent = mem_zero(sizeof *silent);
		*silent = (struct silent_task){.id = id, .since = now};
		HASH_ADD(hh, placing->builds.silent, id, sizeof silent->id, silent);
	}
	return now - silent->since;
}

void build_task_ended(struct placing *placing, uint64_t allocation)
{
	forget_silence(placing, allocation);
	table_remove(&placing->builds.preempted, allocation);
}

void build_tasks_clear(struct placing *placing)
{
	while (placing->builds.silent != NULL)
		forget_silence(placing, placing->builds.silent->id);
	table_finish(&placing->builds.preempted);
}

/* If the job has a health check of its own, its node reports the health instead. */
static void set_health(struct placing *placing, const struct allocation *allocation, bool healthy)
{
	if (allocation->definition->job->check.kind == JOB_CHECK_NONE && allocation->healthy != healthy)
		placing_set_health(placing, allocation->id, healthy);
}

/* A task that has never polled may still be loading, and gets as long as a rollout would give it. */
static void review_health(struct node *node, const struct allocation *allocation, struct task_load load, bool declared,
                          msec now)
{
	struct placing *placing = node->placing;
	const struct job_settings *settings = allocation->definition->job;
	if (!load.known || (load.polls && declared)) {
		forget_silence(placing, allocation->id);
		if (load.known)
			set_health(placing, allocation, true);
		return;
	}
	msec silence = silence_of(placing, allocation->id, now);
	bool has_polled = allocation->checked && settings->check.kind == JOB_CHECK_NONE;
	if (silence >= (has_polled ? REPLACED_AFTER_MS : settings->update.deadline + REPLACED_AFTER_MS)) {
		uint64_t id = allocation->id;
		placing_note_stop(placing, id);
		placing_propose_stop(node, &(struct ids){&id, 1, 1}, SLICE("it does not poll for calls"));
	} else if (silence >= UNHEALTHY_AFTER_MS) {
		set_health(placing, allocation, false);
	}
}

/* A task that is stopping keeps its number until it has ended, so the job needs one more in its place. */
struct scaling_load build_tasks_review(struct node *node, const struct build *build, const struct job *child,
                                       uint64_t backlog, msec now)
{
	struct scaling_load total = {.tasks = child->count, .waiting = backlog};
	struct place_list workers = {0};
	for (const struct job_task *waiting = child->waiting; waiting != NULL; waiting = waiting->hh.next)
		total.crashing = total.crashing || waiting->due_ms != 0;
	for (const struct allocation *one = child->allocations; one != NULL; one = allocation_next(one)) {
		if (allocation_is_unwanted(one)) {
			total.tasks -= one->task < child->count && one->replaces == NULL &&
			               (one->replacement == NULL || one->replacement->stopping);
			continue;
		}
		struct task_load load = calls_task_load(node, one, true);
		if (placing_stays(node->placing, one))
			review_health(node, one, load, build->declaration != NULL, now);
		bool ready = load.polls && allocation_passes_check(one) && build->declaration != NULL;
		total.ready += ready;
		total.retiring += ready && load.retiring;
		total.slots += ready && !load.retiring ? load.slots : 0;
		total.running += ready && load.retiring ? 0 : load.peak;
		total.crashing = total.crashing || (one->failures > 0 && !one->checked);
		if (ready && !load.retiring)
			calls_task_workers(node, one, &workers);
	}
	if (workers.count > total.ready - total.retiring) /* A task has several workers. */
		dispatch_add_slot_kinds(calls_dispatcher(node), &workers, &total);
	mem_free(workers.items);
	return total;
}

/* Each call has a timeout, which bounds the wait. */
bool build_task_must_finish(const struct node *node, const struct allocation *allocation)
{
	const struct node_use *use = allocation->use;
	if (!job_is_build(allocation->job) || allocation->job->state == JOB_STOPPING ||
	    allocation->phase != ALLOCATION_RUNS ||
	    table_get(&node->placing->builds.preempted, allocation->id, 0) != 0 ||
	    (use->drain != DRAIN_NONE && node_time(node) >= use->drain_until))
		return false;
	struct task_load load = calls_task_load(node, allocation, false);
	return !load.known || load.busy;
}

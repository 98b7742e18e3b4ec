/* Describes the batch jobs that have not started, as node/calls does for the calls in its queues: why they wait, how many
 * tasks do and for how long, and when that is a problem. Such a job may run a step of a workflow. */
#include "node/jobs/placing_internal.h"

#include "coordinator/problems/rules.h"
#include "coordinator/state/instances/process_facts.h"

#include <inttypes.h>

static bool is_unstarted(const struct job *job)
{
	return job_kind(job) == JOB_BATCH && job->state == JOB_PENDING && job->started_ms == 0 &&
	       !job_is_workflow_run(job);
}

/* NULL for a plain job, and for a step that a new leader has yet to load. */
static const struct call *call_of(const struct node *node, const struct job *job)
{
	return machine_call(node->machine, job->call.of.instance, (uint32_t)job->call.of.ref);
}

static bool is_starting(const struct job *job)
{
	const struct allocation *one = job->allocations;
	while (one != NULL && one->phase != ALLOCATION_PLACED)
		one = allocation_next(one);
	return one != NULL;
}

static void append_reasons(const struct node *node, const struct job *job, struct buffer *out)
{
	struct buffer why = BUFFER_EMPTY;
	plan_why(node, job, &why);
	if (why.size == 0)
		buffer_append_string(&why, job_kind(job) == JOB_SYSTEM && !is_starting(job)
		                                   ? "a node that would run it is drained, not eligible or absent"
		                                   : "a node is starting its task");
	buffer_append_in_one_line(out, buffer_slice(&why));
	buffer_finish(&why);
}

const char *job_explain_wait(const struct node *node, const struct job *job, struct buffer *why)
{
	if (!node->placing->leading)
		return NULL;
	if (why != NULL)
		append_reasons(node, job, why);
	if ((job->schedule.paused && job_kind(job) == JOB_BATCH) ||
	    (job->live == 0 && machine_settings(node->machine)->paused))
		return "paused";
	if (scheduler_is_over_quota(node->placing->scheduler, job->id))
		return "capacity";
	if (scheduler_without_room(node->placing->scheduler, job->id) == 0)
		return NULL;
	return scheduler_is_stuck(node->placing->scheduler, job->id) ? "no_node" : "capacity";
}

void jobs_status_waiting(const struct node *node, struct buffer *out)
{
	status_number(out, "tasks_waiting",
	              node->placing->leading ? scheduler_waiting(node->placing->scheduler, 0) : 0);
}

/* Jobs are in the order of their submission. The waits of steps are measured with their processes. */
msec node_longest_job_wait(const struct node *node)
{
	const struct job *job = node->placing->leading && node->ready ? machine_jobs(node->machine) : NULL;
	while (job != NULL && (job->call.of.ref != 0 || !is_unstarted(job)))
		job = job->hh.next;
	return job != NULL && node_time(node) > job->submitted_ms ? node_time(node) - job->submitted_ms : 0;
}

/* --- problems --- */

struct call_count {
	struct slice process;
	uint64_t calls;
};

static void count_calls(void *context, struct slice process, uint64_t calls, msec waited)
{
	struct call_count *count = context;
	(void)waited;
	count->calls += slice_equal(process, count->process) ? calls : 0;
}

uint64_t job_waiting_calls(const struct node *node, const struct job *job)
{
	const struct call *call = call_of(node, job);
	if (call == NULL)
		return 0;
	struct call_count count = {.process = call->process->name};
	const struct process_facts *facts = machine_facts_of(node->machine, count.process);
	if (process_is_scheduled(&call->process->settings))
		calls_each_wait(node, count_calls, &count);
	else if (facts != NULL)
		count.calls = facts->unpaused_waits.size;
	return count.calls != 0 ? count.calls : 1;
}

static void report_wait(const struct node *node, const struct job *job, const struct call *call,
                        struct problem_list *list)
{
	struct buffer why = BUFFER_EMPTY;
	append_reasons(node, job, &why);
	if (call == NULL) {
		rule_waiting_job(list, job->definition->name, job->id, buffer_slice(&why));
	} else {
		rule_calls(list, &(struct held_calls){.how = HELD_NO_SLOT,
		                                      .name = call->process->name,
		                                      .count = job_waiting_calls(node, job),
		                                      .instance = call->owner->id,
		                                      .why = buffer_slice(&why)});
	}
	buffer_finish(&why);
}

static void report_large_request(const struct node *node, const struct job *job, struct problem_list *list)
{
	const struct scheduler_hold hold = scheduler_hold_of(node->placing->scheduler, job->id);
	if (hold.stalled)
		problem_add(list, PROBLEM_HOLD_STALLED, job->definition->name,
		            "job %" PRIu64 " holds a node on which no task has ended for ten minutes, so smaller work "
		            "starts there again",
		            job->id)
			->job = job->id;
	if (scheduler_is_starving(node->placing->scheduler, job->id))
		problem_add(list, PROBLEM_JOB_STARVING, job->definition->name,
		            "job %" PRIu64 " does not start, because smaller jobs take the room that comes free",
		            job->id)
			->job = job->id;
}

void job_waits_find_problems(const struct node *node, struct problem_list *list)
{
	struct table reported = {0}; /* definitions, of which thousands of jobs may wait */
	msec patience_from = node_time(node) - machine_settings(node->machine)->problem_quiet;
	if (!node->placing->leading || machine_settings(node->machine)->paused)
		return;
	owner_faults_find_problems(node, list);
	for (const struct job *job = machine_jobs(node->machine); job != NULL; job = job->hh.next) {
		if (job_is_personal(job)) /* A queue is normal, and `job status` tells the owner why the job waits. */
			continue;
		report_large_request(node, job, list);
		if (job->submitted_ms >= patience_from || !is_unstarted(job) || job->schedule.paused ||
		    scheduler_without_room(node->placing->scheduler, job->id) == 0 || job_is_paused_step(node, job) ||
		    problem_find(list, PROBLEM_JOB_UNPLACEABLE, job->definition->name) != NULL)
			continue;
		const struct call *call = call_of(node, job);
		if ((call == NULL || call_waits_since(node->machine, call) < patience_from) &&
		    table_add(&reported, (uintptr_t)(call != NULL ? call->process : job->definition), 1) == 1)
			report_wait(node, job, call, list);
	}
	table_finish(&reported);
}

bool jobs_await_node(const struct node *node, const struct node_use *use)
{
	struct scheduler *scheduler = node->placing->scheduler;
	const struct allocation *allocation;
	TAILQ_FOREACH (allocation, &use->allocations, of_node) {
		if (job_kind(allocation->job) != JOB_SYSTEM)
			return true;
	}
	for (const struct job *job = machine_jobs(node->machine); job != NULL && scheduler != NULL;
	     job = job->hh.next) {
		if (job_kind(job) != JOB_SYSTEM && !job->schedule.paused &&
		    scheduler_waiting(scheduler, job->id) > scheduler_delayed(scheduler, job->id) &&
		    scheduler_node_matches(scheduler, use->id, job->definition->job) && !job_is_paused_step(node, job))
			return true;
	}
	return false;
}

#include "node/jobs/placing_internal.h"

#include "base/memory.h"
#include "catalog/tables/problems.h"
#include "coordinator/problems/notice.h"
#include "cron/timetable.h"
#include "workflow/jobs/backup_jobs.h"

/* Periodic jobs: the leader computes when each is due next, and proposes a run when that time has come. What was missed while nobody led is
 * made up for by one run; a job that starts a workflow gets a run for each missed time (schedule_times.c).
 * The state machine takes each time once (coordinator/state/jobs/job_runs.c). */

#define LOOK_AT_LEAST_MS 20000 /* the wall's clock may be set */
#define ZONE_RETRY_MS 1000
#define HEARTBEAT_RETRY_MS 1000
#define DEQUEUE_RETRY_MS 100

/* What was proposed for a job, until it is applied. */
struct proposed_run {
	uint64_t job;
	uint32_t version;
	msec due;
	UT_hash_handle hh;
};

struct periodic_state {
	struct proposed_run *runs;
	msec due;
	uint64_t dequeue_entry; /* the stamp of the last command that starts a queued time */
};

static inline struct periodic_state *state_of(const struct placing *placing)
{
	return placing->states[PART_PERIODIC];
}

void periodic_clear(struct placing *placing)
{
	struct proposed_run *run;
	struct proposed_run *next;
	state_of(placing)->dequeue_entry = 0;
	state_of(placing)->due = 0;
	HASH_ITER (hh, state_of(placing)->runs, run, next) {
		HASH_DELETE(hh, state_of(placing)->runs, run);
		mem_free(run);
	}
}

/* false: the same was proposed already. */
static bool note_proposed(struct placing *placing, const struct job *job)
{
	struct proposed_run *run;
	HASH_FIND(hh, state_of(placing)->runs, &job->id, sizeof job->id, run);
	if (run != NULL && run->due == job->next_ms && run->version == job->definition->version)
		return false;
	if (run == NULL) {
		run = mem_zero(sizeof *run);
		run->job = job->id;
		HASH_ADD(hh, state_of(placing)->runs, job, sizeof run->job, run);
	}
	run->due = job->next_ms;
	run->version = job->definition->version;
	return true;
}

static void forget(struct placing *placing, uint64_t id)
{
	struct proposed_run *run;
	HASH_FIND(hh, state_of(placing)->runs, &id, sizeof id, run);
	if (run == NULL)
		return;
	HASH_DELETE(hh, state_of(placing)->runs, run);
	mem_free(run);
}

/* A run that started late has not overlapped the times that were missed before it, so these wait for it to finish. */
static bool waits_for_late_run(const struct job *job)
{
	const struct job_settings *settings = job->definition->job;
	const struct job *run = LIST_FIRST(&job->runs);
	if (job->schedule.paused || !settings->catch_up)
		return false;
	while (run != NULL && run->submitted_ms < job->next_ms)
		run = LIST_NEXT(run, of_periodic);
	return run != NULL && job->next_ms != 0 && settings->workflow.size != 0 &&
	       settings->overlap != JOB_OVERLAP_ALLOW;
}

/* The next time lies behind all that was run for, also when this machine's clock is behind the one by which that was: behind the last one;
 * a job that is new or was changed does not know that, but stamps only grow.
 *
 * A leader that lacks the job's time zone still starts the run that is due, and records why there is no next one. */
static void propose(struct node *node, const struct job *job, msec wall)
{
	const struct job_settings *settings = job->definition->job;
	Log__Entry command = ENTRY_JOB_DUE();
	struct timetable timetable;
	struct timetable_fault fault;
	struct timetable_zone zone;
	struct error problem = {0};
	msec last = job->next_ms != 0 ? job->next_ms : machine_time(node->machine);
	command.job_due->job = job->id;
	command.job_due->version = job->definition->version;
	command.job_due->due = job->next_ms;
	if (waits_for_late_run(job) || !timetable_parse(settings->schedule, &timetable, &fault))
		return;
	if (node_zone(node, settings->timezone, &zone, &problem) == 0) {
		struct job_skip skipped;
		command.job_due->next = schedule_advance(job, &timetable, &zone, wall > last ? wall : last, &skipped);
		command.job_due->skip_reason = skipped.reason;
		command.job_due->skip_first = skipped.first;
		command.job_due->skip_last = skipped.last;
		command.job_due->skip_count = skipped.count;
	} else {
		error_prefix(&problem, "the schedule is suspended until the leader, %s, has its time zone", node->name);
		command.job_due->problem = bytes_of(problem.text);
		bool recorded = job->error != NULL && slice_is(text_slice(job->error), problem.text);
		if (job->next_ms == 0 && recorded)
			return;
	}
	if (note_proposed(node->placing, job))
		node_propose(node, &command, true);
}

static void propose_dequeue(struct node *node, const struct job *job)
{
	Log__Entry command = ENTRY_JOB_CONTROL(.action = JOB_ACTION_DEQUEUE, .job = job->id);
	node_propose(node, &command, true);
	state_of(node->placing)->dequeue_entry = command.stamp;
}

/* A backup of an earlier configuration may wait for a node that is gone, and would make the schedule skip every time. */
static void stop_outdated_backups(struct node *node, const struct job *job)
{
	const struct job *run;
	LIST_FOREACH (run, &job->runs, of_periodic) {
		if (run->live == 0 && run->state != JOB_STOPPING &&
		    run->definition->version != job->definition->version)
			node_propose(node, &ENTRY_STOP_JOB(.job = run->id), true);
	}
}

void periodic_effect(struct node *node, const struct effect *effect)
{
	const struct job *job = machine_job(node->machine, effect->job);
	if (job == NULL)
		forget(node->placing, effect->job);
	else if (job_kind(job) == JOB_PERIODIC)
		state_of(node->placing)->due = 0;
	if (job != NULL && job_kind(job) == JOB_PERIODIC && job->error != NULL)
		forget(node->placing, job->id); /* the same time is proposed again when the zone is available */
}

static void find_failing_notices(void *context, const struct problem_row *row)
{
	*(bool *)context |= notice_row_is_failure(row);
}

/* While notices fail, only the silence of the heartbeat can tell anybody. */
static bool is_silenced(const struct node *node, const struct job *job)
{
	bool failing = false;
	if (slice_is(job->definition->name, HEARTBEAT_JOB))
		catalog_problems(node->catalog, find_failing_notices, &failing); /* the next write reports an error */
	return failing;
}

void periodic_turn(struct node *node)
{
	struct placing *placing = node->placing;
	msec now = node->host->clock.now(node->context);
	msec wall = node_wall(node);
	if (now < state_of(placing)->due)
		return;
	if (correction_pending(node)) { /* the next times would come from the wrong clock */
		state_of(placing)->due = now + ZONE_RETRY_MS;
		return;
	}
	state_of(placing)->due = MSEC_NEVER;
	bool dequeuing = machine_last_stamp(node->machine) < state_of(placing)->dequeue_entry;
	for (const struct job *job = machine_jobs_named(node->machine); job != NULL; job = job->by_name.next) {
		if (job_kind(job) != JOB_PERIODIC || job->state != JOB_RUNNING)
			continue;
		if (slice_is(job->definition->name, BACKUP_JOB))
			stop_outdated_backups(node, job);
		msec wait = job->next_ms - wall;
		if (wait <= 0 && is_silenced(node, job)) {
			state_of(placing)->due = msec_earlier(state_of(placing)->due, now + HEARTBEAT_RETRY_MS);
			continue;
		}
		if (schedule_may_dequeue(job) && !dequeuing &&
		    (job->schedule.queued != 0 || wait > 0 || job->next_ms == 0))
			propose_dequeue(node, job);
		if (job->next_ms <= wall)
			propose(node, job, wall);
		if (wait <= 0 || wait > LOOK_AT_LEAST_MS)
			wait = job->error != NULL ? ZONE_RETRY_MS : LOOK_AT_LEAST_MS;
		if (schedule_may_dequeue(job))
			wait = msec_earlier(wait, DEQUEUE_RETRY_MS);
		state_of(placing)->due = msec_earlier(state_of(placing)->due, now + wait);
	}
}

void *periodic_create(void)
{
	return mem_zero(sizeof(struct periodic_state));
}

msec periodic_deadline(const struct node *node)
{
	return state_of(node->placing)->due;
}

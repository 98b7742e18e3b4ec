/* See verdicts.h. */
#include "node/jobs/verdicts.h"

#include "base/json.h"
#include "base/memory.h"
#include "catalog/tables/jobs/projects.h"
#include "coordinator/state/jobs/job_verdicts.h"
#include "node/jobs/placing_internal.h"

#define COALESCE_MS 20 /* between two turns, each of which reads all tasks of the jobs that have changed */
#define POLL_MS 500    /* while the verdict may depend on the time, or on other jobs */
#define REWORD_MS 2000 /* between two entries that change only a reason, which can quote any output of a check */

struct judged_job {
	uint64_t id;
	uint64_t entry; /* job->verdict.entry when the watch began */
	struct verdict_watch watch;
	msec due;
	msec recorded_at;
	uint64_t awaited; /* the stamp of the last command that was proposed for it */
	UT_hash_handle hh;
};

/* The texts that the facts point to. */
struct texts {
	struct buffer failure, check, obstacle, absent;
};

static struct verdict_facts rollout_facts(const struct node *node, const struct job *job)
{
	const struct rollout *rollout = &job->rollout;
	struct verdict_facts facts = {
		.rollout = rollout->state,
		.falls_back = job_kind(job) == JOB_WORKER ||
	                      (rollout->kind == ROLLOUT_KIND_UPDATE && rollout->previous != NULL),
		.has_new_secret = job_secret_has_failed(job),
		.secrets = job->verdict.secrets != NULL ? text_slice(job->verdict.secrets) : SLICE(""),
		.has_data = verdict_has_data(job->definition->job),
	};
	if (job->definition->job->project.size != 0 && job_kind(job) != JOB_WORKER)
		catalog_awaited_read(node->catalog, job->definition->name, job->id, &facts.awaited);
	if (facts.awaited.retries > 0 && rollout->state == ROLLOUT_RUNNING) {
		/* A version that starts again, as in a restart, is compared with its own first start. */
		const struct definition *before = facts.falls_back ? rollout->previous : job->definition;
		catalog_startup_read(node->catalog, before->name, before->version, &facts.previous_startup);
	}
	return facts;
}

/* This does not ask for contact with the node, so that an election does not change a verdict. */
static bool is_up(const struct node *node, const struct allocation *one)
{
	return one != NULL && one->phase == ALLOCATION_RUNS && !allocation_is_unwanted(one) && allocation_passes(one) &&
	       (one->use->alive || catalog_node_is_restarting(node->catalog, one->node, one->use->generation) == 1);
}

/* A node's report need not be valid text, which the catalog must be. */
static void describe_check(const struct node *node, const struct allocation *one, struct buffer *out)
{
	struct buffer quoted = BUFFER_EMPTY;
	const char *cause = placing_check_cause(node->placing, one->id);
	json_quote(&quoted, slice_of(cause != NULL ? cause : "it is not healthy"));
	buffer_clear(out);
	buffer_format(out, "task %u on %s: ", one->task, one->use->name);
	json_unquote(out, buffer_slice(&quoted));
	buffer_finish(&quoted);
}

/* The number of tasks of a build or a system job varies, so these are incomplete only if they crash and none is up. */
static void count_tasks(const struct node *node, const struct job *job, struct verdict_facts *facts,
                        struct texts *texts)
{
	uint32_t wanted = job_missing(job);
	uint32_t up = 0;
	bool crashes = false;
	for (const struct job_task *task = job->waiting; task != NULL && !crashes; task = task->hh.next)
		crashes = task->due_ms != 0 && scheduler_waiting(node->placing->scheduler, job->id) > 0;
	for (const struct allocation *one = job->allocations; one != NULL; one = allocation_next(one)) {
		bool is_new = one->phase == ALLOCATION_RUNS && !one->stopping && !allocation_is_outdated(one);
		wanted += one->replaces == NULL;
		up += one->replaces == NULL && (is_up(node, one) || is_up(node, one->replacement));
		crashes = crashes || (one->failures > 0 && !one->stopping);
		facts->runs = facts->runs || one->phase == ALLOCATION_RUNS;
		facts->has_begun = facts->has_begun || is_new;
		if (is_new && one->checked && !one->healthy && contact_has(node, one->node) &&
		    (facts->unhealthy == 0 || one->id < facts->unhealthy)) {
			facts->unhealthy = one->id;
			facts->unhealthy_age = node_time(node) - one->started_ms;
			describe_check(node, one, &texts->check);
		}
	}
	bool varies = job_kind(job) == JOB_SYSTEM || job_is_build(job);
	facts->is_complete = varies ? up > 0 || !crashes : up >= wanted || up >= job->count;
}

/* A task that waits only for its next attempt, or is about to be placed, has no obstacle. */
static bool find_obstacle(const struct node *node, const struct job *job, struct buffer *why)
{
	struct buffer holders = BUFFER_EMPTY;
	const struct scheduler *scheduler = node->placing->scheduler;
	bool lacks_room = job_kind(job) == JOB_SYSTEM
	                          ? scheduler_waiting(scheduler, job->id) > scheduler_delayed(scheduler, job->id)
	                          : scheduler_without_room(scheduler, job->id) > 0;
	if (plan_why(node, job, why) == NULL && !lacks_room)
		buffer_clear(why);
	bool is_locked_out = why->size != 0 && ports_name_holders(node, job, &holders);
	if (is_locked_out) {
		buffer_clear(why);
		buffer_append_slice(why, buffer_slice(&holders));
	}
	buffer_finish(&holders);
	return is_locked_out;
}

/* A restart after a revert is a new rollout. Its success must not hide that the project's version does not run. */
static bool describe_revert(const struct node *node, const struct job *job, struct buffer *out)
{
	struct project_service service;
	if (job->definition->job->project.size != 0 && job->rollout.kind == ROLLOUT_KIND_RESTART &&
	    catalog_project_service_read(node->catalog, job->definition->name, &service) == 0 &&
	    service.job == job->id && service.version != 0 && service.version != job->definition->version)
		buffer_format(out, "it runs version %u instead of the project's version %u", job->definition->version,
		              service.version);
	return out->size != 0;
}

static struct verdict_facts collect(const struct node *node, const struct job *job, struct texts *texts)
{
	struct verdict_facts facts = rollout_facts(node, job);
	bool has_failed = facts.rollout >= ROLLOUT_FAILED; /* The current build of a worker job then keeps the work. */
	const struct build *build = has_failed ? machine_current_build(node->machine, job->definition->name)
	                                       : machine_build(node->machine, job->definition);
	const struct job *tasks = job_kind(job) != JOB_WORKER ? job
	                          : build != NULL             ? build_child_job(node->machine, build)
	                                                      : NULL;
	facts.is_complete = true;
	facts.runs = has_failed && build != NULL && job->state == JOB_RUNNING;
	if (tasks != NULL)
		count_tasks(node, tasks, &facts, texts);
	if (job->rollout.reason != NULL)
		buffer_append_slice(&texts->failure, text_slice(job->rollout.reason));
	else if (tasks != NULL && !facts.is_complete)
		catalog_last_failure(node->catalog, tasks->id, job->rollout.started_ms, &texts->failure);
	else if (facts.rollout == ROLLOUT_COMPLETED && describe_revert(node, job, &texts->failure))
		facts.rollout = ROLLOUT_REVERTED;
	if (tasks != NULL && (!facts.is_complete || facts.rollout != ROLLOUT_COMPLETED) &&
	    !job_awaits_absent_nodes(node, job, &texts->absent))
		facts.is_locked_out = find_obstacle(node, tasks, &texts->obstacle);
	facts.failure = buffer_slice(&texts->failure);
	facts.check = buffer_slice(&texts->check);
	facts.obstacle = buffer_slice(&texts->obstacle);
	facts.absent = buffer_slice(&texts->absent);
	return facts;
}

static void texts_finish(struct texts *texts)
{
	buffer_finish(&texts->failure);
	buffer_finish(&texts->check);
	buffer_finish(&texts->obstacle);
	buffer_finish(&texts->absent);
}

uint64_t verdicts_fail_late(struct node *node, const struct job *job, const char *what)
{
	struct texts texts = {0};
	struct buffer reason = BUFFER_EMPTY;
	const struct verdict_facts facts = collect(node, job, &texts);
	struct slice cause = facts.obstacle.size != 0 ? facts.obstacle : facts.check;
	buffer_format(&reason, "%s%s", what, cause.size != 0 ? ": " : "");
	buffer_append_in_one_line(&reason, cause);
	if (verdict_undoes(&facts))
		verdict_explain_undo(&facts, &reason);
	struct command command = {.kind = COMMAND_ROLLOUT,
	                          .rollout = {job->id, verdict_undoes(&facts) ? ROLLOUT_UNDO : ROLLOUT_FAIL, 0,
	                                      job->rollout.revision, buffer_slice(&reason)}};
	node_propose(node, &command, true);
	buffer_finish(&reason);
	texts_finish(&texts);
	return command.stamp;
}

static void judge(struct node *node, const struct job *job, struct judged_job *judged, msec now)
{
	struct texts texts = {0};
	struct buffer reason = BUFFER_EMPTY;
	const struct verdict_facts facts = collect(node, job, &texts);
	if (judged->entry != job->verdict.entry)
		judged->watch = (struct verdict_watch){.cause = (enum verdict_cause)job->verdict.cause, .since = now};
	judged->entry = job->verdict.entry;
	verdict_judge(&facts, &judged->watch, now, &reason);
	enum verdict_cause cause = judged->watch.cause;
	bool is_reworded = !slice_is(buffer_slice(&reason),
	                             job->verdict.reason != NULL ? job->verdict.reason->data : "");
	struct command command = {
		.kind = COMMAND_ROLLOUT,
		.rollout = {job->id, ROLLOUT_JUDGE, cause, job->verdict.entry, buffer_slice(&reason)}};
	if (cause == BECAUSE_UNHEALTHY && verdict_undoes(&facts) && !machine_settings(node->machine)->paused) {
		verdict_explain_undo(&facts, &reason);
		command.rollout.reason = buffer_slice(&reason);
		command.rollout.action = ROLLOUT_UNDO;
		command.rollout.revision = job->rollout.revision;
	}
	if (!job->verdict.is_stored || cause != job->verdict.cause ||
	    (is_reworded && now >= judged->recorded_at + REWORD_MS)) {
		node_propose(node, &command, true);
		judged->awaited = command.stamp;
		judged->recorded_at = now;
		struct known_job *known = job_known(node->placing, job->id);
		if (command.rollout.action == ROLLOUT_UNDO && known != NULL)
			known->awaited = command.stamp; /* No further task may be replaced in the meantime. */
	}
	judged->due = cause == BECAUSE_COMPLETE ? MSEC_NEVER : now + POLL_MS;
	buffer_finish(&reason);
	texts_finish(&texts);
}

static struct judged_job *find(const struct placing *placing, uint64_t id)
{
	struct judged_job *judged;
	HASH_FIND(hh, placing->judged, &id, sizeof id, judged);
	return judged;
}

static void wake(struct node *node, const struct job *job)
{
	struct placing *placing = node->placing;
	if (!job_has_verdict(node->machine, job))
		return;
	struct judged_job *judged = find(placing, job->id);
	if (judged == NULL) {
		judged = mem_zero(sizeof *judged);
		*judged = (struct judged_job){.id = job->id, .entry = UINT64_MAX};
		HASH_ADD(hh, placing->judged, id, sizeof judged->id, judged);
	}
	judged->due = placing->verdicts_at = 0;
}

static void forget(struct placing *placing, struct judged_job *judged)
{
	HASH_DELETE(hh, placing->judged, judged);
	mem_free(judged);
}

void verdicts_effect(struct node *node, const struct effect *effect)
{
	const struct job *job = machine_job(node->machine, effect->job);
	if (effect->kind == EFFECT_NODE_CHANGED)
		node->placing->knows_verdicts = false;
	else if (job != NULL)
		wake(node, job_is_build(job) ? job->periodic : job);
}

msec verdicts_deadline(const struct node *node)
{
	const struct placing *placing = node->placing;
	msec due = placing->knows_verdicts ? placing->verdicts_at : 0;
	if (due == MSEC_NEVER || machine_version(node->machine) < FEATURE_VERDICTS)
		return MSEC_NEVER;
	return due > placing->verdicts_rest ? due : placing->verdicts_rest;
}

void verdicts_turn(struct node *node)
{
	struct placing *placing = node->placing;
	struct judged_job *next;
	msec now = node->host->clock.now(node->context);
	if (now < verdicts_deadline(node))
		return;
	for (const struct job *job = machine_jobs_named(node->machine); job != NULL && !placing->knows_verdicts;
	     job = job->by_name.next)
		wake(node, job);
	placing->knows_verdicts = true;
	placing->verdicts_at = MSEC_NEVER;
	placing->verdicts_rest = now + COALESCE_MS;
	for (struct judged_job *judged = placing->judged; judged != NULL && !node->failed; judged = next) {
		const struct job *job = machine_job(node->machine, judged->id);
		next = judged->hh.next;
		if (!job_has_verdict(node->machine, job)) {
			forget(placing, judged);
			continue;
		}
		if (judged->due <= now && machine_last_stamp(node->machine) >= judged->awaited)
			judge(node, job, judged, now);
		placing->verdicts_at = msec_earlier(placing->verdicts_at, judged->due);
	}
}

void verdicts_clear(struct placing *placing)
{
	while (placing->judged != NULL)
		forget(placing, placing->judged);
	placing->knows_verdicts = false;
}

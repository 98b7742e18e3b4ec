/* See verdicts.h. */
#include "node/jobs/verdicts.h"

#include "base/json.h"
#include "base/memory.h"
#include "catalog/tables/jobs/projects.h"
#include "coordinator/problems/rules.h"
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
	bool awaits_restart; /* Nothing reports that a restart is overdue. */
	msec recorded_at;
	uint64_t awaited; /* the stamp of the last command that was proposed for it */
	UT_hash_handle hh;
};

struct verdicts_state {
	struct judged_job *judged;
	bool knows_all; /* If false, every job is judged again. */
	msec due;
	msec rest_until; /* No job is judged before this time. */
};

static inline struct verdicts_state *state_of(const struct placing *placing)
{
	return placing->states[PART_VERDICTS];
}

/* The texts that the facts point to. */
struct texts {
	struct buffer failure, check, obstacle, absent;
};

static struct verdict_facts rollout_facts(const struct node *node, const struct job *job)
{
	const struct rollout *rollout = &job->rollout;
	struct verdict_facts facts = {
		.rollout = rollout->state,
		.version = job->definition,
		.kind = rollout->kind,
		.is_tried_again = job_kind(job) == JOB_WORKER || job_placed_definition(job) == job->definition,
		.is_promoted = rollout->promoted,
		.is_frozen = machine_settings(node->machine)->paused,
		.was_unhealthy = rollout->was_unhealthy,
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

enum task_health task_health(const struct node *node, const struct allocation *one)
{
	if (one == NULL || one->phase != ALLOCATION_RUNS || allocation_is_unwanted(one))
		return HEALTH_DOWN;
	if (!allocation_passes(one))
		return one->checked && contact_has(node, one->node) ? HEALTH_FAILING : HEALTH_UNKNOWN;
	if (!one->use->alive)
		return catalog_node_is_restarting(node->catalog, one->node, one->use->generation) == 1
		               ? HEALTH_UNCONFIRMED
		               : HEALTH_DOWN;
	return placing_stays(node->placing, one) && contact_has(node, one->node) ? HEALTH_GOOD : HEALTH_UNCONFIRMED;
}

enum need_state job_as_need(const struct node *node, const struct job *job, bool is_changed)
{
	enum rollout_state rollout = job->rollout.state;
	bool serves = false, has_outdated = false, has_started = job->started_ms != 0 && rollout != ROLLOUT_RUNNING;
	if (is_changed && rollout >= ROLLOUT_FAILED &&
	    (job_placed_definition(job) != job->definition || job->rollout.version != job->definition->version ||
	     job_retries_build(job) || job_secret_has_failed(job)))
		return NEED_FAILED;
	if (job_kind(job) == JOB_WORKER)
		return job->state == JOB_RUNNING && (!is_changed || rollout == ROLLOUT_COMPLETED) ? NEED_MET
		                                                                                  : NEED_WAITS;
	for (const struct allocation *one = job->allocations; one != NULL; one = allocation_next(one)) {
		has_outdated |= allocation_is_outdated(one);
		has_started |= one->phase == ALLOCATION_RUNS;
		serves = serves || (task_health(node, one) == HEALTH_GOOD &&
		                    (one->serving || one->definition->job->serves.kind == JOB_CHECK_NONE));
	}
	/* A completed rollout of a system job may leave tasks on disabled nodes. */
	if (is_changed && has_outdated && rollout != ROLLOUT_COMPLETED && !job_awaits_absent_nodes(node, job, NULL))
		return NEED_WAITS;
	return serves ? NEED_MET : has_started ? NEED_STARTED : NEED_WAITS;
}

void verdicts_describe(const struct node *node, const struct job *job, struct job_facts *facts)
{
	const struct rollout *rollout = &job->rollout;
	bool recent = node_time(node) - rollout->finished_ms < machine_settings(node->machine)->problem_quiet;
	/* A restart has changed no version, and an automatic revert is already on its way back. */
	if (rollout->previous != NULL && rollout->kind != ROLLOUT_KIND_RESTART && rollout->state != ROLLOUT_REVERTING)
		facts->way_back = rollout->previous->version;
	facts->why_rollout_failed = rollout->reason != NULL ? text_slice(rollout->reason) : SLICE("");
	if (rollout->state == ROLLOUT_RUNNING)
		facts->rolling = ROLLING_ON;
	else if (rollout->state == ROLLOUT_PAUSED)
		facts->rolling = ROLLING_PAUSED;
	else if (rollout->state == ROLLOUT_FAILED || rollout->state == ROLLOUT_REVERTING)
		facts->rolling = ROLLING_FAILED;
	else if (rollout->state == ROLLOUT_REVERTED && recent)
		facts->rolling = ROLLING_REVERTED;
}

/* Crashes before the end of the last rollout belong to that, or to other tasks than today's. */
int verdicts_find_crashes(const struct node *node, const struct job *job, msec *ret_times, struct buffer *last)
{
	enum rollout_state state = job->rollout.state;
	msec quiet = machine_settings(node->machine)->problem_quiet;
	msec since = node_time(node) - CRASHES_COUNTED * quiet;
	const struct build *current = job_is_build(job) ? machine_current_build(node->machine, job->definition->name)
	                                                : NULL;
	bool is_replaced = current != NULL && current->definition != job->definition && job->count == 0;
	if (job->failed < CRASHES_COUNTED || is_replaced || state == ROLLOUT_RUNNING || state == ROLLOUT_FAILED ||
	    state == ROLLOUT_REVERTING)
		return 0;
	int code = catalog_crashes(node->catalog, job->id,
	                           since > job->rollout.finished_ms ? since : job->rollout.finished_ms, ret_times,
	                           last);
	return code != 0 ? code : verdict_crashes_repeat(ret_times, CRASHES_COUNTED, quiet, node_time(node));
}

/* Many services do some work, exit with 0, and rely on the restart. A worker has no reason to do that. */
static bool has_exited_with_0(const struct node *node, const struct job *job, uint32_t task)
{
	return !job_is_build(job) &&
	       catalog_task_exited_with_0(node->catalog, job->id, task, job_placed_definition(job)->version) == 1;
}

/* The tasks that have exited with 0, and whose restart is neither overdue nor has a result yet. */
static uint32_t count_restarting(const struct node *node, const struct job *job)
{
	msec overdue = node_time(node) - VERDICT_RECOVERY_MS;
	uint32_t count = 0;
	for (const struct job_task *task = job->waiting; task != NULL; task = task->hh.next)
		count += task->failures > 0 && task->due_ms > overdue && has_exited_with_0(node, job, task->task);
	for (const struct allocation *one = job->allocations; one != NULL; one = allocation_next(one)) {
		bool starts = one->phase != ALLOCATION_RUNS || task_health(node, one) == HEALTH_UNKNOWN;
		count += one->failures > 0 && starts && one->placed_ms > overdue && one->replaces == NULL &&
		         one->replacement == NULL && has_exited_with_0(node, job, one->task);
	}
	return count;
}

/* A service needs its restarted tasks to last, and a system job or a build any one task. The crashes of a first start are
 * forgiven for as long as those of its rollout would be. */
static void note_crashes(const struct node *node, const struct job *job, const struct job *tasks,
                         struct verdict_facts *facts)
{
	struct buffer last = BUFFER_EMPTY;
	msec times[CRASHES_COUNTED] = {0};
	msec now = node_time(node);
	msec forgiven = job->rollout.kind == ROLLOUT_KIND_START ? job->rollout.started_ms + VERDICT_RECOVERY_MS
	                                                        : job->rollout.finished_ms;
	bool has_unstable = false, has_lasted = false;
	for (const struct allocation *one = tasks->allocations; one != NULL; one = allocation_next(one)) {
		msec uptime = one->phase == ALLOCATION_RUNS ? now - one->started_ms : 0;
		has_unstable |= !allocation_is_unwanted(one) && verdict_is_unstable(one->failures, uptime) &&
		                !has_exited_with_0(node, tasks, one->task);
		has_lasted |= uptime >= VERDICT_STABLE_MS;
	}
	facts->is_crashing = has_unstable && (job_kind(job) == JOB_SERVICE || !has_lasted) &&
	                     verdicts_find_crashes(node, tasks, times, &last) == 1 && times[0] > forgiven;
	facts->crash_age = facts->is_crashing ? now - times[0] : 0;
	buffer_finish(&last);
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
	const struct scheduler *scheduler = node->placing->scheduler;
	uint32_t wanted = job_missing(job);
	uint32_t up = 0;
	bool crashes = false;
	for (const struct job_task *task = job->waiting; task != NULL && !crashes; task = task->hh.next)
		crashes = task->due_ms != 0 &&
		          (job_kind(job) != JOB_SYSTEM || scheduler_waiting(scheduler, job->id) > 0 ||
		           scheduler_system_is_missed(scheduler, job->id));
	for (const struct allocation *one = job->allocations; one != NULL; one = allocation_next(one)) {
		bool is_new = one->phase == ALLOCATION_RUNS && !one->stopping && !allocation_is_outdated(one);
		wanted += one->replaces == NULL;
		/* An unconfirmed task counts, so that an election does not change a verdict. */
		enum task_health health = task_health(node, one);
		up += one->replaces == NULL &&
		      (health >= HEALTH_UNCONFIRMED || task_health(node, one->replacement) >= HEALTH_UNCONFIRMED);
		crashes = crashes || (one->failures > 0 && !one->stopping);
		facts->runs = facts->runs || one->phase == ALLOCATION_RUNS;
		facts->has_begun = facts->has_begun || is_new;
		if (is_new && health == HEALTH_FAILING && (facts->unhealthy == 0 || one->id < facts->unhealthy)) {
			facts->unhealthy = one->id;
			facts->unhealthy_age = node_time(node) - one->started_ms;
			describe_check(node, one, &texts->check);
		}
	}
	/* A version that is still being rolled out has yet to show that it works. A group restarts as a whole. */
	bool is_settled = facts->rollout == ROLLOUT_FAILED
	                          ? facts->falls_back
	                          : facts->rollout != ROLLOUT_RUNNING && facts->rollout != ROLLOUT_REVERTING;
	uint32_t restarting = is_settled ? count_restarting(node, job) : 0;
	facts->awaits_restart = restarting > 0;
	facts->runs = facts->runs || facts->awaits_restart;
	up += facts->awaits_restart && job->definition->job->group ? wanted : restarting;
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

static struct verdict_facts collect(const struct node *node, const struct job *job, struct verdict_facts facts,
                                    struct texts *texts)
{
	bool has_failed = facts.rollout >= ROLLOUT_FAILED; /* The current build of a worker job then keeps the work. */
	const struct build *build = has_failed ? machine_current_build(node->machine, job->definition->name)
	                                       : machine_build(node->machine, job->definition);
	const struct job *tasks = job_kind(job) != JOB_WORKER ? job
	                          : build != NULL             ? build_child_job(node->machine, build)
	                                                      : NULL;
	facts.is_complete = true;
	facts.runs = has_failed && build != NULL && job->state == JOB_RUNNING;
	if (tasks != NULL) {
		count_tasks(node, tasks, &facts, texts);
		note_crashes(node, job, tasks, &facts);
	}
	if (job->rollout.reason != NULL)
		buffer_append_slice(&texts->failure, text_slice(job->rollout.reason));
	else if (tasks != NULL && (!facts.is_complete || facts.is_crashing))
		catalog_last_failure(node->catalog, tasks->id, job->rollout.started_ms, &texts->failure);
	else if (facts.rollout == ROLLOUT_COMPLETED && describe_revert(node, job, &texts->failure))
		facts.rollout = ROLLOUT_REVERTED;
	if (tasks != NULL && (!facts.is_complete || facts.rollout != ROLLOUT_COMPLETED) &&
	    (facts.is_crashing || !job_awaits_absent_nodes(node, job, &texts->absent)))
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

static struct judged_job *judged_job_of(struct placing *placing, uint64_t id)
{
	struct judged_job *judged;
	HASH_FIND(hh, state_of(placing)->judged, &id, sizeof id, judged);
	if (judged == NULL) {
		judged = mem_zero(sizeof *judged);
		*judged = (struct judged_job){.id = id, .entry = UINT64_MAX};
		HASH_ADD(hh, state_of(placing)->judged, id, sizeof judged->id, judged);
	}
	return judged;
}

static uint64_t propose(struct node *node, const struct job *job, struct judged_job *judged, enum rollout_action action,
                        struct slice reason)
{
	uint64_t revision = action == ROLLOUT_JUDGE ? job->verdict.entry : job->rollout.revision;
	Log__Entry command = ENTRY_ROLLOUT(.job = job->id, .action = action, .version = judged->watch.cause,
	                                   .revision = revision, .reason = to_bytes(reason));
	node_propose(node, &command, true);
	return judged->awaited = command.stamp;
}

/* Only verdicts_turn records a verdict, which limits how often that happens. */
uint64_t verdicts_advance(struct node *node, const struct job *job, const struct rollout_progress *progress,
                          bool *ret_is_open)
{
	static const enum rollout_action actions[] = {[NEXT_COMPLETE] = ROLLOUT_COMPLETE,
	                                              [NEXT_PAUSE] = ROLLOUT_PAUSE,
	                                              [NEXT_RESUME] = ROLLOUT_RESUME,
	                                              [NEXT_FAIL] = ROLLOUT_FAIL,
	                                              [NEXT_UNDO] = ROLLOUT_UNDO};
	struct verdict_facts facts = rollout_facts(node, job);
	facts.progress = progress;
	if (ret_is_open != NULL && !(*ret_is_open = verdict_is_open(&facts)))
		return 0;
	struct judged_job *judged = judged_job_of(node->placing, job->id);
	struct known_job *known = job_known(node->placing, job->id);
	msec now = node->host->clock.now(node->context);
	struct texts texts = {0};
	struct buffer reason = BUFFER_EMPTY;
	uint64_t stamp = 0;
	facts = collect(node, job, facts, &texts);
	if (judged->entry != job->verdict.entry)
		judged->watch = (struct verdict_watch){.cause = (enum verdict_cause)job->verdict.cause,
		                                       .since = now,
		                                       .deadline = judged->watch.deadline};
	judged->entry = job->verdict.entry;
	judged->awaits_restart = facts.awaits_restart;
	enum rollout_step step = verdict_judge(&facts, &judged->watch, now, &reason);
	bool is_reworded = !slice_is(buffer_slice(&reason),
	                             job->verdict.reason != NULL ? job->verdict.reason->data : "");
	if (step != NEXT_NOTHING) {
		stamp = propose(node, job, judged, actions[step],
		                step >= NEXT_FAIL ? buffer_slice(&reason) : SLICE(""));
	} else if (progress == NULL && (!job->verdict.is_stored || judged->watch.cause != job->verdict.cause ||
	                                (is_reworded && now >= judged->recorded_at + REWORD_MS))) {
		propose(node, job, judged, ROLLOUT_JUDGE, buffer_slice(&reason));
		judged->recorded_at = now;
	}
	if (stamp != 0 && known != NULL) /* No further task may be replaced in the meantime. */
		updates_await(node->placing, known, stamp);
	buffer_finish(&reason);
	texts_finish(&texts);
	return stamp;
}

bool job_rolled_out_since(const struct node *node, uint64_t id, msec time)
{
	const struct job *job = machine_job(node->machine, id);
	return job != NULL && job->rollout.state == ROLLOUT_COMPLETED && job->rollout.finished_ms >= time;
}

static void wake(struct node *node, const struct job *job)
{
	if (job_has_verdict(node->machine, job))
		judged_job_of(node->placing, job->id)->due = state_of(node->placing)->due = 0;
}

static void forget(struct placing *placing, struct judged_job *judged)
{
	HASH_DELETE(hh, state_of(placing)->judged, judged);
	mem_free(judged);
}

void verdicts_effect(struct node *node, const struct effect *effect)
{
	const struct job *job = machine_job(node->machine, effect->job);
	if (effect->kind == EFFECT_NODE_CHANGED)
		state_of(node->placing)->knows_all = false;
	else if (job != NULL)
		wake(node, job_is_build(job) ? job->periodic : job);
}

msec verdicts_deadline(const struct node *node)
{
	const struct placing *placing = node->placing;
	msec due = state_of(placing)->knows_all ? state_of(placing)->due : 0;
	if (due == MSEC_NEVER)
		return MSEC_NEVER;
	return due > state_of(placing)->rest_until ? due : state_of(placing)->rest_until;
}

void verdicts_turn(struct node *node)
{
	struct placing *placing = node->placing;
	struct judged_job *next;
	msec now = node->host->clock.now(node->context);
	if (now < verdicts_deadline(node))
		return;
	for (const struct job *job = machine_jobs_named(node->machine); job != NULL && !state_of(placing)->knows_all;
	     job = job->by_name.next)
		wake(node, job);
	state_of(placing)->knows_all = true;
	state_of(placing)->due = MSEC_NEVER;
	state_of(placing)->rest_until = now + COALESCE_MS;
	for (struct judged_job *judged = state_of(placing)->judged; judged != NULL && !node->failed; judged = next) {
		const struct job *job = machine_job(node->machine, judged->id);
		next = judged->hh.next;
		if (job == NULL)
			forget(placing, judged);
		if (!job_has_verdict(node->machine, job))
			continue;
		if (judged->due <= now && machine_last_stamp(node->machine) >= judged->awaited) {
			verdicts_advance(node, job, NULL, NULL);
			judged->due = judged->watch.cause == BECAUSE_COMPLETE && !judged->awaits_restart
			                      ? MSEC_NEVER
			                      : now + POLL_MS;
		}
		state_of(placing)->due = msec_earlier(state_of(placing)->due, judged->due);
	}
}

void verdicts_clear(struct placing *placing)
{
	while (state_of(placing)->judged != NULL)
		forget(placing, state_of(placing)->judged);
}

void *verdicts_create(void)
{
	return mem_zero(sizeof(struct verdicts_state));
}

bool job_is_reverting(const struct job *job)
{
	return job->rollout.state == ROLLOUT_REVERTING ||
	       (job->rollout.kind == ROLLOUT_KIND_REVERT && job_is_rolling_out(job));
}

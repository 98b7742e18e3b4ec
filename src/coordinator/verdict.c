/* See verdict.h. */
#include "coordinator/verdict.h"

#include <string.h>

static const struct {
	const char *name;
	enum verdict verdict;
	const char *words;
} causes[] = {
#define ROW(id, name, verdict, words) {name, VERDICT_##verdict, words},
	VERDICT_CAUSES(ROW)};

enum verdict verdict_of(enum verdict_cause cause)
{
	return causes[cause].verdict;
}

const char *verdict_name(enum verdict verdict)
{
	static const char *const names[] = {"waiting", "starting", "ready", "failed"};
	return names[verdict];
}

const char *verdict_cause_name(enum verdict_cause cause)
{
	return causes[cause].name;
}

enum verdict_cause verdict_cause_named(struct slice name)
{
	enum verdict_cause cause = BECAUSE_PENDING;
	while (cause < BECAUSE_END && !slice_is(name, causes[cause].name))
		cause++;
	return cause;
}

/* A task counts as unhealthy from its first failed check. That one cannot have taken longer than this version had
 * run by then, without its grace period, and the retries are given as much time. */
static bool stays_unhealthy(const struct verdict_facts *facts, struct verdict_watch *watch, msec now)
{
	const struct catalog_awaited *check = &facts->awaited;
	watch->since = facts->has_begun ? watch->since : now;
	watch->unhealthy_at = facts->unhealthy == watch->unhealthy ? watch->unhealthy_at : now;
	watch->unhealthy = facts->unhealthy;
	msec begun = watch->since + check->grace_ms;
	msec took = watch->unhealthy_at > begun ? watch->unhealthy_at - begun : 0;
	msec round = check->interval_ms + msec_earlier(took, check->timeout_ms);
	bool is_late = check->retries > 0 && now > watch->unhealthy_at + check->retries * round &&
	               facts->unhealthy_age >= VERDICT_STARTUP_FACTOR * facts->previous_startup;
	return facts->unhealthy != 0 && (watch->cause == BECAUSE_UNHEALTHY || is_late);
}

/* The first rule that applies decides. */
static enum verdict_cause find_cause(const struct verdict_facts *facts, struct verdict_watch *watch, msec now)
{
	bool has_failed = facts->rollout == ROLLOUT_FAILED;
	bool has_completed = facts->rollout == ROLLOUT_COMPLETED || facts->rollout == ROLLOUT_NONE;
	bool is_sound = facts->is_complete && !facts->is_crashing;
	/* A task that runs after a crash gets its whole minute. */
	msec last_trouble = has_completed && facts->is_complete ? now - facts->crash_age : now;
	bool is_unhealthy = stays_unhealthy(facts, watch, now);
	watch->troubled_at = watch->is_troubled ? watch->troubled_at : now;
	watch->is_troubled = has_failed || (has_completed && !is_sound && facts->absent.size == 0);
	watch->locked_out_at = watch->is_locked_out ? watch->locked_out_at : now;
	watch->is_locked_out = facts->is_locked_out;
	if (has_failed && facts->has_new_secret)
		return BECAUSE_SECRET;
	if (facts->rollout == ROLLOUT_REVERTING)
		return BECAUSE_REVERTING;
	if (facts->rollout == ROLLOUT_REVERTED || (has_failed && facts->falls_back))
		return facts->is_complete && facts->runs ? BECAUSE_FELL_BACK : BECAUSE_UPDATE_FAILED;
	if (facts->rollout == ROLLOUT_PAUSED)
		return BECAUSE_CANARIES;
	if (has_completed && is_sound)
		return BECAUSE_COMPLETE;
	if (facts->absent.size != 0)
		return BECAUSE_ABSENT_NODES;
	if (is_unhealthy)
		return BECAUSE_UNHEALTHY;
	if (facts->is_locked_out &&
	    (watch->cause == BECAUSE_PORT_TAKEN || now >= watch->locked_out_at + VERDICT_PORT_MS))
		return BECAUSE_PORT_TAKEN;
	if (watch->is_troubled &&
	    (watch->cause == BECAUSE_NOT_RECOVERED || last_trouble >= watch->troubled_at + VERDICT_RECOVERY_MS))
		return BECAUSE_NOT_RECOVERED;
	if (facts->obstacle.size != 0)
		return BECAUSE_BLOCKED;
	if (watch->is_troubled)
		return BECAUSE_RECOVERING;
	return !facts->runs ? BECAUSE_PENDING : facts->is_complete ? BECAUSE_RUNNING : BECAUSE_UNCHECKED;
}

static struct slice detail_of(const struct verdict_facts *facts, enum verdict_cause cause)
{
	switch (cause) {
	case BECAUSE_PENDING:
	case BECAUSE_COMPLETE:
	case BECAUSE_CANARIES:
		return SLICE("");
	case BECAUSE_ABSENT_NODES:
		return facts->absent;
	case BECAUSE_RUNNING:
	case BECAUSE_UNCHECKED:
	case BECAUSE_UNHEALTHY:
		return facts->check;
	case BECAUSE_UPDATE_FAILED:
	case BECAUSE_REVERTING:
	case BECAUSE_FELL_BACK:
	case BECAUSE_SECRET:
		return facts->failure;
	default:
		return facts->obstacle.size != 0 ? facts->obstacle
		       : facts->check.size != 0  ? facts->check
		                                 : facts->failure;
	}
}

/* Whether an update that does not become healthy is undone, so that the previous version returns. */
static bool undoes(const struct verdict_facts *facts)
{
	return facts->rollout == ROLLOUT_RUNNING && facts->falls_back && facts->awaited.undo && !facts->has_data;
}

static void explain(const struct verdict_facts *facts, const struct verdict_watch *watch, struct buffer *reason)
{
	struct slice detail = detail_of(facts, watch->cause);
	/* An update that is undone keeps the reason that it had, so that every client sees the same one. */
	if (!facts->was_unhealthy)
		buffer_format(reason, "%s%s", causes[watch->cause].words, detail.size != 0 ? ": " : "");
	size_t size = detail.size < VERDICT_REASON_MAX ? detail.size : VERDICT_REASON_MAX;
	while (size > 0 && size < detail.size && ((unsigned char)detail.data[size] & 0xC0) == 0x80)
		size--;
	buffer_append_in_one_line(reason, (struct slice){detail.data, size});
	if (watch->cause == BECAUSE_UNHEALTHY && facts->rollout == ROLLOUT_RUNNING && facts->secrets.size != 0 &&
	    !undoes(facts))
		buffer_format(reason, VERDICT_SECRETS, SLICE_ARGS(facts->secrets));
	if (watch->cause == BECAUSE_PORT_TAKEN)
		buffer_append_string(reason, "; it starts when the port is free");
	if (watch->cause == BECAUSE_UNHEALTHY && facts->falls_back && !undoes(facts))
		buffer_format(reason, "; the update continues%s, and `clusterctl compose revert` undoes it",
		              facts->has_data ? ", because it may be migrating its data" : "");
}

/* --- the next step --- */

static bool is_active(const struct verdict_facts *facts)
{
	return facts->rollout == ROLLOUT_RUNNING || facts->rollout == ROLLOUT_REVERTING;
}

/* A failed update still completes if all its tasks are new, have data and become healthy. They may have migrated that
 * data, which the previous version could then not read. */
bool verdict_is_open(const struct verdict_facts *facts)
{
	const struct rollout_progress *tasks = facts->progress;
	bool accepts_late = facts->has_data && (facts->version->job->update.canary == 0 || facts->is_promoted) &&
	                    tasks->outdated == 0 && tasks->fresh > 0 && tasks->missing == 0;
	return facts->rollout == ROLLOUT_FAILED ? facts->is_tried_again || accepts_late
	                                        : is_active(facts) || facts->rollout == ROLLOUT_PAUSED;
}

bool verdict_is_late(const struct definition *version, const struct rollout_progress *progress,
                     struct verdict_deadline *deadline, msec now, struct buffer *reason)
{
	if (deadline->purpose != progress->purpose || progress->proven > deadline->proven)
		*deadline = (struct verdict_deadline){progress->purpose, progress->proven, now};
	deadline->since = progress->is_excused ? now : deadline->since;
	if (now - deadline->since < version->job->update.deadline)
		return false;
	buffer_format(reason, "no %stask of version %u %s within the deadline of %lld ms",
	              version->job->worker.enabled ? "" : "new ", version->version, progress->awaited,
	              (long long)version->job->update.deadline);
	return true;
}

static enum rollout_step find_step(const struct verdict_facts *facts, struct verdict_watch *watch, msec now,
                                   struct buffer *reason)
{
	const struct rollout_progress *tasks = facts->progress;
	uint32_t replaceable = tasks->tasks - tasks->stranded;
	uint32_t canaries = tasks->canaries < replaceable ? tasks->canaries : replaceable;
	bool is_enough = tasks->missing == 0 || (facts->kind != ROLLOUT_KIND_START && tasks->proven > 0);
	/* Other tasks are put back before a lost canary, while the pause still gives them the previous version. */
	if (facts->rollout == ROLLOUT_PAUSED)
		return tasks->fresh < canaries && !tasks->is_moving && !tasks->lacks_tasks ? NEXT_RESUME : NEXT_NOTHING;
	if ((tasks->canaries == 0 || tasks->tasks == 0) && is_enough && tasks->outdated == tasks->stranded &&
	    tasks->proven == tasks->fresh && !tasks->lacks_tasks)
		return NEXT_COMPLETE;
	if (!is_active(facts))
		return NEXT_NOTHING;
	if (tasks->canaries > 0 && tasks->proven > 0 && tasks->proven >= canaries && !tasks->lacks_tasks)
		return NEXT_PAUSE;
	buffer_append_slice(reason, tasks->failure);
	if (tasks->failure.size != 0)
		return NEXT_FAIL;
	if (!verdict_is_late(facts->version, tasks, &watch->deadline, now, reason))
		return NEXT_NOTHING;
	struct slice cause = facts->obstacle.size != 0 ? facts->obstacle : facts->check;
	buffer_append_string(reason, cause.size != 0 ? ": " : "");
	buffer_append_in_one_line(reason, cause);
	watch->cause = watch->cause == BECAUSE_UNHEALTHY && undoes(facts) ? BECAUSE_UPDATE_FAILED : watch->cause;
	return undoes(facts) ? NEXT_UNDO : NEXT_FAIL;
}

enum rollout_step verdict_judge(const struct verdict_facts *facts, struct verdict_watch *watch, msec now,
                                struct buffer *reason)
{
	watch->cause = find_cause(facts, watch, now);
	enum rollout_step step = facts->progress != NULL && verdict_is_open(facts)
	                                 ? find_step(facts, watch, now, reason)
	                                 : NEXT_NOTHING;
	if (step < NEXT_FAIL)
		explain(facts, watch, reason);
	if (step == NEXT_NOTHING && watch->cause == BECAUSE_UNHEALTHY && undoes(facts) && !facts->is_frozen)
		step = NEXT_UNDO;
	if (step == NEXT_UNDO)
		buffer_append_string(reason, "; the update is undone");
	if (step == NEXT_UNDO && facts->unhealthy != 0)
		buffer_append_string(reason, ". If the service needs longer to start, raise the start_period of its "
		                             "healthcheck, or set deploy.update_config.failure_action to pause");
	return step;
}

/* --- versions and tasks --- */

bool verdict_has_data(const struct job_settings *settings)
{
	const struct container_settings *container = &settings->isolation.container;
	bool writes = settings->isolation.writable_count > 0;
	for (uint32_t i = 0; i < settings->volume_count; i++)
		writes = writes || !settings->volumes[i].read_only;
	for (uint32_t i = 0; i < container->mount_count; i++)
		writes = writes || (!container->mounts[i].read_only && container->mounts[i].from != MOUNT_FROM_MEMORY);
	return writes;
}

bool verdict_is_recovering(const struct verdict_facts *facts, bool has_outdated)
{
	return facts->rollout == ROLLOUT_FAILED && !facts->falls_back && facts->is_complete && facts->runs &&
	       !has_outdated;
}

/* Compose gives a service without a health check a min_healthy of 0, so that a first start is not delayed. */
msec verdict_proof_time(const struct job_settings *settings, const struct job_update *policy, bool replaces)
{
	bool is_monitored = replaces && settings->project.size != 0 && settings->check.kind == JOB_CHECK_NONE;
	return is_monitored && policy->min_healthy == 0 && policy->deadline > JOB_MONITOR_MS ? JOB_MONITOR_MS
	                                                                                     : policy->min_healthy;
}

bool verdict_keeps_crashing(struct catalog_crash_history history)
{
	return (history.failures >= VERDICT_CRASHES || history.gave_up) && history.longest < VERDICT_STABLE_MS;
}

bool verdict_is_unstable(uint32_t failures, msec uptime)
{
	return failures > 0 && uptime < VERDICT_STABLE_MS;
}

bool verdict_crashes_repeat(const msec *times, size_t count, msec quiet, msec now)
{
	for (size_t i = 0; i < count; i++) {
		if (times[i] == 0 || (i == 0 ? now : times[i - 1]) - times[i] >= quiet)
			return false;
	}
	return true;
}

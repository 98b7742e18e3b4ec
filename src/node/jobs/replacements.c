/* Finds room for the replacement of one task, which updates.c has chosen. The replacement is a request in the scheduler's
 * queue, and normally starts beside the old task. This file decides when the old task is stopped first instead:
 *
 * - At once, if the two could not run together even without batch work, or if other tasks serve in the meantime.
 * - After BATCH_PATIENCE_MS and with a warning, if batch work keeps out a canary or the successor of the last healthy task.
 * - Never, if the replacement would not fit afterwards, or if batch work keeps a canary from the last old task. */
#include "node/jobs/replacements.h"

#include "node/jobs/placing_internal.h"

#include <assert.h>

#define BATCH_PATIENCE_MS 30000

static bool fits_afterwards(const struct node *node, const struct replacement_facts *facts)
{
	struct scheduler *scheduler = node->placing->scheduler;
	const struct job_settings *settings = facts->version->job;
	const struct allocation *old = facts->old;
	if (homes_hold(node, old))
		return scheduler_can_stay(scheduler, old->id, settings);
	if (facts->is_draining && !settings->group)
		return scheduler_can_move(scheduler, old->job->id, settings, 1);
	return scheduler_can_replace(scheduler, old->id, settings, settings->group ? old->job->count : 1);
}

static enum replacement_state ask(const struct node *node, const struct replacement_facts *facts)
{
	const struct allocation *old = facts->old;
	const struct scheduler_replacement asked = {
		.old = old->id,
		.settings = facts->version->job,
		.group_tasks = facts->version->job->group ? old->job->count : 0,
		.stops_first = !allocation_may_overlap(old) || allocation_stops_first(old) ||
	                       job_stops_first(facts->version->job) || facts->version->job->group ||
	                       allocation_partner(old) != NULL,
		.stays = job_kind(old->job) == JOB_SYSTEM || homes_hold(node, old),
		.may_preempt = facts->is_canary || facts->is_last_healthy || facts->adds_old_task,
	};
	return scheduler_replace(node->placing->scheduler, &asked);
}

enum replacement_step replacement_decide(struct node *node, const struct replacement_facts *facts,
                                         struct replacement_wait *wait)
{
	msec now = node->host->clock.now(node->context);
	uint64_t revision = facts->old->job->rollout.revision;
	assert(!facts->old->stopping && "a task that stops has its room reserved already");
	rooms_settle(node);
	enum replacement_state state = ask(node, facts);
	avoided_nodes_tell_service(node, facts->old->job);
	if (wait->old != facts->old->id || wait->revision != revision)
		*wait = (struct replacement_wait){facts->old->id, revision, .since = MSEC_NEVER};
	wait->version = facts->version;
	if (state == REPLACEMENT_QUEUED || state == REPLACEMENT_PREEMPTS) {
		wait->since = MSEC_NEVER;
		return state == REPLACEMENT_QUEUED ? REPLACE_SOON : REPLACE_IS_PATIENT;
	}
	bool is_careful = state == REPLACEMENT_KEPT_OUT && (facts->is_canary || facts->is_last_healthy);
	if (is_careful && now - (wait->since = msec_earlier(wait->since, now)) < BATCH_PATIENCE_MS)
		return REPLACE_IS_PATIENT;
	if (is_careful && facts->is_canary && facts->is_last_old)
		return REPLACE_AWAITS_BATCH;
	if (!facts->adds_old_task && fits_afterwards(node, facts))
		return is_careful ? REPLACE_WITH_WARNING : REPLACE_AFTER_STOP;
	return state == REPLACEMENT_NEVER_FITS ? REPLACE_LACKS_ROOM : REPLACE_AWAITS_BATCH;
}

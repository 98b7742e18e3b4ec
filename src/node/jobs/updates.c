#include "node/jobs/placing_internal.h"

/* A new version of a job takes the place of the old one task by task: the next one is ended when all others run, and are well, and when the
 * new version has a place for it. */

#define LOOK_AGAIN_MS 100 /* whether there is a place */

/* What waits of a system job may be for nodes that are gone. Tasks of a service that had no place before the update do not hold it up while
 * they have none: it may be the old version that has their room. When there are more of them, others have taken what has come free, and
 * nothing else is to be lost to them. */
static bool lacks_tasks(const struct placing *placing, const struct known_job *known, const struct job *job)
{
	if (job_kind(job) == JOB_SYSTEM)
		return scheduler_system_is_missed(placing->scheduler, job->id);
	/* What a group has more in the new version is placed with all of it, once the old one has ended. */
	if (job->definition->job->group)
		return job->waiting != NULL;
	uint32_t missing = job_missing(job);
	return missing > known->missing || missing > scheduler_without_room(placing->scheduler, job->id);
}

/* Where one has no place, others may have: each has its turn. */
static void replace(struct placing *placing, struct known_job *known, const struct job *job, const struct allocation *outdated, msec now)
{
	const struct job_settings *settings = job->definition->job;
	if (outdated != NULL &&
	    scheduler_can_replace(placing->scheduler, outdated->id, settings, settings->group ? job->count : 1)) {
		placing_note_stop(placing, outdated->id);
		ids_add(&placing->stopping, outdated->id);
		return;
	}
	known->passed = outdated != NULL ? outdated->id : 0;
	known->update_at = now + LOOK_AGAIN_MS;
}

static bool is_well(const struct allocation *allocation)
{
	return allocation->definition->job->check.kind == JOB_CHECK_NONE || (allocation->checked && allocation->healthy);
}

/* While one of the old version is not well, none that is goes: it may be all that serves. */
static const struct allocation *next_to_go(const struct job *job, uint64_t passed)
{
	const struct allocation *next[2] = {NULL, NULL}; /* not well, well */
	bool all_well = true;
	for (const struct allocation *allocation = job->allocations; allocation != NULL; allocation = allocation->by_task.next) {
		bool well = is_well(allocation);
		if (allocation->definition == job->definition)
			continue;
		all_well = all_well && well;
		if (next[well] == NULL && allocation->id > passed)
			next[well] = allocation;
	}
	return next[all_well];
}

static void update_job(struct placing *placing, struct known_job *known, const struct job *job, msec now)
{
	const struct allocation *allocation;
	bool busy = lacks_tasks(placing, known, job);
	bool any = false;
	for (allocation = job->allocations; allocation != NULL && !busy; allocation = allocation->by_task.next) {
		bool old = allocation->definition != job->definition;
		busy = !placing_stays(placing, allocation) || (!old && !is_well(allocation));
		any = any || old;
	}
	known->updating = busy || any;
	if (!busy && any)
		replace(placing, known, job, next_to_go(job, known->passed), now);
}

void updates_turn(struct node *node)
{
	struct placing *placing = node->placing;
	msec now = node->host->clock.now(node->context);
	placing->updates_at = MSEC_NEVER;
	if (!placing->updating)
		return;
	placing->updating = false;
	for (struct known_job *known = placing->jobs; known != NULL; known = known->hh.next) {
		const struct job *job = known->updating ? machine_job(node->machine, known->id) : NULL;
		if (job == NULL || job_kind(job) == JOB_BATCH)
			known->updating = false;
		else if (known->update_at <= now)
			update_job(placing, known, job, now);
		placing->updating = placing->updating || known->updating;
		if (known->updating && known->update_at > now)
			placing->updates_at = msec_earlier(placing->updates_at, known->update_at);
	}
}

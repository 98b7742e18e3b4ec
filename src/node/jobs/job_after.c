/* The leader's part in the setting `after`. A job is not placed until each job that it names has ended as it asks, and it
 * fails as soon as one has ended otherwise. The end of a job wakes those that wait for it, so nothing is polled.
 * With `serial`, a job also waits for the last unfinished job of its name before it, until there is none.
 *
 * A job that `retention` has deleted counts as having met the condition, because otherwise its end would have stopped the
 * job that waits. A request that names an unknown job is refused. A job of another namespace counts as unknown. */
#include "base/memory.h"
#include "catalog/tables/jobs/personal_jobs.h"
#include "catalog/tables/namespaces.h"
#include "node/jobs/placing_internal.h"

#include <inttypes.h>

/* The jobs that wait for one job. */
struct awaited {
	uint64_t job;
	struct ids waiting;
	UT_hash_handle hh;
};

struct job_after_state {
	struct awaited *awaited;
	struct ids doomed; /* These jobs are stopped in the next turn. */
};

static inline struct job_after_state *state_of(const struct placing *placing)
{
	return placing->states[PART_JOB_AFTER];
}

bool job_after_is_foreign(const struct node *node, const struct definition *waiting, uint64_t id)
{
	const struct job *job = machine_job(node->machine, id);
	char prefix[NAME_PREFIX_SIZE];
	if (job != NULL)
		return !names_share_namespace(job->definition->name, waiting->name);
	return catalog_prefix_of_id(node->catalog, ID_OF_JOB, id, prefix) == 1 &&
	       !slice_is(name_prefix(waiting->name), prefix);
}

enum after_verdict job_after_judge(const struct node *node, struct job_condition condition, struct buffer *why)
{
	static const char *const wanted[] = {
		[AFTER_SUCCESS] = "completed", [AFTER_FAILURE] = "failed", [AFTER_END] = "ended"};
	struct buffer state = BUFFER_EMPTY, error = BUFFER_EMPTY;
	enum after_verdict verdict = IS_ACTIVE;
	if (condition.outcome == AFTER_EACH)
		return IS_MET;
	if (machine_job(node->machine, condition.job) == NULL) {
		int found = catalog_job_state(node->catalog, condition.job, &state, &error);
		bool has_completed = slice_is(buffer_slice(&state), "completed");
		bool has_ended = has_completed || slice_is(buffer_slice(&state), "failed") ||
		                 slice_is(buffer_slice(&state), "stopped");
		if (found == 0 || (has_ended && (condition.outcome == AFTER_END ||
		                                 has_completed == (condition.outcome == AFTER_SUCCESS))))
			verdict = IS_MET;
		else
			verdict = has_ended ? IS_NEVER_MET
			                    : IS_UNKNOWN_YET; /* The row may not have been written yet. */
	}
	if (why != NULL && verdict == IS_NEVER_MET)
		buffer_format(why, "it was to start after job %" PRIu64 " had %s, but that job has %s%s", condition.job,
		              wanted[condition.outcome], slice_is(buffer_slice(&state), "stopped") ? "been " : "",
		              buffer_string(&state));
	else if (why != NULL && verdict != IS_MET)
		buffer_format(why, "it starts after job %" PRIu64 " has %s", condition.job, wanted[condition.outcome]);
	buffer_finish(&state);
	buffer_finish(&error);
	return verdict;
}

/* Returns the worst verdict, and explains the first condition that has it. */
static enum after_verdict judge_all(const struct node *node, const struct job *job, struct buffer *why)
{
	const struct job_settings *settings = job->definition->job;
	enum after_verdict worst = IS_MET;
	uint32_t worst_at = 0;
	for (uint32_t i = 0; i < settings->after_count && worst != IS_NEVER_MET; i++) {
		enum after_verdict verdict = job_after_is_foreign(node, job->definition, settings->after[i].job)
		                                     ? IS_MET
		                                     : job_after_judge(node, settings->after[i], NULL);
		worst_at = verdict > worst ? i : worst_at;
		worst = verdict > worst ? verdict : worst;
	}
	return worst != IS_MET && why != NULL ? job_after_judge(node, settings->after[worst_at], why) : worst;
}

/* Returns the job that a serial job waits for, or 0. If the catalog fails, that is the job itself. */
static uint64_t find_namesake(const struct node *node, const struct job *job)
{
	uint64_t id = 0;
	if (!job->definition->job->serial || job->started_ms != 0)
		return 0;
	return catalog_job_namesake(node->catalog, job->id, &id) == 0 ? id : job->id;
}

bool job_after_explain(const struct node *node, const struct job *job, struct buffer *why)
{
	if (judge_all(node, job, why) != IS_MET)
		return true;
	uint64_t namesake = find_namesake(node, job);
	if (namesake != 0)
		buffer_format(why, "it starts after job %" PRIu64 ", which has the same name, has ended", namesake);
	else if (job_delay_left(node, job) > 0)
		buffer_format(why, "its `delay` ends in %lld s", (long long)(job_delay_left(node, job) + 999) / 1000);
	return namesake != 0 || job_delay_left(node, job) > 0;
}

/* Makes `job` wait for the end of the job `id`. Returns false if that job has ended already. */
static bool watch(struct node *node, const struct job *job, uint64_t id)
{
	struct awaited *awaited;
	if (machine_job(node->machine, id) == NULL)
		return false;
	HASH_FIND(hh, state_of(node->placing)->awaited, &id, sizeof id, awaited);
	if (awaited == NULL) {
		awaited = mem_zero(sizeof *awaited);
		awaited->job = id;
		HASH_ADD(hh, state_of(node->placing)->awaited, job, sizeof awaited->job, awaited);
	}
	if (awaited->waiting.count == 0 || awaited->waiting.list[awaited->waiting.count - 1] != job->id)
		ids_add(&awaited->waiting, job->id);
	return true;
}

void job_after_watch(struct node *node, const struct job *job)
{
	for (uint32_t i = 0; i < job->definition->job->after_count; i++)
		watch(node, job, job->definition->job->after[i].job);
}

bool job_after_holds(struct node *node, const struct job *job)
{
	enum after_verdict verdict = judge_all(node, job, NULL);
	uint64_t namesake = verdict == IS_MET ? find_namesake(node, job) : 0;
	if (namesake != 0)
		verdict = namesake != job->id && watch(node, job, namesake) ? IS_ACTIVE : IS_UNKNOWN_YET;
	if (verdict == IS_UNKNOWN_YET)
		job_order_poll(node, job->id);
	if (verdict == IS_NEVER_MET)
		ids_add(&state_of(node->placing)->doomed, job->id);
	return verdict != IS_MET || job_delay_holds(node, job);
}

static void forget(struct placing *placing, struct awaited *awaited)
{
	HASH_DELETE(hh, state_of(placing)->awaited, awaited);
	ids_finish(&awaited->waiting);
	mem_free(awaited);
}

/* The poll reviews each job once, however many of its conditions are decided in one turn. */
void job_after_note_end(struct node *node, uint64_t ended)
{
	struct awaited *awaited;
	HASH_FIND(hh, state_of(node->placing)->awaited, &ended, sizeof ended, awaited);
	if (awaited == NULL)
		return;
	for (size_t i = 0; i < awaited->waiting.count; i++)
		job_order_poll(node, awaited->waiting.list[i]);
	job_order_wake(node->placing);
	forget(node->placing, awaited);
}

int job_after_check(const struct node *node, const struct definition *job, struct error *error)
{
	const struct job_settings *settings = job->job;
	struct buffer state = BUFFER_EMPTY, reason = BUFFER_EMPTY;
	int code = 0;
	for (uint32_t i = 0; i < settings->after_count && code == 0; i++) {
		uint64_t id = settings->after[i].job;
		if (job_after_is_foreign(node, job, id) || (machine_job(node->machine, id) == NULL &&
		                                            catalog_job_state(node->catalog, id, &state, &reason) == 0))
			code = error_set(error, ERR_NOT_FOUND,
			                 "there is no job %" PRIu64
			                 " to start after; it has expired, or has never existed, "
			                 "or the number is that of one task of an array",
			                 id);
	}
	buffer_finish(&state);
	buffer_finish(&reason);
	return code;
}

void job_after_turn(struct node *node)
{
	struct ids *doomed = &state_of(node->placing)->doomed;
	struct buffer why = BUFFER_EMPTY;
	for (size_t i = 0; i < doomed->count; i++) {
		const struct job *job = machine_job(node->machine, doomed->list[i]);
		buffer_clear(&why);
		if (job != NULL && job->state != JOB_STOPPING && judge_all(node, job, &why) == IS_NEVER_MET)
			node_propose(node, &ENTRY_STOP_JOB(.job = job->id, .reason = to_bytes(buffer_slice(&why))),
			             true);
	}
	doomed->count = 0;
	buffer_finish(&why);
}

msec job_after_deadline(const struct node *node)
{
	return state_of(node->placing)->doomed.count > 0 ? 0 : MSEC_NEVER;
}

void *job_after_create(void)
{
	return mem_zero(sizeof(struct job_after_state));
}

void job_after_clear(struct placing *placing)
{
	struct awaited *awaited, *next;
	HASH_ITER (hh, state_of(placing)->awaited, awaited, next)
		forget(placing, awaited);
	ids_finish(&state_of(placing)->doomed);
}

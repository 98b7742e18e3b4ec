/* See sim_room.h. These wrappers inject the bugs that the load of room must find. */
#include "node/jobs/placing_internal.h"
#include "sim/sim_bugs.h"

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */
__typeof__(job_room_derive) __real_job_room_derive, __wrap_job_room_derive;
__typeof__(job_lone_canary) __real_job_lone_canary, __wrap_job_lone_canary;
__typeof__(replacement_decide) __real_replacement_decide, __wrap_replacement_decide;
__typeof__(scheduler_replace) __real_scheduler_replace, __wrap_scheduler_replace;

/* A leader forgets, for its whole term, the claims that it finds in its first second. */
static bool is_forgotten(const struct node *node, const struct job *job, const struct scheduler_claim *claim)
{
	static struct table forgotten;
	uint64_t key = table_mix(job->id << 40 | (uint64_t)claim->task << 20 | claim->attempt) + raft_term(node->raft);
	if (node->host->clock.now(node->context) - node->placing->leading_since < 1000)
		table_put(&forgotten, key, 1);
	return table_get(&forgotten, key, 0) != 0;
}

void __wrap_job_room_derive(const struct node *node, const struct job *job, const struct room_decisions *decisions,
                            struct table *crashes, struct job_claims *claims)
{
	size_t kept = 0;
	__real_job_room_derive(node, job, decisions, crashes, claims);
	for (size_t i = 0; i < claims->count; i++) {
		bool is_lost = sim_planted == PLANT_BACKOFF_UNRESERVED ||
		               (sim_planted == PLANT_RESERVATION_FORGOTTEN && is_forgotten(node, job, &claims->all[i]));
		if (!is_lost || claims->all[i].stopping != 0)
			claims->all[kept++] = claims->all[i];
	}
	claims->count = sim_planted == PLANT_GROUP_KEEPS_ONE && job->definition->job->group && kept > 1 ? 1 : kept;
}

const struct allocation *__wrap_job_lone_canary(const struct node *node, const struct job *job,
                                                const struct table *stops)
{
	return sim_planted == PLANT_CANARY_LEFT_ALONE ? NULL : __real_job_lone_canary(node, job, stops);
}

enum replacement_step __wrap_replacement_decide(struct node *node, const struct replacement_facts *facts,
                                                struct replacement_wait *wait)
{
	struct replacement_facts told = *facts;
	told.is_last_healthy = told.is_last_healthy && sim_planted != PLANT_LAST_TASK_STOPPED;
	return __real_replacement_decide(node, &told, wait);
}

enum replacement_state __wrap_scheduler_replace(struct scheduler *scheduler, const struct scheduler_replacement *asked)
{
	static struct job_settings without_memory;
	struct scheduler_replacement told = *asked;
	if (sim_planted == PLANT_PAIR_SHARES_MEMORY) {
		without_memory = *asked->settings;
		without_memory.memory = 0;
		told.settings = &without_memory;
	}
	return __real_scheduler_replace(scheduler, &told);
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */

/* Tells the scheduler what decides a job's turn besides its settings: the instance whose step it runs, and whether a hold
 * for a large request may restrain it (coordinator/scheduler/scheduler_hold.c). */
#include "node/jobs/placing_internal.h"

#include "base/memory.h"
#include "coordinator/limit_value.h"
#include "workflow/jobs/own_jobs.h"

struct job_roles_state {
	struct table needed; /* hashes of the names in any job's `needs` */
	bool knows_needed;
};

static inline struct job_roles_state *state_of(const struct placing *placing)
{
	return placing->states[PART_JOB_ROLES];
}

static void note_needs(void *needed, const struct definition *definition)
{
	for (uint32_t i = 0; definition->kind == DEFINITION_JOB && i < definition->job->need_count; i++)
		table_put(needed, limit_hash(0, definition->job->needs[i]) >> 1, 1);
}

static bool yields(struct node *node, const struct job *job)
{
	struct placing *placing = node->placing;
	if (job_is_step(job))
		return true;
	if (job_kind(job) != JOB_BATCH || job_name_is_own(job->definition->name))
		return false;
	if (!state_of(placing)->knows_needed) {
		registry_each_newest(machine_registry(node->machine), note_needs, &state_of(placing)->needed);
		state_of(placing)->knows_needed = true;
	}
	return table_get(&state_of(placing)->needed, limit_hash(0, job->definition->name) >> 1, 0) == 0;
}

static int32_t instance_priority(const struct node *node, uint64_t instance)
{
	struct catalog_instance row;
	const struct running *running = machine_find(node->machine, instance);
	if (running != NULL)
		return running->priority;
	return catalog_instance_read(node->catalog, instance, &row) == 0 ? row.priority : 0;
}

void job_role_tell(struct node *node, const struct job *job)
{
	struct scheduler_role role = {.owner = job_is_build(job) ? job->parent : 0, .yields = yields(node, job)};
	if (job->call.of.ref != 0) {
		role.instance = job->call.of.instance;
		role.priority = instance_priority(node, role.instance);
	}
	scheduler_job_role(node->placing->scheduler, job->id, role);
}

void job_roles_clear(struct placing *placing)
{
	table_finish(&state_of(placing)->needed);
}

void placing_registered(struct node *node)
{
	struct placing *placing = node->placing;
	size_t before = state_of(placing)->needed.count;
	if (!placing->leading || !state_of(placing)->knows_needed)
		return;
	registry_each_newest(machine_registry(node->machine), note_needs, &state_of(placing)->needed);
	for (const struct known_job *known = placing->jobs; known != NULL && state_of(placing)->needed.count != before;
	     known = known->hh.next) {
		const struct job *job = machine_job(node->machine, known->id);
		if (job != NULL && !(job->definition->job->group && job->live > 0))
			job_role_tell(node, job);
	}
}

void *job_roles_create(void)
{
	return mem_zero(sizeof(struct job_roles_state));
}

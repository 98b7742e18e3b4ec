/* Tells the scheduler what decides a job's turn besides its settings: the instance whose step it runs, and whether a hold
 * for a large request may restrain it (coordinator/scheduler/scheduler_hold.c). */
#include "node/jobs/placing_internal.h"

#include "base/memory.h"
#include "coordinator/limit_value.h"
#include "workflow/jobs/own_jobs.h"

struct job_roles_state {
	/* The keys are hashes of the names in any job's `needs`. A value is 1 plus the highest priority of the lasting work
	 * that needs that job, directly or through other jobs. */
	struct table needed;
	bool knows_needed;
	uint64_t changes; /* This counts the changes of `needed`. */
};

static inline struct job_roles_state *state_of(const struct placing *placing)
{
	return placing->states[PART_JOB_ROLES];
}

static uint64_t key_of(struct slice name)
{
	return limit_hash(0, name) >> 1;
}

static void note_needs(void *context, const struct definition *definition)
{
	struct job_roles_state *state = context;
	const struct job_settings *settings = definition->kind == DEFINITION_JOB ? definition->job : NULL;
	if (settings == NULL || settings->need_count == 0)
		return;
	bool lasts = settings->type != JOB_BATCH && settings->type != JOB_PERIODIC;
	uint32_t value = lasts ? 1 + settings->priority : table_get(&state->needed, key_of(definition->name), 1);
	for (uint32_t i = 0; i < settings->need_count; i++) {
		if (table_get(&state->needed, key_of(settings->needs[i]), 0) >= value)
			continue;
		table_put(&state->needed, key_of(settings->needs[i]), value);
		state->changes++;
	}
}

/* Returns whether anything has changed. */
static bool read_needs(const struct node *node)
{
	struct job_roles_state *state = state_of(node->placing);
	uint64_t first = state->changes, before;
	do {
		before = state->changes;
		registry_each_newest(machine_registry(node->machine), note_needs, state);
	} while (state->changes != before);
	state->knows_needed = true;
	return state->changes != first;
}

static void set_restraints(const struct node *node, const struct job *job, struct scheduler_role *role)
{
	role->yields = job_is_step(job);
	if (role->yields || job_kind(job) != JOB_BATCH || job_name_is_own(job->definition->name))
		return;
	if (!state_of(node->placing)->knows_needed)
		read_needs(node);
	uint32_t needed = table_get(&state_of(node->placing)->needed, key_of(job->definition->name), 0);
	role->yields = needed == 0;
	role->needed_at = needed > 0 ? needed - 1 : 0;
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
	struct scheduler_role role = {.owner = job_is_build(job) ? job->parent : 0};
	set_restraints(node, job, &role);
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
	if (!placing->leading || !state_of(placing)->knows_needed || !read_needs(node))
		return;
	for (const struct known_job *known = placing->jobs; known != NULL; known = known->hh.next) {
		const struct job *job = machine_job(node->machine, known->id);
		if (job != NULL && !(job->definition->job->group && job->live > 0))
			job_role_tell(node, job);
	}
}

void *job_roles_create(void)
{
	return mem_zero(sizeof(struct job_roles_state));
}

/* See placing_parts.h. */
#include "node/jobs/placing_internal.h"

#include "base/memory.h"

static const struct part {
	void *(*create)(void);
	void (*clear)(struct placing *placing); /* Frees what the state points to. */
	void (*turn)(struct node *node);
	msec (*deadline)(const struct node *node); /* When it needs a turn, if nothing else happens. */
	bool pauses;                               /* It gets no turn while the cluster is paused. */
} parts[PARTS] = {
	[PART_FENCES] = {fences_create, NULL, fences_turn, fences_deadline, false},
	[PART_LOSSES] = {losses_create, NULL, losses_turn, losses_deadline, false},
	[PART_TRAFFIC] = {traffic_create, traffic_clear, traffic_turn, traffic_deadline, false},
	[PART_JOB_ORDER] = {job_order_create, job_order_clear, job_order_turn, job_order_deadline, false},
	[PART_LATER_STARTS] = {later_starts_create, later_starts_clear, later_starts_turn, later_starts_deadline, true},
	[PART_JOB_AFTER] = {job_after_create, job_after_clear, job_after_turn, job_after_deadline, false},
	[PART_TEMPLATES] = {templates_create, templates_clear, templates_turn, templates_deadline, false},
	[PART_VOLUME_STAMPS] = {volume_stamps_create, NULL, volume_stamps_turn, volume_stamps_deadline, false},
	[PART_VOLUME_CLAIMS] = {volume_claims_create, volume_claims_clear, volume_claims_turn, volume_claims_deadline,
                                false},
	[PART_HOST_PATHS] = {host_paths_create, host_paths_clear, host_paths_turn, host_paths_deadline, false},
	[PART_PERIODIC] = {periodic_create, periodic_clear, periodic_turn, periodic_deadline, true},
	[PART_GROUPS] = {groups_create, groups_clear, groups_turn, groups_deadline, true},
	[PART_DRAINS] = {drains_create, NULL, drains_turn, drains_deadline, true},
	[PART_WORKER_JOBS] = {NULL, worker_jobs_clear, worker_jobs_turn, worker_jobs_deadline, true},
	[PART_AVOIDED_NODES] = {avoided_nodes_create, NULL, avoided_nodes_turn, avoided_nodes_deadline, true},
	[PART_OWNER_FAULTS] = {owner_faults_create, owner_faults_clear, owner_faults_turn, owner_faults_deadline,
                               false},
	[PART_ROOMS] = {rooms_create, rooms_clear, rooms_settle, NULL, false},
	[PART_DECISIONS] = {decisions_create, NULL, decisions_turn, decisions_deadline, true},
	[PART_UPDATES] = {updates_create, NULL, updates_turn, updates_deadline, true},
	[PART_VERDICTS] = {verdicts_create, verdicts_clear, verdicts_turn, verdicts_deadline, false},
	[PART_NETWORKS] = {NULL, NULL, networks_turn, networks_deadline, false},
	[PART_HOMES] = {homes_create, homes_clear, NULL, NULL, false},
	[PART_JOB_ROLES] = {job_roles_create, job_roles_clear, NULL, NULL, false},
};

void parts_create(struct placing *placing)
{
	for (size_t i = 0; i < PARTS; i++)
		placing->states[i] = parts[i].create != NULL ? parts[i].create() : NULL;
}

void parts_destroy(struct placing *placing)
{
	for (size_t i = 0; i < PARTS; i++) {
		if (parts[i].clear != NULL)
			parts[i].clear(placing);
		mem_free(placing->states[i]);
	}
}

static inline bool runs(const struct part *part, bool paused)
{
	return part->turn != NULL && !(part->pauses && paused);
}

void parts_turn(struct node *node)
{
	bool paused = machine_settings(node->machine)->paused;
	for (const struct part *part = parts; part < parts + PARTS; part++) {
		if (runs(part, paused))
			part->turn(node);
	}
}

msec parts_deadline(const struct node *node)
{
	bool paused = machine_settings(node->machine)->paused;
	msec due = MSEC_NEVER;
	for (const struct part *part = parts; part < parts + PARTS; part++) {
		if (runs(part, paused) && part->deadline != NULL)
			due = msec_earlier(due, part->deadline(node));
	}
	return due;
}

/* The parts of the leader's job controller. Each part keeps private state for one term, and gets a turn in the order of
 * this enum. The table in placing_parts.c is the only caller of their turns. */
#ifndef CLUSTERD_NODE_JOBS_PLACING_PARTS_H
#define CLUSTERD_NODE_JOBS_PLACING_PARTS_H

#include "node/jobs/jobs.h"

enum placing_part {
	PART_FENCES,
	PART_LOSSES,
	PART_TRAFFIC,
	PART_JOB_ORDER,
	PART_LATER_STARTS,
	PART_JOB_AFTER,
	PART_TEMPLATES,
	PART_VOLUME_STAMPS,
	PART_VOLUME_CLAIMS,
	PART_HOST_PATHS,
	PART_PERIODIC,
	PART_GROUPS,
	PART_DRAINS,
	PART_WORKER_JOBS,
	PART_AVOIDED_NODES,
	PART_OWNER_FAULTS,
	PART_ROOMS,
	PART_DECISIONS,
	PART_UPDATES, /* It follows the decisions, so a task that still waits has no room. */
	PART_VERDICTS,
	PART_NETWORKS,
	PART_HOMES,
	PART_JOB_ROLES,
	PARTS
};

void parts_create(struct placing *placing);
void parts_destroy(struct placing *placing);
void parts_turn(struct node *node);
msec parts_deadline(const struct node *node);

void *fences_create(void);
void fences_turn(struct node *node);
msec fences_deadline(const struct node *node);

void *losses_create(void);
void losses_turn(struct node *node);
msec losses_deadline(const struct node *node);

void *traffic_create(void);
void traffic_clear(struct placing *placing);
void traffic_turn(struct node *node);
msec traffic_deadline(const struct node *node);

void *job_order_create(void);
void job_order_clear(struct placing *placing);
void job_order_turn(struct node *node);
msec job_order_deadline(const struct node *node);

void *job_after_create(void);
void job_after_clear(struct placing *placing);
void job_after_turn(struct node *node);
msec job_after_deadline(const struct node *node);

void *later_starts_create(void);
void later_starts_clear(struct placing *placing);
void later_starts_turn(struct node *node);
msec later_starts_deadline(const struct node *node);

void *templates_create(void);
void templates_clear(struct placing *placing);
void templates_turn(struct node *node);
msec templates_deadline(const struct node *node);

void *volume_stamps_create(void);
void volume_stamps_turn(struct node *node);
msec volume_stamps_deadline(const struct node *node);

void *volume_claims_create(void);
void volume_claims_clear(struct placing *placing);
void volume_claims_turn(struct node *node);
msec volume_claims_deadline(const struct node *node);

void *host_paths_create(void);
void host_paths_clear(struct placing *placing);
void host_paths_turn(struct node *node);
msec host_paths_deadline(const struct node *node);

void *periodic_create(void);
void periodic_clear(struct placing *placing);
void periodic_turn(struct node *node);
msec periodic_deadline(const struct node *node);

void *groups_create(void);
void groups_clear(struct placing *placing);
void groups_turn(struct node *node);
msec groups_deadline(const struct node *node);

void *drains_create(void);
void drains_turn(struct node *node);
msec drains_deadline(const struct node *node);

void *avoided_nodes_create(void);
void avoided_nodes_turn(struct node *node);
msec avoided_nodes_deadline(const struct node *node);

void *owner_faults_create(void);
void owner_faults_clear(struct placing *placing);
void owner_faults_turn(struct node *node);
msec owner_faults_deadline(const struct node *node);

void *rooms_create(void);
void rooms_clear(struct placing *placing);

void *decisions_create(void);
void decisions_turn(struct node *node);
msec decisions_deadline(const struct node *node);

void *updates_create(void);
void updates_turn(struct node *node);
msec updates_deadline(const struct node *node);

void *verdicts_create(void);
void verdicts_clear(struct placing *placing);
void verdicts_turn(struct node *node);
msec verdicts_deadline(const struct node *node);

void *homes_create(void);
void homes_clear(struct placing *placing);

void *job_roles_create(void);
void job_roles_clear(struct placing *placing);

#endif

/* Changes the partitions and the quotas, and applies them to what a person asks for (records/policy.h).
 *
 * A job stores its partition and its defaults among its settings, so a later change of the policy does not affect it. The
 * functions return an ERR_ only if the catalog fails. They fill in `refusal`, which starts as {0}, if the policy refuses. */
#ifndef CLUSTERD_COORDINATOR_STATE_JOBS_POLICY_H
#define CLUSTERD_COORDINATOR_STATE_JOBS_POLICY_H

#include "catalog/tables/jobs/policy.h"
#include "coordinator/state/machine.h"
#include "workflow/jobs/job.h"

int apply_set_partition(struct machine *machine, const Log__SetPartition *change, struct answer *ret_answer);
int apply_set_quota(struct machine *machine, const Log__SetQuota *change, struct answer *ret_answer);

/* What each task of a job asks for. Memory and time are 0 if they are not given. */
struct demand {
	struct slice owner, partition;
	const struct job_settings *settings; /* Only the CPUs, the GPUs and the number of tasks are read. */
	uint64_t memory;
	msec timeout;
	const struct job_settings *before; /* If an existing job is changed, these are its present settings. */
	bool exceeds_ceilings;             /* An administrator makes that change. */
};

/* Chooses the partition, fills in its defaults, and checks its ceilings and the owner's quota. `ret_partition` gets an
 * empty name if the job needs none, or stays in the one that it has. */
int policy_apply(struct catalog *catalog, struct demand *demand, struct partition *ret_partition,
                 struct error *refusal);
/* Does the same for a personal job, and appends its resulting settings. `change` gives only `before` and `exceeds_ceilings`. */
int policy_settle_job(const struct machine *machine, const struct personal_job *job, struct demand change,
                      struct buffer *out, struct error *refusal);

/* Does the same for the job that was derived for an attempt of a person's step. */
int policy_settle_step(struct catalog *catalog, const struct job_settings *job, struct step_policy *ret_policy);

/* Checks the job against the quota of its namespace. `before` has the settings with which it runs, or is NULL. */
int policy_check_job(const struct machine *machine, const struct definition *definition,
                     const struct job_settings *before, struct error *refusal);

#endif

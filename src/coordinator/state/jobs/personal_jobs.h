/* Personal jobs in the state machine. Such a job is a batch job whose definition is in no registry, so it replaces none,
 * and nothing of it stays when it expires. The active jobs of one owner with equal settings share their definition. */
#ifndef CLUSTERD_COORDINATOR_STATE_JOBS_PERSONAL_JOBS_H
#define CLUSTERD_COORDINATOR_STATE_JOBS_PERSONAL_JOBS_H

#include "coordinator/state/jobs/jobs.h"
#include "records/personal_job.h"

/* Begins the job, or fills in `refusal` and leaves `*ret_job` NULL. Fails only if the catalog does. */
int personal_job_create(struct machine *machine, const struct personal_job *personal, struct job **ret_job,
                        struct error *refusal);
int apply_personal_job(struct machine *machine, const Log__Entry *command, struct answer *ret_answer);

/* Describes an active job with the settings that JOB_ACTION_UPDATE would give it, or fills in `refusal`. `text` holds them. */
int personal_job_plan_update(const struct machine *machine, const struct job *job, const Log__JobControl *control,
                             struct buffer *text, struct personal_job *ret_personal, struct error *refusal);
int personal_job_update(struct machine *machine, const Log__JobControl *control, struct answer *ret_answer);

/* Finds the definition of a stored job, and counts the job as its user. Returns ERR_CORRUPT if there is none. */
int personal_definition_load(struct machine *machine, struct slice owner, struct slice name, uint32_t version,
                             const struct definition **ret_definition);
void personal_definition_release(struct machine *machine, const struct definition *definition);
/* Frees the definitions that no job uses. The node borrows them until it has seen the effects, so call this afterwards. */
void personal_definitions_sweep(struct machine *machine);

#endif

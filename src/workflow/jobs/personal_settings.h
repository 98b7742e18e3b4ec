/* Compiles the settings of a personal job into a definition that no registry has. A setting is refused unless its row in
 * job_table.h has the flag FOR_PEOPLE. The job's command is private, so the definition has only a placeholder.
 *
 * Only a personal job has the settings `partition` and `partition_on`. The owner may give the first, and the leader then writes
 * both (state/jobs/policy.h). The second is the tag of the partition at that time. */
#ifndef CLUSTERD_WORKFLOW_JOBS_PERSONAL_SETTINGS_H
#define CLUSTERD_WORKFLOW_JOBS_PERSONAL_SETTINGS_H

#include "base/duration.h"
#include "records/personal_job.h"
#include "records/policy.h"
#include "workflow/jobs/job.h"
#include "workflow/registry/registry.h"

#define NO_TIME_LIMIT DURATION_MAX_MS /* A personal job asks for no time limit with this `timeout`. */

/* It must not be moved once it has been compiled. */
struct personal_definition {
	struct definition definition; /* The caller may set its version. */
	struct registration registration;
	char name[sizeof PERSONAL_NAME_PREFIX + PERSONAL_OWNER_MAX];
	char partition[PARTITION_NAME_MAX + 1], partition_tag[PARTITION_TAG_MAX + 1];
	bool is_unlimited; /* The job has asked for no time limit, so it does not get a default one. */
};

/* Reads the job's owner, settings and `is_confined`. `version` is that of the state machine. Returns ERR_INVALID or
 * ERR_DENIED with an explanation, and there is then nothing to finish. */
int personal_definition_compile(uint64_t version, const struct personal_job *job,
                                struct personal_definition *ret_compiled, struct error *error);
/* Makes the job require the tag of a partition, which must last as long as the job's settings. */
void job_enter_partition(struct job_settings *settings, const char *name, const char *tag, struct arena *arena);
void personal_definition_finish(struct personal_definition *compiled);

/* Gives what the tasks that start together need of a quota, if each has this much memory. */
struct quota job_needs_at_once(const struct job_settings *settings, uint64_t memory);

#endif

/* Compiles the settings of a personal job into a definition that no registry has. A setting is refused unless its row in
 * job_table.h has the flag FOR_PEOPLE. The job's command is private, so the definition has only a placeholder. */
#ifndef CLUSTERD_WORKFLOW_JOBS_PERSONAL_SETTINGS_H
#define CLUSTERD_WORKFLOW_JOBS_PERSONAL_SETTINGS_H

#include "records/personal_job.h"
#include "workflow/jobs/job.h"
#include "workflow/registry/registry.h"

/* It must not be moved once it has been compiled. */
struct personal_definition {
	struct definition definition; /* The caller may set its version. */
	struct registration registration;
	char name[sizeof PERSONAL_NAME_PREFIX + PERSONAL_OWNER_MAX];
};

/* Reads the job's owner, settings and `is_confined`. `version` is that of the state machine. Returns ERR_INVALID or
 * ERR_DENIED with an explanation, and there is then nothing to finish. */
int personal_definition_compile(uint64_t version, const struct personal_job *job,
                                struct personal_definition *ret_compiled, struct error *error);
void personal_definition_finish(struct personal_definition *compiled);

#endif

/* What registering a definition stores besides its source. */
#ifndef CLUSTERD_COORDINATOR_STATE_SERVICE_SETTINGS_H
#define CLUSTERD_COORDINATOR_STATE_SERVICE_SETTINGS_H

#include "workflow/registry/registry.h"

struct catalog;

/* Writes the rows of job_setting. Only jobs with settings of release 0.3 have any. */
int service_settings_store(struct catalog *catalog, const struct definition *definition, uint64_t machine_version);
/* Whether the default timeout of this `job =` step is left out, because its job has one. That is so only if it was
 * registered since FEATURE_STEP_RESOURCES. Returns 1, 0 or the catalog's code. */
int process_leaves_timeout_to_job(struct catalog *catalog, const struct definition *process);
/* references.c: these write the rows of definition_reference that this version of the state machine has. */
int references_store(struct catalog *catalog, const struct definition *definition, uint64_t version);
int references_store_all(struct catalog *catalog, const struct registry *registry, uint64_t version);
/* Whether an attachment is a template, whose text is needed to compile the unit again. */
bool registration_has_template(const struct registration *registration, struct slice path, struct slice hash);

#endif

/* Projects: definitions that are changed together. Those of Compose are the jobs with the same `project` setting
 * (compose.c), and applied ones own the names of some .flow files (apply.c).
 *
 * A command (commands.c) records what is wanted, in one log entry: definitions, secrets, a revision, and a step for each
 * service that it concerns. The leader (node/projects) decides when it is a step's turn, and the step then starts,
 * updates or stops an ordinary job (steps.c). So a job keeps its old version, and restarts its tasks with that, until
 * the services that it needs are ready in their new ones. A step runs once, so a project at rest undoes nothing.
 *
 * Each command first adopts what has been done to the jobs outside the project, such as by `job run`.
 * Projects are not kept in memory: whoever needs one reads it from the catalog. */
#ifndef CLUSTERD_COORDINATOR_STATE_PROJECTS_H
#define CLUSTERD_COORDINATOR_STATE_PROJECTS_H

#include "catalog/tables/jobs/projects.h"
#include "coordinator/state/jobs/jobs.h"

#define PROJECT_SERVICES_MAX 200U /* in one command of Compose */
#define PROJECT_DEFINITIONS_MAX 1000U
#define PROJECT_MESSAGE_SIZE_MAX 1000U
/* The `services` of a revert are the batch jobs that it skips. This word among them says that the leader has chosen
 * `revert_to`, so the response names the skipped revisions. */
#define PROJECT_LAST_GOOD "(last good)"

bool command_is_apply(const Log__Entry *command);
/* definitions.c: its sources as the table `unit` has them, without the texts of templates. */
void command_print_sources(const Log__Entry *command, struct buffer *files, struct buffer *attachments);
/* Refuses more definitions than the project of this command may have. */
int project_check_size(const Log__Entry *command, const struct registration *trial, struct error *error);
/* The response to a dry run of `up` or `apply`, whose files were compiled into `trial`. It changes nothing. If `out` is
 * NULL, it only finds the refusals of the guard (guard.h). */
struct guard;
int project_plan(struct machine *machine, const Log__Entry *command, const struct registration *trial,
                 struct guard *guard, struct buffer *diagnostics, struct buffer *out, struct error *error);

int apply_project(struct machine *machine, const Log__Entry *command, struct answer *ret_answer);
/* The job has been run or stopped by another command, which a step that still waits must not undo. */
int project_cancel_step(struct machine *machine, const struct definition *definition);
/* resume.c: these ignore the jobs outside applied projects. */
int project_job_completed(struct machine *machine, const struct job *job);
int project_job_reverted(struct machine *machine, const struct job *job);
/* Call it before the job is stopped or reverted, which does not change how far the newest revision has come. */
int project_keep_result(struct machine *machine, uint64_t job);
/* outcomes.c. The first two say that the rollout of an applied project may have ended. */
void project_note_progress(struct machine *machine, struct slice project);
void project_note_job_progress(struct machine *machine, const struct job *job);
int projects_store_outcomes(struct machine *machine);
/* For `job run`, which does not enforce PROJECT_SERVICES_MAX, because release 0.5 did not. */
void projects_warn_of_size(const struct registration *registration, struct buffer *warnings);

struct project_service *project_service_of(const struct project *project, struct slice job_name); /* or NULL */
/* The version that the service's step is about. NULL: there is none. */
const struct definition *project_step_definition(const struct machine *machine, const struct project_service *service);
/* Whether it is the job of a one-off task, which belongs to a project without being one of its services. */
bool project_is_one_off(const struct definition *definition);
/* The version that the job's tasks may restart with, whatever the state of the jobs that it needs. NULL: none. */
const struct definition *job_serving_definition(const struct job *job);
bool job_update_has_failed(const struct job *job);

/* The last revision that has only good versions, and differs from the present one; 0: there is none.
 * Appends a warning for each one that it skips, unless `skipped` is NULL. */
int project_way_back(const struct machine *machine, struct project *project, uint64_t *ret_revision,
                     struct buffer *skipped);

/* Whether the service is a batch job with a task under way. An update waits for that, and never interrupts it. */
bool project_batch_is_busy(const struct machine *machine, const struct project_service *service);

/* Whether it is a batch job that counts as completed in the newest revision, without having run. */
static inline bool project_skips(const struct project *project, const struct project_service *service)
{
	return service->target != 0 &&
	       (project->is_applied ? service->step == STEP_KEEP : slice_is(service->reason, PROJECT_SKIPPED));
}

static inline bool project_step_stops(const struct project_service *service)
{
	return service->step == STEP_STOP || service->step == STEP_REMOVE;
}

static inline bool project_step_updates(const struct project_service *service)
{
	return service->step == STEP_UP || service->step == STEP_RECREATE;
}

#endif

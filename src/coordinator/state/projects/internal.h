/* What the files of this directory share. Functions that return an int fail only if the catalog does. */
#ifndef CLUSTERD_COORDINATOR_STATE_PROJECTS_INTERNAL_H
#define CLUSTERD_COORDINATOR_STATE_PROJECTS_INTERNAL_H

#include "coordinator/state/jobs/internal.h"
#include "coordinator/state/projects/changes.h"
#include "coordinator/state/projects/projects.h"

#define EACH_SERVICE(service, project)                                                                  \
	for (struct project_service *service = (project)->services, *end_ = service + (project)->count; \
	     service < end_; service++)

/* The `reason` of a waiting update which also stands for a later `restart`. */
#define RESTART_IF_BLOCKED "it is restarted even if its update is blocked"

/* A command while it is being decided. */
struct plan {
	struct machine *machine;
	const Log__Entry *command;
	const Log__ProjectChange *change;
	struct project *project;
	const struct registration *trial; /* not NULL: this is a dry run, with these definitions */
	uint64_t entry;                   /* marks the services to which it has given a step */
	struct error refusal;
	bool secrets_change;
	uint64_t reverted_to;
	struct changes changes;
	bool is_strict;
	bool ends_strictness;
	struct guard *guard; /* Only the leader's own dry run has one. */
	struct buffer *guard_warnings;
	struct buffer *volume_warnings;
	size_t abandoned;        /* how many of the volumes that `apply` may leave behind it does */
	struct buffer summary;   /* of the definitions that `apply` has changed */
	struct json_writer json; /* the response, within its array `services` */
};

/* compose.c */
int plan_up(struct plan *plan, struct buffer *diagnostics);
int plan_revert(struct plan *plan, struct slice adopted, struct buffer *diagnostics);
int plan_control(struct plan *plan);
/* Whether a repeated field of a Log__ProjectChange has the name. */
#define CHANGE_NAMES(change, field, name) project_names_have((change)->field, (change)->n_##field, name)
bool project_names_have(const ProtobufCBinaryData *names, size_t count, struct slice name);
bool plan_is_for_run(const struct plan *plan);
bool plan_has_step(const struct plan *plan, const struct project_service *service);
bool plan_service(struct plan *plan, struct project_service *service, const struct definition *definition);
void plan_batch(struct plan *plan, struct project_service *service, const struct definition *definition, bool runs);
void plan_stop(struct plan *plan, struct project_service *service, enum project_step step);

/* apply.c */
int plan_apply(struct plan *plan, struct buffer *diagnostics);
int plan_save_apply(struct plan *plan);

/* guard.c. The first needs the project as the command leaves it, and the second ends the guard's work. */
void guard_note_project(struct plan *plan);
void guard_conclude(struct guard *guard, struct changes *changes, struct buffer *diagnostics);
void guard_judge(struct guard *guard, const struct planned *job, const struct job_volume *volume);

/* skips.c */
size_t plan_skip_count(const struct plan *plan); /* Their names are the `services` of the change. */
/* Gives the service its step and returns true, if the command skips it. If the command leaves the project unchanged, a job
 * that was skipped stays so. */
bool plan_skip(struct plan *plan, struct project_service *service, const struct definition *definition,
               bool is_unchanged, struct buffer *warnings);
/* Refuses the names that plan_skip has not used. */
void plan_check_skips(struct plan *plan);

/* revisions.c */
/* Finds the service of this job, or adds it, which moves the others. */
struct project_service *project_service_add(struct project *project, const struct definition *definition);
/* Brings the services up to date with their jobs, in memory. */
int project_adopt(struct machine *machine, struct project *project);
/* Whether every service of the newest revision has run in its version, or has ended. Returns 1, 0 or an error.
 * `ret_crashing` is a JSON array of the jobs that were left out because they keep crashing. */
int project_is_rolled_out(const struct machine *machine, struct project *project, struct slice *ret_crashing);
/* The services with their `target`, as a revision stores them; in the project's arena. */
struct slice project_print_targets(struct project *project);
/* Marks the versions of such a text that a revert has just replaced. */
int project_note_reverted(struct machine *machine, struct project *project, struct slice before);
/* Sets `target` of all services from such a text. */
void project_set_targets(struct project *project, struct slice services);

/* steps.c */
/* Stores `awaited` of the change for the services to which it has given a step. */
int project_note_awaited(struct machine *machine, struct project *project, const Log__ProjectChange *change);
/* The job whose routes the service takes over if its step starts a new one, or 0. */
uint64_t project_continued_job(const struct machine *machine, const struct project_service *service);
int project_advance(struct machine *machine, struct project *project, const Log__ProjectChange *change);
/* Sets `refusal` if this version cannot be run now. */
int project_check_version(const struct machine *machine, const struct definition *definition, struct error *refusal);
/* Stops the project's jobs of this name. With an empty name, it stops its one-off tasks. */
int project_stop_jobs(struct machine *machine, const struct project *project, struct slice job_name);
/* ERR_CONFLICT if this version would give a service other data, because its anonymous volumes have been renewed since. */
int project_check_own_volumes(const struct machine *machine, const struct project *project,
                              const struct definition *earlier, struct error *error);

#endif

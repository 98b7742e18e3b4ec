/* Resumes an `apply` that a failed batch job has blocked, once another run of that job has completed. The blocked steps
 * wait again, and the leader blocks those that have a further cause once more. A job that was stopped or reverted in
 * the meantime has a cancelled step, and so stays as it is. */
#include "coordinator/state/projects/internal.h"

#include "catalog/tables/jobs/job_history.h"
#include "coordinator/state/owners.h"

/* Empty if there is none, or if the cluster does not have these rules yet. */
static struct slice applied_project_of(const struct machine *machine, const struct job *job)
{
	if (machine->version < FEATURE_APPLY_SKIPS || job->parent != 0 || job->call.of.instance != 0)
		return SLICE("");
	struct name_owner owner = owner_of_name(machine, job->definition->name);
	return owner.kind == OWNED_BY_APPLY ? owner.name : SLICE("");
}

/* Whether the job has done just what the project's own run, which is over, was to do. */
static bool replaces_run(const struct machine *machine, const struct job *job, const struct project_service *service)
{
	struct buffer wanted = BUFFER_EMPTY;
	if (service == NULL || service->target != job->definition->version || service->state == STEP_WAITING ||
	    service->job == job->id || machine_job(machine, service->job) != NULL)
		return false;
	job_default_args(job->definition, &wanted, NULL);
	bool is_same = job->definition->param_count == 0 ||
	               (job->args != NULL && slice_equal(text_slice(job->args), buffer_slice(&wanted)));
	buffer_finish(&wanted);
	return is_same;
}

static int resume(struct machine *machine, struct project *project, const struct job *job)
{
	struct project_service *batch = project_service_of(project, job->definition->name);
	if (!replaces_run(machine, job, batch))
		return 0;
	batch->job = job->id;
	batch->version = batch->target;
	batch->step = STEP_UP;
	batch->state = STEP_DONE;
	batch->reason = SLICE("");
	EACH_SERVICE (service, project) {
		if (service->state != STEP_BLOCKED)
			continue;
		service->state = STEP_WAITING;
		service->reason = SLICE("");
	}
	project->entry =
		machine->applied_index; /* This voids what the leader has decided without knowing of the run. */
	effect_add(machine, EFFECT_PROJECT_CHANGED, 0);
	return catalog_project_put(machine->catalog, project);
}

int project_job_completed(struct machine *machine, const struct job *job)
{
	struct slice name = applied_project_of(machine, job);
	struct project project;
	if (name.size == 0 || job_kind(job) != JOB_BATCH)
		return 0;
	project_note_progress(machine, name);
	int code = catalog_project_read(machine->catalog, name, &project);
	code = code != 0 ? code : resume(machine, &project, job);
	project_finish(&project);
	return code;
}

static int keep_result(struct machine *machine, struct slice name)
{
	struct project project;
	struct slice crashing = {0};
	int code = catalog_project_read(machine->catalog, name, &project);
	code = code != 0 ? code : jobs_flush(machine);
	code = code != 0 ? code : project_adopt(machine, &project);
	code = code != 0 ? code : project_is_rolled_out(machine, &project, &crashing);
	if (code == 1)
		code = catalog_project_mark_rolled_out(machine->catalog, &project, crashing);
	code = code != 0 ? code : catalog_project_keep_result(machine->catalog, name);
	project_finish(&project);
	return code;
}

/* The job is read from the catalog, because a service that has failed can still be stopped. */
int project_keep_result(struct machine *machine, uint64_t job)
{
	struct catalog_job_run run = {0};
	int code = machine->version >= FEATURE_APPLY_SKIPS ? catalog_job_run_read(machine->catalog, job, &run) : 0;
	if (code == 0 && run.version != 0 && !run.is_part) {
		struct name_owner owner = owner_of_name(machine, buffer_slice(&run.name));
		code = owner.kind == OWNED_BY_APPLY ? keep_result(machine, owner.name) : 0;
	}
	buffer_finish(&run.name);
	buffer_finish(&run.args);
	return code;
}

int project_job_reverted(struct machine *machine, const struct job *job)
{
	return applied_project_of(machine, job).size != 0 ? project_cancel_step(machine, job->definition) : 0;
}

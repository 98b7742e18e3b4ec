/* Stores the outcome of an applied project's newest revision when its rollout ends. Until then the view applied_revision
 * derives the outcome from the present state of the jobs, which a later outage would change.
 *
 * The view reads the rows of jobs. Writing those frees the jobs that have ended, which the middle of a command may still
 * use. So a command only notes the names of the projects, each with a NUL, and their outcomes are stored at its end. */
#include "coordinator/state/projects/internal.h"

#include "coordinator/state/owners.h"

void project_note_progress(struct machine *machine, struct slice project)
{
	if (machine->version < FEATURE_FINAL_OUTCOMES)
		return;
	buffer_append_slice(&machine->progressed_projects, project);
	buffer_append_char(&machine->progressed_projects, '\0');
}

void project_note_job_progress(struct machine *machine, const struct job *job)
{
	struct name_owner owner = owner_of_name(machine, job->definition->name);
	if (owner.kind == OWNED_BY_APPLY)
		project_note_progress(machine, owner.name);
}

int projects_store_outcomes(struct machine *machine)
{
	struct buffer *names = &machine->progressed_projects;
	if (names->size == 0)
		return 0;
	int code = jobs_flush(machine);
	for (size_t at = 0; at < names->size && code == 0;) {
		struct slice name = slice_of(buffer_string(names) + at);
		code = catalog_project_keep_result(machine->catalog, name);
		at += name.size + 1;
	}
	buffer_clear(names);
	return code;
}

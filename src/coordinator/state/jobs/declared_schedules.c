/* Keeps the periodic job of a workflow function in step with the schedule that the newest version of the function
 * declares. The job is started and updated in the same way as a schedule that a client creates. */
#include "coordinator/state/jobs/internal.h"

#include "coordinator/state/jobs/job_files.h"
#include "workflow/code/schedule.h"

static int start_or_update(struct machine *machine, const struct definition *job, struct buffer *warnings)
{
	const Log__SourceFile file = LOG_SOURCE_FILE(.path = BYTES(SCHEDULE_PATH), .text = to_bytes(job->source));
	const Log__Entry run = LOG_ENTRY(BODY_REGISTER(.files = LOG_ONE(&file), .n_files = 1, .run_jobs = true),
	                                 .prefix = to_bytes(name_prefix(job->name)));
	struct answer answer = {0};
	int code = apply_run_jobs(machine, &run, &answer);
	if (code == 0 && answer.code != 0)
		buffer_format(warnings, "warning: cannot start the schedule %.*s: %.*s\n", SLICE_ARGS(job->name),
		              SLICE_ARGS(text_slice(answer.text)));
	text_release(answer.text);
	return code;
}

/* Separates the runs that have begun from their periodic job. Returns false if there are none. */
static bool release_runs(struct job *job)
{
	struct job *next;
	bool found = false;
	for (struct job *run = LIST_FIRST(&job->runs); run != NULL; run = next) {
		next = LIST_NEXT(run, of_periodic);
		if (run->state == JOB_PENDING)
			continue;
		LIST_REMOVE(run, of_periodic);
		run->periodic = NULL;
		found = true;
	}
	return found;
}

int schedule_retire(struct machine *machine, struct job *job)
{
	int code = 0;
	while (code == 0 && release_runs(job))
		code = schedule_resume_next(machine, job);
	return code != 0 ? code : job_stop(machine, job, NULL);
}

static int retire(struct machine *machine, struct slice workflow)
{
	struct buffer name = BUFFER_EMPTY;
	buffer_format(&name, "%.*s" SCHEDULE_SUFFIX, SLICE_ARGS(workflow));
	const struct job *found = machine_job_named(machine, buffer_slice(&name));
	buffer_finish(&name);
	return found != NULL ? schedule_retire(machine, job_find(machine, found->id)) : 0;
}

int declared_schedules_follow(struct machine *machine, const struct registration *registration, struct buffer *warnings)
{
	int code = 0;
	for (uint32_t i = 0; i < registration->count && code == 0 && machine->version >= FEATURE_CODE_SCHEDULES; i++) {
		const struct definition *definition = registration->entries[i].definition;
		if (definition->newer != NULL)
			continue;
		code = definition->schedule != NULL ? start_or_update(machine, definition->schedule, warnings)
		                                    : retire(machine, definition->name);
	}
	return code;
}

/* Starting the job again registers its declaration, which restarts them. */
int declared_schedules_stop(struct machine *machine, const struct job *job)
{
	int code = 0;
	if (machine->version < FEATURE_SCHEDULE_STOPS || job_kind(job) != JOB_WORKER || job->state == JOB_STOPPING)
		return 0;
	const struct build *build = machine_current_build(machine, job->definition->name);
	if (build == NULL)
		return 0;
	for (const struct build_name *name = build->declaration->names; name != NULL && code == 0;
	     name = name->hh.next) {
		if (name->declared->schedule != NULL && machine_name_owner(machine, name->declared->name) == name)
			code = retire(machine, name->declared->name);
	}
	return code;
}

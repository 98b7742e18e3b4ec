/* `job start`: runs a job that has ended again, from its stored definition. The new job has the version, the arguments
 * and the number of tasks of the old one, and a paused schedule stays paused. The newest version would be wrong after a
 * revert. */
#include "coordinator/state/jobs/internal.h"

#include "base/json_writer.h"
#include "catalog/tables/jobs/builds.h"
#include "catalog/tables/jobs/job_history.h"
#include "coordinator/state/jobs/conflicts.h"
#include "coordinator/state/jobs/job_builds_internal.h"
#include "coordinator/state/jobs/task_ends.h"
#include "coordinator/state/projects/projects.h"
#include "workflow/registry/owners.h"

#include <inttypes.h>

/* The rows of the rollout and the schedule are deleted when the job ends. An update that has failed, or that awaits
 * promotion, is not repeated, unless the job itself has failed. */
int job_save_for_start(struct machine *machine, const struct job *job)
{
	bool is_unpromoted = machine->version >= FEATURE_TASK_VERSIONS && job_mixes_versions(job) &&
	                     job->definition->job->update.canary > 0 && !job->rollout.promoted;
	uint32_t version = job->error == NULL && (job_update_has_failed(job) || is_unpromoted)
	                           ? job->rollout.previous->version
	                           : 0;
	if (machine->version < FEATURE_JOB_START || (version == 0 && !job->schedule.paused))
		return 0;
	return catalog_job_set_start(machine->catalog, job->id, version, job->schedule.paused);
}

static void warn_if_paused(const struct job *job, struct buffer *warnings)
{
	if (job->schedule.paused)
		buffer_format(warnings, "warning: the %s is still paused; run: clusterctl job resume %.*s\n",
		              job_kind(job) == JOB_BATCH ? "job" : "schedule", SLICE_ARGS(job->definition->name));
}

int job_read_last(struct machine *machine, const Log__JobControl *control, struct catalog_job_run *last,
                  struct error *refusal)
{
	struct catalog_job_outcome newest = {.id = control->job};
	const struct job *active = job_named(machine, to_slice(control->job_name));
	int code = jobs_flush(machine);
	if (active != NULL)
		newest.id = active->id;
	else if (code == 0 && control->job == 0)
		code = catalog_job_newest(machine->catalog, to_slice(control->job_name), &newest);
	if (code == 0)
		code = catalog_job_run_read(machine->catalog, newest.id, last);
	if (code == 0 && control->job != 0 && last->version == 0)
		error_set(refusal, ERR_NOT_FOUND, "there is no job %" PRIu64, control->job);
	last->id = newest.id;
	return code;
}

int job_check_start(struct machine *machine, const struct definition *definition, const struct catalog_job_run *last,
                    struct error *refusal)
{
	const struct job_settings *settings = definition->job;
	if (definition_check_unpruned(registry_find(machine->registry, definition->name, 0), refusal) != 0)
		return 0;
	int released = catalog_version_is_released(machine->catalog, definition->name, definition->version);
	if (released == 1)
		error_set(refusal, ERR_CONFLICT,
		          "the files of version %u of job %.*s have been released; run or deploy it again",
		          definition->version, SLICE_ARGS(definition->name));
	else if (settings->project.size != 0)
		error_set(refusal, ERR_CONFLICT,
		          "job %.*s belongs to a project; run: clusterctl compose -p %.*s start %.*s",
		          SLICE_ARGS(definition->name), SLICE_ARGS(settings->project),
		          SLICE_ARGS(settings->project_service));
	else if (last->version != definition->version)
		job_check_run(machine, definition, refusal);
	else if (machine->version >= FEATURE_KEPT_HOSTS)
		routes_check_hosts(machine, definition, refusal);
	return released < 0 ? released : 0;
}

static int start(struct machine *machine, const struct definition *definition, const struct catalog_job_run *last,
                 struct job **ret_job, struct buffer *warnings)
{
	bool same = last->version == definition->version;
	int code = same ? job_create(machine, definition, &(struct job_origin){.args = buffer_slice(&last->args)},
	                             ret_job)
	                : job_run(machine, definition, ret_job);
	/* The count of an unfinished update is not one that a user has scaled to. */
	const struct definition *newest = registry_find(machine->registry, definition->name, last->newest_version);
	bool is_of_update = same && machine->version >= FEATURE_TASK_VERSIONS && last->count == newest->job->count;
	/* A service that was scaled to 0 would start with nothing. */
	if (code == 0 && same && job_kind(*ret_job) == JOB_SERVICE && last->count > 0 && !is_of_update)
		code = job_resize(machine, *ret_job, last->count);
	if (code == 0 && last->paused && job_kind(*ret_job) == JOB_PERIODIC)
		code = schedule_control(machine, &LOG_JOB_CONTROL(.action = JOB_ACTION_PAUSE, .job = (*ret_job)->id),
		                        &(struct answer){0});
	if (code == 0)
		code = build_deployed(machine, definition, &ENTRY_REGISTER(), warnings);
	jobs_warn_of_conflicts(machine, &(struct job_intent){.definition = definition}, 1, warnings);
	return code;
}

void job_answer_start(const struct job *job, const char *change, struct slice warnings, struct answer *ret_answer)
{
	struct buffer text = BUFFER_EMPTY;
	struct json_writer json = {.out = &text};
	json_begin_object(&json, NULL);
	json_write_uint(&json, "id", job->id);
	json_write_slice(&json, "name", job->definition->name);
	json_write_uint(&json, "version", job->definition->version);
	json_write_string(&json, "change", change);
	json_write_slice(&json, "diagnostics", warnings);
	json_end_object(&json);
	*ret_answer = (struct answer){.text = text_create(buffer_slice(&text))};
	buffer_finish(&text);
}

static int start_version(struct machine *machine, const Log__JobControl *control, const struct catalog_job_run *last,
                         struct error *refusal, struct answer *ret_answer)
{
	struct slice name = last->version != 0 ? buffer_slice(&last->name) : to_slice(control->job_name);
	uint32_t version = control->build != 0 ? control->build : last->version;
	const struct definition *definition = registry_find(machine->registry, name, version);
	struct job *job = job_named(machine, name) != NULL ? job_named(machine, name) : job_find(machine, last->id);
	struct buffer warnings = BUFFER_EMPTY;
	int code = 0;
	if (definition == NULL || definition->kind != DEFINITION_JOB) {
		error_set(refusal, ERR_NOT_FOUND, "there is no %s %.*s; see `clusterctl job list`",
		          version != 0 ? "such version of the job" : "job", SLICE_ARGS(name));
	} else if (job != NULL && job->state != JOB_STOPPING && control->build != 0 && job->definition != definition) {
		error_set(refusal, ERR_CONFLICT, "job %.*s is active with version %u; `job revert` changes that",
		          SLICE_ARGS(name), job->definition->version);
	} else if (job != NULL && job->state != JOB_STOPPING) {
		warn_if_paused(job, &warnings);
		job_answer_start(job, job_has_ended_tasks(machine, job) ? "started" : "unchanged",
		                 buffer_slice(&warnings), ret_answer);
		code = rollout_revive_tasks(machine, job);
	} else if (version == 0 && last->id != 0 && definition->version > 1) {
		error_set(refusal, ERR_CONFLICT,
		          "job %.*s ended so long ago that its last version is unknown; name one, such as the newest: "
		          "%.*s@%u",
		          SLICE_ARGS(name), SLICE_ARGS(name), definition->version);
	} else if ((code = job_check_start(machine, definition, last, refusal)) == 0 && refusal->code == 0 &&
	           (code = start(machine, definition, last, &job, &warnings)) == 0) {
		warn_if_paused(job, &warnings);
		job_answer_start(job, "started", buffer_slice(&warnings), ret_answer);
	}
	buffer_finish(&warnings);
	return code;
}

int job_start(struct machine *machine, const Log__JobControl *control, struct answer *ret_answer)
{
	struct catalog_job_run last = {0};
	struct error refusal = {0};
	int code = job_read_last(machine, control, &last, &refusal);
	if (code == 0 && last.is_part)
		error_set(&refusal, ERR_INVALID,
		          "job %" PRIu64 " was started by a schedule, a worker job or a workflow; start that instead",
		          last.id);
	if (code == 0 && personal_name_is(buffer_slice(&last.name)))
		error_set(&refusal, ERR_INVALID,
		          "job %" PRIu64 " is a personal job; use `clusterctl job retry`, or submit it again", last.id);
	if (code == 0 && refusal.code == 0)
		code = start_version(machine, control, &last, &refusal, ret_answer);
	if (refusal.code != 0)
		*ret_answer = answer_error(refusal.code, "%s", refusal.text);
	buffer_finish(&last.name);
	buffer_finish(&last.args);
	return code;
}

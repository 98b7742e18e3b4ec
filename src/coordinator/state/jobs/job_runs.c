#include "coordinator/state/instances/flow_control.h"
#include "coordinator/state/instances/internal.h"
#include "coordinator/state/jobs/internal.h"
#include "catalog/tables/jobs/projects.h"
#include "coordinator/state/workload.h"
#include "workflow/registry/owners.h"

#include <assert.h>
#include <inttypes.h>

/* Runs of periodic jobs. When one is due, the leader computes, since zones are its machine's; that a time is run once, is decided here:
 * `next_ms` is the one that is due next, and goes on to a later one with each run (INVARIANTS, 81). */

void job_run_link(struct job *periodic, struct job *run)
{
	assert(job_kind(periodic) == JOB_PERIODIC || job_kind(periodic) == JOB_WORKER);
	run->periodic = periodic;
	LIST_INSERT_HEAD(&periodic->runs, run, of_periodic);
}

int job_run_ended(struct machine *machine, struct job *run)
{
	struct job *periodic = run->periodic;
	if (periodic == NULL)
		return 0;
	LIST_REMOVE(run, of_periodic);
	run->periodic = NULL;
	if (job_is_build(run))
		return job_end_if_done(machine, periodic);
	if (machine->version >= FEATURE_SCHEDULE_STATUS) {
		periodic->completed += run->state == JOB_COMPLETED;
		periodic->failed += run->state == JOB_FAILED;
		job_changed(machine, periodic);
	}
	int code = schedule_resume_next(machine, periodic);
	return code != 0 ? code : job_end_if_done(machine, periodic);
}

int job_runs_stop(struct machine *machine, struct job *periodic)
{
	struct job *next;
	int code = 0;
	for (struct job *run = LIST_FIRST(&periodic->runs); run != NULL && code == 0; run = next) {
		next = LIST_NEXT(run, of_periodic);
		if (run->state != JOB_STOPPING)
			code = job_stop(machine, run, NULL);
	}
	return code;
}

int job_workflow_finished(struct machine *machine, uint64_t instance, const char *state, struct text *error)
{
	const struct call_key key = {instance, 0};
	struct job *run;
	HASH_FIND(by_call, machine->jobs_by_call, &key, sizeof key, run);
	if (run == NULL)
		return 0;
	if (strcmp(state, "failed") != 0)
		return job_finish(machine, run, strcmp(state, "completed") == 0 ? JOB_COMPLETED : JOB_STOPPED);
	text_release(run->error);
	run->error = text_hold(error);
	return job_finish(machine, run, JOB_FAILED);
}

/* The run and its instance are created by one command, so there is exactly one instance for each run. The run fails if
 * the workflow has changed so that the arguments no longer fit, and is stopped if flow control creates no instance. */
static int start_workflow_run(struct machine *machine, struct job *periodic, const struct definition *definition,
                              msec due, struct slice key, struct job **ret_run)
{
	struct slice name = definition->job->workflow;
	struct project_service service;
	int code = catalog_project_service_read(machine->catalog, definition->name, &service);
	if (code != 0)
		return code;
	uint32_t version = service.version == definition->version ? service.workflow_version : 0;
	const struct definition *workflow = registry_find(machine->registry, name, version);
	struct buffer args = BUFFER_EMPTY;
	struct error error = {0};
	struct answer answer = {0};
	bool fits = workflow != NULL && workflow->kind == DEFINITION_WORKFLOW
	                    ? job_workflow_args(machine->version, definition->job, workflow, due, &args, &error) == 0
	                    : error_set(&error, ERR_NOT_FOUND, "it is no longer a workflow") == 0;
	fits = fits && definition_check_unpruned(registry_find(machine->registry, name, 0), &error) == 0;
	const struct instance_origin wanted = {.workflow = workflow, .args = buffer_slice(&args)};
	struct stand_in stand_in = {0};
	fits = fits && flow_check(machine, &wanted, &error) == 0;
	if (fits && (code = flow_find(machine, &wanted, &stand_in)) != 0) {
		buffer_finish(&args);
		return code;
	}
	struct job_origin origin = {.key = key, .parent = periodic->id};
	if (fits) {
		origin.args = buffer_slice(&args);
		origin.call.instance = stand_in.id == 0 ? machine->next_instance : 0;
	}
	code = job_create(machine, definition, &origin, ret_run);
	job_run_link(periodic, *ret_run);
	if (code == 0 && fits) {
		const Log__Entry start = LOG_ENTRY(
			BODY_START(.process = to_bytes(name), .version = version, .args = to_bytes(origin.args)),
			.started_by = to_bytes(started_by_slice((*ret_run)->started_by)));
		code = apply_start(machine, &start, FROM_CLIENT, &answer, &error);
		assert(code != 0 || answer.number == (stand_in.id != 0 ? stand_in.id : origin.call.instance));
		if (code == 0 && stand_in.id != 0) {
			error_set(&error, ERR_CONFLICT, "the start was %s, because workflow %llu has not finished",
			          stand_in.skipped ? "skipped" : "debounced", (unsigned long long)stand_in.id);
			(*ret_run)->error = text_create(slice_of(error.text));
			code = job_finish(machine, *ret_run, JOB_STOPPED);
		}
	} else if (code == 0) {
		error_prefix(&error, "cannot start workflow %.*s", SLICE_ARGS(name));
		(*ret_run)->error = text_create(slice_of(error.text));
		code = job_finish(machine, *ret_run, JOB_FAILED);
	}
	text_release(answer.text);
	buffer_finish(&args);
	return code;
}

int job_run_begin(struct machine *machine, struct job *periodic, const struct definition *definition, struct slice args,
                  struct slice key, struct job **ret_run)
{
	const struct job_origin origin = {.key = key, .args = args, .parent = periodic->id};
	if (definition->job->workflow.size != 0)
		return start_workflow_run(machine, periodic, definition, machine->now, key, ret_run);
	int code = job_create(machine, definition, &origin, ret_run);
	job_run_link(periodic, *ret_run);
	return code;
}

int job_run_for(struct machine *machine, struct job *periodic, msec due, struct job **ret_run)
{
	struct buffer args = BUFFER_EMPTY;
	if (periodic->definition->job->workflow.size != 0)
		return start_workflow_run(machine, periodic, periodic->definition, due, SLICE(""), ret_run);
	job_default_args(periodic->definition, &args, NULL); /* all of its parameters have one */
	int code = job_run_begin(machine, periodic, periodic->definition, buffer_slice(&args), SLICE(""), ret_run);
	buffer_finish(&args);
	return code;
}

/* Before state machine version 4. */
static int begin_due(struct machine *machine, struct job *periodic)
{
	struct job *run;
	int code = 0;
	enum job_overlap overlap = periodic->definition->job->overlap;
	if (overlap == JOB_OVERLAP_SKIP && !LIST_EMPTY(&periodic->runs))
		return 0;
	if (overlap == JOB_OVERLAP_REPLACE)
		code = job_runs_stop(machine, periodic);
	return code == 0 ? job_run_for(machine, periodic, periodic->next_ms, &run) : code;
}

int apply_job_due(struct machine *machine, const Log__Entry *command)
{
	struct job *periodic = job_find(machine, command->job_due->job);
	if (periodic == NULL || job_kind(periodic) != JOB_PERIODIC || periodic->state != JOB_RUNNING ||
	    periodic->definition->version != command->job_due->version || periodic->next_ms != command->job_due->due)
		return 0; /* it was done, or is another one now */
	int code = 0;
	if (machine->version >= FEATURE_SCHEDULE_CONTROL)
		code = schedule_due(machine, periodic, command);
	else if (command->job_due->due != 0)
		code = begin_due(machine, periodic);
	periodic->next_ms = command->job_due->next;
	if (machine->version >= FEATURE_SCHEDULE_STATUS) {
		text_release(periodic->error);
		periodic->error = command->job_due->problem.len != 0 ? text_create(to_slice(command->job_due->problem))
		                                                     : NULL;
	}
	job_changed(machine, periodic);
	return code;
}

/* See job_verdicts.h. */
#include "coordinator/state/jobs/job_verdicts.h"

#include "coordinator/state/jobs/internal.h"
#include "coordinator/state/projects/projects.h"
#include "coordinator/verdict.h"

bool job_has_verdict(const struct machine *machine, const struct job *job)
{
	return machine->version >= FEATURE_VERDICTS && job != NULL && job->state < JOB_STOPPING && job->parent == 0 &&
	       job_kind(job) != JOB_BATCH && job_kind(job) != JOB_PERIODIC;
}

bool job_secret_has_failed(const struct job *job)
{
	return job->rollout.state == ROLLOUT_FAILED && job->rollout.kind == ROLLOUT_KIND_RESTART &&
	       job->verdict.secrets != NULL;
}

static void set_text(struct text **field, struct slice value)
{
	text_release(*field);
	*field = value.size != 0 ? text_create(value) : NULL;
}

static int load_row(void *machine, const struct catalog_verdict *row)
{
	struct job *job = job_find(machine, row->job);
	if (job == NULL || verdict_cause_named(row->cause) == BECAUSE_END)
		return ERR_CORRUPT;
	job->verdict.is_stored = true;
	job->verdict.cause = verdict_cause_named(row->cause);
	job->verdict.entry = row->entry;
	set_text(&job->verdict.reason, row->reason);
	set_text(&job->verdict.secrets, row->secrets);
	return 0;
}

int verdicts_load(struct machine *machine)
{
	return catalog_verdicts(machine->catalog, load_row, machine);
}

static int save(struct machine *machine, struct job *job, enum verdict_cause cause, struct slice reason)
{
	const struct catalog_verdict row = {
		.job = job->id,
		.version = job->rollout.state != ROLLOUT_NONE ? job->rollout.version : job->definition->version,
		.verdict = slice_of(verdict_name(verdict_of(cause))),
		.cause = slice_of(verdict_cause_name(cause)),
		.reason = reason,
		.changed_ms = machine->now,
		.secrets = job->verdict.secrets != NULL ? text_slice(job->verdict.secrets) : SLICE(""),
		.entry = job->verdict.entry,
	};
	job->verdict.is_stored = true;
	job->verdict.cause = cause;
	set_text(&job->verdict.reason, reason);
	return catalog_verdict_put(machine->catalog, &row);
}

int job_new_secrets(const struct machine *machine, const struct job *job, msec time, struct buffer *out)
{
	const struct secret_uses *uses = &job->definition->job->secrets;
	for (uint32_t i = 0; i < uses->count; i++) {
		uint32_t first = 0; /* A secret can be used twice. */
		while (!slice_equal(uses->items[first].name, uses->items[i].name))
			first++;
		int is_new = first == i ? catalog_secret_is_newer(machine->catalog, uses->items[i].name, time) : 0;
		if (is_new < 0)
			return is_new;
		if (is_new)
			buffer_format(out, "%s%.*s", out->size > 0 ? ", " : "", SLICE_ARGS(uses->items[i].name));
	}
	return 0;
}

/* The first allocation of a job is its oldest. A task that crashes reads the secrets at each start, so the start of
 * the last rollout counts as well. */
int verdict_note_secrets(struct machine *machine, struct job *job)
{
	struct buffer names = BUFFER_EMPTY;
	if (!job_has_verdict(machine, job) || job->rollout.state == ROLLOUT_NONE)
		return 0;
	msec since = job->allocations != NULL ? job->allocations->placed_ms : MSEC_NEVER;
	int code = job_new_secrets(machine, job, msec_earlier(since, job->rollout.started_ms), &names);
	if (names.size > 0 || !job_secret_has_failed(job))
		set_text(&job->verdict.secrets, buffer_slice(&names));
	buffer_finish(&names);
	return code;
}

static int note_startup(struct machine *machine, const struct definition *definition, msec time)
{
	if (machine->version < FEATURE_STARTUP_TIME || definition->job->project.size == 0 ||
	    definition->job->check.kind == JOB_CHECK_NONE || time <= 0)
		return 0;
	return catalog_startup_put(machine->catalog, definition->name, definition->version, time);
}

/* A task of an earlier or completed rollout may have been healthy before, under a release that did not record it. */
int verdict_note_healthy(struct machine *machine, const struct allocation *allocation)
{
	const struct job *job = allocation->job;
	bool is_starting = job->rollout.state != ROLLOUT_COMPLETED && allocation->id >= job->rollout.first_allocation &&
	                   allocation->phase == ALLOCATION_RUNS && job_has_verdict(machine, job);
	msec time = machine->now - allocation->started_ms;
	return is_starting ? note_startup(machine, allocation->definition, time > 0 ? time : 1) : 0;
}

/* A version without a record, as from before an upgrade, cannot have needed longer than its whole rollout. */
int verdict_keep_startup(struct machine *machine, const struct job *job, const struct definition *heir)
{
	const struct rollout *rollout = &job->rollout;
	msec time = 0;
	int code = catalog_startup_read(machine->catalog, job->definition->name, job->definition->version, &time);
	if (code == 0 && time == 0 && rollout->state == ROLLOUT_COMPLETED) {
		time = rollout->finished_ms - rollout->started_ms;
		code = note_startup(machine, job->definition, time);
	}
	return code == 0 && heir != NULL ? note_startup(machine, heir, time) : code;
}

int verdict_reset(struct machine *machine, struct job *job)
{
	if (!job_has_verdict(machine, job))
		return 0;
	job->verdict.entry = machine->applied_index;
	job_changed(machine, job);
	return save(machine, job, BECAUSE_PENDING, SLICE(""));
}

int verdict_record(struct machine *machine, const Log__Entry *command)
{
	struct job *job = job_find(machine, command->rollout->job);
	if (!job_has_verdict(machine, job) || job->verdict.entry != command->rollout->revision ||
	    command->rollout->version >= BECAUSE_END)
		return 0; /* A command came after the leader's decision. */
	enum verdict_cause cause = (enum verdict_cause)command->rollout->version;
	/* A rollout that ended under an earlier release has no stored outcome yet. */
	if (verdict_of(job->verdict.cause) == VERDICT_READY)
		project_note_job_progress(machine, job);
	int code = projects_store_outcomes(machine);
	code = code != 0 ? code : save(machine, job, cause, to_slice(command->rollout->reason));
	project_note_job_progress(machine, job);
	return code != 0 || verdict_of(cause) < VERDICT_READY
	               ? code
	               : catalog_awaited_end(machine->catalog, job->definition->name, job->id);
}

int verdict_forget(struct machine *machine, const struct job *job)
{
	return job->verdict.is_stored ? catalog_verdict_delete(machine->catalog, job->id) : 0;
}

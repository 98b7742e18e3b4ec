/* See job_retry.h. */
#include "coordinator/state/jobs/job_retry.h"

#include "base/memory.h"
#include "catalog/tables/jobs/incomplete_tasks.h"
#include "catalog/tables/jobs/job_history.h"
#include "catalog/tables/jobs/personal_jobs.h"
#include "catalog/tables/jobs/policy.h"
#include "coordinator/state/jobs/internal.h"
#include "coordinator/state/jobs/personal_jobs.h"
#include "coordinator/state/jobs/policy.h"
#include "workflow/jobs/changed_settings.h"
#include "workflow/jobs/job_outcomes.h"

#include <inttypes.h>

/* The tasks to repeat: those in the list, and all from `rest` on. */
struct remainder {
	const struct job_indexes *indexes;
	uint32_t *tasks;
	size_t count, capacity;
	uint32_t rest, end;
};

static void add_remaining(void *context, const struct catalog_incomplete_task *row)
{
	struct remainder *remainder = context;
	uint32_t first = job_task_at(remainder->indexes, row->first_task);
	if (job_task_at(remainder->indexes, row->last_task) + 1 == remainder->end) {
		remainder->rest = first;
		return;
	}
	mem_grow(remainder->tasks, remainder->capacity, remainder->count + 1);
	remainder->tasks[remainder->count++] = first;
}

static bool have_same_parameters(const struct definition *one, const struct definition *other)
{
	bool same = one->param_count == other->param_count;
	for (uint32_t i = 0; same && i < one->param_count; i++)
		same = slice_equal(one->params[i].name, other->params[i].name) &&
		       type_equal(one->params[i].type, other->params[i].type);
	return same;
}

/* Why the newest version cannot run the remaining tasks of the old one, or NULL if it can. */
static const char *why_not_latest(const struct definition *old, const struct definition *newest)
{
	if (newest->kind != DEFINITION_JOB)
		return "that version is not a job";
	if (old->job->program.path.size != 0 || newest->job->program.path.size != 0)
		return "submitted programs share their names, so that version may be another program";
	if (newest->job->type != old->job->type || newest->job->group != old->job->group ||
	    !slice_equal(newest->job->workflow, old->job->workflow))
		return "that version is another type of job";
	if (newest->job->count != old->job->count)
		return "that version has another `count`";
	const struct job_indexes *indexes = &old->job->indexes, *new = &newest->job->indexes;
	if (indexes->run_count != new->run_count ||
	    (new->run_count > 0 && memcmp(indexes->runs, new->runs, new->run_count * sizeof *new->runs) != 0))
		return "that version has other `indexes`";
	return have_same_parameters(old, newest) ? NULL : "that version has other parameters";
}

/* Makes `last` a run of the newest version, which it returns, or fills in the refusal. */
static const struct definition *take_latest(struct machine *machine, const struct definition *old,
                                            struct catalog_job_run *last, struct error *refusal)
{
	const struct definition *newest = registry_find(machine->registry, old->name, 0);
	const char *why = why_not_latest(old, newest);
	if (why != NULL)
		error_set(refusal, ERR_CONFLICT, "job %" PRIu64 " cannot be retried with the newest version, %u: %s",
		          last->id, newest->version, why);
	last->version = newest->version;
	return newest;
}

static void answer_retry(const struct machine *machine, const struct job *job, struct answer *ret_answer)
{
	const struct definition *newest = registry_find(machine->registry, job->definition->name, 0);
	struct buffer warning = BUFFER_EMPTY;
	if (machine->version >= FEATURE_STEERING && newest != NULL && newest != job->definition &&
	    why_not_latest(job->definition, newest) == NULL)
		buffer_format(&warning,
		              "warning: the tasks run version %u again, although version %u is newer; when this retry "
		              "has failed or been stopped, run: clusterctl job retry %" PRIu64 " --latest\n",
		              job->definition->version, newest->version, job->id);
	job_answer_start(job, "started", slice_of(buffer_string(&warning)), ret_answer);
	buffer_finish(&warning);
}

static int check_retry(struct machine *machine, const struct definition *definition, const struct catalog_job_run *last,
                       const struct remainder *remainder, struct error *refusal)
{
	const struct job *periodic = job_find(machine, last->parent);
	const struct job_settings *settings = definition->job;
	const char *why = NULL;
	uint64_t retry = 0;
	int code = catalog_job_retried_by(machine->catalog, last->id, &retry);
	if (settings->type != JOB_BATCH && (settings->type != JOB_PERIODIC || last->parent == 0))
		why = "it is not a batch job; use `clusterctl job start`";
	else if (job_find(machine, last->id) != NULL)
		why = "it is still active";
	else if (settings->group && settings->owner.size != 0)
		why = "the tasks of a group run only together; submit it again";
	else if (settings->group)
		why = "the tasks of a group run only together; use `clusterctl job start`";
	else if (last->parent != 0 && (periodic == NULL || periodic->state == JOB_STOPPING))
		why = "its schedule has been stopped";
	else if (remainder->count == 0 && remainder->rest == remainder->end)
		why = "all its tasks have completed, or it ended before the upgrade to release 0.8";
	if (why != NULL)
		error_set(refusal, ERR_CONFLICT, "job %" PRIu64 " cannot be retried: %s", last->id, why);
	else if (retry != 0)
		error_set(refusal, ERR_CONFLICT, "job %" PRIu64 " has already been retried as job %" PRIu64, last->id,
		          retry);
	return code != 0 || refusal->code != 0 || settings->owner.size != 0
	               ? code
	               : job_check_start(machine, definition, last, refusal);
}

/* Lets the new job begin with the remaining tasks. */
static int skip_completed(struct machine *machine, struct job *job, const struct catalog_job_run *last,
                          const struct remainder *remainder, struct answer *ret_answer)
{
	int code = 0;
	job->next_task = remainder->rest;
	job->completed = remainder->rest - (uint32_t)remainder->count;
	for (size_t i = 0; i < remainder->count && code == 0; i++) {
		task_wait(job, remainder->tasks[i]);
		code = catalog_task_put(
			machine->catalog,
			&(struct catalog_task){.job = job->id, .task = job_task_index(job, remainder->tasks[i])});
	}
	answer_retry(machine, job, ret_answer);
	return code != 0 ? code : catalog_job_set_retried(machine->catalog, last->id, job->id);
}

/* Registers the submitted job again with the new settings. Leaves `*definition` as it is if it refuses. */
static int register_changed(struct machine *machine, const Log__JobControl *control,
                            const struct definition **definition, struct error *refusal)
{
	struct slice changes = to_slice(control->text);
	/* The command stays that of the job's registrar, so a retry by `admin` gives it no more trust. */
	uint32_t registrar = control->registrar == REGISTRAR_ADMIN ? (*definition)->job->isolation.registrar
	                                                           : control->registrar;
	struct slice name = (*definition)->name;
	const struct definition *newest = registry_find(machine->registry, name, 0);
	struct buffer text = BUFFER_EMPTY, diagnostics = BUFFER_EMPTY;
	struct registration registration;
	struct answer answer = {0};
	int code = 0;
	buffer_format(&text, "job %.*s {\n", SLICE_ARGS(name_short(name)));
	if ((*definition)->job->program.path.size == 0 || newest->kind != DEFINITION_JOB ||
	    newest->job->program.path.size == 0)
		error_set(refusal, ERR_INVALID,
		          "only a submitted job takes new settings; change the file of %.*s, register it, and retry "
		          "with --latest",
		          SLICE_ARGS(name));
	else if (job_settings_change((*definition)->source, changes, &text, refusal) == 0)
		buffer_append_string(&text, "}\n");
	Log__SourceFile file = LOG_SOURCE_FILE(.path = BYTES("submit"), .text = to_bytes(buffer_slice(&text)));
	const Log__Entry command = ENTRY_REGISTER(.files = LOG_ONE(&file), .n_files = 1, .registrar = registrar);
	if (refusal->code == 0)
		code = register_unit(machine, &command, &registration, &diagnostics, &answer);
	if (code == 0 && refusal->code == 0 && answer.code == 0) {
		*definition = registration.entries[0].definition;
		registration_finish(&registration);
	} else if (answer.code != 0) {
		error_set(refusal, answer.code, "%s",
		          diagnostics.size != 0 ? buffer_string(&diagnostics) : answer.text->data);
	}
	text_release(answer.text);
	buffer_finish(&text);
	buffer_finish(&diagnostics);
	return code;
}

static int begin_registered(struct machine *machine, const Log__JobControl *control,
                            const struct definition *definition, const struct catalog_job_run *last,
                            struct job **ret_job, struct error *refusal)
{
	struct slice args = buffer_slice(&last->args);
	int code = control->text.len != 0 ? register_changed(machine, control, &definition, refusal) : 0;
	if (code != 0 || refusal->code != 0)
		return code;
	if (last->parent != 0)
		return job_run_begin(machine, job_find(machine, last->parent), definition, args, SLICE(""), ret_job);
	return job_create(machine, definition, &(struct job_origin){.args = args, .is_retry = true}, ret_job);
}

/* The retry takes over the job's label and its stored input. It is confined if the job was, or if a personal token asks. */
static int begin_personal(struct machine *machine, const Log__JobControl *control,
                          const struct catalog_personal_job *last, struct job **ret_job, struct error *refusal)
{
	struct buffer old = BUFFER_EMPTY, new = BUFFER_EMPTY, settled = BUFFER_EMPTY;
	struct personal_job personal = {.owner = buffer_slice(&last->owner),
	                                .label = buffer_slice(&last->label),
	                                .input_name = buffer_slice(&last->input_name)};
	buffer_append_string(&old, "job old { ");
	int code = catalog_personal_settings_read(machine->catalog, buffer_slice(&last->name), last->version, &old,
	                                          &personal.is_confined, &personal.by_writer);
	buffer_append_string(&old, "\n}");
	if (code == 0 && personal.by_writer && control->task != 0) {
		error_set(refusal, ERR_DENIED,
		          "permission denied: a `write` token has submitted this job, so a personal token cannot retry "
		          "it");
	} else if (code == 0 && job_settings_change(buffer_slice(&old), to_slice(control->text), &new, refusal) == 0) {
		personal.settings = slice_of(buffer_string(&new));
		personal.is_confined |= control->task != 0;
		code = policy_settle_job(machine, &personal, (struct demand){0}, &settled, refusal);
		personal.settings = slice_of(buffer_string(&settled));
		if (code == 0 && refusal->code == 0)
			code = personal_job_create(machine, &personal, ret_job, refusal);
	}
	buffer_finish(&old);
	buffer_finish(&new);
	buffer_finish(&settled);
	return code;
}

/* A chain is repaired by retrying its jobs in order. So where the job needs the success of a job that has been retried, its
 * own retry needs that of the newest retry. If there is such a job, `out` gets `changes` with the new setting `after`. */
static int follow_retries(struct machine *machine, const struct job_settings *settings, struct slice changes,
                          struct buffer *out, struct error *refusal)
{
	struct buffer text = BUFFER_EMPTY;
	bool differs = false;
	int code = 0;
	buffer_append_string(&text, "job old { after = {");
	enum job_outcome last = AFTER_END;
	for (uint32_t i = 0; i < settings->after_count; i++)
		last = settings->after[i].outcome > last ? settings->after[i].outcome : last;
	for (enum job_outcome outcome = AFTER_SUCCESS; outcome <= last; outcome++) {
		buffer_format(&text, "%s%s: [", outcome != AFTER_SUCCESS ? "], " : "", job_outcome_names[outcome]);
		for (uint32_t i = 0, listed = 0; i < settings->after_count; i++) {
			uint64_t id = settings->after[i].job, next = 0;
			if (settings->after[i].outcome != outcome)
				continue;
			while ((outcome == AFTER_SUCCESS || outcome == AFTER_EACH) && code == 0 &&
			       (code = catalog_job_retried_by(machine->catalog, id, &next)) == 0 && next > id)
				id = next;
			differs |= id != settings->after[i].job;
			buffer_format(&text, "%s%" PRIu64, listed++ > 0 ? ", " : "", id);
		}
	}
	buffer_append_string(&text, "]} }");
	if (code == 0 && differs)
		job_settings_change(buffer_slice(&text), changes, out, refusal);
	buffer_finish(&text);
	return code;
}

static int retry(struct machine *machine, const Log__JobControl *control, const struct definition *definition,
                 struct catalog_job_run *last, const struct catalog_personal_job *personal, struct error *refusal,
                 struct answer *ret_answer)
{
	struct remainder remainder = {&definition->job->indexes, .rest = last->count, .end = last->count};
	Log__JobControl changed = *control;
	struct buffer changes = BUFFER_EMPTY;
	struct job *job = NULL;
	struct catalog_account account = {0};
	int code = personal != NULL ? catalog_account_read(machine->catalog, buffer_slice(&personal->owner), &account)
	                            : 0;
	if (last->id < account.first_job)
		error_set(refusal, ERR_DENIED, "job %" PRIu64 " belongs to an earlier account of its owner's name",
		          last->id);
	else if (last->instance != 0)
		error_set(refusal, ERR_CONFLICT,
		          "job %" PRIu64 " belongs to a workflow; run: clusterctl workflow retry %" PRIu64, last->id,
		          last->instance);
	else if (control->action == JOB_ACTION_RETRY_LATEST && personal != NULL)
		error_set(refusal, ERR_CONFLICT, "job %" PRIu64 " is a personal job, which has no other versions",
		          last->id);
	else if (control->action == JOB_ACTION_RETRY_LATEST)
		definition = take_latest(machine, definition, last, refusal);
	if (code == 0 && refusal->code == 0)
		code = catalog_incomplete_tasks(machine->catalog, last->id, add_remaining, &remainder);
	if (code == 0 && refusal->code == 0)
		code = check_retry(machine, definition, last, &remainder, refusal);
	if (code == 0 && refusal->code == 0 && (personal != NULL || definition->job->program.path.size != 0))
		code = follow_retries(machine, definition->job, to_slice(control->text), &changes, refusal);
	changed.text = to_bytes(changes.size != 0 ? buffer_slice(&changes) : to_slice(control->text));
	if (code == 0 && refusal->code == 0)
		code = personal != NULL ? begin_personal(machine, &changed, personal, &job, refusal)
		                        : begin_registered(machine, &changed, definition, last, &job, refusal);
	if (code == 0 && job != NULL)
		code = skip_completed(machine, job, last, &remainder, ret_answer);
	buffer_finish(&changes);
	mem_free(remainder.tasks);
	return code;
}

int job_retry(struct machine *machine, const Log__JobControl *control, struct answer *ret_answer)
{
	struct catalog_job_run last = {0};
	struct catalog_personal_job personal = {0};
	struct error refusal = {0};
	int code = job_read_last(machine, control, &last, &refusal);
	struct slice name = buffer_slice(&last.name);
	const struct definition *definition = registry_find(machine->registry, name, last.version);
	bool is_personal = code == 0 && personal_name_is(name);
	if (is_personal && (code = catalog_personal_job_read(machine->catalog, last.id, false, &personal)) == 0)
		code = personal_definition_load(machine, buffer_slice(&personal.owner), name, last.version,
		                                &definition);
	if (code == 0 && refusal.code == 0 && definition == NULL)
		error_set(&refusal, ERR_NOT_FOUND, "job %.*s has not run, or its last run has expired",
		          SLICE_ARGS(to_slice(control->job_name)));
	else if (code == 0 && refusal.code == 0)
		code = retry(machine, control, definition, &last, is_personal ? &personal : NULL, &refusal, ret_answer);
	if (refusal.code != 0)
		*ret_answer = answer_error(refusal.code, "%s", refusal.text);
	if (is_personal && definition != NULL)
		personal_definition_release(machine, definition);
	catalog_personal_job_finish(&personal);
	buffer_finish(&last.name);
	buffer_finish(&last.args);
	return code;
}

#include "coordinator/state/functions/code_internal.h"
#include "coordinator/state/instances/control.h"
#include "coordinator/state/instances/internal.h"
#include "coordinator/state/instances/reuse.h"
#include "coordinator/state/instances/step_warnings.h"
#include "coordinator/state/jobs/internal.h"
#include "coordinator/state/jobs/service_settings.h"
#include "coordinator/state/jobs/step_jobs.h"
#include "workflow/types/file_value.h"

#include "base/memory.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>

/* Calls of processes that a job runs (`job = NAME`). Such a call is never handed out: the command that makes it ready begins its job, and
 * the command in which the job ends gives its result to the call. So an attempt has one job, whoever leads and whatever is told twice
 * (INVARIANTS, 80), and there is nothing to be found out after a change of leader.
 *
 * What a call does to its job is done at once; what a job does to its call waits for the end of the command (job_calls_settle), since the
 * instance may have to be loaded and reduced for it. */

enum news_kind { NEWS_PLACED, NEWS_BEGUN, NEWS_RETURNED, NEWS_FAILED, NEWS_CANCEL, NEWS_NOTES };

struct job_news {
	struct call_key of;
	uint64_t attempt;
	uint64_t first; /* not 0: the job of a step with resources began with this attempt; see step_jobs.h */
	msec submitted_ms;
	enum news_kind kind;
	enum failure_cause cause;
	bool final;
	struct text *value;
	struct text *metadata;
	struct job_news *next;
};

static struct job_news *news_add(struct machine *machine, const struct job *job, enum news_kind kind)
{
	struct job_news *news = mem_zero(sizeof *news);
	news->of = job->call.of;
	news->attempt = job_is_step(job) ? job->call.ended_attempt : job->call.attempt;
	news->first = job_is_step(job) ? job->call.attempt : 0;
	news->submitted_ms = job->submitted_ms;
	news->kind = kind;
	if (machine->job_news_last != NULL)
		machine->job_news_last->next = news;
	else
		machine->job_news = news;
	machine->job_news_last = news;
	return news;
}

static struct job_news *news_take(struct machine *machine)
{
	struct job_news *news = machine->job_news;
	if (news == NULL)
		return NULL;
	machine->job_news = news->next;
	if (machine->job_news == NULL)
		machine->job_news_last = NULL;
	return news;
}

static void news_destroy(struct job_news *news)
{
	text_release(news->value);
	text_release(news->metadata);
	mem_free(news);
}

void job_news_release(struct machine *machine)
{
	struct job_news *news;
	while ((news = news_take(machine)) != NULL)
		news_destroy(news);
}

/* --- what a call does to its job ----------------------------------------------------------------------------------- */

static int set_timer(struct machine *machine, struct call *call, msec wait)
{
	int code = 0;
	if (call->due_ms != 0)
		code = catalog_timer_delete(machine->catalog, call->due_ms, call->owner->id, call->ref);
	call->due_ms = wait > 0 ? machine->now + wait : 0;
	call_dirty(machine, call);
	if (code == 0 && wait > 0)
		code = catalog_timer_insert(machine->catalog, call->due_ms, call->owner->id, call->ref);
	effect_add(machine, EFFECT_TIMERS_CHANGED, call->owner->id);
	return code;
}

void job_link(struct machine *machine, struct job *job)
{
	HASH_ADD(by_call, machine->jobs_by_call, call.of, sizeof job->call.of, job);
}

void job_unlink(struct machine *machine, struct job *job)
{
	struct job *linked;
	HASH_FIND(by_call, machine->jobs_by_call, &job->call.of, sizeof job->call.of, linked);
	if (linked == job)
		HASH_DELETE(by_call, machine->jobs_by_call, job);
}

struct job *machine_job_of(const struct machine *machine, const struct call *call)
{
	struct call_key key = {call->owner->id, call->ref};
	struct job *job;
	HASH_FIND(by_call, machine->jobs_by_call, &key, sizeof key, job);
	return job;
}

int job_call_begin(struct machine *machine, struct call *call)
{
	const struct process_settings *settings = &call->process->settings;
	struct buffer args = BUFFER_EMPTY;
	struct job *job;
	call->state = CALL_RUNNING;
	call->attempt = attempt_after(call->attempt, machine->applied_term);
	call->attempts++;
	call->started_ms = 0;
	call->due_ms = 0;
	call->owner->running_count++;
	call_dirty(machine, call);
	/* They were checked against the process, whose parameters are the job's. */
	/* But a workflow can write an invalid File as a record. Its task then fails. */
	if (definition_accept_args(settings->job, text_slice(call->args), &args, NULL) != 0)
		buffer_append_slice(&args, text_slice(call->args));
	if (machine->version < FEATURE_DIRECTORIES)
		file_values_drop_modes(settings->job->argument_files, &args);
	const struct job_origin origin = {
		.args = buffer_slice(&args),
		.call = {call->owner->id, call->ref},
		.attempt = call->attempt,
		.form = settings->stdout_form,
	};
	int code = job_create(machine, settings->job, &origin, &job);
	buffer_finish(&args);
	if (code == 0)
		code = history_format(machine, call->owner->id, "job", call->ref, "{\"job\":%" PRIu64 ",\"attempt\":%u}",
		                      job->id, call_attempt_number(machine, call));
	return code == 0 && settings->start_timeout > 0 ? set_timer(machine, call, settings->start_timeout) : code;
}

int job_call_pause_changed(struct machine *machine, struct call *call)
{
	msec start_timeout = call->process->settings.start_timeout;
	if (machine->version < FEATURE_PAUSED_JOB_STEPS || call->started_ms != 0 || start_timeout == 0)
		return 0;
	return set_timer(machine, call, call->owner->paused ? 0 : start_timeout);
}

int job_call_end(struct machine *machine, struct call *call)
{
	if (call->state == CALL_READY)
		return step_job_withdraw(machine, call);
	int code = call->state == CALL_RUNNING && call->due_ms != 0 ? set_timer(machine, call, 0) : 0;
	struct job *job = machine_job_of(machine, call);
	return code == 0 && job != NULL ? job_stop(machine, job, NULL) : code;
}

/* --- what a job does to its call ----------------------------------------------------------------------------------- */

void job_call_output(struct job *job, const Log__AllocationChange *change)
{
	if (job->call.of.instance == 0)
		return;
	text_release(job->call.output);
	job->call.good = change->output == OUTPUT_VALUE;
	job->call.cause = change->cause;
	job->call.fatal = change->final;
	job->call.output = text_create(change->output != OUTPUT_NONE ? to_slice(change->value)
	                                                             : SLICE("its output did not come"));
}

void job_call_notes(struct machine *machine, const struct job *job, struct slice lines)
{
	news_add(machine, job, NEWS_NOTES)->metadata = step_warnings_of_task(lines);
}

void job_call_placed(struct machine *machine, const struct allocation *allocation)
{
	if (!job_is_step(allocation->job))
		return;
	struct job_news *news = news_add(machine, allocation->job, NEWS_PLACED);
	news->attempt = allocation_call_attempt(allocation);
	news->value = text_create(slice_of(allocation->use->name));
}

void job_call_begun(struct machine *machine, const struct job *job)
{
	if (job->call.of.instance != 0 && !job_is_step(job))
		news_add(machine, job, NEWS_BEGUN);
}

void job_workflow_cancel(struct machine *machine, const struct job *run)
{
	news_add(machine, run, NEWS_CANCEL);
}

void job_call_finished(struct machine *machine, const struct job *job)
{
	if (job_is_step(job))
		call_over(machine, job->call.of.instance, (uint32_t)job->call.of.ref, job->call.attempt);
	if (job->call.of.ref == 0 || job->call.withdrawn)
		return;
	bool good = job->state == JOB_COMPLETED && job->call.good;
	const struct job_news *last = machine->job_news_last;
	struct job_news *news = news_add(machine, job, good ? NEWS_RETURNED : NEWS_FAILED);
	if (good && last != NULL && last->kind == NEWS_NOTES && last->of.instance == news->of.instance &&
	    last->of.ref == news->of.ref)
		news->metadata = text_hold(last->metadata);
	if (job->state == JOB_COMPLETED || (job_is_step(job) && job->state == JOB_FAILED && job->call.output != NULL)) {
		news->value = text_hold(job->call.output);
		news->final = job->call.fatal;
		news->cause = job->call.cause;
	} else if (job->state == JOB_FAILED) {
		news->value = text_hold(job->error);
		news->final = job->lost > 0 && job->definition->job->fail_lost; /* a retry would repeat it */
	} else {
		news->value = text_create(SLICE("its job was stopped"));
		news->final = true;
	}
}

static int cancel_instance(struct machine *machine, uint64_t instance, struct error *error)
{
	const Log__Entry command = ENTRY_CANCEL(.instance = instance);
	struct answer ignored = {0};
	/* apply_control also resumes a paused instance, whose undos would wait otherwise. */
	int code = machine->version >= FEATURE_PAUSED_JOB_STEPS ? apply_control(machine, &command, &ignored, error)
	                                                        : apply_cancel(machine, &command, &ignored, error);
	text_release(ignored.text);
	return code;
}

static int settle(struct machine *machine, const struct job_news *news, struct error *error)
{
	struct running *running;
	Log__Returned returned = LOG_RETURNED(.ref = (uint32_t)news->of.ref, .attempt = news->attempt,
	                                      .failed = news->kind == NEWS_FAILED, .final = news->final,
	                                      .cause = news->cause,
	                                      .value = to_bytes(news->value != NULL ? text_slice(news->value)
	                                                                            : SLICE("")));
	if (news->kind == NEWS_NOTES)
		return 0;
	if (news->metadata != NULL)
		returned.metadata = to_bytes(text_slice(news->metadata));
	int code = machine_load(machine, news->of.instance, &running, error);
	if (code != 0 || running == NULL)
		return code;
	struct call *call = machine_call(machine, news->of.instance, returned.ref);
	if (news->first != 0 && call == NULL)
		return 0;
	/* A task gets its secrets after it has been placed. */
	if (news->kind == NEWS_RETURNED && call != NULL && step_has_keys(call->process))
		returned.secrets_hash =
			reuse_secrets_hash(machine, call->process, news->first != 0 ? call->started_ms : news->submitted_ms);
	if (news->kind == NEWS_PLACED)
		return code_catalog_error(machine, step_job_assign(machine, call, news->attempt, news->value), error);
	if (news->first != 0)
		return step_job_return(machine, call, news->first, returned, error);
	if (news->kind != NEWS_BEGUN)
		return running_take(machine, running, LOG_ONE(&returned), 1, error);
	if (call == NULL || call->state != CALL_RUNNING || call->attempt != news->attempt || call->started_ms != 0)
		return 0;
	call->started_ms = machine->now;
	int left = process_leaves_timeout_to_job(machine->catalog, call->process);
	code = left < 0 ? left : set_timer(machine, call, left ? 0 : call->process->settings.timeout);
	if (code != 0)
		return error_set(error, code, "the catalog cannot be written: %s", catalog_error(machine->catalog));
	return 0;
}

int job_calls_settle(struct machine *machine, struct error *error)
{
	struct job_news *news;
	int code = 0;
	while (code == 0 && (news = news_take(machine)) != NULL) {
		code = news->kind == NEWS_CANCEL ? cancel_instance(machine, news->of.instance, error) : settle(machine, news, error);
		news_destroy(news);
	}
	return code;
}

int job_call_expired(struct machine *machine, struct call *call, struct error *error)
{
	const struct process_settings *settings = &call->process->settings;
	bool started = call->started_ms != 0;
	char text[96];
	snprintf(text, sizeof text, "it %s within its %s of %lld ms", started ? "did not finish" : "was not started",
	         started ? "timeout" : "start_timeout", (long long)(started ? settings->timeout : settings->start_timeout));
	const Log__Returned returned = LOG_RETURNED(.ref = call->ref, .attempt = call->attempt, .failed = true,
	                                            .cause = CAUSE_TIMEOUT, .value = bytes_of(text));
	return running_take(machine, call->owner, LOG_ONE(&returned), 1, error);
}

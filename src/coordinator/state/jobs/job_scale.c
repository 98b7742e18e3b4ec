/* Applies `job scale`. A task learns the number of tasks only when it starts, so a group restarts as a whole. The remaining
 * tasks of any other job keep running, and the response warns if that is known to do harm. */
#include "coordinator/state/jobs/internal.h"

#include "base/json_writer.h"
#include "coordinator/state/jobs/job_verdicts.h"
#include "coordinator/state/topics/topics.h"

#include <inttypes.h>

/* The tasks with the highest numbers are stopped, whatever their roles. */
static void warn_if_none_will_serve(const struct job *job, uint32_t count, struct buffer *out)
{
	uint32_t first = UINT32_MAX;
	for (const struct allocation *one = job->allocations; one != NULL; one = allocation_next(one)) {
		if (one->serving && !one->exit.known && one->task < first)
			first = one->task;
	}
	if (first >= count && first != UINT32_MAX)
		buffer_format(out,
		              "this stops task %u, and no remaining task serves; the job's name leads nowhere until "
		              "one takes over",
		              first);
}

static bool publishes(const struct machine *machine, const struct job *job, const struct topic *topic)
{
	const struct publication *publication;
	TAILQ_FOREACH (publication, &topic->publications, in_topic) {
		if (machine_publishing_job(machine, publication) == job)
			return true;
	}
	return false;
}

/* Every server must name the same topic, so this takes the oldest. */
static void warn_of_partitions(const struct machine *machine, const struct job *job, uint32_t count, struct buffer *out)
{
	const struct topic *oldest = NULL;
	for (const struct topic *topic = machine_topics(machine); topic != NULL; topic = topic->hh.next) {
		if (topic->partitions != 0 && (oldest == NULL || topic->id < oldest->id) &&
		    publishes(machine, job, topic))
			oldest = topic;
	}
	if (oldest != NULL && count != job->count)
		buffer_format(out,
		              "%sthe job publishes partitions of \"%s\", and its running tasks still divide that topic "
		              "by %u; "
		              "a service with `group = restart` restarts all its tasks when it is scaled",
		              out->size != 0 ? "; also, " : "", oldest->name->data, oldest->partitions);
}

static void warn(const struct machine *machine, const struct job *job, uint32_t count, struct answer *ret_answer)
{
	struct buffer warning = BUFFER_EMPTY;
	struct buffer text = BUFFER_EMPTY;
	struct json_writer json = {.out = &text};
	warn_if_none_will_serve(job, count, &warning);
	if (machine->version >= FEATURE_SCALED_GROUPS)
		warn_of_partitions(machine, job, count, &warning);
	if (warning.size != 0) {
		json_begin_object(&json, NULL);
		json_write_slice(&json, "warning", buffer_slice(&warning));
		json_end_object(&json);
		*ret_answer = (struct answer){.text = text_create(buffer_slice(&text))};
	}
	buffer_finish(&warning);
	buffer_finish(&text);
}

static bool may_scale(const struct machine *machine, const struct job *job, uint32_t count, struct answer *ret_answer)
{
	const struct job_settings *settings = job->definition->job;
	bool is_fixed_group = settings->group && machine->version < FEATURE_SCALED_GROUPS;
	if (job_kind(job) == JOB_WORKER && count > WORKER_TASKS_MAX)
		*ret_answer = answer_error(ERR_LIMIT, "a worker job can have at most %u tasks", WORKER_TASKS_MAX);
	else if ((job_kind(job) != JOB_SERVICE && job_kind(job) != JOB_WORKER) || is_fixed_group)
		*ret_answer = answer_error(
			ERR_INVALID, "job %" PRIu64 " is %s: only a service has a number of tasks that can be changed",
			job->id, is_fixed_group ? "a group" : job_type_name(job_kind(job)));
	else if (settings->group && settings->placement == JOB_PINNED && count != job->count)
		*ret_answer = answer_error(ERR_INVALID,
		                           "job %" PRIu64
		                           " is a group with one task for each of its `nodes`; change those instead",
		                           job->id);
	else if (settings->volume_count > 0 && count > JOB_VOLUME_TASKS_MAX)
		*ret_answer = answer_error(ERR_LIMIT, "a job with volumes can have at most %u tasks",
		                           JOB_VOLUME_TASKS_MAX);
	else
		return true;
	return false;
}

/* The leader places the new tasks once all these have ended. The job is pending until they have registered. */
static void restart_group(struct machine *machine, struct job *job, uint32_t count)
{
	for (struct allocation *one = job->allocations; one != NULL; one = allocation_next(one))
		allocation_stop(machine, one);
	if (job->state != JOB_STOPPING)
		job->state = count == 0 && job->started_ms != 0 ? JOB_RUNNING : JOB_PENDING;
}

/* A running group that loses no task goes on for now. The leader stops it once the larger group has room. */
static bool may_await_room(const struct machine *machine, const struct job *job, uint32_t count)
{
	const struct allocation *one = job->allocations;
	while (one != NULL && !one->stopping)
		one = allocation_next(one);
	return machine->version >= FEATURE_GROWING_GROUPS && job->state == JOB_RUNNING && job->live > 0 &&
	       one == NULL && count >= job->next_task;
}

int apply_scale_job(struct machine *machine, const Log__Entry *command, struct answer *ret_answer)
{
	uint32_t count = command->scale_job->count;
	struct job *job = job_asked(machine, command->scale_job->job, false, ret_answer);
	if (job == NULL || job_refuse_if_build(job, ret_answer) || !may_scale(machine, job, count, ret_answer))
		return 0;
	ret_answer->number = job->id;
	bool resizes_group = job->definition->job->group && count != job->count;
	if (resizes_group && (command->scale_job->fits || !may_await_room(machine, job, count)))
		restart_group(machine, job, count);
	else if (!resizes_group && count != 0)
		warn(machine, job, count, ret_answer);
	job_changed(machine, job);
	int code = job_resize(machine, job, count);
	return code != 0 ? code : verdict_reset(machine, job);
}

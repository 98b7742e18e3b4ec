/* See workload.h. */
#include "coordinator/state/workload.h"
#include "coordinator/state/jobs/step_jobs.h"

#include "base/json_writer.h"
#include "base/memory.h"
#include "catalog/tables/jobs/policy.h"
#include "coordinator/state/jobs/internal.h"

#include <assert.h>
#include <stdio.h>

struct call_share {
	struct text *started_by;
	uint64_t calls;
	msec since_ms;     /* when `calls` last rose from 0 */
	uint64_t instance; /* of the call that joined last */
	bool changed, has_row;
	struct call_share *next;
};

static struct call_share *need_share(struct call_queue *queue, struct text *started_by)
{
	struct call_share *share = queue->shares;
	while (share != NULL && !slice_equal(started_by_slice(share->started_by), started_by_slice(started_by)))
		share = share->next;
	if (share != NULL)
		return share;
	share = mem_zero(sizeof *share);
	share->started_by = text_hold(started_by);
	share->next = queue->shares;
	return queue->shares = share;
}

static void remove_share(struct call_share **link)
{
	struct call_share *share = *link;
	*link = share->next;
	text_release(share->started_by);
	mem_free(share);
}

void call_share_load(struct call_queue *queue, const struct catalog_call_share *row)
{
	struct text *started_by = started_by_text(row->started_by);
	struct call_share *share = need_share(queue, started_by);
	text_release(started_by);
	share->calls = row->calls;
	share->since_ms = row->since_ms;
	share->instance = row->instance;
	share->has_row = true;
}

void call_share_join(struct call_queue *queue, const struct running *owner, msec now)
{
	struct call_share *share = need_share(queue, owner->started_by);
	if (share->calls++ == 0)
		share->since_ms = now;
	share->instance = owner->id;
	share->changed = true;
}

void call_share_leave(struct call_queue *queue, const struct running *owner)
{
	struct call_share *share = need_share(queue, owner->started_by);
	assert(share->calls > 0);
	share->calls--;
	share->changed = true;
}

void call_shares_release(struct call_queue *queue)
{
	while (queue->shares != NULL)
		remove_share(&queue->shares);
}

static void write_word(struct json_writer *json, const struct definition *definition, const struct command_word *word)
{
	if (word->param < 0) {
		json_write_slice(json, NULL, word->literal);
		return;
	}
	json_begin_object(json, NULL);
	if (word->param == COMMAND_WORD_EXPRESSION)
		json_write_slice(json, "expression", word->literal);
	else
		json_write_slice(json, "parameter", definition->params[word->param].name);
	json_end_object(json);
}

/* The command of a personal job is in its encrypted input, and not in its definition. */
static void write_command(const struct definition *definition, struct buffer *program, struct buffer *arguments)
{
	const struct job_settings *job = definition->job;
	struct json_writer json = {.out = arguments};
	if (job->owner.size != 0 || job->exec_count == 0)
		return;
	if (job->exec[0].param < 0)
		buffer_append_slice(program, job->exec[0].literal);
	else
		write_word(&(struct json_writer){.out = program}, definition, &job->exec[0]);
	json_begin_array(&json, NULL);
	for (uint32_t i = 1; i < job->exec_count; i++)
		write_word(&json, definition, &job->exec[i]);
	json_end_array(&json);
}

static int put_request(struct machine *machine, const struct definition *definition, int64_t attempt)
{
	const struct job_settings *job = definition->job;
	struct buffer resources = BUFFER_EMPTY, program = BUFFER_EMPTY, arguments = BUFFER_EMPTY;
	struct json_writer json = {.out = &resources};
	if (job->resources.count != 0) {
		json_begin_object(&json, NULL);
		for (uint32_t i = 0; i < job->resources.count; i++) {
			char name[RESOURCE_NAME_SIZE_MAX + 1];
			snprintf(name, sizeof name, "%.*s", SLICE_ARGS(job->resources.items[i].name));
			json_write_uint(&json, name, job->resources.items[i].count);
		}
		json_end_object(&json);
	}
	write_command(definition, &program, &arguments);
	const struct catalog_task_request row = {definition->name,
	                                         definition->version,
	                                         attempt,
	                                         job->cpu,
	                                         job->memory,
	                                         buffer_slice(&resources),
	                                         buffer_slice(&program),
	                                         buffer_slice(&arguments),
	                                         job->workers};
	int code = catalog_task_request_put(machine->catalog, &row);
	buffer_finish(&program);
	buffer_finish(&arguments);
	buffer_finish(&resources);
	return code;
}

/* A process has a row for each entry of its `memory`. */
static int write_request(struct machine *machine, const struct definition *used)
{
	if (used->kind == DEFINITION_JOB && used->job->step_of != NULL)
		used = used->job->step_of;
	if (table_get(&machine->written_requests, (uintptr_t)used, 0) != 0)
		return 0;
	table_put(&machine->written_requests, (uintptr_t)used, 1);
	if (used->kind == DEFINITION_JOB && used->job->owner.size != 0)
		return put_request(machine, used, 1);
	const struct definition *definition = registry_find_for_call(machine->registry, used->name, used->version);
	if (definition->kind == DEFINITION_JOB)
		return put_request(machine, definition, 1);
	int code = 0;
	for (uint32_t attempt = 1; code == 0 && (attempt == 1 || attempt <= definition->settings.memory_count);
	     attempt++)
		code = put_request(machine, registry_step_job(machine->registry, definition, attempt), attempt);
	return code;
}

int workload_write_queue(struct machine *machine, struct call_queue *queue)
{
	int code = queue->process != NULL && process_is_scheduled(&queue->process->settings)
	                   ? write_request(machine, queue->process)
	                   : 0;
	for (struct call_share **link = &queue->shares; *link != NULL && code == 0;) {
		struct call_share *share = *link;
		if (share->changed && (share->has_row || share->calls != 0)) {
			share->since_ms = msec_earlier(share->since_ms,
			                               machine->now); /* The clock may have been corrected. */
			const struct catalog_call_share row = {queue->id, started_by_slice(share->started_by),
			                                       share->calls, share->since_ms, share->instance};
			code = catalog_call_share_put(machine->catalog, &row);
		}
		share->changed = false;
		share->has_row = true;
		if (share->calls == 0)
			remove_share(link);
		else
			link = &share->next;
	}
	return code;
}

static int write_own_request(struct machine *machine, const struct job *job)
{
	if (!job_is_over(job->state))
		return put_request(machine, job->definition, -(int64_t)job->id);
	int code = job_person(job->definition->job).size != 0 ? catalog_step_policy_delete(machine->catalog, job->id)
	                                                      : 0;
	return code != 0 ? code
	                 : catalog_task_request_delete(machine->catalog, job->definition->name,
	                                               job->definition->version, -(int64_t)job->id);
}

static int write_jobs(struct machine *machine, bool all)
{
	int code = 0;
	const struct job *job = all ? machine->jobs : machine->dirty_jobs;
	for (; job != NULL && code == 0; job = all ? job->hh.next : job->next_dirty) {
		code = write_request(machine, job->definition);
		if (code == 0 && step_job_is_computed(job))
			code = write_own_request(machine, job);
	}
	const struct allocation *task = all ? machine->allocations : machine->dirty_allocations;
	for (; task != NULL && code == 0; task = all ? task->hh.next : task->next_dirty)
		code = write_request(machine, task->definition);
	return code;
}

/* The first commit also looks at all active jobs, because an earlier release may have started them. A job that has just
 * ended is only among the dirty ones. */
int workload_write_jobs(struct machine *machine)
{
	int code = machine->has_written_loaded ? 0 : write_jobs(machine, true);
	machine->has_written_loaded = true;
	return code != 0 ? code : write_jobs(machine, false);
}

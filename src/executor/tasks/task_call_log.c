/* The output of a task that runs a call is the log of that attempt. As for any other step, a step with resources that
 * writes nothing leaves no log behind. */
#include "executor/tasks/allocations_internal.h"

#include "base/memory.h"
#include "executor/calls/kept_directories.h"
#include "executor/calls/step_logs.h"
#include "process/output_log.h"
#include "workflow/steps/outputs.h"

void task_call_log_begin(const struct task *task)
{
	struct step_logs *logs = task->allocations->options.step_logs;
	const Clusterd__Wire__TaskCall *call = task->order->call;
	if (logs == NULL || call->instance == 0)
		return;
	const struct step_log_entry entry = {
		.instance = call->instance, .ref = call->ref, .attempt = call->attempt, .allocation = task->id};
	step_logs_add_task(logs, entry, to_slice(call->process),
	                   call->output == TASK_OUTPUT_UNIT || call->result_path.len != 0);
	if (!call->is_step)
		step_logs_settle_task(logs, task->id, NULL, NULL);
}

static bool has_written(const void *directory, const char *name)
{
	return output_log_tail(directory, name, 0, &(struct buffer){0});
}

static struct step_log_entry attempt_of(const struct task *task)
{
	const Clusterd__Wire__TaskCall *call = task->order->call;
	return (struct step_log_entry){.instance = call->instance, .ref = call->ref, .attempt = call->attempt};
}

/* The directory is moved only when the leader has the outcome, because a repeated report reads the result again. A task
 * that was cancelled, or stopped for filling the disk, keeps none. */
void task_call_log_note_outcome(struct task *task, enum task_outcome outcome, struct slice value)
{
	struct step_logs *logs = task->allocations->options.step_logs;
	const struct step_log_entry attempt = attempt_of(task);
	if (outcome == TASK_OUTCOME_VALUE && !outputs_type_accepts(to_slice(task->order->call->outputs), value))
		outcome = TASK_OUTCOME_FAULT;
	bool failed = outcome == TASK_OUTCOME_TIMEOUT ||
	              (outcome == TASK_OUTCOME_FAULT && (!task->stopping || task->report.out_of_memory));
	if (!failed || logs == NULL || task->put_by)
		return;
	task->keeps_directory = true;
	kept_directories_expect(step_logs_kept_directories(logs), &attempt);
}

static void keep_directory(const struct task *task)
{
	struct step_log_entry entry = attempt_of(task);
	char *work = mem_format("%s/work", task->directory);
	entry.process = mem_format("%.*s", SLICE_ARGS(to_slice(task->order->call->process)));
	struct step_log *log = step_log_open(task->allocations->options.step_logs, &entry);
	step_log_keep_directory(log, work);
	step_log_close(log, true);
	mem_free(entry.process);
	mem_free(work);
}

void task_call_log_end(const struct task *task)
{
	if (task->allocations->options.step_logs != NULL && task->order->call->is_step)
		step_logs_settle_task(task->allocations->options.step_logs, task->id, has_written, task->directory);
	if (task->keeps_directory)
		keep_directory(task);
}

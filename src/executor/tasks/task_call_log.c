/* The output of a task that runs a call is the log of that attempt. As for any other step, a step with resources that
 * writes nothing leaves no log behind. */
#include "executor/tasks/allocations_internal.h"

#include "executor/calls/step_logs.h"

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
	struct buffer last = BUFFER_EMPTY;
	uint64_t offset;
	bool at_end;
	task_output_read(directory, name, -1, 1, &last, &offset, &at_end, NULL);
	bool found = last.size != 0;
	buffer_finish(&last);
	return found;
}

void task_call_log_end(const struct task *task)
{
	if (task->allocations->options.step_logs != NULL && task->order->call->is_step)
		step_logs_settle_task(task->allocations->options.step_logs, task->id, has_written, task->directory);
}

/* Reports the state of tasks to the node. A task that has changed is noted, and all such tasks are reported in the next
 * turn of the loop, so that the handler is never called from inside a call of allocations.h. */
#include "executor/tasks/allocations_internal.h"
#include "executor/tasks/task_pause.h"

#include "base/memory.h"
#include "executor/calls/step_logs.h"
#include "process/output_log.h"

#include <limits.h>

#define COMPLAINT_SIZE 200      /* of stderr, with the report of a failure */
#define CALL_COMPLAINT_SIZE 900 /* the same for a call */

void task_note(struct task *task)
{
	struct allocations *allocations = task->allocations;
	if (!task->dirty) {
		task->dirty = true;
		TAILQ_INSERT_TAIL(&allocations->dirty, task, link);
	}
	loop_timer_set(allocations->soon, loop_now(allocations->loop));
}

/* The last line is kept whole, because it is where a program says why it has failed. */
static size_t complaint_size(const struct task *task)
{
	struct buffer tail = BUFFER_EMPTY;
	output_log_tail(task->directory, "stderr", CALL_COMPLAINT_SIZE, &tail);
	const char *text = buffer_string(&tail);
	const char *before = tail.size > 0 ? memrchr(text, '\n', tail.size - 1) : NULL;
	const char *line = before != NULL ? before + 1 : text;
	size_t size = strlen("…\n") + strlen(line);
	buffer_finish(&tail);
	return size > COMPLAINT_SIZE ? size : COMPLAINT_SIZE;
}

static void report(struct task *task)
{
	struct buffer output = BUFFER_EMPTY;
	struct buffer text = BUFFER_EMPTY;
	enum task_outcome outcome = TASK_OUTCOME_NONE;
	bool ended = task->state == TASK_ENDED && !task->lost;
	bool returns = ended && task->order->output != TASK_OUTPUT_NONE;
	if (returns && task->exit_code == 0 && (outcome = task_result(task, &output)) == TASK_OUTCOME_NONE)
		return;
	if (ended && task->exit_code != 0 && task->order->call->is_step)
		outcome = task_step_failure(task, &output);
	task->failed |= outcome == TASK_OUTCOME_FAULT && !task->stopping;
	if (task->failed && task->allocations->options.step_logs != NULL && task->order->call->instance != 0)
		step_logs_task_failed(task->allocations->options.step_logs, task->id);
	if (task->order->call->keep_failed)
		task_call_log_note_outcome(task, outcome, buffer_slice(&output));
	if (ended && task->exit_code > 0 && task->text[0] == '\0')
		task_output_complaint(task->directory, task->exit_code,
		                      returns ? CALL_COMPLAINT_SIZE : complaint_size(task), &text);
	else if (task->state == TASK_RUNNING)
		buffer_append_slice(
			&text, health_cause(health_cause(task->health).size != 0 ? task->health : task->serving_check));
	else if (outcome == TASK_OUTCOME_NONE || task->exit_code != 0)
		buffer_append_string(&text, task->text);
	else if (outcome == TASK_OUTCOME_VALUE)
		buffer_append_slice(&text, task_warnings(task));
	Clusterd__Wire__TaskReport report = task->report;
	report.id = task->id;
	report.state = task->state == TASK_ENDED && task->lost ? TASK_LOST : task->state;
	report.outdated = task_templates_outdated(task);
	report.exit_code = task->exit_code;
	report.exit_signal = task->exit_signal;
	report.told = task->stopping;
	report.backup_stop = ended && task->stopping && task_is_backup_stop(task);
	report.text = to_bytes(buffer_slice(&text));
	report.output = outcome;
	report.cpu_ms = task->usage.cpu_ms;
	report.peak_memory = task->usage.peak_memory;
	task->allocations->handler.report(task->allocations->context, &report, buffer_slice(&output));
	buffer_finish(&output);
	buffer_finish(&text);
}

/* The handler may acknowledge a task, which frees it, or ask for more reports, which wait for the next turn. */
void task_reports_send(void *context)
{
	struct allocations *allocations = context;
	struct task *task;
	size_t count = 0;
	TAILQ_FOREACH (task, &allocations->dirty, link)
		count++;
	for (; count > 0 && (task = TAILQ_FIRST(&allocations->dirty)) != NULL; count--) {
		TAILQ_REMOVE(&allocations->dirty, task, link);
		task->dirty = false;
		report(task);
	}
}

void task_report_lost(struct allocations *allocations, uint64_t id, uint64_t job, uint32_t index)
{
	struct task *task = task_add(allocations, id);
	task_keep_order(task, &(Clusterd__Wire__TaskOrder)CLUSTERD__WIRE__TASK_ORDER__INIT);
	task->order->job = job;
	task->order->task = index;
	task->put_by = true;
	task_take_exit(task, &(struct runner_exit){
				     .code = -1, .lost = true, .text = "the node no longer has a record of this task"});
	task_note(task);
}

bool task_report_kept(struct allocations *allocations, uint64_t id)
{
	char path[PATH_MAX];
	struct runner_exit how = {.code = -1, .lost = true};
	if (!retention_has(allocations->retention, id, path, sizeof path))
		return false;
	struct task *task = task_add(allocations, id);
	mem_free(task->directory);
	task->directory = mem_string(path);
	task->put_by = true;
	task_record_load(task);
	supervised_read_exit(path, &how);
	task_reason_load(task);
	task_take_exit(task, &how);
	task_note(task);
	return true;
}

/* The task of a step with resources. Its program must not notice that it is a task, so it gets the variables, the sandbox
 * and the messages of other steps (executor/calls/exec.c), and neither the node's socket nor a token. */
#include "executor/tasks/allocations_internal.h"

#include "base/memory.h"
#include "base/traceparent.h"
#include "executor/calls/command_line.h"
#include "executor/calls/output.h"
#include "executor/calls/prepared.h"
#include "executor/calls/variables.h"
#include "process/output_log.h"

#include <inttypes.h>

#define LOGGED_MAX 65536U /* bytes from the end of stderr */

void task_step_set_variables(struct variables *variables, const struct task *task, const char *home)
{
	const Clusterd__Wire__TaskCall *call = task->order->call;
	const struct environment environment = {
		.home = home,
		.node = task->allocations->options.node_name,
		.process = to_slice(call->process),
		.key = &(struct executor_key){call->instance, call->ref, call->attempt},
		.in_image = task->order->isolation->image.len != 0,
		.switches_user = task->record.user.len != 0,
		.traceparent = arena_string(variables->arena, traceparent_accept(to_slice(call->traceparent))),
		.lineage = call->lineage.len != 0 ? arena_string(variables->arena, to_slice(call->lineage)) : NULL,
	};
	command_line_set_variables(variables, &environment);
}

int task_step_describe(const struct task *task, struct supervised_options *options, struct arena *arena,
                       struct error *error)
{
	const Clusterd__Wire__TaskCall *call = task->order->call;
	const struct isolation_settings settings = task_isolation_settings(task->order, arena);
	struct isolation_request *request = NULL;
	isolation_choose_step(&task->allocations->options.isolation, &settings, !task->record.image_directory, arena,
	                      &request, NULL);
	if (request != NULL)
		request->outputs = options->outputs;
	if (request != NULL)
		request->person.uid = task->order->owner_uid;
	options->isolation = request;
	if (call->stdin_path.len != 0) {
		char *path = mem_format("%s/work/%.*s", task->directory, SLICE_ARGS(to_slice(call->stdin_path)));
		options->stdin_path = arena_string(arena, slice_of(path));
		mem_free(path);
	}
	if (call->prepare.len == 0)
		return 0;
	return prepared_enter(task->allocations->options.volume_directory, to_slice(call->prepare),
	                      to_slice(call->prepare_hash),
	                      (struct prepared_launch){&options->argv, &options->env, request}, arena, error);
}

void task_step_log_stderr(const struct task *task)
{
	const Clusterd__Wire__TaskCall *call = task->order->call;
	struct complaints complaints = {0};
	struct buffer text = BUFFER_EMPTY;
	msec now = loop_now(task->allocations->loop);
	output_log_tail(task->directory, "stderr", LOGGED_MAX, &text);
	if (text.size != 0) {
		char *name = mem_format("%.*s of workflow %" PRIu64, SLICE_ARGS(to_slice(call->process)),
		                        call->instance);
		complaints_take(&complaints, buffer_slice(&text), name, &task->allocations->step_complaints, now);
		complaints_end(&complaints, name, &task->allocations->step_complaints, now);
		mem_free(name);
	}
	buffer_finish(&complaints.line);
	buffer_finish(&text);
}

/* The file `reason` of a task that an earlier release has stopped has only the text. */
static bool has_timed_out(const struct task *task)
{
	return task->stopping && strncmp(task->text, TASK_TIMEOUT_REASON ":", strlen(TASK_TIMEOUT_REASON ":")) == 0;
}

enum task_outcome task_step_failure(const struct task *task, struct buffer *ret_message)
{
	struct buffer complaints = BUFFER_EMPTY;
	output_log_tail(task->directory, "stderr", STEP_MESSAGE_MAX, &complaints);
	bool timed_out = has_timed_out(task);
	if (timed_out)
		buffer_format(ret_message, "it did not finish within its timeout of %" PRIu64 " ms",
		              task->order->timeout_ms);
	else
		buffer_append_string(ret_message, task->text);
	if (ret_message->size != 0)
		output_stderr(ret_message, buffer_slice(&complaints));
	else
		output_exit(ret_message, &(struct runner_exit){.code = task->exit_code, .signal = task->exit_signal},
		            buffer_slice(&complaints));
	buffer_finish(&complaints);
	return timed_out ? TASK_OUTCOME_TIMEOUT : TASK_OUTCOME_FAULT;
}

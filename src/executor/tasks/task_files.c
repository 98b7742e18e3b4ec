/* The stored files of a task. Its inputs and large attachments are placed in a staging directory before it starts, and
 * linked from there into its working directory. If it runs a workflow call, its result may be in a file and may name
 * files, which are collected before its end is reported. */
#include "base/json.h"
#include "base/mask.h"
#include "base/memory.h"
#include "executor/calls/attachments.h"
#include "executor/calls/output.h"
#include "executor/calls/workdir.h"
#include "executor/tasks/allocations_internal.h"

#include <stdio.h>

struct task_files {
	struct transfer *transfer;
	char *staging;
	enum task_outcome outcome; /* of collecting; TASK_OUTCOME_NONE until then */
	struct text *value;
};

static struct task_files *files_of(struct task *task)
{
	if (task->files == NULL)
		task->files = mem_zero(sizeof *task->files);
	return task->files;
}

static void on_placed(void *owner, const char *failure, struct slice value)
{
	struct task *task = owner;
	(void)value;
	task->files->transfer = NULL;
	task_files_moved(task, failure);
}

int task_files_stage(struct task *task, const struct allocation_order *order, struct error *error)
{
	const struct allocations_options *options = &task->allocations->options;
	if (!attachments_are_stored(order->files, order->file_count) && order->isolation.image.name.size == 0)
		return 0;
	struct task_files *files = files_of(task);
	int code = workdirs_add(task->allocations->workdirs, &files->staging, error);
	if (code != 0)
		return code;
	struct transfer *transfer = transfer_create(files->staging, on_placed, task);
	transfer->isolated = isolation_applies(&task->allocations->options.isolation, &order->isolation);
	transfer->lasting = order->call.instance == 0;
	transfer_add_attachments(transfer, order->files, order->file_count);
	files->transfer = images_start_transfer(options->isolation.images, &order->isolation.image, task->facts.secrets,
	                                        transfer, &options->store);
	return 0;
}

bool task_files_busy(const struct task *task)
{
	return task->files != NULL && task->files->transfer != NULL;
}

int task_files_install(const struct task *task, const struct allocation_order *order, const char *work,
                       struct error *error)
{
	int code = attachments_place(task->allocations->attachments, order->files, order->file_count, work, error);
	if (code == 0 && task->files != NULL)
		code = attachments_link(order->files, order->file_count, task->files->staging, work, error);
	return code;
}

static void on_collected(void *owner, const char *failure, struct slice value)
{
	struct task *task = owner;
	task->files->transfer = NULL;
	task->files->outcome = failure != NULL ? TASK_OUTCOME_FAULT : TASK_OUTCOME_VALUE;
	task->files->value = text_create(failure != NULL ? slice_of(failure) : value);
	task_files_moved(task, NULL);
}

static enum task_outcome read_result(const struct task *task, const char *work, struct buffer *ret_value)
{
	const struct task_facts *facts = &task->facts;
	struct error error = {0};
	if (facts->result_path.size == 0 || facts->output > TASK_OUTPUT_UNIT)
		return task_output_value(task->directory, facts->output, facts->output_max, task->dropped, ret_value);
	if (facts->secrets_lost)
		error_set(&error, ERR_NOT_FOUND, "cannot mask the result: the task's secrets could not be decrypted");
	else if (output_file_value((enum stdout_form)(facts->output - TASK_OUTPUT_JSON), work, facts->result_path.data,
	                           facts->output_max, secret_values_mask(facts->secrets), ret_value, &error) == 0)
		return TASK_OUTCOME_VALUE;
	buffer_append_string(ret_value, error.text);
	return TASK_OUTCOME_FAULT;
}

enum task_outcome task_result(struct task *task, struct buffer *ret_value)
{
	if (task_files_busy(task))
		return TASK_OUTCOME_NONE;
	if (task->files != NULL && task->files->outcome != TASK_OUTCOME_NONE) {
		buffer_append_slice(ret_value, text_slice(task->files->value));
		return task->files->outcome;
	}
	char *work = mem_format("%s/work", task->directory);
	enum task_outcome outcome = read_result(task, work, ret_value);
	if (outcome == TASK_OUTCOME_VALUE && (task->facts.secrets != NULL || task->facts.secrets_lost) &&
	    strstr(buffer_string(ret_value), MASK_REPLACEMENT) != NULL)
		task_output_add_line(task->directory, SLICE(MASKED_RESULT_WARNING));
	if (outcome == TASK_OUTCOME_VALUE && json_check(task->facts.result_files, NULL) == 0) {
		struct transfer *transfer = transfer_create(work, on_collected, task);
		transfer->isolated = task->facts.isolation.sandbox || task->facts.isolation.user.size != 0;
		transfer_add_results(transfer, task->facts.result_files, buffer_slice(ret_value), NULL, true);
		files_of(task)->transfer = transfer_start(transfer, &task->allocations->options.store);
	}
	mem_free(work);
	if (!task_files_busy(task))
		return outcome;
	buffer_finish(ret_value);
	return TASK_OUTCOME_NONE;
}

void task_files_destroy(struct task *task)
{
	if (task->files == NULL)
		return;
	transfer_cancel(task->files->transfer);
	workdirs_remove(task->allocations->workdirs, task->files->staging);
	text_release(task->files->value);
	mem_free(task->files);
}

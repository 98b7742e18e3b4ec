/* The stored files of a task. Its inputs and large attachments are placed in a staging directory before it starts, which
 * then becomes its working directory. If it runs a workflow call, its result may be in a file and may name
 * files, which are collected before its end is reported. */
#include "base/json.h"
#include "base/mask.h"
#include "base/memory.h"
#include "executor/calls/attachments.h"
#include "executor/calls/output.h"
#include "executor/calls/output_files.h"
#include "executor/calls/path_report.h"
#include "executor/calls/workdir.h"
#include "executor/tasks/allocations_internal.h"
#include "os/file.h"
#include "process/launch.h"
#include "records/namespace.h"
#include "records/path_check.h"

#include <errno.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

/* This file keeps the digests that a step's given files had at its start, for a daemon that has restarted. */
#define DIGESTS_FILE "digests"

struct task_files {
	struct transfer *transfer;
	char *staging;             /* NULL once it is the working directory */
	enum task_outcome outcome; /* of collecting; TASK_OUTCOME_NONE until then */
	struct text *value;
	struct buffer warnings;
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

static const struct process_file *list_files(struct task *task)
{
	const Clusterd__Wire__TaskOrder *order = task->order;
	struct process_file *files = arena_alloc(&task->hold, order->n_files * sizeof *files);
	for (size_t i = 0; i < order->n_files; i++)
		files[i] = (struct process_file){to_slice(order->files[i]->path), to_slice(order->files[i]->hash),
		                                 order->files[i]->mode};
	return files;
}

int task_files_stage(struct task *task, struct error *error)
{
	const struct allocations_options *options = &task->allocations->options;
	const struct isolation_settings isolation = task_isolation_settings(task->order, &task->hold);
	const struct process_file *list = list_files(task);
	uint32_t count = (uint32_t)task->order->n_files;
	if (!attachments_are_stored(list, count) && isolation.image.name.size == 0)
		return 0;
	struct task_files *files = files_of(task);
	int code = workdirs_add(task->allocations->workdirs, &files->staging, error);
	if (code != 0)
		return code;
	struct transfer *transfer = transfer_create(files->staging, on_placed, task);
	transfer->isolated = isolation_applies(&options->isolation, &isolation);
	transfer->instance = task->order->call->instance;
	transfer->ref = task->order->call->ref;
	transfer->lasting = task->order->call->instance == 0;
	transfer_add_attachments(transfer, list, count);
	files->transfer = images_start_transfer(options->isolation.images, &isolation.image, task->secrets, transfer,
	                                        &options->store, transfer->lasting ? task_pool_user(task) : POOL_STEPS);
	return 0;
}

bool task_files_busy(const struct task *task)
{
	return task->files != NULL && task->files->transfer != NULL;
}

bool task_files_were_used(const struct task *task)
{
	return task->files != NULL && task->files->staging == NULL;
}

int task_files_make_work(struct task *task, const char *work, struct error *error)
{
	struct task_files *files = task->files;
	if (mkdir(task->directory, 0700) != 0 ||
	    (files != NULL ? rename(files->staging, work) : mkdir(work, 0700)) != 0)
		return error_set(error, launch_error(errno), "cannot create %s: %s", work, strerror(errno));
	if (files != NULL) {
		mem_free(files->staging);
		files->staging = NULL;
	}
	return 0;
}

int task_files_install(struct task *task, const char *work, struct error *error)
{
	return attachments_place(task->allocations->attachments, list_files(task), (uint32_t)task->order->n_files, work,
	                         error);
}

int task_files_begin_outputs(struct task *task, const char *work, struct arena *arena, const char **ret_stdout_path,
                             struct error *error)
{
	struct buffer digests = BUFFER_EMPTY;
	int code = output_files_begin(to_slice(task->order->call->outputs), work, arena, &digests, ret_stdout_path,
	                              error);
	if (code == 0 && digests.size != 0)
		code = task_write_file(task->directory, DIGESTS_FILE, buffer_slice(&digests), error);
	buffer_finish(&digests);
	return code;
}

static void read_digests(const struct task *task, struct buffer *digests)
{
	char *path = mem_format("%s/" DIGESTS_FILE, task->directory);
	file_read(path, SIZE_MAX, digests);
	mem_free(path);
}

static void on_collected(void *owner, const char *failure, struct slice value)
{
	struct task *task = owner;
	task->files->transfer = NULL;
	task->files->outcome = failure != NULL ? TASK_OUTCOME_FAULT : TASK_OUTCOME_VALUE;
	task->files->value = text_create(failure != NULL ? slice_of(failure) : value);
	task_files_moved(task, NULL);
}

/* Appends the error if the supervisor has masked something on stdout. */
static bool has_printed_secret(const struct task *task, struct buffer *ret_error)
{
	struct buffer variable = BUFFER_EMPTY;
	char *path = mem_format("%s/" SUPERVISOR_MASKED_VARIABLE, task->directory);
	bool has = file_read(path, SIZE_MAX, &variable) == 0;
	if (has)
		buffer_format(ret_error, SECRET_IN_RESULT_FORMAT,
		              SLICE_ARGS(secret_values_name(task->secrets, buffer_slice(&variable))));
	buffer_finish(&variable);
	mem_free(path);
	return has;
}

static enum task_outcome read_result(struct task *task, const char *work, struct buffer *ret_value)
{
	const Clusterd__Wire__TaskOrder *order = task->order;
	struct error error = {0};
	if (order->call->result_path.len == 0 && order->output < TASK_OUTPUT_UNIT &&
	    has_printed_secret(task, ret_value)) {
		task->report.final = true;
		return TASK_OUTCOME_FAULT;
	}
	if (order->call->result_path.len == 0 || order->output > TASK_OUTPUT_UNIT)
		return task_output_value(task->directory, (enum task_output)order->output, order->output_max,
		                         task->dropped, ret_value);
	char *path = mem_format("%.*s", SLICE_ARGS(to_slice(order->call->result_path)));
	int code = task->secrets_lost ? error_set(&error, ERR_NOT_FOUND,
	                                          "cannot mask the result: the task's secrets could not be decrypted")
	                              : output_file_value((enum stdout_form)(order->output - TASK_OUTPUT_JSON), work,
	                                                  path, order->output_max, task->secrets, ret_value, &error);
	mem_free(path);
	task->report.final = code == ERR_DENIED;
	if (code != 0)
		buffer_append_string(ret_value, error.text);
	return code == 0 ? TASK_OUTCOME_VALUE : TASK_OUTCOME_FAULT;
}

static bool find_outputs(struct task *task, const char *work, struct buffer *value)
{
	struct buffer *warnings = &files_of(task)->warnings;
	struct buffer digests = BUFFER_EMPTY;
	buffer_clear(warnings);
	if (path_report_is_unused(to_slice(task->order->call->outputs), work, warnings))
		buffer_append_string(warnings, PATH_REPORT_UNUSED "\n");
	read_digests(task, &digests);
	bool found = output_files_find(to_slice(task->order->call->outputs), work, buffer_slice(&digests),
	                               secret_values_mask(task->secrets), value, warnings);
	buffer_finish(&digests);
	return found;
}

struct slice task_warnings(const struct task *task)
{
	return task->files != NULL ? buffer_slice(&task->files->warnings) : SLICE("");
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
	if (outcome == TASK_OUTCOME_VALUE && task->order->call->outputs.len != 0 &&
	    !find_outputs(task, work, ret_value))
		outcome = TASK_OUTCOME_FAULT;
	if (task->order->call->warning.len != 0)
		task_output_add_line(task->directory, to_slice(task->order->call->warning));
	if (outcome == TASK_OUTCOME_VALUE && json_check(to_slice(task->order->call->result_files), NULL) == 0) {
		struct transfer *transfer = transfer_create(work, on_collected, task);
		transfer->isolated = task_is_isolated(task);
		transfer->only_paths = name_prefix(to_slice(task->order->call->process)).size != 0;
		transfer_add_results(transfer, to_slice(task->order->call->result_files), buffer_slice(ret_value), NULL,
		                     true);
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
	buffer_finish(&task->files->warnings);
	mem_free(task->files);
}

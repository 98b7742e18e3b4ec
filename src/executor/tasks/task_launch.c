/* Takes the order of a task and starts it. The order is held until the task's program, files and volumes are there and
 * its turn has come. Then its directory is prepared and a supervisor gets the command. */
#include "executor/tasks/allocations_internal.h"

#include "base/memory.h"
#include "executor/calls/output_files.h"
#include "executor/calls/path_report.h"
#include "executor/images/health_check.h"
#include "executor/tasks/task_backup.h"

#include <assert.h>
#include <errno.h>
#include <stddef.h>
#include <stdio.h>
#include <unistd.h>

#define QUICK_PORT_CONFLICTS 64
#define UNROTATED_LOG_SIZE ((uint64_t)1 << 56)

/* Turns the check `health = image` into the command that the image names. */
static int take_image_check(struct task *task, Clusterd__Wire__TaskCheck *check, struct error *error)
{
	struct job_check found = {.interval = (msec)check->interval_ms,
	                          .timeout = (msec)check->timeout_ms,
	                          .failures = check->failures,
	                          .grace = (msec)check->grace_ms};
	int code = image_check_read(to_slice(task->record.image), &task->hold, &found, error);
	if (code != 0)
		return code;
	check->kind = JOB_CHECK_EXEC;
	check->interval_ms = (uint64_t)found.interval;
	check->timeout_ms = (uint64_t)found.timeout;
	check->failures = found.failures;
	check->grace_ms = (uint64_t)found.grace;
	check->exec = arena_alloc(&task->hold, found.exec_count * sizeof *check->exec);
	for (check->n_exec = 0; check->n_exec < found.exec_count; check->n_exec++)
		check->exec[check->n_exec] = to_bytes(found.exec[check->n_exec].literal);
	return 0;
}

/* Checks and `exec` get the environment that the task has started with. */
static void keep_check_env(struct task *task, const char *const *env)
{
	size_t count = 0;
	while (env[count] != NULL)
		count++;
	task->record.n_check_env = count;
	task->record.check_env = arena_alloc(&task->arena, count * sizeof *task->record.check_env);
	for (size_t i = 0; i < count; i++)
		task->record.check_env[i] = to_bytes(slice_of(arena_string(&task->arena, slice_of(env[i]))));
}

/* All tasks of a program on this node have links to one file. */
static int place_program(const struct task *task, const char *work, struct error *error)
{
	char *path = mem_format("%s/%.*s", work, SLICE_ARGS(to_slice(task->order->program->path)));
	int code = link(task->program, path) == 0
	                   ? 0
	                   : error_set(error, ERR_IO, "cannot create %s: %s", path, strerror(errno));
	mem_free(path);
	return code;
}

static int fill_directory(struct task *task, const char *work, struct error *error)
{
	int code = task_files_make_work(task, work, error);
	if (code == 0)
		code = task_record_write(task, error);
	if (code == 0)
		code = task_secrets_save(task, error);
	if (code == 0)
		code = task_files_install(task, work, error);
	if (code == 0 && task->order->program->path.len != 0)
		code = place_program(task, work, error);
	if (code == 0)
		code = task_volumes_install(task, work, error);
	if (code == 0)
		code = task_prepare_install(task, error);
	return code == 0 ? task_templates_install(task, error) : code;
}

/* These options are the same for a personal task and for any other. */
static struct supervised_options supervision_of(const struct task *task)
{
	return (struct supervised_options){
		.directory = task->directory,
		.stop_signal = (int)task->order->stop_signal,
		.stop_alone = task->order->stop_alone,
		.is_batch = task->order->batch && !task->order->call->is_step && !task->order->attached,
		.stop_grace = (msec)task->order->stop_grace_ms,
		.limits = task_cgroup_limits(task),
		.deadline = task->deadline,
		.log_size = task_keeps_output(task) ? UNROTATED_LOG_SIZE : task->allocations->options.log_size,
		.log_files = task->allocations->options.log_files,
	};
}

static int execute_personal(struct task *task, struct error *error)
{
	struct arena arena = {0};
	struct supervised_options how = supervision_of(task);
	char *work = mem_format("%s/work", task->directory);
	int code = task_personal_prepare(task, work, &how, &arena, error);
	if (code == 0)
		code = supervised_start(task->allocations->runners, &how, &task_supervised_handler, task,
		                        &task->supervised, error);
	if (code == 0)
		task_token_announce(task, true);
	arena_finish(&arena);
	mem_free(work);
	return code;
}

static int execute(struct task *task, struct error *error)
{
	struct allocations *allocations = task->allocations;
	const struct allocations_options *options = &allocations->options;
	Clusterd__Wire__TaskOrder *order = task->order;
	assert(task_is_held(task) && order->n_argv > 0);
	if (task_is_backup(task))
		order->disk = 0; /* it watches the free space itself */
	int code = task_is_backup(task) ? 0 : task_isolation_plan(task, error);
	if (code == 0 && order->check->kind == JOB_CHECK_IMAGE)
		code = take_image_check(task, order->check, error);
	if (code != 0)
		return code;
	struct arena arena = {0};
	char *work = mem_format("%s/work", task->directory);
	const char **env = task_environment(task, work, &arena);
	/* The variables of a step have its arguments, which the node does not store. A backup gets others. */
	if (!order->call->is_step && !task_is_backup(task))
		keep_check_env(task, env);
	const char *stdout_path = NULL;
	if ((code = fill_directory(task, work, error)) == 0 && order->call->outputs.len != 0)
		code = task_files_begin_outputs(task, work, &arena, &stdout_path, error);
	if (code == 0) {
		struct supervised_options how = supervision_of(task);
		how.argv = task_command(task, &arena);
		how.env = env;
		how.secret_count = secret_values_count(task->secrets);
		how.streams = task->streams;
		how.input = to_slice(order->call->input);
		how.stdout_path = stdout_path;
		if (order->call->is_step)
			how.outputs = output_files_list(to_slice(order->call->outputs),
			                                order->output < TASK_OUTPUT_UNIT,
			                                to_slice(order->call->result_path), &arena);
		how.expendable = order->call->instance != 0;
		task_isolate(task, &how, &arena);
		if (order->call->is_step)
			code = task_step_describe(task, &how, &arena, error);
		how.argv = path_report_command(to_slice(order->call->outputs), how.outputs, how.argv, &arena);
		how.env = secret_values_environment(task->secrets, how.env, &arena);
		if (task_is_backup(task))
			task_backup_describe(options, order, &how, &arena);
		if (code == 0)
			code = supervised_start(allocations->runners, &how, &task_supervised_handler, task,
			                        &task->supervised, error);
	}
	if (code == 0)
		task_token_announce(task, true);
	arena_finish(&arena);
	mem_free(work);
	return code;
}

/* The leader does not know about other programs. A task that is reported as lost is placed again, with the next free ports, and uses up
 * no retry. If the whole range seems to be in use, each attempt is delayed once. */
static bool give_back_ports(struct task *task)
{
	struct allocations *allocations = task->allocations;
	struct runner_exit how = {.code = -1, .lost = true};
	uint16_t port = task_port_in_use(task->order);
	if (port == 0) {
		allocations->port_conflicts = 0;
		return false;
	}
	if (++allocations->port_conflicts > QUICK_PORT_CONFLICTS && task->refused == 0 && task_retry_start(task))
		return true;
	snprintf(how.text, sizeof how.text, ALLOCATION_PORT_IN_USE "%u", port);
	task->put_by = true;
	task->report.declined = true;
	task_take_exit(task, &how);
	task_note(task);
	return true;
}

void task_begin(void *context, struct task_start *start)
{
	struct task *task = (struct task *)((char *)start - offsetof(struct task, start));
	struct allocations *allocations = context;
	struct error error = {0};
	if (allocations->leaving > 0) { /* it is queued again when they have ended */
		task_starts_done(allocations->starts, start);
		return;
	}
	if (task_files_were_used(task)) {
		task_starts_done(allocations->starts, start);
		if (task_files_stage(task, &error) != 0)
			task_end_unstarted(task, error.text);
		task_queue_start(task);
		return;
	}
	if (task_ids_wait(task) || task_volumes_wait(task) ||
	    (task->order->assigned_ports != 0 && give_back_ports(task)))
		return;
	task->awaits_client = task->order->attached && task->streams == NULL;
	if (task->awaits_client) {
		task_personal_expect_client(task);
		task_starts_done(allocations->starts, start);
		return;
	}
	int code = task->order->personal != NULL ? execute_personal(task, &error) : execute(task, &error);
	if (code == ERR_BUSY && task_retry_start(task))
		return;
	if (code != 0)
		task_end_unstarted(task, error.text);
	else
		task_note(task);
}

static void want_program(struct task *task)
{
	const Clusterd__Wire__TaskProgram *packed = task->order->program;
	struct slice nodes[JOB_PROGRAM_NODES_MAX];
	struct job_program program = {to_slice(packed->path), to_slice(packed->hash), packed->size, nodes, 0};
	for (; program.at_count < packed->n_at && program.at_count < JOB_PROGRAM_NODES_MAX; program.at_count++)
		nodes[program.at_count] = to_slice(packed->at[program.at_count]);
	task->allocations->handler.want(task->allocations->context, &program);
}

void allocations_start(struct allocations *allocations, const Clusterd__Wire__TaskOrder *order, msec deadline)
{
	assert(order->fence_ms == 0 || deadline != 0); /* invariant 118c */
	struct task *task = task_find(allocations, order->id);
	if (task != NULL) {
		task_set_forgotten(task, false);
		task_renew_time_limit(task, order);
		task_volumes_expect(task, order);
		task_note(task);
		return;
	}
	if (task_report_kept(allocations, order->id))
		return;
	if (order->begun) {
		task_report_lost(allocations, order->id, order->job, order->task);
		return;
	}
	struct secret_values *secrets = NULL;
	struct error error;
	int code = secret_values_open(allocations->options.secret, to_slice(order->secrets), &secrets, &error);
	if (code == ERR_NOT_FOUND)
		return;
	task = task_add(allocations, order->id);
	task_hold_order(task, order);
	task_call_log_begin(task);
	task->secrets = secrets;
	task->deadline = deadline;
	task->wants = task->order->program->path.len != 0;
	task_volumes_expect(task, order);
	if (code == 0 && task->order->call->failure.len != 0)
		code = error_set(&error, ERR_INVALID, "%.*s", SLICE_ARGS(to_slice(task->order->call->failure)));
	if (code != 0 || task_files_stage(task, &error) != 0) {
		task_end_unstarted(task, error.text);
		return;
	}
	task_note(task);
	task_queue_start(task); /* unless forgotten tasks still run, which may have its ports */
	if (task->wants)
		want_program(task);
}

int allocations_attach(struct allocations *allocations, uint64_t id, const struct supervised_streams *streams,
                       struct error *error)
{
	struct task *task = task_find(allocations, id);
	if (task == NULL || !task_is_held(task) || !task->awaits_client)
		return error_set(error, ERR_NOT_FOUND, "allocation %llu is not waiting for a client",
		                 (unsigned long long)id);
	task->awaits_client = false;
	task->streams = mem_copy(streams, sizeof *streams);
	task_queue_start(task);
	return 0;
}

bool allocations_has_ended(struct allocations *allocations, uint64_t id)
{
	const struct task *task = task_find(allocations, id);
	return task == NULL || task->state == TASK_ENDED;
}

void task_files_moved(struct task *task, const char *failure)
{
	if (task_is_held(task) && failure != NULL)
		task_end_unstarted(task, failure);
	task_queue_start(task);
	task_note(task);
}

static void supply(struct task *task, const char *path, const char *why)
{
	task->wants = false;
	task->program = path != NULL ? arena_string(&task->arena, slice_of(path)) : NULL;
	if (path != NULL)
		task_queue_start(task);
	else
		task_end_unstarted(task, why);
}

void allocations_supply(struct allocations *allocations, struct slice hash, const char *path, const char *why)
{
	struct task *next;
	for (struct task *task = allocations->tasks; task != NULL; task = next) {
		next = task->hh.next;
		if (task_is_held(task) && slice_equal(to_slice(task->order->program->hash), hash))
			supply(task, path, why);
	}
}

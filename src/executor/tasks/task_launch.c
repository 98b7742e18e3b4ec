/* Takes the order of a task and starts it. The order is held until the task's program, files and volumes are there and
 * its turn has come. Then its directory is prepared and a supervisor gets the command. */
#include "executor/tasks/allocations_internal.h"

#include "base/memory.h"
#include "executor/images/health_check.h"
#include "executor/tasks/task_backup.h"

#include <stddef.h>
#include <stdio.h>

#define QUICK_PORT_CONFLICTS 64

static int execute(struct task *task, const struct allocation_order *order, const char *program, struct error *error)
{
	struct allocations *allocations = task->allocations;
	const struct allocations_options *options = &allocations->options;
	struct arena arena = {0};
	char *work = mem_format("%s/work", task->directory);
	int code = order->argv_count > 0 ? 0 : error_set(error, ERR_INVALID, "no command to execute");
	if (task_is_backup(order))
		task->facts.disk = 0; /* it watches the free space itself */
	else if (code == 0)
		code = task_isolation_plan(task, order, error);
	if (code == 0 && task->facts.check.kind == JOB_CHECK_IMAGE)
		code = image_check_read(task->facts.isolation.image, &task->arena, &task->facts.check, error);
	if (code == 0)
		code = task_make_directories(task->directory, work, error);
	if (code == 0)
		code = task_facts_write(task->directory, order, &task->facts, error);
	if (code == 0)
		code = task_secrets_save(task, error);
	if (code == 0)
		code = task_files_install(task, order, work, error);
	if (code == 0)
		code = task_place_program(&order->program, program, work, error);
	if (code == 0)
		code = task_volumes_install(task, order, work, error);
	if (code == 0)
		code = task_prepare_install(task, order, error);
	if (code == 0 && (code = task_templates_install(task, error)) == 0) {
		struct supervised_options how = {
			.directory = task->directory,
			.argv = task_command(task, order, &arena),
			.env = task_environment(options, order, work, &arena),
			.secret_count = secret_values_count(task->facts.secrets),
			.stop_signal = order->stop_signal,
			.streams = task->streams,
			.stop_alone = order->stop_alone,
			.stop_grace = order->stop_grace,
			.limits = task_cgroup_limits(&task->facts),
			.deadline = order->deadline,
			.log_size = options->log_size,
			.log_files = options->log_files,
		};
		task_isolate(task, order, &how, &arena);
		how.env = secret_values_environment(task->facts.secrets, how.env, &arena);
		if (task_is_backup(order))
			task_backup_describe(options, order, &how, &arena);
		code = supervised_start(allocations->supervisors, &how, &task_supervised_handler, task,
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
	struct supervised_exit how = {.code = -1, .lost = true};
	uint16_t port = task_port_in_use(&task->hold->order);
	if (port == 0) {
		allocations->port_conflicts = 0;
		return false;
	}
	if (++allocations->port_conflicts > QUICK_PORT_CONFLICTS && task->refused == 0 && task_retry_start(task))
		return true;
	snprintf(how.text, sizeof how.text, ALLOCATION_PORT_IN_USE "%u", port);
	task->put_by = true;
	task->declined = true;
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
	if (task_volumes_wait(task) || (task->hold->order.assigned_ports != 0 && give_back_ports(task)))
		return;
	task->awaits_client = task->hold->order.attached && task->streams == NULL;
	if (task->awaits_client) {
		task_starts_done(allocations->starts, start);
		return;
	}
	int code = execute(task, &task->hold->order, task->program, &error);
	if (code == ERR_BUSY && task_retry_start(task))
		return;
	if (code != 0)
		task_end_unstarted(task, error.text);
	else
		task_note(task);
}

void allocations_start(struct allocations *allocations, const struct allocation_order *order)
{
	struct task *task = task_find(allocations, order->id);
	if (task != NULL) {
		task_set_forgotten(task, false);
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
	int code = secret_values_open(allocations->options.secret, order->secrets, &secrets, &error);
	if (code == ERR_NOT_FOUND)
		return;
	task = task_add(allocations, order->id);
	char *work = mem_format("%s/work", task->directory);
	task_facts_of(&allocations->options, order, work, &task->arena, &task->facts);
	mem_free(work);
	task->facts.secrets = secrets;
	task->wants = order->program.path.size != 0;
	task->hold = task_hold_create(order);
	task_volumes_expect(task, order);
	if (code != 0 || task_files_stage(task, order, &error) != 0) {
		task_end_unstarted(task, error.text);
		return;
	}
	task_note(task);
	task_queue_start(task); /* unless forgotten tasks still run, which may have its ports */
	if (task->wants)
		allocations->handler.want(allocations->context, &task->hold->order.program);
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
	return task == NULL || task->state == ALLOCATION_ENDED;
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
		if (task_is_held(task) && slice_equal(task->hold->order.program.hash, hash))
			supply(task, path, why);
	}
}

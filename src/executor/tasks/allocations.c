#include "executor/tasks/allocations.h"

#include "base/log.h"
#include "base/memory.h"
#include "executor/tasks/allocations_internal.h"
#include "executor/calls/attachments.h"
#include "executor/calls/workdir.h"
#include "process/launch.h"
#include "process/strays.h"
#include "process/supervisor.h"

#include <assert.h>
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>
#include <uthash.h>

#define COMPLAINT_SIZE 200      /* of stderr, with the report of a failure */
#define CALL_COMPLAINT_SIZE 900 /* the same for a call */
#define QUICK_PORT_CONFLICTS 64
#define REPORT_AGAIN_MS 5000 /* of an end that nobody has acknowledged */

/* ---- Reports ---- */

static void note(struct task *task)
{
	struct allocations *allocations = task->allocations;
	if (!task->dirty) {
		task->dirty = true;
		TAILQ_INSERT_TAIL(&allocations->dirty, task, link);
	}
	loop_timer_set(allocations->soon, loop_now(allocations->loop));
}

static void report(struct task *task)
{
	struct buffer output = BUFFER_EMPTY;
	struct buffer text = BUFFER_EMPTY;
	enum task_outcome outcome = TASK_OUTCOME_NONE;
	bool ended = task->state == ALLOCATION_ENDED && !task->lost;
	bool returns = ended && task->facts.output != TASK_OUTPUT_NONE;
	if (returns && task->exit_code == 0 && (outcome = task_result(task, &output)) == TASK_OUTCOME_NONE)
		return;
	if (ended && task->exit_code > 0 && task->text[0] == '\0')
		task_output_complaint(task->directory, task->exit_code, returns ? CALL_COMPLAINT_SIZE : COMPLAINT_SIZE, &text);
	else if (outcome == TASK_OUTCOME_NONE)
		buffer_append_string(&text, task->text);
	const struct allocation_report report = {
		.id = task->id,
		.job = task->facts.job,
		.task = task->facts.task,
		.state = task->state,
		.wait = task->wait,
		.checked = task->checked,
		.healthy = task->healthy,
		.outdated = task_templates_outdated(task),
		.lost = task->lost,
		.exit_code = task->exit_code,
		.exit_signal = task->exit_signal,
		.told = task->stopping,
		.text = buffer_slice(&text),
		.started_ms = task->started_ms,
		.ended_ms = task->ended_ms,
		.outcome = outcome,
		.output = buffer_slice(&output),
	};
	task->allocations->handler.report(task->allocations->context, &report);
	buffer_finish(&output);
	buffer_finish(&text);
}

/* The handler may acknowledge what is reported, and so free it, or ask for reports: these are told the next time. */
static void on_soon(void *context)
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

static void on_again(void *context)
{
	struct allocations *allocations = context;
	struct task *task;
	for (task = allocations->tasks; task != NULL; task = task->hh.next) {
		if (task->state == ALLOCATION_ENDED)
			note(task);
	}
	task_secrets_follow_rotation(allocations);
	retention_prune(allocations->retention, loop_now(allocations->loop));
	loop_timer_set(allocations->again, loop_now(allocations->loop) + REPORT_AGAIN_MS);
}

/* ---- One task ---- */

static struct task *find(struct allocations *allocations, uint64_t id)
{
	struct task *task;
	HASH_FIND(hh, allocations->tasks, &id, sizeof id, task);
	return task;
}

static struct task *add(struct allocations *allocations, uint64_t id)
{
	struct task *task = mem_zero(sizeof *task);
	task->id = id;
	task->allocations = allocations;
	task->directory = mem_format("%s/%llu", allocations->directory, (unsigned long long)id);
	task->exit_code = -1;
	HASH_ADD(hh, allocations->tasks, id, sizeof task->id, task);
	return task;
}

/* No supervisor has it. */
static bool is_held(const struct task *task)
{
	return task->hold != NULL && task->supervised == NULL;
}

static void stand_in_line(struct task *task)
{
	struct allocations *allocations = task->allocations;
	if (is_held(task) && !task->wants && !task_files_busy(task) && allocations->leaving == 0)
		task_starts_add(allocations->starts, &task->start);
}

static void set_forgotten(struct task *task, bool forgotten)
{
	struct allocations *allocations = task->allocations;
	if (task->forgotten == forgotten)
		return;
	task->forgotten = forgotten;
	allocations->leaving += forgotten ? 1 : UINT32_MAX;
	for (task = allocations->tasks; task != NULL && allocations->leaving == 0; task = task->hh.next)
		stand_in_line(task);
}

static void drop(struct task *task)
{
	HASH_DELETE(hh, task->allocations->tasks, task);
	task_starts_done(task->allocations->starts, &task->start);
	task_limits_remove(task->allocations->limits, task->id);
	if (task->dirty)
		TAILQ_REMOVE(&task->allocations->dirty, task, link);
	task_hold_destroy(task->hold);
	health_destroy(task->health);
	loop_timer_destroy(task->timeout);
	loop_timer_destroy(task->again);
	task_files_destroy(task);
	task_templates_destroy(task);
	supervised_release(task->supervised);
	secret_values_release(task->facts.secrets);
	arena_finish(&task->arena);
	mem_free(task->directory);
	mem_free(task);
}

/* Nobody waits for its end any more. */
static void put_by(struct task *task)
{
	struct allocations *allocations = task->allocations;
	task_secrets_remove(task);
	if (!task->put_by)
		retention_add(allocations->retention, task->id, task->directory, loop_now(allocations->loop));
	if (task->exit_code != 0 && !task->stopping)
		retention_mark_failed(allocations->retention, task->id);
	set_forgotten(task, false);
	drop(task);
}

static void set_ended(struct task *task)
{
	task->state = ALLOCATION_ENDED;
	task_templates_remove(task);
	task_hold_destroy(task->hold);
	task->hold = NULL;
	task_limits_remove(task->allocations->limits, task->id);
	task_starts_done(task->allocations->starts, &task->start);
	if (task->ended_ms == 0)
		task->ended_ms = loop_wall(task->allocations->loop);
	health_destroy(task->health);
	task->health = NULL;
	loop_timer_destroy(task->timeout);
	task->timeout = NULL;
}

static void take_exit(struct task *task, const struct supervised_exit *how)
{
	/* Ended by this node for a reason, it has not done what it was to do, however politely it went. */
	task->exit_code = task->text[0] != '\0' && how->code == 0 ? -1 : how->code;
	task->exit_signal = how->signal;
	task->lost = how->lost;
	task->dropped = how->dropped;
	if (how->started_ms != 0)
		task->started_ms = how->started_ms;
	task->ended_ms = how->ended_ms;
	if (task->text[0] == '\0' && how->out_of_memory)
		snprintf(task->text, sizeof task->text, "out of memory%s%s", how->text[0] != '\0' ? ": " : "",
		         how->text);
	else if (task->text[0] == '\0' && how->text[0] == '\0' && how->dropped > 0)
		snprintf(task->text, sizeof task->text, "%llu bytes of its output could not be saved",
		         (unsigned long long)how->dropped);
	else if (task->text[0] == '\0')
		snprintf(task->text, sizeof task->text, "%s", how->text);
	set_ended(task);
}

static void end_without_start(struct task *task, const char *text);

static void stop(struct task *task)
{
	if (task->state == ALLOCATION_ENDED || task->stopping)
		return;
	task->stopping = true;
	if (is_held(task)) {
		end_without_start(task, "stopped before it started");
		return;
	}
	task_reason_write(task->directory, task->text);
	if (task->state == ALLOCATION_RUNNING || task->state == ALLOCATION_STARTING) {
		task->state = ALLOCATION_STOPPING;
		note(task);
	}
	health_destroy(task->health);
	task->health = NULL;
	if (task->supervised != NULL)
		supervised_stop(task->supervised);
}

static void stop_because(struct task *task, const char *what, const char *why)
{
	if (task->stopping)
		return;
	snprintf(task->text, sizeof task->text, "%s: %s", what, why);
	stop(task);
}

static void on_timeout(void *context)
{
	struct task *task = context;
	char text[80];
	snprintf(text, sizeof text, "it ran for longer than %lld ms", (long long)task->facts.timeout);
	stop_because(task, "timeout", text);
}

static void on_health(void *context, bool healthy)
{
	struct task *task = context;
	task->checked = true;
	task->healthy = healthy;
	note(task);
}

static void on_unwell(void *context, const char *why)
{
	struct task *task = context;
	task->healthy = false;
	stop_because(task, "unwell", why);
}

/* Its grace would be time for more of it. */
static void on_exceeded(void *context, uint64_t id, const char *what, const char *why)
{
	struct task *task = find(context, id);
	if (task == NULL || task->supervised == NULL)
		return;
	stop_because(task, what, why);
	supervised_kill(task->supervised);
}

static void on_started(void *context, int pid, msec started_ms, msec ran)
{
	static const struct health_handler handler = {on_health, on_unwell};
	struct task *task = context;
	struct allocations *allocations = task->allocations;
	msec since = loop_now(allocations->loop) - ran;
	task_starts_done(allocations->starts, &task->start);
	task_hold_destroy(task->hold);
	task->hold = NULL;
	task->pid = task->facts.isolation.pid = pid;
	task->started_ms = started_ms;
	task_enforce_limits(task);
	if (!task->stopping) {
		task->state = ALLOCATION_RUNNING;
		task->health = health_create(allocations->loop, allocations->children, &allocations->hosts, &task->facts,
		                             task->directory, since, &handler, task);
		if (task->facts.timeout > 0) {
			task->timeout = loop_timer_create(allocations->loop, on_timeout, task);
			loop_timer_set(task->timeout, since + task->facts.timeout);
		}
	}
	note(task);
}

static void on_time_again(void *context)
{
	stand_in_line(context);
}

/* Nothing was executed, for a reason of the machine that may pass: it begins anew a moment later. False: that went on for long enough, or
 * nobody wants it. */
static bool wait_for_machine(struct task *task)
{
	struct allocations *allocations = task->allocations;
	msec again = launch_again(&task->refused, loop_now(allocations->loop));
	if (!is_held(task) || task->stopping || again == MSEC_NEVER)
		return false;
	task_starts_done(allocations->starts, &task->start);
	workdirs_remove(allocations->workdirs, mem_string(task->directory));
	if (task->again == NULL)
		task->again = loop_timer_create(allocations->loop, on_time_again, task);
	loop_timer_set(task->again, again);
	return true;
}

static void on_ended(void *context, const struct supervised_exit *how)
{
	struct task *task = context;
	supervised_release(task->supervised);
	task->supervised = NULL;
	task_token_announce(task, false);
	if (how->refused && wait_for_machine(task))
		return;
	take_exit(task, how);
	if (task->forgotten)
		put_by(task);
	else
		note(task);
}

static const struct supervised_handler supervised_handler = {on_started, on_ended};

/* ---- Starting ---- */

static int execute(struct task *task, const struct allocation_order *order, const char *program, struct error *error)
{
	struct allocations *allocations = task->allocations;
	const struct allocations_options *options = &allocations->options;
	struct arena arena = {0};
	char *work = mem_format("%s/work", task->directory);
	int code = order->argv_count > 0 ? 0 : error_set(error, ERR_INVALID, "no command to execute");
	if (code == 0)
		code = task_isolation_plan(task, order, error);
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
	if (code == 0 && (code = task_templates_install(task, error)) == 0) {
		struct supervised_options how = {
			.directory = task->directory,
			.argv = task_words(order->argv, order->argv_count, &arena),
			.env = task_environment(options, order, work, &arena),
			.secret_count = secret_values_count(task->facts.secrets),
			.stop_signal = order->stop_signal,
			.stop_grace = order->stop_grace,
			.limits = task_cgroup_limits(&task->facts),
			.deadline = order->deadline,
			.log_size = options->log_size,
			.log_files = options->log_files,
		};
		task_isolate(task, order, &how, &arena);
		how.env = secret_values_environment(task->facts.secrets, how.env, &arena);
		code = supervised_start(allocations->supervisors, &how, &supervised_handler, task, &task->supervised,
		                        error);
	}
	if (code == 0)
		task_token_announce(task, true);
	arena_finish(&arena);
	mem_free(work);
	return code;
}

/* So that it is known as ended after a restart, too. */
static void end_without_start(struct task *task, const char *text)
{
	struct supervised_exit how = {.code = -1, .not_started = true};
	how.ended_ms = loop_wall(task->allocations->loop);
	snprintf(how.text, sizeof how.text, "%.300s", text);
	mkdir(task->directory, 0700); /* it may have ended before anything was made */
	if (supervised_write_exit(task->directory, &how, NULL) != 0)
		log_write(LOG_WARNING, "jobs", "cannot write the exit record in %s", task->directory);
	take_exit(task, &how);
	note(task);
}

/* One that is nowhere to be found any more: reported once, as lost. */
static void report_lost(struct allocations *allocations, uint64_t id, uint64_t job, uint32_t index)
{
	struct task *task = add(allocations, id);
	task->facts.job = job;
	task->facts.task = index;
	task->put_by = true;
	take_exit(task, &(struct supervised_exit){.code = -1, .lost = true, .text = "the node no longer has a record of this task"});
	note(task);
}

/* It has ended and was acknowledged; somebody asks again. */
static bool report_kept(struct allocations *allocations, uint64_t id)
{
	char path[PATH_MAX];
	struct supervised_exit how = {.code = -1, .lost = true};
	if (!retention_has(allocations->retention, id, path, sizeof path))
		return false;
	struct task *task = add(allocations, id);
	mem_free(task->directory);
	task->directory = mem_string(path);
	task->put_by = true;
	task_facts_read(path, &task->arena, &task->facts, NULL);
	supervised_read_exit(path, &how);
	task->stopping = task_reason_read(task->directory, task->text, sizeof task->text);
	take_exit(task, &how);
	note(task);
	return true;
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
	if (++allocations->port_conflicts > QUICK_PORT_CONFLICTS && task->refused == 0 && wait_for_machine(task))
		return true;
	snprintf(how.text, sizeof how.text, ALLOCATION_PORT_IN_USE "%u", port);
	task->put_by = true;
	take_exit(task, &how);
	note(task);
	return true;
}

/* Its turn has come. */
static void begin(void *context, struct task_start *start)
{
	struct task *task = (struct task *)((char *)start - offsetof(struct task, start));
	struct allocations *allocations = context;
	struct error error = {0};
	if (allocations->leaving > 0) { /* since it stands in line; it will again */
		task_starts_done(allocations->starts, start);
		return;
	}
	if (task_volumes_wait(task) || (task->hold->order.assigned_ports != 0 && give_back_ports(task)))
		return;
	int code = execute(task, &task->hold->order, task->program, &error);
	if (code == ERR_BUSY && wait_for_machine(task))
		return;
	if (code != 0)
		end_without_start(task, error.text);
	else
		note(task);
}

void allocations_start(struct allocations *allocations, const struct allocation_order *order)
{
	struct task *task = find(allocations, order->id);
	if (task != NULL) {
		set_forgotten(task, false);
		note(task);
		return;
	}
	if (report_kept(allocations, order->id))
		return;
	if (order->begun) {
		report_lost(allocations, order->id, order->job, order->task);
		return;
	}
	struct secret_values *secrets = NULL;
	struct error error;
	int code = secret_values_open(allocations->options.secret, order->secrets, &secrets, &error);
	if (code == ERR_NOT_FOUND)
		return;
	task = add(allocations, order->id);
	char *work = mem_format("%s/work", task->directory);
	task_facts_of(&allocations->options, order, work, &task->arena, &task->facts);
	mem_free(work);
	task->facts.secrets = secrets;
	task->wants = order->program.path.size != 0;
	task->hold = task_hold_create(order);
	if (code != 0 || task_files_stage(task, order, &error) != 0) {
		end_without_start(task, error.text);
		return;
	}
	note(task);
	stand_in_line(task); /* not while some leave: they may have its ports */
	if (task->wants)
		allocations->handler.want(allocations->context, &task->hold->order.program);
}

void task_files_moved(struct task *task, const char *failure)
{
	if (is_held(task) && failure != NULL)
		end_without_start(task, failure);
	stand_in_line(task);
	note(task);
}

/* What it was told to be started with is here, or is not to be had. */
static void supply(struct task *task, const char *path, const char *why)
{
	task->wants = false;
	task->program = path != NULL ? arena_string(&task->arena, slice_of(path)) : NULL;
	if (path != NULL)
		stand_in_line(task);
	else
		end_without_start(task, why);
}

void allocations_supply(struct allocations *allocations, struct slice hash, const char *path, const char *why)
{
	struct task *next;
	for (struct task *task = allocations->tasks; task != NULL; task = next) {
		next = task->hh.next;
		if (is_held(task) && slice_equal(task->hold->order.program.hash, hash))
			supply(task, path, why);
	}
}

/* ---- After a restart ---- */

static void take_up(struct allocations *allocations, uint64_t id)
{
	struct error error;
	struct task *task = add(allocations, id);
	if (task_facts_read(task->directory, &task->arena, &task->facts, &error) != 0)
		log_write(LOG_WARNING, "jobs", "%s", error.text);
	task->stopping = task_reason_read(task->directory, task->text, sizeof task->text);
	task->adopted = true;
	task->supervised = supervised_adopt(allocations->supervisors, task->directory, &supervised_handler, task);
	if (task->stopping) {
		task->state = ALLOCATION_STOPPING;
		supervised_stop(task->supervised);
	}
	task_secrets_load(task);
	if (task->facts.secrets_lost && task->facts.check.kind == JOB_CHECK_EXEC)
		stop_because(task, "secrets", "its health check needs values that this node can no longer decrypt");
}

static int take_up_all(struct allocations *allocations, struct error *error)
{
	struct dirent *entry;
	char *end;
	DIR *directory = opendir(allocations->directory);
	if (strays_end_removed(allocations->directory))
		log_write(LOG_WARNING, "jobs", "killed tasks that were still running after their data directory was removed");
	if (directory == NULL)
		return error_set(error, ERR_IO, "cannot open %s: %s", allocations->directory, strerror(errno));
	while ((entry = readdir(directory)) != NULL) {
		uint64_t id = strtoull(entry->d_name, &end, 10);
		if (id > 0 && *end == '\0')
			take_up(allocations, id);
	}
	closedir(directory);
	return 0;
}

/* ---- The door ---- */

static int open_parts(struct allocations *allocations, struct error *error)
{
	char root[PATH_MAX];
	int code = workdirs_create(allocations->loop, allocations->options.directory, &allocations->workdirs, error);
	if (code != 0)
		return code;
	if (realpath(allocations->options.directory, root) == NULL)
		return error_set(error, ERR_IO, "cannot find %s: %s", allocations->options.directory, strerror(errno));
	allocations->directory = mem_string(root);
	if (launch_is_noexec(AT_FDCWD, root))
		log_write(LOG_WARNING, "jobs",
		          "%s is on a file system that is mounted with noexec, so steps and tasks cannot execute their "
		          "own files; remove that mount option, or choose another data-dir",
		          root);
	allocations->attachments = attachments_create(workdirs_cache(allocations->workdirs), allocations->handler.fetch,
	                                              allocations->context);
	char *ended = mem_format("%s/ended", root);
	code = retention_create(ended, allocations->workdirs, allocations->options.kept,
	                        allocations->options.kept_bytes, loop_now(allocations->loop), loop_wall(allocations->loop),
	                        &allocations->retention, error);
	mem_free(ended);
	if (code == 0)
		code = children_create(allocations->loop, &allocations->children, error);
	if (code == 0)
		code = supervisors_create(allocations->loop, &allocations->supervisors, error);
	if (code == 0)
		code = task_limits_create(allocations->loop, root, on_exceeded, allocations, &allocations->limits, error);
	return code == 0 ? take_up_all(allocations, error) : code;
}

int allocations_create(struct loop *loop, const struct allocations_options *options,
                       const struct allocations_handler *handler, void *context, struct allocations **ret_allocations,
                       struct error *error)
{
	assert(handler->report != NULL && handler->fetch != NULL);
	struct allocations *allocations = mem_zero(sizeof *allocations);
	allocations->loop = loop;
	allocations->handler = *handler;
	allocations->context = context;
	TAILQ_INIT(&allocations->dirty);
	allocations->soon = loop_timer_create(loop, on_soon, allocations);
	allocations->again = loop_timer_create(loop, on_again, allocations);
	allocations_set_options(allocations, options);
	health_find_hosts(allocations->options.address, &allocations->hosts);
	allocations->starts = task_starts_create(loop, allocations->options.starts, begin, allocations);
	int code = open_parts(allocations, error);
	if (code != 0) {
		allocations_destroy(allocations);
		return code;
	}
	loop_timer_set(allocations->again, loop_now(loop) + REPORT_AGAIN_MS);
	*ret_allocations = allocations;
	return 0;
}

void allocations_destroy(struct allocations *allocations)
{
	if (allocations == NULL)
		return;
	task_secrets_follow_rotation(allocations);
	while (allocations->tasks != NULL)
		drop(allocations->tasks);
	task_starts_destroy(allocations->starts);
	task_limits_destroy(allocations->limits);
	supervisors_destroy(allocations->supervisors);
	children_destroy(allocations->children);
	attachments_destroy(allocations->attachments);
	retention_destroy(allocations->retention);
	workdirs_destroy(allocations->workdirs);
	loop_timer_destroy(allocations->soon);
	loop_timer_destroy(allocations->again);
	for (size_t i = 0; i < sizeof allocations->strings / sizeof *allocations->strings; i++)
		mem_free(allocations->strings[i]);
	mem_free(allocations->directory);
	mem_free(allocations);
}

void allocations_stop(struct allocations *allocations, uint64_t id)
{
	struct task *task = find(allocations, id);
	if (task == NULL) {
		if (!report_kept(allocations, id))
			report_lost(allocations, id, 0, 0);
		return;
	}
	if (task->state == ALLOCATION_ENDED)
		note(task);
	stop(task);
}

void allocations_acknowledge(struct allocations *allocations, uint64_t id)
{
	struct task *task = find(allocations, id);
	if (task != NULL && task->state == ALLOCATION_ENDED)
		put_by(task);
}

void allocations_report_all(struct allocations *allocations)
{
	for (struct task *task = allocations->tasks; task != NULL; task = task->hh.next)
		note(task);
}

void allocations_keep_only(struct allocations *allocations, const uint64_t *known, size_t count)
{
	struct task *next;
	for (struct task *task = allocations->tasks; task != NULL; task = next) {
		next = task->hh.next;
		if (task_is_among(task->id, known, count))
			continue;
		stop(task);
		if (task->state == ALLOCATION_ENDED)
			put_by(task);
		else
			set_forgotten(task, true);
	}
}

/* The life of one task: its creation, the events that its supervisor, health check and limits deliver, its stop, and its
 * removal. task_launch.c starts it. */
#include "executor/tasks/allocations_internal.h"

#include "base/memory.h"
#include "executor/calls/workdir.h"
#include "executor/tasks/task_usage.h"
#include "os/log.h"
#include "process/launch.h"

#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#define TIMEOUT_SIGNAL_FILE "signalled"

struct task *task_find(struct allocations *allocations, uint64_t id)
{
	struct task *task;
	HASH_FIND(hh, allocations->tasks, &id, sizeof id, task);
	return task;
}

struct task *task_add(struct allocations *allocations, uint64_t id)
{
	struct task *task = mem_zero(sizeof *task);
	task->id = id;
	task->allocations = allocations;
	task->directory = mem_format("%s/%llu", allocations->directory, (unsigned long long)id);
	task->exit_code = -1;
	clusterd__wire__task_record__init(&task->record);
	clusterd__wire__task_report__init(&task->report);
	HASH_ADD(hh, allocations->tasks, id, sizeof task->id, task);
	return task;
}

bool task_is_held(const struct task *task)
{
	return task->holds_order && task->supervised == NULL;
}

void task_queue_start(struct task *task)
{
	struct allocations *allocations = task->allocations;
	if (task_is_held(task) && !task->wants && !task_files_busy(task) && allocations->leaving == 0)
		task_starts_add(allocations->starts, &task->start);
}

void task_set_forgotten(struct task *task, bool forgotten)
{
	struct allocations *allocations = task->allocations;
	if (task->forgotten == forgotten)
		return;
	task->forgotten = forgotten;
	allocations->leaving += forgotten ? 1 : UINT32_MAX;
	for (task = allocations->tasks; task != NULL && allocations->leaving == 0; task = task->hh.next)
		task_queue_start(task);
}

/* The client sees the end of a stream only when the daemon no longer has the command's end of it. */
static void close_streams(struct task *task)
{
	for (int i = 0; task->streams != NULL && i <= STDERR_FILENO; i++)
		close(task->streams->descriptors[i]);
	mem_free(task->streams);
	task->streams = NULL;
}

static void end_checks(struct task *task)
{
	health_destroy(task->health);
	health_destroy(task->serving_check);
	task->health = task->serving_check = NULL;
}

void task_release(struct task *task)
{
	HASH_DELETE(hh, task->allocations->tasks, task);
	task_starts_done(task->allocations->starts, &task->start);
	task_limits_remove(task->allocations->limits, task->id);
	if (task->dirty)
		TAILQ_REMOVE(&task->allocations->dirty, task, link);
	arena_finish(&task->hold);
	end_checks(task);
	loop_timer_destroy(task->timeout);
	loop_timer_destroy(task->again);
	loop_timer_destroy(task->client_gone);
	loop_timer_destroy(task->memory_timer);
	task_files_destroy(task);
	task_templates_destroy(task);
	supervised_release(task->supervised);
	secret_values_release(task->secrets);
	close_streams(task);
	arena_finish(&task->arena);
	mem_free(task->directory);
	mem_free(task);
}

void task_retire(struct task *task)
{
	struct allocations *allocations = task->allocations;
	task_secrets_remove(task);
	task_call_log_end(task);
	if (!task->put_by)
		retention_add(allocations->retention, task->id, task->directory, task_pool_user(task),
		              task_results_settle(task), loop_now(allocations->loop));
	task_set_forgotten(task, false);
	task_release(task);
}

static void set_ended(struct task *task)
{
	task->state = TASK_ENDED;
	close_streams(task);
	task_templates_remove(task);
	task_personal_remove(task);
	if (task->holds_order)
		task_keep_order(task, task->order);
	task_limits_remove(task->allocations->limits, task->id);
	task_starts_done(task->allocations->starts, &task->start);
	if (task->ended_ms == 0)
		task->ended_ms = loop_wall(task->allocations->loop);
	end_checks(task);
	loop_timer_destroy(task->timeout);
	task->timeout = NULL;
}

void task_note_usage(struct task *task, struct program_usage usage)
{
	if (usage.cpu_ms > task->usage.cpu_ms)
		task->usage.cpu_ms = usage.cpu_ms;
	if (usage.peak_memory > task->usage.peak_memory)
		task->usage.peak_memory = usage.peak_memory;
}

void task_take_exit(struct task *task, const struct runner_exit *how)
{
	/* A task that this node has stopped for a reason has failed, even if it exits with code 0. */
	bool has_outlived_memory = how->out_of_memory && task->order != NULL && task->order->personal != NULL;
	task->exit_code = (task->text[0] != '\0' || has_outlived_memory) && how->code == 0 ? -1 : how->code;
	task->failed = task->exit_code != 0 && (!task->stopping || task->text[0] != '\0');
	task->exit_signal = how->signal;
	task->lost = how->lost;
	task_personal_note_exit(task, how);
	task->dropped = how->dropped;
	task_note_usage(task, how->usage);
	if (how->usage.peak_memory == 0) /* The samples alone would be too low. */
		task->usage = how->usage;
	if (how->started_ms != 0)
		task->started_ms = how->started_ms;
	task->ended_ms = how->ended_ms;
	task->report.out_of_memory |= how->out_of_memory;
	if (task->text[0] == '\0' && how->out_of_memory)
		task->report.end_cause = END_CAUSE_OUT_OF_MEMORY;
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

void task_stop(struct task *task)
{
	if (task->state == TASK_ENDED || task->stopping)
		return;
	task->stopping = true;
	if (task_is_held(task)) {
		task_end_unstarted(task, "stopped before it started");
		return;
	}
	task_reason_write(task->directory, task->text, task->report.end_cause);
	if (task->state == TASK_RUNNING || task->state == TASK_STARTING) {
		task->state = TASK_STOPPING;
		task_note(task);
	}
	end_checks(task);
	if (task->supervised != NULL)
		supervised_stop(task->supervised);
}

void task_stop_with_cause(struct task *task, enum end_cause cause, const char *what, const char *why)
{
	if (task->stopping)
		return;
	if (task->report.end_cause == END_CAUSE_NONE) { /* A personal task outlives its lack of memory for a moment. */
		snprintf(task->text, sizeof task->text, "%s: %s", what, why);
		task->report.end_cause = cause;
	}
	task_stop(task);
}

void task_stop_because(struct task *task, const char *what, const char *why)
{
	task_stop_with_cause(task, END_CAUSE_NONE, what, why);
}

/* The file keeps a daemon that restarts from sending the signal again. */
static void send_timeout_signal(struct task *task)
{
	struct error error;
	char *path = mem_format("%s/" TIMEOUT_SIGNAL_FILE, task->directory);
	if (access(path, F_OK) != 0 && !task->stopping &&
	    (task_signal(task->allocations, task->id, (int)task->order->timeout_signal, 0, &error) != 0 ||
	     task_write_file(task->directory, TIMEOUT_SIGNAL_FILE, SLICE(""), &error) != 0))
		log_write(LOG_WARNING, "jobs", "%s: %s", task->directory, error.text);
	mem_free(path);
}

static void on_timeout(void *context)
{
	struct task *task = context;
	char text[80];
	if (task->timeout_after_signal != 0) {
		send_timeout_signal(task);
		loop_timer_set(task->timeout, task->timeout_after_signal);
		task->timeout_after_signal = 0;
		return;
	}
	snprintf(text, sizeof text, "it ran for longer than %lld ms", (long long)task->order->timeout_ms);
	task_stop_with_cause(task, END_CAUSE_TIMEOUT, TASK_TIMEOUT_REASON, text);
}

static void set_timeout(struct task *task)
{
	loop_timer_destroy(task->timeout);
	task->timeout = NULL;
	if (task->order->timeout_ms == 0)
		return;
	msec end = task->running_since + (msec)task->order->timeout_ms;
	task->timeout = loop_timer_create(task->allocations->loop, on_timeout, task);
	task->timeout_after_signal = task->order->timeout_signal != 0 ? end : 0;
	loop_timer_set(task->timeout, end - (msec)task->order->timeout_signal_before_ms);
}

void task_renew_time_limit(struct task *task, const Clusterd__Wire__TaskOrder *order)
{
	struct error error;
	if (order->personal == NULL || task->state == TASK_ENDED || task->stopping ||
	    order->timeout_ms == task->order->timeout_ms)
		return;
	char *signalled = mem_format("%s/" TIMEOUT_SIGNAL_FILE, task->directory);
	if (order->timeout_ms > task->order->timeout_ms)
		unlink(signalled); /* The task gets the signal again before its new limit. */
	mem_free(signalled);
	task->order->timeout_ms = order->timeout_ms;
	task->order->timeout_signal = order->timeout_signal;
	task->order->timeout_signal_before_ms = order->timeout_signal_before_ms;
	if (task->supervised != NULL && task_record_write(task, &error) != 0)
		log_write(LOG_WARNING, "jobs", "%s", error.text);
	if (task->state == TASK_RUNNING)
		set_timeout(task);
}

static void on_health(void *context, bool healthy)
{
	struct task *task = context;
	task->report.checked = true;
	task->report.healthy = healthy;
	task_note(task);
}

static void on_serving(void *context, bool serving)
{
	struct task *task = context;
	task->report.serving = serving ? TASK_SERVING_YES : TASK_SERVING_NO;
	task_note(task);
}

static void on_unwell(void *context, const char *why)
{
	struct task *task = context;
	task->report.healthy = false;
	task_stop_because(task, "unwell", why);
}

/* There is no grace period, in which the task would use even more. */
void task_exceeded(void *context, uint64_t id, pid_t largest, const char *what, const char *why)
{
	struct task *task = task_find(context, id);
	bool of_memory = largest != 0;
	if (task == NULL || task->supervised == NULL)
		return;
	if (of_memory && task->order->personal != NULL && !task->stopping) {
		task_memory_exceeded(task, largest, why);
		return;
	}
	task->report.out_of_memory |= of_memory && !task->stopping;
	if (of_memory)
		task_note_usage(task, (struct program_usage){.peak_memory = task->order->memory});
	task_stop_with_cause(task, of_memory ? END_CAUSE_OUT_OF_MEMORY : END_CAUSE_NONE, what, why);
	supervised_kill(task->supervised);
}

static void on_started(void *context, int pid, msec started_ms, msec ran)
{
	static const struct health_handler handler = {on_health, on_unwell};
	static const struct health_handler serving_handler = {on_serving, NULL};
	struct task *task = context;
	struct allocations *allocations = task->allocations;
	msec since = loop_now(allocations->loop) - ran;
	task_starts_done(allocations->starts, &task->start);
	if (task->holds_order)
		task_keep_order(task, task->order);
	close_streams(task);
	task->pid = pid;
	task->started_ms = started_ms;
	task->readings[0] = task->readings[1] = (struct cpu_reading){.time = since};
	task_enforce_limits(task);
	task_personal_expect_client(task);
	if (!task->stopping) {
		task->state = TASK_RUNNING;
		task->health = health_create(task, task->order->check, since, &handler);
		task->serving_check = health_create(task, task->order->serving_check, since, &serving_handler);
		task->running_since = since;
		set_timeout(task);
	}
	task_note(task);
}

static void on_time_again(void *context)
{
	task_queue_start(context);
}

bool task_retry_start(struct task *task)
{
	struct allocations *allocations = task->allocations;
	msec again = launch_again(&task->refused, loop_now(allocations->loop));
	if (!task_is_held(task) || task->stopping || again == MSEC_NEVER)
		return false;
	task_starts_done(allocations->starts, &task->start);
	workdirs_remove(allocations->workdirs, mem_string(task->directory));
	if (task->again == NULL)
		task->again = loop_timer_create(allocations->loop, on_time_again, task);
	loop_timer_set(task->again, again);
	return true;
}

static void on_ended(void *context, const struct runner_exit *how)
{
	struct task *task = context;
	supervised_release(task->supervised);
	task->supervised = NULL;
	task_token_announce(task, false);
	if (task->volumes_elsewhere)
		task_volumes_check_identity(task);
	task_volumes_release(task);
	task_ids_release(task);
	if (how->refused && task_retry_start(task))
		return;
	task_take_exit(task, how);
	if (task->order->call->is_step)
		task_step_log_stderr(task);
	if (task->forgotten)
		task_retire(task);
	else
		task_note(task);
}

const struct supervised_handler task_supervised_handler = {on_started, on_ended};

/* The exit record tells a restarted daemon that the task has ended. */
void task_end_unstarted(struct task *task, const char *text)
{
	struct runner_exit how = {.code = -1, .not_started = true, .failure = task->start_failure};
	how.ended_ms = loop_wall(task->allocations->loop);
	snprintf(how.text, sizeof how.text, "%.300s", text);
	mkdir(task->directory, 0700); /* it may have ended before anything was made */
	if (supervised_write_exit(task->directory, &how, NULL) != 0)
		log_write(LOG_WARNING, "jobs", "cannot write the exit record in %s", task->directory);
	task_take_exit(task, &how);
	task_note(task);
}

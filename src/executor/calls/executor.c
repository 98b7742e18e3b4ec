#include "executor/calls/executor.h"

#include "base/memory.h"
#include "executor/calls/call.h"
#include "executor/calls/kept_directories.h"
#include "executor/calls/pool.h"
#include "executor/calls/prepared.h"
#include "process/launch.h"

#include <assert.h>

#define OUTPUT_MAX (8u << 20) /* the most that value_max may be; the leader looks at what it is */
#define OUTPUT_LARGEST (16u << 20)
#define STDERR_MAX (4u << 10)
#define KILL_GRACE_MS 5000
#define POOL_IDLE_MS 60000
#define POOL_IDLE_LAST_MS 600000

/* ---- Calls ---- */

void call_init(struct call *call, struct executor *executor, enum call_kind kind, struct executor_key key,
               struct text *args)
{
	call->executor = executor;
	call->kind = kind;
	call->isolated = isolation_applies(&executor->options.isolation, &call->process->settings.isolation);
	call->key.instance = key.instance;
	call->key.ref = key.ref;
	call->key.attempt = key.attempt;
	call->args = text_hold(args);
	call->clock.index = HEAP_OUT;
	HASH_ADD(hh, executor->by_key, key, sizeof call->key, call);
}

static void tell_stopped(struct executor *executor, struct executor_key key)
{
	if (executor->handler.stopped != NULL)
		executor->handler.stopped(executor->context, key);
}

static struct step_log_entry attempt_of(const struct call *call)
{
	return (struct step_log_entry){
		.instance = call->key.instance,
		.ref = call->key.ref,
		.attempt = (uint32_t)(call->key.attempt & EXECUTOR_ATTEMPT_MASK),
	};
}

static struct step_log *log_of(struct call *call, struct slice process)
{
	if (call->log == NULL) {
		struct step_log_entry entry = attempt_of(call);
		entry.process = mem_format("%.*s", SLICE_ARGS(process));
		call->log = step_log_open(call->executor->logs, &entry);
		mem_free(entry.process);
	}
	return call->log;
}

void call_forget(struct call *call)
{
	struct executor *executor = call->executor;
	if (call->stopping)
		tell_stopped(executor, call->key);
	call->stopping = false;
	call_clock_stop(call);
	if (call->keep_failed && call->failed && call->directory != NULL)
		step_log_keep_directory(log_of(call, call->process->name), call->directory);
	step_log_close(call->log, call->failed);
	call->log = NULL;
	workdirs_remove(executor->workdirs, call->directory);
	call->directory = NULL;
	if (!call->abandoned)
		HASH_DELETE(hh, executor->by_key, call);
	if (call->dying)
		TAILQ_REMOVE(&executor->dying, call, grace);
	if (call->failure != NULL)
		TAILQ_REMOVE(&executor->failed, call, waiting);
	mem_free(call->failure);
	call->failure = NULL;
	call->dying = false;
	call->abandoned = true;
	text_release(call->args);
	call->args = NULL;
	secret_values_release(call->secrets);
	call->secrets = NULL;
}

void call_log(struct call *call, struct slice process, struct slice bytes)
{
	if (call->executor->logs == NULL || bytes.size == 0)
		return;
	step_log_write(log_of(call, process), bytes);
}

static void tell(struct call *call, struct executor_result *result)
{
	struct executor *executor = call->executor;
	bool abandoned = call->abandoned;
	call->failed |= result->failed;
	result->pool_calls = call->pool_calls;
	result->usage = call->usage;
	call_forget(call);
	if (!abandoned)
		executor->handler.finished(executor->context, result);
}

void call_succeed(struct call *call, struct slice value, struct slice metadata)
{
	if (call->keep_failed) { /* The leader will fail the attempt if the value does not have the declared type. */
		struct buffer accepted = BUFFER_EMPTY;
		call->failed |= type_accept(call->process->result, value, TYPE_OUTPUT, &accepted, &(struct error){0}) != 0;
		buffer_finish(&accepted);
	}
	tell(call, &(struct executor_result){.key = call->key, .value = value, .metadata = metadata});
}

void call_fail(struct call *call, bool final, struct slice message)
{
	tell(call, &(struct executor_result){.key = call->key, .failed = true, .final = final, .value = message});
}

void call_requeue(struct call *call)
{
	tell(call, &(struct executor_result){.key = call->key, .requeue = true});
}

void call_fail_soon(struct call *call, const char *message)
{
	call->failure = mem_string(message);
	TAILQ_INSERT_TAIL(&call->executor->failed, call, waiting);
	executor_turn(call->executor);
}

static void tell_failures(struct executor *executor)
{
	struct call *call;
	while ((call = TAILQ_FIRST(&executor->failed)) != NULL) {
		char *message = call->failure;
		TAILQ_REMOVE(&executor->failed, call, waiting);
		call->failure = NULL;
		call_fail(call, false, slice_of(message));
		mem_free(message);
		mem_free(call);
	}
}

/* ---- Time ---- */

void executor_wake_by(struct executor *executor, msec deadline)
{
	if (deadline >= executor->wake_at)
		return;
	executor->wake_at = deadline;
	loop_timer_set(executor->wake, deadline);
}

void executor_turn(struct executor *executor)
{
	loop_timer_set(executor->turn, loop_now(executor->loop));
}

static void on_turn(void *context)
{
	struct executor *executor = context;
	executor->exec_started = 0;
	tell_failures(executor);
	exec_pump(executor);
}

static void on_wake(void *context)
{
	struct executor *executor = context;
	msec now = loop_now(executor->loop);
	struct call *call;
	executor->wake_at = MSEC_NEVER;
	while ((call = TAILQ_FIRST(&executor->dying)) != NULL && call->kill_at <= now) {
		TAILQ_REMOVE(&executor->dying, call, grace);
		call->dying = false;
		if (call->kind == CALL_EXEC)
			exec_grace_over(call);
		else
			pool_grace_over(call);
	}
	executor_wake_by(executor, call_clocks_tick(executor, now));
	exec_pump(executor);
	executor_wake_by(executor, pool_tick(executor, now));
	if ((call = TAILQ_FIRST(&executor->dying)) != NULL)
		executor_wake_by(executor, call->kill_at);
}

static void on_marking(void *context)
{
	struct executor *executor = context;
	exec_mark_environments(executor);
	for (const struct pool *pool = executor->pools; pool != NULL; pool = pool->hh.next) {
		if (pool->prepare_hash != NULL && pool->child_count != 0)
			prepared_mark_used(executor->volume_directory, slice_of(pool->prepare_hash));
	}
	loop_timer_set(executor->marking, loop_now(executor->loop) + PREPARED_CHECK_MS);
}

msec call_again(struct call *call)
{
	return call->abandoned ? MSEC_NEVER : launch_again(&call->refused, loop_now(call->executor->loop));
}

/* It stays until its child is done with it, but not for longer than the grace. */
void call_start_grace(struct call *call)
{
	struct executor *executor = call->executor;
	call->dying = true;
	call->kill_at = loop_now(executor->loop) + executor->options.kill_grace;
	TAILQ_INSERT_TAIL(&executor->dying, call, grace);
	executor_wake_by(executor, call->kill_at);
}

/* ---- The door ---- */

static void fill_defaults(struct executor_options *options)
{
	if (options->exec_slots == 0)
		options->exec_slots = 1;
	if (options->pool_children == 0)
		options->pool_children = 1;
	if (options->pool_depth == 0)
		options->pool_depth = POOL_DEPTH_DEFAULT;
	if (options->output_max == 0)
		options->output_max = OUTPUT_MAX;
	if (options->output_max > OUTPUT_LARGEST)
		options->output_max = OUTPUT_LARGEST;
	if (options->stderr_max == 0)
		options->stderr_max = STDERR_MAX;
	if (options->kill_grace == 0)
		options->kill_grace = KILL_GRACE_MS;
	if (options->pool_idle == 0)
		options->pool_idle = POOL_IDLE_MS;
	if (options->pool_idle_last == 0)
		options->pool_idle_last = POOL_IDLE_LAST_MS;
}

int executor_create(struct loop *loop, const struct executor_options *options, const struct executor_handler *handler,
                    void *context, struct executor **ret_executor, struct error *error)
{
	struct workdirs *workdirs = NULL;
	struct step_logs *logs = NULL;
	struct runners *runners;
	assert(handler->finished != NULL && handler->fetch != NULL);
	int result = runners_open(loop, &runners, error);
	if (result != 0)
		return result;
	result = workdirs_create(loop, options->directory, &workdirs, error);
	if (result == 0 && options->log_directory != NULL)
		result = step_logs_create(loop, options->log_directory, workdirs, options->logs_kept,
		                          options->failed_kept_size, &logs, error);
	if (result != 0) {
		workdirs_destroy(workdirs);
		runners_close(runners);
		return result;
	}
	struct executor *executor = mem_zero(sizeof *executor);
	executor->loop = loop;
	executor->options = *options;
	executor->node_name = mem_string(options->node_name != NULL ? options->node_name : "");
	executor->pool_directory = mem_string(options->pool_directory);
	executor->volume_directory = mem_string(options->volume_directory);
	fill_defaults(&executor->options);
	executor->handler = *handler;
	executor->context = context;
	executor->workdirs = workdirs;
	executor->runners = runners;
	executor->logs = logs;
	executor->attachments = attachments_create(workdirs_cache(workdirs), handler->fetch, context);
	call_clocks_init(executor);
	TAILQ_INIT(&executor->failed);
	TAILQ_INIT(&executor->moving);
	TAILQ_INIT(&executor->dying);
	TAILQ_INIT(&executor->exec_waiting);
	TAILQ_INIT(&executor->exec_running);
	TAILQ_INIT(&executor->comparisons);
	executor->turn = loop_timer_create(loop, on_turn, executor);
	executor->wake = loop_timer_create(loop, on_wake, executor);
	executor->wake_at = MSEC_NEVER;
	executor->marking = loop_timer_create(loop, on_marking, executor);
	loop_timer_set(executor->marking, loop_now(loop) + PREPARED_CHECK_MS);
	*ret_executor = executor;
	return 0;
}

void executor_destroy(struct executor *executor)
{
	struct call *call;
	if (executor == NULL)
		return;
	executor->handler.stopped = NULL;
	exec_destroy_all(executor);
	pool_destroy_all(executor);
	path_comparisons_destroy_all(executor);
	while ((call = TAILQ_FIRST(&executor->moving)) != NULL)
		call_drop_moving(call);
	while ((call = TAILQ_FIRST(&executor->failed)) != NULL) {
		call_forget(call);
		mem_free(call);
	}
	assert(executor->by_key == NULL && TAILQ_EMPTY(&executor->dying));
	loop_timer_destroy(executor->turn);
	loop_timer_destroy(executor->wake);
	loop_timer_destroy(executor->marking);
	attachments_destroy(executor->attachments);
	runners_close(executor->runners);
	step_logs_destroy(executor->logs);
	workdirs_destroy(executor->workdirs);
	buffer_finish(&executor->scratch);
	heap_finish(&executor->clocks);
	mem_free(executor->node_name);
	mem_free(executor->lineage);
	mem_free(executor->pool_directory);
	mem_free(executor->volume_directory);
	mem_free(executor);
}

bool executor_serves(const struct definition *process)
{
	return process->kind == DEFINITION_PROCESS
	       && (process->settings.exec_count > 0 || process->settings.pool_count > 0);
}

uint32_t executor_room(const struct executor *executor, const struct definition *process)
{
	uint32_t taken = executor->exec_running_count + executor->exec_waiting_count;
	if (process->settings.pool_count > 0)
		return pool_room(executor, process);
	return taken < executor->options.exec_slots ? executor->options.exec_slots - taken : 0;
}

void executor_set_lineage(struct executor *executor, const char *lineage)
{
	if (executor->lineage == NULL && lineage[0] != '\0')
		executor->lineage = mem_string(lineage);
}

void executor_refuse(struct executor *executor, struct executor_key key, const struct definition *process,
                     struct text *args, const char *message)
{
	struct call *call = mem_zero(sizeof *call);
	call->process = process;
	call_init(call, executor, CALL_EXEC, key, args);
	call_fail_soon(call, message);
}

void executor_start(struct executor *executor, struct executor_key key, const struct definition *process,
                    struct text *args, enum word_form words, struct slice secrets, struct slice traceparent)
{
	struct secret_values *values = NULL;
	struct error error;
	assert(executor_serves(process));
	if (secret_values_open(executor->options.secret, secrets, &values, &error) != 0) {
		executor_refuse(executor, key, process, args, error.text);
	} else if (process->settings.pool_count > 0) {
		pool_submit(executor, key, process, args, values);
	} else {
		exec_submit(executor, key, process, args, words, traceparent, values);
	}
}

struct call *call_find(const struct executor *executor, struct executor_key key)
{
	struct executor_key bytes;
	struct call *call;
	memset(&bytes, 0, sizeof bytes);
	bytes.instance = key.instance;
	bytes.ref = key.ref;
	bytes.attempt = key.attempt;
	HASH_FIND(hh, executor->by_key, &bytes, sizeof bytes, call);
	return call;
}

void executor_keep_failed(struct executor *executor, struct executor_key key)
{
	struct call *call = call_find(executor, key);
	if (call != NULL && call->kind == CALL_EXEC && executor->logs != NULL)
		call->keep_failed = true;
}

void executor_abandon(struct executor *executor, struct executor_key key)
{
	struct call *call = call_find(executor, key);
	if (call == NULL) {
		tell_stopped(executor, key);
		return;
	}
	call->stopping = true;
	call_clock_stop(call);
	if (call->transfer != NULL) {
		call_drop_moving(call);
		return;
	}
	if (call->failure != NULL) {
		call_forget(call);
		mem_free(call);
		return;
	}
	HASH_DELETE(hh, executor->by_key, call);
	call->abandoned = true;
	if (call->keep_failed && call->failed) {
		const struct step_log_entry attempt = attempt_of(call);
		kept_directories_expect(step_logs_kept_directories(executor->logs), &attempt);
	}
	if (call->kind == CALL_EXEC)
		exec_abandon(call);
	else
		pool_abandon(call);
}

struct step_logs *executor_logs(const struct executor *executor)
{
	return executor->logs;
}

uint32_t executor_running(const struct executor *executor)
{
	return HASH_COUNT(executor->by_key);
}

static bool call_is_in(const struct call *call, struct slice prefix)
{
	return call->process != NULL && name_has_prefix(call->process->name, prefix);
}

bool executor_clean_namespace(struct executor *executor, struct slice prefix)
{
	/* An abandoned call is no longer in `by_key`, but is in one of these queues. */
	const struct call_queue *const queues[] = {&executor->exec_running, &executor->moving};
	const struct call *call;
	bool is_free = pools_end_namespace(executor, prefix) && path_comparisons_lack_namespace(executor, prefix);
	for (call = executor->by_key; call != NULL && is_free; call = call->hh.next)
		is_free = !call_is_in(call, prefix);
	for (size_t i = 0; i < sizeof queues / sizeof *queues; i++) {
		TAILQ_FOREACH (call, queues[i], waiting)
			is_free = is_free && !call_is_in(call, prefix);
	}
	if (is_free)
		attachments_clear(executor->attachments);
	if (is_free && executor->logs != NULL)
		step_logs_delete_namespace(executor->logs, prefix);
	return is_free;
}

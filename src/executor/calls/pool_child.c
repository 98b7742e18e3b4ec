/* The protocol of one child of a pool: a JSON object a line in both directions. */
#include "base/json.h"
#include "base/memory.h"
#include "base/text_file.h"
#include "executor/calls/command_line.h"
#include "executor/calls/output.h"
#include "executor/calls/pool.h"
#include "executor/calls/prepared.h"
#include "net/stream.h"
#include "os/log.h"

#include <assert.h>
#include <stdio.h>

#define ENVELOPE_MAX (64u << 10) /* of a line, beside its output: the call's id, metadata */
#define ID_MAX (1LL << 53)
#define EXCERPT_SIZE 80

static struct executor *executor_of(const struct pool_child *child)
{
	return child->executor;
}

uint32_t pool_child_load(const struct pool_child *child)
{
	return HASH_CNT(by_id, child->calls);
}

bool pool_child_takes_calls(const struct pool_child *child)
{
	return !child->ending && child->overdue_count == 0 && (child->calls == NULL || !child->calls->suspect)
	       && child->secrets == child->pool->secrets
	       && pool_child_load(child) + child->collecting < executor_of(child)->options.pool_depth
	       && piped_queued(child->piped) < STREAM_HIGH_MARK;
}

/* ---- Calls to it ---- */

/* A line may not hold line ends; JSON has them only between its parts. */
static void write_on_one_line(struct pool_child *child, struct slice *parts, size_t count, struct slice *args)
{
	struct buffer copy = BUFFER_EMPTY;
	if (memchr(args->data, '\n', args->size) != NULL || memchr(args->data, '\r', args->size) != NULL) {
		buffer_append_slice(&copy, *args);
		for (size_t i = 0; i < copy.size; i++) {
			if (copy.data[i] == '\n' || copy.data[i] == '\r')
				copy.data[i] = ' ';
		}
		*args = buffer_slice(&copy);
	}
	piped_write(child->piped, parts, count);
	buffer_finish(&copy);
}

void pool_child_send(struct pool_child *child, struct pool_call *call)
{
	struct buffer start = BUFFER_EMPTY;
	const struct executor_key *key = &call->call.key;
	buffer_format(&start, "{\"call\":%llu,\"instance\":%llu,\"ref\":%u,\"attempt\":%u", (unsigned long long)call->id,
	              (unsigned long long)key->instance, key->ref, (unsigned)(key->attempt & EXECUTOR_ATTEMPT_MASK));
	/* Not at the end, where shell scripts expect the input. */
	if (call->call.executor->lineage != NULL) {
		buffer_append_string(&start, ",\"lineage\":");
		json_quote(&start, slice_of(call->call.executor->lineage));
	}
	struct slice parts[] = {buffer_slice(&start), child->pool->head, text_slice(call->call.args), SLICE("}\n")};
	struct buffer end = BUFFER_EMPTY;
	struct buffer input = BUFFER_EMPTY;
	pool_directory_lend(call, child);
	if (child->pool->argument_files.size != 0) {
		char *prefix = mem_format("%s/", call->call.directory);
		file_values_as_paths(child->pool->argument_files, parts[2], prefix, &input);
		parts[2] = buffer_slice(&input);
		mem_free(prefix);
	}
	if (call->call.directory != NULL) {
		buffer_append_string(&end, ",\"directory\":");
		json_quote(&end, slice_of(call->call.directory));
		buffer_append_string(&end, "}\n");
		parts[3] = buffer_slice(&end);
	}
	call->child = child;
	call_started(&call->call, child->piped);
	HASH_ADD(by_id, child->calls, id, sizeof call->id, call);
	write_on_one_line(child, parts, 4, &parts[2]);
	buffer_finish(&start);
	buffer_finish(&end);
	buffer_finish(&input);
}

void pool_child_cancel(struct pool_child *child, struct pool_call *call)
{
	char line[64];
	int size = snprintf(line, sizeof line, "{\"call\":%llu,\"cancel\":true}\n", (unsigned long long)call->id);
	child->abandoned_count++;
	if (!child->ending) /* then its stdin is closed */
		piped_write(child->piped, &(struct slice){line, (size_t)size}, 1);
}

/* ---- Its end ---- */

static void begin_end(struct pool_child *child)
{
	struct executor *executor = executor_of(child);
	if (child->ending)
		return;
	child->ending = true;
	child->kill_at = loop_now(executor->loop) + executor->options.kill_grace;
	piped_finish(child->piped);
	executor_wake_by(executor, child->kill_at);
}

void pool_child_dismiss(struct pool_child *child)
{
	child->dismissed = true;
	begin_end(child);
	piped_terminate(child->piped);
}

void pool_child_kill(struct pool_child *child)
{
	begin_end(child);
	child->kill_at = MSEC_NEVER;
	piped_kill(child->piped);
}

/* It has broken the protocol: no answer of it can be trusted any more. */
static void offend(struct pool_child *child, char *take_breach)
{
	child->breach = take_breach;
	pool_child_kill(child);
}

/* Only calls that were given up are left in it, and it does not let go of them. */
static void kill_when_stuck(struct pool_child *child)
{
	if (child->overdue_count == 0 || pool_child_load(child) > child->abandoned_count)
		return;
	child->dismissed = true;
	pool_child_kill(child);
}

void pool_child_overdue(struct pool_child *child, struct pool_call *call)
{
	call->overdue = true;
	child->overdue_count++;
	kill_when_stuck(child);
}

/* ---- Its answers ---- */

struct answer {
	long long id;      /* −1: none */
	bool named;        /* it has a member "call", valid or not */
	struct slice output;
	struct slice error;
	struct slice retry;
	struct slice heartbeat;
	struct slice metadata;
	struct slice input; /* only a call has it, which the child may have printed for debugging */
};

/* Takes valid JSON. Members that the protocol does not know are left alone. */
static struct answer read_answer(struct slice line)
{
	struct json_iterator iterator;
	struct slice key, value, id = {0};
	struct answer answer = {.id = -1};
	const struct {
		struct slice name;
		struct slice *place;
	} members[] = {
		{SLICE("call"), &id},           {SLICE("output"), &answer.output},       {SLICE("error"), &answer.error},
		{SLICE("retry"), &answer.retry}, {SLICE("heartbeat"), &answer.heartbeat}, {SLICE("metadata"), &answer.metadata},
		{SLICE("input"), &answer.input},
	};
	line = json_trim(line);
	if (json_kind(line) != JSON_OBJECT)
		return answer;
	json_iterate(&iterator, line);
	while (json_next(&iterator, &key, &value)) {
		for (size_t i = 0; i < sizeof members / sizeof *members; i++) {
			if (json_key_equal(key, members[i].name))
				*members[i].place = value;
		}
	}
	answer.named = id.data != NULL;
	if (id.data == NULL || json_integer(id, 0, ID_MAX, &answer.id) != 0)
		answer.id = -1;
	return answer;
}

static bool has_content(const struct answer *answer)
{
	return answer->output.data != NULL || answer->error.data != NULL || answer->heartbeat.data != NULL;
}

/* The call that an answer is for; NULL: nobody waits for it. */
static struct pool_call *find_call(struct pool_child *child, long long id)
{
	struct pool_call *call;
	uint64_t key = (uint64_t)id;
	HASH_FIND(by_id, child->calls, &key, sizeof key, call);
	if (call == NULL && !child->warned) {
		child->warned = true;
		log_write(LOG_WARNING, child->pool->name,
		          "a pool child responded to unknown or finished call %lld; further occurrences are not logged",
		          id);
	}
	return call;
}

static void take_call_out(struct pool_child *child, struct pool_call *call)
{
	HASH_DELETE(by_id, child->calls, call);
	child->abandoned_count -= call->call.abandoned;
	child->overdue_count -= call->overdue;
	if (child->calls == NULL) {
		struct executor *executor = executor_of(child);
		child->idle_since = loop_now(executor->loop);
		bool stays = child->secrets == child->pool->secrets && !child->pool->secret_deleted;
		executor_wake_by(executor, child->idle_since + (stays ? executor->options.pool_idle : 0));
	}
	kill_when_stuck(child);
}

static void fail_call(struct pool_call *call, const struct answer *answer)
{
	struct buffer message = BUFFER_EMPTY;
	bool final = answer->retry.data != NULL && json_kind(answer->retry) == JSON_FALSE;
	if (json_kind(answer->error) == JSON_STRING)
		json_unquote(&message, answer->error);
	else
		buffer_append_slice(&message, answer->error);
	call_fail(&call->call, final, buffer_slice(&message));
	buffer_finish(&message);
}

static const char *directory_of(const struct pool_child *child)
{
	return child->executor->pool_directory != NULL ? child->executor->pool_directory : child->directory;
}

/* False: the call lives on while the files of its result are collected. */
static bool succeed_call(struct pool_child *child, struct pool_call *call, const struct answer *answer)
{
	uint32_t most = call->call.executor->options.output_max;
	struct buffer message = BUFFER_EMPTY;
	bool has_metadata = answer->metadata.data != NULL && json_kind(answer->metadata) == JSON_OBJECT;
	struct slice metadata = has_metadata ? answer->metadata : SLICE("");
	if (answer->output.size <= most) {
		if (call_collect_files(&call->call, child->pool->result_files, answer->output, metadata, directory_of(child))) {
			call->call.lender = child;
			child->collecting++;
			return false;
		}
		call_succeed(&call->call, answer->output, metadata);
		return true;
	}
	buffer_append_string(&message, "responded with more than ");
	output_size(&message, most);
	call_fail(&call->call, false, buffer_slice(&message));
	buffer_finish(&message);
	return true;
}

static void take_masked_answer(struct pool_child *child, const struct answer *answer)
{
	struct executor *executor = executor_of(child);
	struct pool_call *call = find_call(child, answer->id);
	if (call == NULL)
		return;
	bool ends = answer->output.data != NULL || answer->error.data != NULL;
	if (!ends && answer->heartbeat.data != NULL) {
		call->call.clock.heard = loop_now(executor->loop);
		if (!call->call.abandoned && executor->handler.heartbeat != NULL)
			executor->handler.heartbeat(executor->context, call->call.key);
		return;
	}
	child->pool->backoff = 0;
	pool_queue_observe(child->pool, call);
	take_call_out(child, call);
	if (call->call.abandoned)
		call_forget(&call->call);
	else if (answer->error.data != NULL)
		fail_call(call, answer);
	else if (answer->output.data == NULL)
		call_fail(&call->call, false, SLICE("the response has neither output nor error"));
	else if (!succeed_call(child, call, answer))
		return;
	mem_free(call);
}

/* The members are masked one by one, so that a value can never match the call's id or the protocol's keys. */
static void take_answer(struct pool_child *child, const struct answer *answer)
{
	if (child->secrets == NULL) {
		take_masked_answer(child, answer);
		return;
	}
	struct answer masked = *answer;
	struct error refusal;
	struct slice *members[] = {&masked.error, &masked.output, &masked.metadata};
	struct buffer texts[sizeof members / sizeof *members] = {0};
	for (size_t i = 0; i < sizeof members / sizeof *members; i++) {
		if (members[i]->data == NULL)
			continue;
		int found = mask_text(secret_values_mask(child->secrets), *members[i], &texts[i]);
		*members[i] = buffer_slice(&texts[i]);
		if (members[i] == &masked.output && masked.error.data == NULL &&
		    secret_values_check_result(child->secrets, found, &refusal) != 0) {
			json_quote(&texts[0], slice_of(refusal.text));
			masked.error = buffer_slice(&texts[0]);
			masked.retry = SLICE("false");
		} else if (json_check(*members[i], NULL) != 0)
			masked.error = SLICE("\"the response contains a secret, and is not valid JSON once that is masked\"");
	}
	take_masked_answer(child, &masked);
	for (size_t i = 0; i < sizeof members / sizeof *members; i++)
		buffer_finish(&texts[i]);
}

static void on_complained(void *context, struct slice bytes);

static void log_stray(struct pool_child *child, struct slice text)
{
	struct buffer masked = BUFFER_EMPTY;
	if (child->strays == NULL) {
		on_complained(child, text);
		on_complained(child, SLICE("\n"));
		return;
	}
	mask_stream_write(child->strays, text, &masked);
	mask_stream_write(child->strays, SLICE("\n"), &masked);
	on_complained(child, buffer_slice(&masked));
	buffer_finish(&masked);
}

static void refuse_line(struct pool_child *child, struct slice line)
{
	struct error error;
	struct buffer masked = BUFFER_EMPTY;
	struct buffer excerpt = BUFFER_EMPTY;
	mask_text(secret_values_mask(child->secrets), line, &masked);
	const char *cause = json_check(buffer_slice(&masked), &error) != 0 ? error.text : "expected an object with an integer \"call\"";
	output_plain(&excerpt, (struct slice){masked.data, masked.size < EXCERPT_SIZE ? masked.size : EXCERPT_SIZE});
	offend(child, mem_format("printed a line that is not a valid response (%s): %s", cause, buffer_string(&excerpt)));
	buffer_finish(&excerpt);
	buffer_finish(&masked);
}

/* Text that was printed without a newline stands in front of the next response. */
static void take_stray(struct pool_child *child, struct slice line)
{
	const char *start = memmem(line.data, line.size, "{\"call\"", 7);
	struct slice rest = {start, start != NULL ? (size_t)(line.data + line.size - start) : 0};
	struct answer answer = {.id = -1};
	if (start != NULL && json_check(rest, NULL) == 0)
		answer = read_answer(rest);
	bool responds = answer.id >= 0 && has_content(&answer);
	log_stray(child, (struct slice){line.data, line.size - (responds ? rest.size : 0)});
	if (responds)
		take_answer(child, &answer);
}

/* A line that is not a response is logged. One that was clearly meant as a response is a protocol error, since its call
 * would otherwise wait until its timeout. */
static void take_line(struct pool_child *child, struct slice line)
{
	line = text_without_mark(line);
	if (line.size > 0 && line.data[line.size - 1] == '\r')
		line.size--;
	if (line.size == 0)
		return;
	if (json_check(line, NULL) == 0) {
		struct answer answer = read_answer(line);
		if (answer.id >= 0 && (has_content(&answer) || answer.input.data == NULL)) {
			take_answer(child, &answer);
			return;
		}
		if (answer.output.data == NULL && !(answer.named && answer.error.data != NULL)) {
			log_stray(child, line);
			return;
		}
	} else if (line.data[0] != '{' || memmem(line.data, line.size, "\"call\"", 6) == NULL) {
		take_stray(child, line);
		return;
	}
	refuse_line(child, line);
}

static void on_printed(void *context, struct buffer *input)
{
	struct pool_child *child = context;
	size_t line_max = (size_t)executor_of(child)->options.output_max + ENVELOPE_MAX;
	size_t start = 0;
	const char *newline;
	piped_read_complaints(child->piped);
	while (child->breach == NULL && start < input->size
	       && (newline = memchr(input->data + start, '\n', input->size - start)) != NULL) {
		struct slice line = {input->data + start, (size_t)(newline - input->data) - start};
		start += line.size + 1;
		take_line(child, line);
	}
	if (child->breach == NULL && input->size - start > line_max)
		offend(child, mem_format("printed a line of more than %zu bytes", line_max));
	buffer_consume(input, child->breach != NULL ? input->size : start);
	pool_pump(child->pool);
}

/* ---- From the pipes ---- */

static void on_complained(void *context, struct slice bytes)
{
	struct pool_child *child = context;
	if (child->calls != NULL) /* of several, the oldest is most likely in progress */
		call_log(&child->calls->call, slice_of(child->pool->name), bytes);
	complaints_take(&child->complaint, bytes, child->pool->name, &child->complaints, loop_now(executor_of(child)->loop));
}

static void on_broken(void *context)
{
	begin_end(context); /* it cannot be spoken with any more */
}

static void on_drained(void *context)
{
	struct pool_child *child = context;
	pool_pump(child->pool);
}

static void on_ended(void *context, const struct runner_exit *how)
{
	pool_child_gone(context, how); /* destroys it */
}

static const struct piped_handler handler = {on_printed, on_complained, on_broken, on_drained, on_ended};

static int execute(struct pool_child *child, struct error *error)
{
	struct pool *pool = child->pool;
	struct executor *executor = pool->executor;
	const struct process_settings *settings = &pool->settings;
	struct arena arena = {0};
	int result = workdirs_add(executor->workdirs, &child->directory, error);
	if (result == 0)
		result = attachments_place(executor->attachments, settings->files, settings->file_count, child->directory,
		                           error);
	if (result == 0 && pool->staging != NULL)
		result = attachments_link(settings->files, settings->file_count, pool->staging, child->directory, error);
	struct isolation_request *isolation = NULL;
	bool has_files = settings->file_count != 0 || pool->argument_files.size != 0 || pool->result_files.size != 0 ||
	                 pool->prepare_hash != NULL;
	if (result == 0)
		result = isolation_choose_step(&executor->options.isolation, &settings->isolation, has_files, &arena, &isolation, error);
	if (result == 0) {
		const char *directory = directory_of(child);
		const struct environment environment = {directory, executor->node_name, slice_of(pool->name), NULL,
		                                        settings->env, settings->env_count, settings->isolation.image.name.size != 0, "",
		                                        NULL, executor->options.has_gpus,
		                                        isolation != NULL && isolation->user.size != 0};
		struct child_options options = {
			.argv = pool->words,
			.isolation = isolation,
			.env = command_line_environment(&environment, &arena),
			.no_core_dumps = child->secrets != NULL,
			.expendable = true,
			.directory = directory,
		};
		if (pool->prepare_hash != NULL)
			result = prepared_enter(executor->volume_directory, settings->prepare,
			                        slice_of(pool->prepare_hash),
			                        (struct prepared_launch){&options.argv, &options.env, isolation},
			                        &arena, error);
		options.env = secret_values_environment(child->secrets, options.env, &arena);
		if (result == 0)
			result = piped_start(executor->loop, executor->runners, &options, executor->options.stderr_max,
			                     &handler, child, &child->piped, error);
	}
	if (result == 0 && child->secrets != NULL) {
		piped_mask(child->piped, secret_values_mask(child->secrets), false);
		child->strays = mask_stream_create(secret_values_mask(child->secrets));
	}
	arena_finish(&arena);
	return result;
}

int pool_child_start(struct pool *pool, struct pool_child **ret_child, struct error *error)
{
	struct pool_child *child = mem_zero(sizeof *child);
	child->pool = pool;
	child->executor = pool->executor;
	child->secrets = secret_values_hold(pool->secrets);
	child->kill_at = MSEC_NEVER;
	child->idle_since = loop_now(pool->executor->loop);
	int result = execute(child, error);
	if (result != 0) {
		pool_child_destroy(child);
		return result;
	}
	*ret_child = child;
	return 0;
}

void pool_child_destroy(struct pool_child *child)
{
	assert(child->calls == NULL);
	piped_destroy(child->piped);
	child->piped = NULL;
	if (child->collecting > 0)
		return;
	workdirs_remove(executor_of(child)->workdirs, child->directory);
	buffer_finish(&child->complaint.line);
	mask_stream_destroy(child->strays);
	secret_values_release(child->secrets);
	mem_free(child->breach);
	mem_free(child);
}

void pool_child_collected(struct pool_child *child)
{
	child->collecting--;
	if (child->piped == NULL)
		pool_child_destroy(child);
	else
		pool_pump(child->pool);
}

/* Parses and checks a worker's answer before any of it takes effect, so that an answer is recorded completely or not at
 * all. Every server does this when it applies the answer, so what is accepted here is part of the state machine. */
#include "workflow/code/answer.h"

#include "base/json_reader.h"
#include "base/utf8.h"
#include "records/events.h"
#include "records/value_types.h"
#include "records/version.h"
#include "workflow/code/members.h"

#define NAME_SIZE_MAX 256
#define TIME_MAX (INT64_C(1) << 53)
#define RETRIES_MAX 1000000
#define CONCURRENCY_MAX 1000000
#define PRIORITY_MAX 1000
#define MARK_MAX 2048

const char *const code_op_names[CODE_OP_COUNT + 1] = {
	"run",   "call",   "sleep",   "signal",    "start",   "send",  "stop",    "identify",
	"ask",   "await",  "changed", "cancel",    "unread",  "reply", "publish", "label",
	"close", "return", "fail",    "cancelled", "restart", NULL,
};

/* clang-format off */
enum {
	OP, REF, NAME, OUTPUT, VALUE, ARGS, KEY, MS, UNTIL, TIMEOUT, DELAY, QUEUE, PRIORITY, DETACHED, CHILD, INSTANCE,
	RETRIES, BACKOFF, BACKOFF_MAX, STARTED, ERROR, TYPE, TRACEBACK, RETRY, TIMED_OUT, SETTLED, COMPENSATED,
	DETAILS, CAUSED_BY, CLEANUP, INSTANCE_KEY, WORKFLOW, REDELIVER, TRACEPARENT, REQUEST,
	INTERRUPTIBLE, CONCURRENCY, RATE, LIMIT_BY, LABELS, DEADLINE, DRAWS, NAMES, JITTER, RETRY_AFTER,
	VALUE_TYPE, KEPT, DROPPED, ACCEPTS, FAILURES, HANDLERS, UNREAD, CAUGHT, TYPES, ARGS_TYPES, OPTIONS,
	BATCH_MAX, MISFIT, REJECTED, SINCE, MARK, MEMBERS
};
static_assert(MEMBERS <= 64, "a mask has one bit for each member");

static const char *const member_names[MEMBERS + 1] = {
	"op", "ref", "name", "output", "value", "args", "key", "ms", "until_ms", "timeout_ms", "delay_ms", "queue",
	"priority", "detached", "child", "instance", "retries", "backoff_ms", "backoff_max_ms", "started", "error",
	"type", "traceback", "retry", "timed_out", "settled", "compensated", "details", "caused_by", "cleanup",
	"instance_key", "workflow", "redeliver", "traceparent", "request",
	"interruptible", "concurrency", "rate", "limit_by", "labels", "deadline_ms", "draws", "names",
	"jitter", "retry_after_ms", "value_type", "kept", "dropped", "accepts", "failures", "handlers", "unread",
	"caught", "types", "args_types", "options", "batch_max", "misfit", "rejected", "since_ms", "mark", NULL,
};

#define HAS(member) (UINT64_C(1) << (member))
#define EXCEPTION (HAS(ERROR) | HAS(TYPE) | HAS(TRACEBACK) | HAS(DETAILS) | HAS(CAUSED_BY))
#define RECEIVER (HAS(CHILD) | HAS(INSTANCE) | HAS(INSTANCE_KEY))
#define MESSAGE (HAS(KEY) | HAS(VALUE) | HAS(WORKFLOW) | HAS(ARGS) | HAS(TRACEPARENT))

/* The members of each command. It needs at least one of `either`. */
static const struct {
	uint64_t required, either, optional;
} shapes[CODE_OP_COUNT] = {
	[CODE_RUN] = {HAS(REF) | HAS(NAME), 0, HAS(OUTPUT) | HAS(RETRIES) | HAS(BACKOFF) | HAS(BACKOFF_MAX) |
	              HAS(STARTED) | EXCEPTION | HAS(RETRY) | HAS(TIMED_OUT) | HAS(CLEANUP) |
	              HAS(INTERRUPTIBLE) | HAS(CONCURRENCY) | HAS(RATE) | HAS(LIMIT_BY) | HAS(JITTER) | HAS(RETRY_AFTER) |
	              HAS(KEPT)},
	[CODE_CALL] = {HAS(REF) | HAS(NAME), 0, HAS(ARGS) | HAS(CLEANUP)},
	[CODE_SLEEP] = {HAS(REF), HAS(MS) | HAS(UNTIL), HAS(NAME)},
	[CODE_SIGNAL] = {HAS(REF) | HAS(NAME), 0, HAS(KEY) | HAS(TIMEOUT) | HAS(VALUE_TYPE) | HAS(DROPPED) | HAS(ACCEPTS) |
	                 HAS(BATCH_MAX)},
	[CODE_START] = {HAS(REF) | HAS(NAME), 0,
	                HAS(ARGS) | HAS(KEY) | HAS(QUEUE) | HAS(DELAY) | HAS(PRIORITY) | HAS(DETACHED) | HAS(TRACEPARENT) |
	                HAS(LABELS) | HAS(DEADLINE) | HAS(OPTIONS)},
	[CODE_SEND] = {HAS(REF) | HAS(NAME), RECEIVER, MESSAGE | HAS(REDELIVER)},
	[CODE_ASK] = {HAS(REF) | HAS(NAME), RECEIVER, MESSAGE | HAS(TIMEOUT)},
	[CODE_AWAIT] = {HAS(REF), HAS(INSTANCE) | HAS(INSTANCE_KEY), HAS(NAME)},
	[CODE_STOP] = {HAS(REF) | HAS(CHILD), 0, HAS(NAME)},
	[CODE_IDENTIFY] = {HAS(REF) | HAS(CHILD), 0, HAS(NAME)},
	[CODE_CHANGED] = {HAS(REF) | HAS(NAME), 0, 0},
	[CODE_CANCEL] = {HAS(REF), 0, 0},
	[CODE_UNREAD] = {HAS(REF), 0, HAS(DROPPED) | HAS(MISFIT)},
	[CODE_REPLY] = {HAS(REQUEST), 0, HAS(VALUE) | HAS(ERROR) | HAS(TYPE) | HAS(DETAILS)},
	[CODE_PUBLISH] = {HAS(NAME), 0, HAS(VALUE)},
	[CODE_LABEL] = {HAS(NAME), 0, HAS(VALUE)},
	[CODE_CLOSE] = {HAS(NAME), 0, 0},
	[CODE_RETURN] = {0, 0, HAS(VALUE)},
	[CODE_FAIL] = {HAS(ERROR), 0, EXCEPTION | HAS(SETTLED) | HAS(COMPENSATED) | HAS(FAILURES) | HAS(HANDLERS) |
	               HAS(UNREAD) | HAS(CAUGHT) | HAS(REJECTED)},
	[CODE_CANCELLED] = {0, 0, 0},
	[CODE_RESTART] = {0, 0, HAS(ARGS)},
};
/* clang-format on */

struct code_error code_error_cut(struct code_error error)
{
	size_t skip = error.traceback.size > ERROR_TRACEBACK_MAX ? error.traceback.size - ERROR_TRACEBACK_MAX : 0;
	while (skip > 0 && skip < error.traceback.size && ((unsigned char)error.traceback.data[skip] & 0xC0) == 0x80)
		skip++;
	if (skip > 0)
		error.traceback = (struct slice){error.traceback.data + skip, error.traceback.size - skip};
	error.message = utf8_cut(error.message, ERROR_MESSAGE_MAX);
	error.type = utf8_cut(error.type, ERROR_TYPE_MAX);
	if (error.details.size > ERROR_DETAILS_MAX)
		error.details = SLICE("\"the details were larger than 16 KiB\"");
	if (error.caused_by.size > ERROR_DETAILS_MAX)
		error.caused_by = SLICE("{\"type\":\"Error\",\"message\":\"the cause was larger than 16 KiB\"}");
	return error;
}

void code_error_print(struct code_error error, struct buffer *out)
{
	buffer_append_slice(out, error.type);
	if (error.type.size != 0 && error.message.size != 0)
		buffer_append_string(out, ": ");
	buffer_append_slice(out, error.message);
}

void code_error_write(struct code_error error, struct json_writer *json)
{
	json_begin_object(json, NULL);
	if (error.type.size != 0)
		json_write_slice(json, "type", error.type);
	if (error.traceback.size != 0)
		json_write_slice(json, "traceback", error.traceback);
	if (member_given(error.retry_after))
		json_write_raw(json, "retry_after_ms", error.retry_after);
	if (error.rejected)
		json_write_bool(json, "rejected", true);
	code_error_write_details(error, json);
	json_end_object(json);
}

void code_error_write_details(struct code_error error, struct json_writer *json)
{
	if (error.details.size != 0)
		json_write_raw(json, "details", error.details);
	if (error.caused_by.size != 0)
		json_write_raw(json, "caused_by", error.caused_by);
}

void code_error_read_details(struct slice metadata, struct code_error *error)
{
	if (metadata.size == 0 || json_check(metadata, NULL) != 0 || json_kind(metadata) != JSON_OBJECT)
		return;
	json_member(metadata, SLICE("details"), &error->details);
	json_member(metadata, SLICE("caused_by"), &error->caused_by);
}

bool code_error_is_rejection(struct slice metadata)
{
	return metadata.size != 0 && json_check(metadata, NULL) == 0 && json_get_bool(metadata, "rejected");
}

msec code_error_retry_after(struct slice metadata)
{
	struct slice member;
	long long delay;
	bool given = metadata.size != 0 && json_check(metadata, NULL) == 0 && json_kind(metadata) == JSON_OBJECT &&
	             json_member(metadata, SLICE("retry_after_ms"), &member);
	return given && json_integer(member, 0, RETRY_AFTER_MAX, &delay) == 0 ? delay : -1;
}

static const char *alternatives(uint64_t version, enum code_op op)
{
	if (op == CODE_SLEEP)
		return "ms or until_ms";
	if (version < FEATURE_REQUESTS)
		return "child or instance";
	return op == CODE_AWAIT ? "instance or instance_key" : "child, instance or instance_key";
}

static bool names_event(uint64_t version, struct slice name)
{
	return version >= FEATURE_START_RULES && json_kind(name) == JSON_STRING &&
	       event_of_signal((struct slice){name.data + 1, name.size - 2}).data != NULL;
}

static int check_shape(uint64_t version, enum code_op op, const struct slice *values, struct error *error)
{
	uint64_t required = shapes[op].required;
	uint64_t allowed = HAS(OP) | required | shapes[op].either | shapes[op].optional;
	if (op == CODE_SIGNAL && member_given(values[NAMES])) {
		required = HAS(REF);
		allowed = HAS(OP) | HAS(REF) | HAS(NAMES) | HAS(TIMEOUT) |
		          (version >= FEATURE_SETTLED_ENDS ? HAS(DROPPED) : 0);
	}
	if (op == CODE_CANCEL && version >= FEATURE_SETTLED_ENDS) {
		required = member_given(values[NAME]) ? HAS(NAME) | HAS(DROPPED) : HAS(REF);
		allowed = HAS(OP) | HAS(DROPPED) | required;
	}
	if ((allowed & HAS(ARGS)) != 0)
		allowed |= HAS(ARGS_TYPES);
	if ((allowed & (HAS(VALUE) | HAS(OUTPUT))) != 0 && op != CODE_PUBLISH && op != CODE_LABEL)
		allowed |= HAS(TYPES);
	if (op == CODE_SIGNAL && member_given(values[NAME]) && names_event(version, values[NAME]))
		allowed |= HAS(SINCE);
	if (op < CODE_CHANGED)
		allowed |= HAS(DRAWS) | HAS(MARK);
	if (op == CODE_SEND && version < FEATURE_REQUESTS)
		allowed &= ~HAS(ARGS);
	int either = 0;
	for (int i = 0; i < MEMBERS; i++) {
		bool given = member_given(values[i]);
		if (given && (allowed & HAS(i)) == 0)
			return error_set(error, ERR_INVALID, "%s has no member %s", code_op_names[op], member_names[i]);
		if (!given && (required & HAS(i)) != 0)
			return error_set(error, ERR_INVALID, "%s needs %s", code_op_names[op], member_names[i]);
		either += given && (shapes[op].either & HAS(i)) != 0;
	}
	if (shapes[op].either != 0 && either != 1 &&
	    !(either == 0 && op == CODE_SEND && names_event(version, values[NAME])))
		return error_set(error, ERR_INVALID, "%s needs either %s", code_op_names[op],
		                 alternatives(version, op));
	return 0;
}

static int read_numbers(const struct slice *values, struct code_command *command, struct error *error)
{
	int64_t ref = 0, child = 0, instance = 0, priority = 0, settled = 0, request = 0, retry_after = 0;
	const struct {
		int member;
		int64_t low, high, *number;
	} rules[] = {
		{REF, 1, INT32_MAX, &ref},
		{CHILD, 1, INT32_MAX, &child},
		{INSTANCE, 1, INT64_MAX, &instance},
		{REQUEST, 1, INT64_MAX, &request},
		{PRIORITY, -PRIORITY_MAX, PRIORITY_MAX, &priority},
		{DRAWS, 1, INT64_MAX, &command->draws},
		{CAUGHT, 1, INT32_MAX, &command->caught},
		{BATCH_MAX, 1, BATCH_SIGNALS_MAX, &command->batch_max},
		{SETTLED, 0, INT64_MAX, &settled},
		{MS, 0, TIME_MAX, &command->ms},
		{TIMEOUT, 0, TIME_MAX, &command->ms},
		{DELAY, 0, TIME_MAX, &command->ms},
		{UNTIL, 0, TIME_MAX, &command->until_ms},
		{SINCE, 0, TIME_MAX, &command->since_ms},
		{DEADLINE, 1, TIME_MAX, &command->deadline},
		{RETRIES, 0, RETRIES_MAX, &command->retries},
		{CONCURRENCY, 1, CONCURRENCY_MAX, &command->concurrency},
		{BACKOFF, 0, TIME_MAX, &command->backoff_ms},
		{BACKOFF_MAX, 0, TIME_MAX, &command->backoff_max_ms},
		{RETRY_AFTER, 0, RETRY_AFTER_MAX, &retry_after},
	};
	int code = 0;
	for (size_t i = 0; i < sizeof rules / sizeof rules[0] && code == 0; i++)
		code = member_integer(member_names[rules[i].member], values[rules[i].member], rules[i].low,
		                      rules[i].high, rules[i].number, error);
	command->has_since = member_given(values[SINCE]);
	command->ref = (uint32_t)ref;
	command->child = (uint32_t)child;
	command->instance = (uint64_t)instance;
	command->request = (uint64_t)request;
	command->priority = (int32_t)priority;
	command->settled = (uint64_t)settled;
	return code;
}

static int read_flags(const struct slice *values, struct code_command *command, struct error *error)
{
	static const int members[] = {DETACHED,  STARTED,       RETRY,  TIMED_OUT, COMPENSATED, CLEANUP,
	                              REDELIVER, INTERRUPTIBLE, JITTER, KEPT,      DROPPED,     MISFIT};
	bool *const flags[] = {&command->detached,    &command->started, &command->retry,     &command->timed_out,
	                       &command->compensated, &command->cleanup, &command->redeliver, &command->interruptible,
	                       &command->jitter,      &command->kept,    &command->dropped,   &command->is_misfit};
	int code = 0;
	for (size_t i = 0; i < sizeof members / sizeof members[0] && code == 0; i++)
		code = member_flag(member_names[members[i]], values[members[i]], flags[i], error);
	return code != 0 ? code : member_flag("rejected", values[REJECTED], &command->error.rejected, error);
}

static int read_texts(struct arena *arena, const struct slice *values, struct code_command *command,
                      struct error *error)
{
	static const int members[] = {RATE,  INSTANCE_KEY, WORKFLOW, TRACEPARENT, NAME,
	                              QUEUE, ERROR,        TYPE,     TRACEBACK,   KEY};
	struct slice *const texts[] = {&command->rate,
	                               &command->instance_key,
	                               &command->workflow,
	                               &command->traceparent,
	                               &command->name,
	                               &command->queue,
	                               &command->error.message,
	                               &command->error.type,
	                               &command->error.traceback,
	                               &command->key};
	size_t count = sizeof members / sizeof members[0] - (command->op != CODE_START);
	int code = 0;
	for (size_t i = 0; i < count && code == 0; i++) {
		*texts[i] = SLICE("");
		code = member_text(arena, member_names[members[i]], values[members[i]], texts[i], error);
	}
	command->value_type = SLICE("");
	if (code == 0 && member_given(values[VALUE_TYPE]))
		code = member_text(arena, "value_type", values[VALUE_TYPE], &command->value_type, error);
	command->value_type = utf8_cut(command->value_type, NAME_SIZE_MAX);
	command->error.details = values[DETAILS];
	command->error.caused_by = values[CAUSED_BY];
	command->error.retry_after = values[RETRY_AFTER];
	command->error = code_error_cut(command->error);
	bool names_step = command->op == CODE_CANCEL && member_given(values[NAME]);
	if ((shapes[command->op].required & HAS(NAME)) == 0 && !names_step)
		command->name = slice_of(code_op_names[command->op]);
	if (code == 0 && !member_given(values[NAMES]) &&
	    (command->name.size == 0 || command->name.size > NAME_SIZE_MAX))
		return error_set(error, ERR_INVALID, "name must have 1 to %d bytes", NAME_SIZE_MAX);
	return code;
}

static int read_refs(const char *name, struct slice json, struct slice *ret_refs, struct error *error)
{
	long long ref;
	if (!member_given(json))
		return 0;
	bool fits = json_kind(json) == JSON_ARRAY;
	JSON_EACH (item, fits ? json : SLICE("[]"))
		fits = fits && json_integer(item, 1, INT32_MAX, &ref) == 0;
	*ret_refs = json;
	return fits ? 0 : error_set(error, ERR_INVALID, "%s must be an array of refs", name);
}

static int read_values(const struct slice *values, struct code_command *command, struct error *error)
{
	command->failed = member_given(values[ERROR]);
	if (command->op != CODE_START)
		command->key = values[KEY].data != NULL ? values[KEY] : SLICE("null");
	struct slice args = member_given(values[ARGS]) ? values[ARGS] : SLICE("{}");
	if (command->workflow.size != 0)
		command->args = args;
	if ((shapes[command->op].optional & (HAS(ARGS) | HAS(VALUE))) == HAS(ARGS))
		command->value = args;
	else if (command->op == CODE_RUN)
		command->value = values[OUTPUT];
	else
		command->value = values[VALUE].data != NULL ? values[VALUE] : SLICE("null");
	if (command->op == CODE_RUN && (command->value.data != NULL) + command->failed + command->started > 1)
		return error_set(error, ERR_INVALID, "a run can have only one of output, error and started");
	if (run_has_limits(command) && (command->value.data != NULL || command->failed || command->started))
		return error_set(error, ERR_INVALID, "a run with a rate or a concurrency must wait for its call");
	if (member_given(values[LIMIT_BY]))
		command->limit_by = values[LIMIT_BY];
	if (member_given(values[LABELS]))
		command->labels = values[LABELS];
	if (member_given(values[OPTIONS]))
		command->options = values[OPTIONS];
	if (member_given(values[ACCEPTS]))
		command->accepts = values[ACCEPTS];
	if (member_given(values[MARK]))
		command->mark = values[MARK];
	if (command->mark.size > MARK_MAX)
		return error_set(error, ERR_INVALID, "mark must have at most %d bytes", MARK_MAX);
	if (member_given(values[TYPES]))
		command->types = values[TYPES];
	if (member_given(values[ARGS_TYPES]))
		command->args_types = values[ARGS_TYPES];
	if (value_types_check(command->types, error) != 0 || value_types_check(command->args_types, error) != 0)
		return error->code;
	int code = read_refs("failures", values[FAILURES], &command->failures, error);
	if (code == 0)
		code = read_refs("unread", values[UNREAD], &command->unread, error);
	return code != 0 ? code : read_refs("handlers", values[HANDLERS], &command->handlers, error);
}

static int read_names(struct arena *arena, struct slice names, struct code_command *command, struct error *error)
{
	struct json_iterator items;
	struct slice key;
	struct slice item;
	if (!member_given(names))
		return 0;
	command->key = names;
	if (json_kind(names) != JSON_ARRAY || json_count(names) == 0 || json_count(names) > WAIT_NAMES_MAX)
		return error_set(error, ERR_INVALID, "names must be an array of 1 to %d names", WAIT_NAMES_MAX);
	for (json_iterate(&items, names); json_next(&items, &key, &item);) {
		struct slice name = SLICE("");
		if (member_text(arena, "names", item, &name, error) != 0 || name.size == 0 || name.size > NAME_SIZE_MAX)
			return error_set(error, ERR_INVALID, "each of names must be text of 1 to %d bytes",
			                 NAME_SIZE_MAX);
	}
	return 0;
}

static int check_receiver(const struct slice *values, const struct code_command *command, struct error *error)
{
	bool starts = command->workflow.size != 0;
	if (command->op != CODE_SEND && command->op != CODE_ASK && command->op != CODE_AWAIT)
		return 0;
	if ((member_given(values[INSTANCE_KEY]) || starts) && command->instance_key.size == 0)
		return error_set(error, ERR_INVALID, "instance_key must not be empty, and workflow needs it");
	if (!starts && (member_given(values[ARGS]) || command->redeliver))
		return error_set(error, ERR_INVALID, "args and redeliver need a workflow");
	return 0;
}

static bool op_exists(uint64_t version, enum code_op op)
{
	if (op == CODE_UNREAD)
		return version >= FEATURE_SETTLED_ENDS;
	if (op == CODE_CLOSE)
		return version >= FEATURE_CLOSED_STREAMS;
	if (op == CODE_LABEL)
		return version >= FEATURE_LABELS;
	if (op == CODE_ASK || op == CODE_AWAIT || op == CODE_REPLY)
		return version >= FEATURE_REQUESTS;
	return op != CODE_OP_COUNT;
}

static int read_command(struct arena *arena, uint64_t version, struct slice json, const struct json_outline *outline,
                        struct code_command *ret_command, struct error *error)
{
	const char *names[MEMBERS + 1];
	struct slice values[MEMBERS] = {0};
	struct slice op = SLICE("");
	struct code_command command = {.json = json,
	                               .ms = -1,
	                               .until_ms = -1,
	                               .retries = -1,
	                               .backoff_ms = -1,
	                               .backoff_max_ms = -1,
	                               .retry = true};
	memcpy(names, member_names, sizeof names);
	if (version < FEATURE_MARKS)
		names[MARK] = NULL;
	if (version < FEATURE_EVENT_LOG)
		names[SINCE] = NULL;
	if (version < FEATURE_SETTLED_ENDS)
		names[ACCEPTS] = NULL;
	if (version < FEATURE_UNHANDLED_SIGNALS)
		names[DROPPED] = NULL;
	if (version < FEATURE_KEPT_OUTPUTS)
		names[KEPT] = NULL;
	if (version < FEATURE_RETRY_TIMES)
		names[JITTER] = NULL;
	if (version < FEATURE_SEVERAL_NAMES)
		names[NAMES] = NULL;
	if (version < FEATURE_ERROR_DETAILS)
		names[DETAILS] = NULL;
	int code = members_read_outlined(json, outline, names, values, error);
	if (code != 0 || (code = member_text(arena, "op", values[OP], &op, error)) != 0)
		return code;
	while (command.op < CODE_OP_COUNT && !slice_is(op, code_op_names[command.op]))
		command.op++;
	if (!op_exists(version, command.op))
		return error_set(error, ERR_INVALID, "unknown op \"%.*s\"", SLICE_ARGS(utf8_cut(op, 40)));
	if ((code = check_shape(version, command.op, values, error)) != 0 ||
	    (code = read_numbers(values, &command, error)) != 0 || (code = read_flags(values, &command, error)) != 0 ||
	    (code = read_texts(arena, values, &command, error)) != 0 ||
	    (code = read_values(values, &command, error)) != 0 ||
	    (code = check_receiver(values, &command, error)) != 0 ||
	    (code = read_names(arena, values[NAMES], &command, error)) != 0)
		return code;
	*ret_command = command;
	return 0;
}

int answer_read_command(struct arena *arena, struct slice json, struct code_command *ret_command, struct error *error)
{
	return read_command(arena, MACHINE_VERSION, json, nullptr, ret_command, error);
}

static int check_place(const struct code_command *command, bool is_last, uint32_t *next_ref, struct error *error)
{
	bool names_earlier = command->op == CODE_CANCEL || command->op == CODE_UNREAD;
	if (command->child >= *next_ref || (names_earlier && command->ref >= *next_ref))
		return error_set(error, ERR_INVALID, "operation %u has not been issued",
		                 names_earlier ? command->ref : command->child);
	if (command->op <= CODE_CHANGED && command->ref != (*next_ref)++)
		return error_set(error, ERR_INVALID, "ref must be %u, not %u", *next_ref - 1, command->ref);
	if (command->op >= CODE_RETURN && !is_last)
		return error_set(error, ERR_INVALID, "%s must be the last command", code_op_names[command->op]);
	return 0;
}

static int read_commands(struct arena *arena, uint64_t version, struct slice json, const struct json_outline *outline,
                         uint32_t next_ref, struct code_answer *answer, struct error *error)
{
	struct json_iterator items;
	struct slice key;
	struct slice item;
	if (json.data == NULL || json_kind(json) != JSON_ARRAY)
		return error_set(error, ERR_INVALID, "commands must be an array");
	size_t count = json_count_outlined(json, outline);
	if (count > ANSWER_COMMANDS_MAX)
		return error_set(error, ERR_INVALID, "it has %zu commands; send at most %d, with \"more\": true", count,
		                 ANSWER_COMMANDS_MAX);
	if (count == 0 && answer->more)
		return error_set(error, ERR_INVALID, "an answer with \"more\": true needs a command");
	answer->commands = arena_alloc(arena, (count + 1) * sizeof *answer->commands);
	json_iterate(&items, json);
	while (json_next_outlined(&items, outline, &key, &item)) {
		struct code_command *command = &answer->commands[answer->count++];
		if (read_command(arena, version, item, outline, command, error) != 0 ||
		    check_place(command, answer->count == count && !answer->more, &next_ref, error) != 0)
			return error_prefix(error, "command %u", answer->count);
	}
	return 0;
}

static int read_blocked(struct arena *arena, struct slice json, struct code_answer *answer, struct error *error)
{
	static const char *const names[] = {"reason", "message", NULL};
	struct slice values[2];
	int code = members_read(json, names, values, error);
	if (code != 0 || (code = member_text(arena, "reason", values[0], &answer->blocked, error)) != 0 ||
	    (code = member_text(arena, "message", values[1], &answer->message, error)) != 0)
		return code;
	answer->message = utf8_cut(answer->message, ERROR_MESSAGE_MAX);
	if (!slice_is(answer->blocked, "mismatch") && !slice_is(answer->blocked, "error") &&
	    !slice_is(answer->blocked, "stalled"))
		return error_set(error, ERR_INVALID, "the reason must be mismatch, error or stalled");
	return 0;
}

static bool is_valid_token(struct slice token)
{
	bool valid = token.size <= ANSWER_TOKEN_MAX;
	for (size_t i = 0; i < token.size && valid; i++) {
		char c = token.data[i];
		valid = (c >= 'A' && c <= 'Z') || (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9') || c == '_' ||
		        c == '-';
	}
	return valid;
}

static int read_answer(struct arena *arena, uint64_t version, struct slice json, struct json_outline *outline,
                       uint32_t next_ref, struct code_answer *ret_answer, struct error *error)
{
	enum { TOKEN, COMMANDS, MORE, BLOCKED, COUNT };
	static const char *const names[] = {"token", "commands", "more", "blocked", NULL};
	struct slice values[COUNT];
	*ret_answer = (struct code_answer){.token = SLICE(""), .blocked = SLICE(""), .message = SLICE("")};
	int code = json_check_outlining(json, outline, error);
	if (code != 0 || (code = members_read_outlined(json_trim(json), outline, names, values, error)) != 0)
		return code;
	if (member_given(values[BLOCKED]))
		return read_blocked(arena, values[BLOCKED], ret_answer, error);
	if ((code = member_text(arena, "token", values[TOKEN], &ret_answer->token, error)) != 0 ||
	    (code = member_flag("more", values[MORE], &ret_answer->more, error)) != 0)
		return code;
	if (!is_valid_token(ret_answer->token))
		return error_set(error, ERR_INVALID, "token must have at most %d letters, digits, - and _",
		                 ANSWER_TOKEN_MAX);
	return read_commands(arena, version, values[COMMANDS], outline, next_ref, ret_answer, error);
}

int answer_read(struct arena *arena, uint64_t version, struct slice json, uint32_t next_ref,
                struct code_answer *ret_answer, struct error *error)
{
	struct json_outline outline = {};
	int code = read_answer(arena, version, json, &outline, next_ref, ret_answer, error);
	json_outline_finish(&outline);
	return code;
}

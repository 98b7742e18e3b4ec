/* Parses and checks a worker's poll, before workers.c lets any of it take effect. */
#include "http/worker_poll.h"

#include "base/utf8.h"
#include "wire/message.h"
#include "workflow/code/answer.h"

#include <stdio.h>
#include <stdlib.h>

#define NAME_MAX_BYTES 64
#define CONCURRENCY_MAX 2000
#define POLL_MAX_MS 60000

/* The text is followed by a NUL or a quote, which ends the last number. */
bool call_name_parse(struct exchange *exchange, struct slice text, struct call_name *ret_name)
{
	uint64_t *const fields[] = {&ret_name->instance, &ret_name->ref, &ret_name->attempt, &ret_name->receipt};
	char *at = (char *)(uintptr_t)text.data;
	bool valid = text.size != 0;
	for (size_t i = 0; i < 4 && valid; i++) {
		valid = *at >= '0' && *at <= '9';
		*fields[i] = strtoull(at, &at, 10);
		valid = valid && (i < 3 ? *at++ == '-' : at == text.data + text.size);
	}
	if (valid && ret_name->ref <= UINT32_MAX)
		return true;
	reply_invalid(exchange, "\"%.*s\" is not the id of a call", text.size < 100 ? (int)text.size : 100, text.data);
	return false;
}

/* Returns NULL if it has responded with an error. */
static void *read_name(struct exchange *exchange, struct slice json)
{
	struct call_name *name = arena_alloc(&exchange->arena, sizeof *name);
	if (json_kind(json) == JSON_STRING)
		return call_name_parse(exchange, (struct slice){json.data + 1, json.size - 2}, name) ? name : NULL;
	reply_invalid(exchange, "%.*s is not the id of a call", json.size < 100 ? (int)json.size : 100, json.data);
	return NULL;
}

enum {
	RESULT_CALL,
	RESULT_OUTPUT,
	RESULT_ERROR,
	RESULT_RETRY,
	RESULT_METADATA,
	RESULT_TYPE,
	RESULT_TRACEBACK,
	RESULT_TIMED_OUT,
	RESULT_DETAILS,
	RESULT_CAUSED_BY,
	RESULT_RETRY_AFTER,
	RESULT_UNSTARTED,
	RESULT_MEMBERS,
};

static const struct parameter *const result_members = PARAMETERS(
	MEMBER("call", AS_JSON, "", .required = true), MEMBER("output", AS_JSON, ""), MEMBER("error", AS_TEXT, ""),
	MEMBER("retry", AS_BOOL, ""), MEMBER("metadata", AS_JSON, ""), MEMBER("type", AS_TEXT, ""),
	MEMBER("traceback", AS_TEXT, ""), MEMBER("timed_out", AS_BOOL, ""), MEMBER("details", AS_JSON, ""),
	MEMBER("caused_by", AS_JSON, ""), MEMBER("retry_after_ms", AS_JSON, ""), MEMBER("unstarted", AS_BOOL, ""));

/* The message begins with the type. The other parts travel as the metadata, for a workflow function. */
static void read_exception(struct exchange *exchange, const struct parameter_value *members, struct result *result)
{
	struct code_error error = code_error_cut((struct code_error){
		members[RESULT_ERROR].text, members[RESULT_TYPE].text, members[RESULT_TRACEBACK].text,
		members[RESULT_DETAILS].text, members[RESULT_CAUSED_BY].text, members[RESULT_RETRY_AFTER].text,
		code_error_is_rejection(members[RESULT_METADATA].text)});
	struct buffer text = BUFFER_EMPTY;
	struct json_writer json = {.out = &text};
	code_error_print(error, &text);
	result->payload = (struct slice){arena_string(&exchange->arena, buffer_slice(&text)), text.size};
	result->traceback = members[RESULT_TRACEBACK].text;
	result->message.timed_out = members[RESULT_TIMED_OUT].number != 0;
	buffer_clear(&text);
	code_error_write(error, &json);
	result->message.metadata = (ProtobufCBinaryData){
		text.size, (uint8_t *)arena_string(&exchange->arena, buffer_slice(&text))};
	buffer_finish(&text);
}

static struct result *parse_result(struct exchange *exchange, struct slice object)
{
	struct parameter_value members[RESULT_MEMBERS] = {0};
	if (!parameters_of_object(exchange, result_members, worker_report_masked(exchange, object), members))
		return NULL;
	const struct call_name *name = read_name(exchange, members[RESULT_CALL].text);
	if (name == NULL)
		return NULL;
	if (members[RESULT_OUTPUT].given == members[RESULT_ERROR].given) {
		reply_invalid(exchange, "a result needs either an output or an error");
		return NULL;
	}
	if (members[RESULT_RETRY_AFTER].given && !slice_is(members[RESULT_RETRY_AFTER].text, "null") &&
	    json_integer(members[RESULT_RETRY_AFTER].text, 0, RETRY_AFTER_MAX, &(long long){0}) != 0) {
		reply_invalid(exchange, "retry_after_ms must be an integer from 0 to %lld", (long long)RETRY_AFTER_MAX);
		return NULL;
	}
	struct result *result = arena_alloc(&exchange->arena, sizeof *result);
	struct slice metadata = members[RESULT_METADATA].text;
	*result = (struct result){.name = *name, .message = CLUSTERD__WIRE__RESULT__INIT};
	result->message.instance = name->instance;
	result->message.ref = (uint32_t)name->ref;
	result->message.attempt = name->attempt;
	result->message.receipt = name->receipt;
	result->message.failed = members[RESULT_ERROR].given;
	result->unstarted = result->message.failed && members[RESULT_UNSTARTED].number != 0;
	result->message.final = result->message.failed && members[RESULT_RETRY].given && !members[RESULT_RETRY].number;
	if (!slice_is(metadata, "null"))
		result->message.metadata = (ProtobufCBinaryData){metadata.size, (uint8_t *)(uintptr_t)metadata.data};
	result->payload = members[RESULT_OUTPUT].text;
	if (result->message.failed)
		read_exception(exchange, members, result);
	else if ((name->ref & ACTIVATION_REF_BIT) != 0)
		result->payload = worker_report_masked(exchange, result->payload);
	if (message_fits(FRAME_RESULT, &result->message.base, result->payload))
		return result;
	reply_error(exchange, ERR_LIMIT, "a result is too large to be passed between nodes");
	return NULL;
}

/* A poll can have many results, so an error says which one is at fault. */
static void *read_result(struct exchange *exchange, struct slice object)
{
	char part[128];
	struct slice call;
	if (json_kind(object) == JSON_OBJECT && json_member(object, SLICE("call"), &call)) {
		snprintf(part, sizeof part, "the result of call %.*s", SLICE_ARGS(utf8_cut(call, 100)));
		exchange->part = part;
	}
	struct result *result = parse_result(exchange, object);
	exchange->part = NULL;
	return result;
}

static const struct parameter *const log_members = PARAMETERS(MEMBER("call", AS_JSON, "", .required = true),
                                                              MEMBER("ref", AS_NUMBER, ""),
                                                              MEMBER("text", AS_TEXT, "", .required = true));

static void *read_log(struct exchange *exchange, struct slice object)
{
	struct parameter_value members[3] = {0};
	const struct call_name *name = NULL;
	if (!parameters_of_object(exchange, log_members, worker_report_masked(exchange, object), members) ||
	    (name = read_name(exchange, members[0].text)) == NULL)
		return NULL;
	struct log_text *log = arena_alloc(&exchange->arena, sizeof *log);
	*log = (struct log_text){*name, (uint32_t)(members[1].number & INT32_MAX), members[2].text};
	return log;
}

bool poll_read(struct exchange *exchange, struct poll *poll)
{
	size_t name_size = strlen(parameter_text(exchange, "worker"));
	if (name_size == 0 || name_size > NAME_MAX_BYTES)
		reply_invalid(exchange, "worker must be 1 to %d bytes", NAME_MAX_BYTES);
	else if (parameter_number(exchange, "concurrency") > CONCURRENCY_MAX)
		reply_invalid(exchange, "concurrency must be at most %d", CONCURRENCY_MAX);
	else if (parameter_number(exchange, "wait") > POLL_MAX_MS)
		reply_invalid(exchange, "wait must be at most 60s");
	poll->logs = parameter_array(exchange, "logs", read_log, &poll->log_count);
	poll->held = parameter_array(exchange, "held", read_name, &poll->held_count);
	poll->stopping = parameter_array(exchange, "stopping", read_name, &poll->stopping_count);
	poll->heartbeats = parameter_array(exchange, "heartbeats", read_name, &poll->heartbeat_count);
	poll->results = parameter_array(exchange, "results", read_result, &poll->result_count);
	if (poll->result_count != 0 && node_workers_wait(exchange->http->node))
		reply_error(exchange, ERR_BUSY, "too many results are waiting to be committed; try again later");
	return exchange->request != NULL;
}

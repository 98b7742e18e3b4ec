#include "node/api/access.h"

#include "catalog/tables/remembered_keys.h"
#include "catalog/tables/value_types.h"
#include "records/start_warning.h"
#include "base/memory.h"
#include "node/api/commit_waits.h"
#include "node/api/forward.h"
#include "node/api/requests/left_volumes.h"
#include "wire/message.h"
#include "records/unknown_id.h"

#include <inttypes.h>

/* What clients are answered. */

#define RETRY_MS 100

static void respond_to_peer(struct node *node, uint64_t member, uint32_t stream, const Clusterd__Wire__Response *response,
                            struct slice payload)
{
	Clusterd__Wire__Response refusal = CLUSTERD__WIRE__RESPONSE__INIT;
	Clusterd__Wire__Error error = CLUSTERD__WIRE__ERROR__INIT;
	if (!message_fits(FRAME_RESPONSE, &response->base, payload)) {
		error.code = ERR_LIMIT;
		error.text = (char *)(uintptr_t)"the response exceeds the frame limit of 16 MiB; request less data";
		refusal.error = &error;
		response = &refusal;
		payload = SLICE("");
	}
	node_respond_to_member(node, member, stream, response, payload);
}

void node_respond(struct node *node, uint64_t connection, uint32_t stream, const Clusterd__Wire__Response *response,
                  struct slice payload)
{
	if (node->failed || connection == OWN_CONNECTION)
		return;
	if (connection == NODE_SURVEY_CONNECTION)
		surveys_answered(node, stream, response, payload);
	else if (node->api->after_commit && !node_settled(node))
		commit_hold_response(node, connection, stream, response, payload);
	else if ((connection & NODE_PEER_CONNECTION) != 0)
		respond_to_peer(node, connection & ~NODE_PEER_CONNECTION, stream, response, payload);
	else
		node->host->clients.respond(node->context, connection, stream, response, payload);
}

void respond_error(struct node *node, uint64_t connection, uint32_t stream, int code, struct slice text)
{
	respond_error_like(node, connection, stream, &(struct error){.code = code}, text);
}

void respond_error_like(struct node *node, uint64_t connection, uint32_t stream, const struct error *like, struct slice text)
{
	int code = like->code;
	Clusterd__Wire__Response response = CLUSTERD__WIRE__RESPONSE__INIT;
	Clusterd__Wire__Error error = CLUSTERD__WIRE__ERROR__INIT;
	struct buffer plain = BUFFER_EMPTY;
	if (forward_withholds_refusal(node, connection, stream, code))
		return;
	buffer_append_slice(&plain, text);
	error.code = code;
	error.reason = like->reason;
	error.text = (char *)(uintptr_t)buffer_string(&plain);
	error.leader = code == ERR_NOT_LEADER ? node_leader(node) : 0;
	if (code == ERR_BUSY || code == ERR_NOT_LEADER)
		error.retry_after_ms = RETRY_MS;
	response.error = &error;
	node_respond(node, connection, stream, &response, SLICE(""));
	buffer_finish(&plain);
}

void request_refuse(const struct request *request, int code, const char *format, ...)
{
	struct error error;
	va_list args;
	va_start(args, format);
	error_setv(&error, code, format, args);
	va_end(args);
	request->node->counts.refused++;
	respond_error(request->node, request->connection, request->stream, code, slice_of(error.text));
}

static void respond_with_text(const struct request *request, struct slice text, bool has_names)
{
	Clusterd__Wire__Response response = CLUSTERD__WIRE__RESPONSE__INIT;
	Clusterd__Wire__Text body = CLUSTERD__WIRE__TEXT__INIT;
	body.has_names = has_names;
	response.body_case = CLUSTERD__WIRE__RESPONSE__BODY_TEXT;
	response.text = &body;
	node_respond(request->node, request->connection, request->stream, &response, text);
}

void respond_text(const struct request *request, struct slice text)
{
	respond_with_text(request, text, false);
}

void respond_names(const struct request *request, struct slice text)
{
	respond_with_text(request, text, true);
}

void respond_finished(struct node *node, const struct waiter *waiter, uint64_t instance, const char *state,
                      struct slice result, bool may_have_types, struct slice error)
{
	Clusterd__Wire__Response response = CLUSTERD__WIRE__RESPONSE__INIT;
	Clusterd__Wire__Finished body = CLUSTERD__WIRE__FINISHED__INIT;
	struct buffer text = BUFFER_EMPTY;
	buffer_append_slice(&text, error);
	body.instance = instance;
	body.state = (char *)(uintptr_t)state;
	body.other_arguments = waiter->kind == WAIT_FINISHED && waiter->more == AWAITED_OTHER_ARGUMENTS;
	body.skipped = waiter->kind == WAIT_FINISHED && waiter->more == AWAITED_SKIPPED;
	body.error = (char *)(uintptr_t)buffer_string(&text);
	struct buffer types = BUFFER_EMPTY;
	if (may_have_types && result.size != 0) /* The next write reports a failure of the catalog. */
		catalog_types_read(node->catalog, (struct value_place){instance, VALUE_RESULT, 0}, &types);
	body.types = to_bytes(buffer_slice(&types));
	response.body_case = CLUSTERD__WIRE__RESPONSE__BODY_FINISHED;
	response.finished = &body;
	node_respond(node, waiter->connection, waiter->stream, &response, result);
	buffer_finish(&types);
	buffer_finish(&text);
}

void respond_grown(struct node *node, const struct waiter *waiter, uint64_t instance, uint64_t seq, bool finished)
{
	Clusterd__Wire__Response response = CLUSTERD__WIRE__RESPONSE__INIT;
	Clusterd__Wire__Grown body = CLUSTERD__WIRE__GROWN__INIT;
	body.instance = instance;
	body.seq = seq;
	body.finished = finished;
	response.more = !finished;
	response.body_case = CLUSTERD__WIRE__RESPONSE__BODY_GROWN;
	response.grown = &body;
	node_respond(node, waiter->connection, waiter->stream, &response, SLICE(""));
}

void request_wait(const struct request *request, enum wait_kind kind, uint64_t first, uint64_t second, uint64_t more)
{
	struct waiter waiter = {kind, first, second, request->connection, request->stream, more, NULL, 0};
	waiters_add(request->node->waiters, &waiter);
}

/* Answers with the end of an instance, now or when it comes. */
/* Empty unless only the key of that instance is left. The node's next write reports a failure of the catalog. */
static char *remembered_state(struct node *node, uint64_t id)
{
	const char *state = "";
	uint64_t hash;
	catalog_remembered_read(node->catalog, id, &hash, &state);
	return (char *)(uintptr_t)state;
}

void request_await(const struct request *request, uint64_t id, enum awaited_form form)
{
	struct node *node = request->node;
	struct catalog_instance row;
	int code = catalog_instance_read(node->catalog, id, &row);
	const char *remembered = code == ERR_NOT_FOUND ? remembered_state(node, id) : "";
	if (remembered[0] != '\0') {
		request_refuse(request, ERR_NOT_FOUND,
		               "workflow %" PRIu64 " is %s, but `retention_count` has deleted its result", id, remembered);
	} else if (code == ERR_NOT_FOUND) {
		request_refuse(request, ERR_NOT_FOUND, NO_INSTANCE, id);
	} else if (code != 0) {
		request_catalog_fails(request);
	} else if (row.finished_ms == 0) {
		request_wait(request, WAIT_FINISHED, id, 0, form);
	} else {
		struct waiter self = {WAIT_FINISHED, id, 0, request->connection, request->stream, form, NULL, 0};
		struct buffer state = BUFFER_EMPTY;
		buffer_append_slice(&state, row.state);
		respond_finished(node, &self, id, buffer_string(&state),
		                 row.result.data != NULL ? row.result : SLICE(""), true,
		                 row.error.data != NULL ? row.error : SLICE(""));
		buffer_finish(&state);
	}
}

static bool text_is_object(const struct waiter *waiter, const struct answer *answer)
{
	return answer->number == 0 || waiter->more == ANSWER_REGISTERED;
}

void respond_answer(struct node *node, const struct waiter *waiter, const struct answer *answer)
{
	Clusterd__Wire__Response response = CLUSTERD__WIRE__RESPONSE__INIT;
	Clusterd__Wire__Started started = CLUSTERD__WIRE__STARTED__INIT;
	struct request request = {.node = node, .connection = waiter->connection, .stream = waiter->stream};
	if (answer->code != 0) {
		respond_error(node, waiter->connection, waiter->stream, answer->code,
		              answer->text != NULL ? text_slice(answer->text) : SLICE(""));
		return;
	}
	if (waiter->more == ANSWER_ASKED || waiter->more == ANSWER_REPLY) {
		request_await_reply_of(&request, answer->number, waiter->more == ANSWER_REPLY);
		return;
	}
	if (waiter->more == ANSWER_TOKENS) {
		tokens_await_members(node, waiter);
		return;
	}
	if (waiter->more == ANSWER_WRITTEN || waiter->more == ANSWER_LEASE) {
		respond_keys_answer(node, waiter, answer);
		return;
	}
	if (waiter->more == ANSWER_PUBLISHED || waiter->more == ANSWER_SUBSCRIBED) {
		respond_topics_answer(node, waiter, answer);
		return;
	}
	if (answer->text != NULL && text_is_object(waiter, answer)) {
		respond_names(&request, text_slice(answer->text));
		return;
	}
	if (waiter->first == 0) {
		respond_opened(node, waiter->connection, waiter->stream, answer->number);
		return;
	}
	started.other_arguments = answer->existed && answer->text != NULL && start_warning_is_conflict(answer->text->data);
	bool skipped = answer->existed && answer->text != NULL && start_warning_is_skip(answer->text->data);
	if (answer->number != 0 && waiter->more == ANSWER_AWAITED) {
		request_await(&request, answer->number,
		              started.other_arguments ? AWAITED_OTHER_ARGUMENTS : skipped ? AWAITED_SKIPPED : AWAITED_ANSWER);
		return;
	} else if (answer->number != 0) {
		started.instance = answer->number;
		started.existed = answer->existed;
		if (answer->existed)
			started.final_state = remembered_state(node, answer->number);
		if (answer->text != NULL)
			started.warning = answer->text->data;
		response.body_case = CLUSTERD__WIRE__RESPONSE__BODY_STARTED;
		response.started = &started;
	}
	node_respond(node, waiter->connection, waiter->stream, &response, SLICE(""));
}

void deliver_answer(struct node *node, const struct effect *effect)
{
	struct waiter waiter;
	const struct answer *known;
	while (waiters_take(node->waiters, WAIT_ANSWER, effect->session, effect->sequence, &waiter)) {
		/* A client that has closed its session may read the file next. */
		node->api->after_commit = node->commit_wanted && effect->session != 0 &&
		                          machine_session_answer(node->machine, effect->session, UINT64_MAX, &known) < 0;
		struct answer answer = effect->answer;
		bool warns = waiter.text != NULL && answer.code == 0 && !answer.existed;
		if (warns)
			answer.text = answer_text_with_warnings(&answer, text_is_object(&waiter, &answer),
			                                        text_slice(waiter.text));
		respond_answer(node, &waiter, &answer);
		text_release(warns ? answer.text : NULL);
		text_release(waiter.text);
		node->api->after_commit = false;
	}
}

static struct slice optional(const struct text *text)
{
	return text != NULL ? text_slice(text) : SLICE("");
}

void deliver_finished(struct node *node, const struct effect *effect)
{
	struct waiter waiter;
	while (waiters_take(node->waiters, WAIT_FINISHED, effect->instance, 0, &waiter)) {
		if (waiter.more == AWAITED_SETTLED)
			node_request_commit(node);
		if (node->failed)
			return;
		node->api->after_commit = waiter.more == AWAITED_SETTLED;
		respond_finished(node, &waiter, effect->instance, effect->state, optional(effect->result),
		                 effect->may_have_types, optional(effect->error));
		node->api->after_commit = false;
	}
	while (waiters_take(node->waiters, WAIT_GROWN, effect->instance, 0, &waiter))
		respond_grown(node, &waiter, effect->instance, machine_history_seq(node->machine), true);
}

struct growth {
	struct node *node;
	const struct effect *effect;
};

static void tell_growth(void *context, struct waiter *waiter)
{
	const struct growth *growth = context;
	if (growth->effect->seq <= waiter->more)
		return;
	waiter->more = growth->effect->seq;
	respond_grown(growth->node, waiter, growth->effect->instance, growth->effect->seq, false);
}

void deliver_growth(struct node *node, const struct effect *effect)
{
	struct growth growth = {node, effect};
	if (waiters_count(node->waiters) == 0)
		return;
	waiters_each(node->waiters, WAIT_GROWN, effect->instance, 0, tell_growth, &growth);
	waiters_each(node->waiters, WAIT_GROWN, 0, 0, tell_growth, &growth);
}

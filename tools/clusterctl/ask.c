/* See ask.h. */
#include "ask.h"

#include "jobs/job_query.h"

#include "base/memory.h"
#include "os/clock.h"
#include "queries/own_jobs.h"
#include "records/version.h"
#include "wire/request_needs.h"
#include "workflows/registration.h"

#include <inttypes.h>
#include <unistd.h>

#define CANCEL_TRANSFER_MS 3000

int check_needs(struct context *context, const Clusterd__Wire__Request *request)
{
	unsigned known = context->machine_version != 0 ? context->machine_version : MACHINE_VERSION_OLDEST;
	for (const struct request_need *need = NULL; (need = request_next_need(request, known, need)) != NULL;) {
		if (need->value != 0 || !request_need_is_misread(need, request))
			continue;
		int has = cluster_has_feature(context, (int)need->since);
		if (has != 1)
			return has < 0 ? has : request_need_error(need, &context->error);
		known = context->machine_version = need->since;
	}
	return 0;
}

/* A node of release 0.11 takes only definitions, and backups must be configurable before an upgrade and during it. */
static int define_for_older_nodes(struct context *context, Clusterd__Wire__Request *request)
{
	int has = cluster_has_feature(context, FEATURE_OWN_JOBS);
	return has == 0 ? own_jobs_define(request, &context->arena, &context->error) : has < 0 ? has : 0;
}

int try_ask(struct context *context, Clusterd__Wire__Request *request, struct reply *ret_reply)
{
	int code = own_jobs_are_requested(request) ? define_for_older_nodes(context, request) : 0;
	if (code == 0)
		code = check_needs(context, request);
	return code != 0 ? code : client_ask(context->client, request, SLICE(""), ret_reply, &context->error);
}

int try_ask_within(struct context *context, msec timeout, Clusterd__Wire__Request *request, struct reply *ret_reply)
{
	client_set_timeout(context->client, timeout);
	int code = try_ask(context, request, ret_reply);
	client_set_timeout(context->client, context->timeout);
	return code;
}

int ask(struct context *context, Clusterd__Wire__Request *request, struct reply *ret_reply)
{
	int code = need_client(context);
	return code == 0 && try_ask(context, request, ret_reply) != 0 ? report(context) : code;
}

int try_send(struct context *context, Clusterd__Wire__Request *request, struct slice payload)
{
	struct reply reply = {.payload = SLICE("")};
	int code = check_needs(context, request);
	if (code == 0)
		code = client_ask(context->client, request, payload, &reply, &context->error);
	reply_finish(&context->last_reply); /* only now, because the request may point into it */
	context->last_reply = reply;
	return code;
}

static bool pass_response(struct context *context, struct client_operation *operation, size_t index,
                          struct sent_request *take_sent)
{
	struct reply reply = {0};
	int code = client_collect(context->client, take_sent, &reply, &context->error);
	bool goes_on = operation->take(
		operation, index, &(struct operation_result){code, context->error.text, reply.response, reply.payload});
	reply_finish(&reply);
	return goes_on;
}

int try_operation(struct context *context, struct client_operation *operation)
{
	struct sent_request **sent = mem_array(operation->requests_max, sizeof *sent);
	bool goes_on = true;
	for (size_t count; goes_on && (count = operation->prepare(operation)) > 0;) {
		for (size_t i = 0; i < count; i++)
			sent[i] = client_send(context->client, &operation->requests[i], operation->payload);
		for (size_t i = 0; i < count; i++) {
			if (goes_on)
				goes_on = pass_response(context, operation, i, sent[i]);
			else
				client_abandon(sent[i]);
		}
	}
	mem_free(sent);
	if (operation->refusal.code != 0)
		context->error = operation->refusal;
	return goes_on ? operation->refusal.code : context->error.code;
}

void cancel_transfer(struct context *context, Clusterd__Wire__Request *request)
{
	const struct error cause = context->error;
	request->continue_volume->offset = UINT64_MAX; /* A wrong offset ends the transfer. */
	try_ask_within(context, CANCEL_TRANSFER_MS, request, nullptr);
	context->error = cause;
}

int try_json(struct context *context, Clusterd__Wire__Request *request, struct slice *ret_json)
{
	struct reply reply;
	int code = try_ask(context, request, &reply);
	*ret_json = SLICE("");
	if (code != 0)
		return code;
	if (context->last_json.data == NULL || !slice_equal(context->last_json, reply.payload))
		context->last_json = (struct slice){arena_string(&context->arena, reply.payload), reply.payload.size};
	reply_finish(&reply);
	*ret_json = context->last_json;
	return 0;
}

int ask_json(struct context *context, Clusterd__Wire__Request *request, struct slice *ret_json)
{
	int code = need_client(context);
	*ret_json = SLICE("");
	return code == 0 && try_json(context, request, ret_json) != 0 ? report(context) : code;
}

static int take_first_row(int code, struct slice *rows)
{
	*rows = json_kind(json_at(*rows, 0)) == JSON_ARRAY ? json_at(*rows, 0) : SLICE("");
	return code;
}

int try_row(struct context *context, Clusterd__Wire__Request *request, struct slice *ret_row)
{
	return take_first_row(try_json(context, request, ret_row), ret_row);
}

int ask_row(struct context *context, Clusterd__Wire__Request *request, struct slice *ret_row)
{
	return take_first_row(ask_json(context, request, ret_row), ret_row);
}

char *write_decimal(char text[24], uint64_t number)
{
	snprintf(text, 24, "%" PRIu64, number);
	return text;
}

msec timeout_or(const struct context *context, msec otherwise)
{
	return context->timeout_given ? context->timeout : otherwise;
}

void allow_time(struct context *context, msec otherwise)
{
	client_set_timeout(context->client, timeout_or(context, otherwise));
}

msec waiting_time(struct waiting *waiting)
{
	msec now = monotonic_ms();
	waiting->start = waiting->start != 0 ? waiting->start : now;
	return now - waiting->start;
}

bool waiting_should_explain(struct waiting *waiting)
{
	bool is_due = waiting_time(waiting) >= waiting->explained + OBSTACLE_MS;
	waiting->explained = is_due ? waiting_time(waiting) : waiting->explained;
	return is_due;
}

int wait_more(struct waiting *waiting, const char *consequence)
{
	struct context *context = waiting->context;
	msec waited = waiting_time(waiting);
	if (waited >= timeout_or(context, waiting->limit != 0 ? waiting->limit : MSEC_NEVER))
		return consequence != NULL ? FAIL_WITH(EXIT_TIME, "timed out; %s", consequence) : EXIT_TIME;
	if (waiting->job != 0 && waiting_should_explain(waiting))
		tell_obstacle(context, waiting->job, &waiting->explanation);
	msec pause = waiting->interval_max != 0 ? msec_earlier(waiting->interval + waited / 50, waiting->interval_max)
	                                        : waiting->interval;
	if (context->client != NULL)
		client_idle(context->client, client_clock(context->client) + pause);
	else
		usleep((useconds_t)pause * 1000);
	return 0;
}

void waiting_finish(struct waiting *waiting)
{
	buffer_finish(&waiting->explanation);
}

/* See ask.h. */
#include "ask.h"

#include "jobs/job_query.h"

#include "os/clock.h"
#include "queries/instance_statements.h"
#include "records/version.h"
#include "wire/request_needs.h"
#include "workflows/registration.h"

#include <inttypes.h>
#include <unistd.h>

/* A node runs only the statements of its own release for a token with a scope. If it denies one that this release allows,
 * but runs one that every release allows, then the cause is its age and not the token. */
static bool is_too_new(struct context *context, const Clusterd__Wire__Query *query)
{
	struct error ignored;
	return instance_statement_is_known(query->sql, (const char *const *)query->parameters, query->n_parameters) &&
	       client_ask(context->client, SQL(SQL_HAS_LABELS), SLICE(""), NULL, &ignored) == 0;
}

int check_needs(struct context *context, const Clusterd__Wire__Request *request)
{
	static const char reuse[] = "reusing results needs release 0.8 on all servers; upgrade them first";
	static const char applied[] = "--message and --skip need release 0.8 on every server; upgrade them first";
	static const struct need_wording wordings[] = {
		{"Start.release_files", "--release-files needs release 0.8 on all servers; upgrade them first"},
		{"Start.keep_failed", "--keep-failed needs release 0.9 on all servers; upgrade them first"},
		{"Start.keep_going", "--keep-going needs release 0.10 on all servers; upgrade them first"},
		{"Start.resume", reuse},
		{"Start.no_cache", reuse},
		{"Start.rerun", reuse},
		{"apply with a message", applied},
		{"skip in an applied revert", applied},
		{"skip", "--skip needs release 0.9 on every server; upgrade them first"},
		{"StartJob.retry", "job retry needs release 0.8 on every server"},
		{"StartJob.latest", "job retry --latest needs release 0.9 on every server"},
		{"SCHEDULE_SET_PRIORITY", "job priority needs release 0.9 on every server"},
		{.name = NULL},
	};
	/* A node before release 0.8 does not tell every token its version, so the needs up to then are left to the node. */
	unsigned known = context->machine_version != 0 ? context->machine_version : FEATURE_APPLY;
	for (const struct request_need *need = NULL; (need = request_next_need(request, known, need)) != NULL;) {
		bool is_ignored = need->value == 0 && request_need_is_misread(need, request);
		if (!is_ignored && request_need_wording(need, wordings) == NULL)
			continue;
		int has = cluster_has_feature(context, (int)need->since);
		if (has != 1)
			return has < 0 ? has : request_need_error(need, wordings, &context->error);
		known = context->machine_version = need->since;
	}
	return 0;
}

int try_ask(struct context *context, Clusterd__Wire__Request *request, struct reply *ret_reply)
{
	int code = check_needs(context, request);
	if (code == 0)
		code = client_ask(context->client, request, SLICE(""), ret_reply, &context->error);
	if (code == ERR_DENIED && request->body_case == CLUSTERD__WIRE__REQUEST__BODY_QUERY &&
	    is_too_new(context, request->query))
		return error_set(&context->error, ERR_UNSUPPORTED,
		                 "the node runs an older release, which cannot do this for a token with a scope; "
		                 "upgrade the node, or use a token without a scope");
	return code;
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

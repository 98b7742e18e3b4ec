/* See ask.h. */
#include "ask.h"

#include "jobs/job_query.h"

int try_ask(struct context *context, Clusterd__Wire__Request *request, struct reply *ret_reply)
{
	return client_ask(context->client, request, SLICE(""), ret_reply, &context->error);
}

int try_ask_within(struct context *context, msec timeout, Clusterd__Wire__Request *request, struct reply *ret_reply)
{
	client_set_timeout(context->client, timeout);
	int code = try_ask(context, request, ret_reply);
	client_set_timeout(context->client, context->timeout);
	return code;
}

int try_send(struct context *context, Clusterd__Wire__Request *request, struct slice payload, struct slice *ret_json)
{
	struct reply reply = {.payload = SLICE("")};
	int code = client_ask(context->client, request, payload, &reply, &context->error);
	reply_finish(&context->reply);
	context->reply = reply;
	if (ret_json != NULL)
		*ret_json = reply.payload;
	return code;
}

int ask(struct context *context, Clusterd__Wire__Request *request, struct reply *ret_reply)
{
	int code = need_client(context);
	return code == 0 && try_ask(context, request, ret_reply) != 0 ? report(context) : code;
}

int wait_more(struct waiting *waiting, const char *consequence)
{
	struct context *context = waiting->context;
	msec now = client_clock(context->client);
	if (!waiting->begun) {
		waiting->begun = true;
		waiting->deadline = context->timeout_given ? now + context->timeout : MSEC_NEVER;
		waiting->explain_at = now + OBSTACLE_MS;
	}
	if (now >= waiting->deadline) {
		fprintf(stderr, "clusterctl: timed out; %s\n", consequence);
		return EXIT_TIME;
	}
	if (waiting->job != 0 && now >= waiting->explain_at) {
		tell_obstacle(context, waiting->job, &waiting->explanation);
		waiting->explain_at = client_clock(context->client) + OBSTACLE_MS;
	}
	client_idle(context->client, client_clock(context->client) + waiting->interval);
	return 0;
}

void waiting_finish(struct waiting *waiting)
{
	buffer_finish(&waiting->explanation);
}

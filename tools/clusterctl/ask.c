/* See ask.h. */
#include "ask.h"

#include "jobs/job_query.h"

#include <assert.h>
#include <string.h>

/* Gives a message that began as zeros what its generated initializer would have: a descriptor and empty strings. */
static void complete(ProtobufCMessage *message, const ProtobufCMessageDescriptor *descriptor)
{
	message->descriptor = descriptor;
	for (unsigned i = 0; i < descriptor->n_fields; i++) {
		const ProtobufCFieldDescriptor *field = &descriptor->fields[i];
		const char **text = (void *)((char *)message + field->offset);
		if (field->type == PROTOBUF_C_TYPE_STRING && field->label != PROTOBUF_C_LABEL_REPEATED &&
		    (field->flags & PROTOBUF_C_FIELD_FLAG_ONEOF) == 0 && *text == NULL)
			*text = field->default_value;
	}
}

Clusterd__Wire__Request *request_complete(Clusterd__Wire__Request *request, const char *member)
{
	const ProtobufCFieldDescriptor *field = protobuf_c_message_descriptor_get_field_by_name(
		&clusterd__wire__request__descriptor, strcmp(member, "register_") == 0 ? "register" : member);
	assert(field != NULL && (field->flags & PROTOBUF_C_FIELD_FLAG_ONEOF) != 0);
	complete(&request->base, &clusterd__wire__request__descriptor);
	complete(*(ProtobufCMessage **)(void *)((char *)request + field->offset), field->descriptor);
	request->body_case = field->id;
	return request;
}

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

/* This sends the requests of people.sh that clusterctl would not send. It reads CLUSTERD_ADDRESS and CLUSTERD_TOKEN.
 *
 *   as_person settings                        Print the name of every job setting.
 *   as_person requests JOB ALLOCATION NODE    Send every type of request about these, and print the types that are not denied.
 *   as_person submit OWNER SETTINGS [KEY]     Submit `id -un` in this directory, and print the job's id or the refusal. */
#include "client.h"

#include "base/arena.h"
#include "queries/request_builder.h"
#include "wire/request.h"
#include "workflow/jobs/job_table.h"

#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define BODY(name) CLUSTERD__WIRE__REQUEST__BODY_##name
#define BYTES(text) {sizeof(text), unconst(text)}

static void set_field(ProtobufCMessage *body, const char *name, const char *value)
{
	const ProtobufCFieldDescriptor *field = protobuf_c_message_descriptor_get_field_by_name(body->descriptor, name);
	uint64_t number = strtoull(value, NULL, 10);
	if (field == NULL || field->label == PROTOBUF_C_LABEL_REPEATED)
		return;
	if (field->type == PROTOBUF_C_TYPE_STRING)
		memcpy((char *)body + field->offset, (const void *)&value, sizeof value);
	else if (field->type == PROTOBUF_C_TYPE_UINT64)
		memcpy((char *)body + field->offset, &number, sizeof number);
}

static void try_request(struct client *client, const ProtobufCFieldDescriptor *field, char **targets)
{
	const ProtobufCMessageDescriptor *type = field->descriptor;
	Clusterd__Wire__Request request = CLUSTERD__WIRE__REQUEST__INIT;
	struct arena arena = {0};
	struct error error;
	ProtobufCMessage *body = arena_alloc(&arena, type->sizeof_message);
	type->message_init(body);
	set_field(body, "job", targets[0]);
	set_field(body, "allocation", targets[1]);
	set_field(body, "node", targets[2]);
	request.body_case = field->id;
	memcpy((char *)&request + field->offset, (const void *)&body, sizeof(void *));
	/* With these values, only the job's owner is left to decide. */
	if (field->id == BODY(START_JOB))
		request.start_job->retry = true;
	if (field->id == BODY(CONTROL_SCHEDULE))
		request.control_schedule->action = CLUSTERD__WIRE__SCHEDULE_ACTION__SCHEDULE_PAUSE;
	if (field->id == BODY(BEGIN_EXEC))
		*request.begin_exec = (Clusterd__Wire__BeginExec){.base = *body,
		                                                  .node = request.begin_exec->node,
		                                                  .allocation = request.begin_exec->allocation,
		                                                  .exec = 1,
		                                                  .n_argv = 1,
		                                                  .argv = &targets[0]};
	if (field->id == BODY(SIGNAL_TASK))
		request.signal_task->signal = SIGKILL;
	if (client_ask(client, &request, SLICE(""), NULL, &error) != ERR_DENIED)
		puts(request_type_of(&request)->name);
	arena_finish(&arena);
}

/* The client itself opens, keeps and closes its session. */
static void try_requests(struct client *client, char **targets)
{
	const ProtobufCMessageDescriptor *all = &clusterd__wire__request__descriptor;
	for (const ProtobufCFieldDescriptor *field = all->fields; field < all->fields + all->n_fields; field++) {
		bool is_of_session = field->id == BODY(OPEN_SESSION) || field->id == BODY(KEEP_SESSION) ||
		                     field->id == BODY(CLOSE_SESSION);
		if ((field->flags & PROTOBUF_C_FIELD_FLAG_ONEOF) != 0 && !is_of_session)
			try_request(client, field, targets);
	}
}

static int submit(struct client *client, char **words)
{
	char directory[4096];
	uint8_t packed[2 * sizeof directory];
	Clusterd__Wire__PersonalInput input = CLUSTERD__WIRE__PERSONAL_INPUT__INIT;
	struct reply reply;
	struct error error;
	if (getcwd(directory, sizeof directory) == NULL)
		return 2;
	input.directory = (ProtobufCBinaryData){strlen(directory), (uint8_t *)directory};
	input.words = (ProtobufCBinaryData)BYTES("/usr/bin/id\0-un");
	input.output = (ProtobufCBinaryData){strlen("id.%j"), unconst("id.%j")};
	struct slice payload = {(const char *)packed, clusterd__wire__personal_input__pack(&input, packed)};
	Clusterd__Wire__Request *request = REQUEST(submit_job, SubmitJob, .owner = words[0], .label = unconst("id"),
	                                           .settings = words[1]);
	request->idempotency_key = words[2] != NULL ? words[2] : unconst("");
	if (client_ask(client, request, payload, &reply, &error) != 0) {
		puts(error.text);
		return 1;
	}
	printf("%" PRIu64 "\n", reply.response->started->instance);
	reply_finish(&reply);
	return 0;
}

int main(int argc, char **argv)
{
	struct client_options options = {.address = getenv("CLUSTERD_ADDRESS"),
	                                 .name = "as_person",
	                                 .timeout = 60000,
	                                 .token = getenv("CLUSTERD_TOKEN")};
	struct client *client;
	struct error error;
	int code = 0;
	if (argc == 2) {
		for (size_t i = 0; i < job_rule_count; i++)
			puts(job_rules[i].name);
		return 0;
	}
	if (argc < 4 || client_open(&options, &client, &error) != 0)
		return 2;
	if (strcmp(argv[1], "requests") == 0)
		try_requests(client, argv + 2);
	else
		code = submit(client, argv + 2);
	client_close(client);
	return code;
}

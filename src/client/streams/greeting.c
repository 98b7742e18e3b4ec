#include "client/streams/greeting.h"

#include "base/arena.h"
#include "wire/message.h"

static void append_frame(struct buffer *out, enum stream_frame_type type, const ProtobufCMessage *message)
{
	struct buffer body = BUFFER_EMPTY;
	char head[STREAM_HEADER_SIZE];
	message_append(&body, message);
	stream_frame_head(head, type, 0, buffer_slice(&body));
	buffer_append(out, head, sizeof head);
	buffer_append_slice(out, buffer_slice(&body));
	buffer_finish(&body);
}

void refusal_append(struct buffer *out, const struct error *cause)
{
	Clusterd__Stream__Refusal message = CLUSTERD__STREAM__REFUSAL__INIT;
	message.code = cause->code;
	message.text = (char *)(uintptr_t)cause->text;
	append_frame(out, STREAM_REFUSAL, &message.base);
}

void refusal_read(const struct stream_frame *frame, struct error *ret_error)
{
	struct arena arena = {0};
	ProtobufCMessage *message = NULL;
	struct error why;
	if (message_unpack(&clusterd__stream__refusal__descriptor, frame->body, &arena, &message, &why) != 0) {
		*ret_error = why;
	} else {
		const Clusterd__Stream__Refusal *refusal = (const Clusterd__Stream__Refusal *)message;
		bool known = refusal->code < 0 && refusal->code >= ERR_COMPACTED;
		error_set(ret_error, known ? refusal->code : ERR_INVALID, "%s",
		          refusal->text[0] != '\0' ? refusal->text : "the remote side refused the connection without a reason");
	}
	arena_finish(&arena);
}

/* --- each side ----------------------------------------------------------------------------------------------------- */

static const char *kind_name(Clusterd__Stream__Kind kind)
{
	static const char *const names[] = {"nothing", "stream", "collection", "service"};
	return (unsigned)kind < sizeof names / sizeof names[0] ? names[kind] : "something";
}

static int check_hello(const struct greeting_config *config, const Clusterd__Stream__Hello *hello, struct error *error)
{
	if (hello->magic != STREAM_MAGIC)
		return error_set(error, ERR_INVALID, "the remote side does not use the clusterd stream protocol");
	if (hello->version_low > STREAM_VERSION || hello->version_high < STREAM_VERSION)
		return error_set(error, ERR_VERSION,
		                 "stream protocol version mismatch: the publisher supports %d, the client %u to %u",
		                 STREAM_VERSION, hello->version_low, hello->version_high);
	for (size_t i = 0; i < hello->nonce.len; i++) {
		if (hello->nonce.data[i] != 0)
			return error_set(error, ERR_VERSION,
			                 "this client is older than release 0.11, which the publisher of %s needs; "
			                 "upgrade clusterctl or libclusterd",
			                 config->topic);
	}
	if (strcmp(hello->topic, config->topic) != 0)
		return error_set(error, ERR_NOT_FOUND, "this address serves topic %s, not %.*s", config->topic,
		                 GREETING_TOPIC_MAX, hello->topic);
	if (hello->kind != config->kind)
		return error_set(error, ERR_TYPE, "%s is a %s, not a %s", config->topic, kind_name(config->kind),
		                 kind_name(hello->kind));
	if (hello->schema[0] != '\0' && strcmp(hello->schema, config->schema) != 0)
		return error_set(error, ERR_TYPE, "the schema of %s is %.100s, not %.100s", config->topic,
		                 config->schema, hello->schema);
	if (config->no_state && !hello->no_state)
		return error_set(error, ERR_BUSY, "%s is still loading its state", config->topic);
	return 0;
}

static int take_hello(struct greeting *greeting, const Clusterd__Stream__Hello *hello, struct buffer *out,
                      struct error *error)
{
	const struct greeting_config *config = greeting->config;
	Clusterd__Stream__Welcome welcome = CLUSTERD__STREAM__WELCOME__INIT;
	int code = check_hello(config, hello, error);
	if (code != 0)
		return code;
	greeting->from = hello->life == 0 || hello->life == config->life ? hello->from : 0;
	greeting->resumes = greeting->from != STREAM_FROM_NOW &&
	                    (greeting->from != 0 || hello->life == config->life || hello->from_zero);
	greeting->session = hello->session;
	greeting->subscriber = hello->subscriber;
	greeting->no_state = hello->no_state != 0;
	greeting->no_changes = hello->no_changes != 0;
	welcome.version = STREAM_VERSION;
	welcome.schema = (char *)(uintptr_t)config->schema;
	welcome.life = config->life;
	append_frame(out, STREAM_WELCOME, &welcome.base);
	return 0;
}

static int take_welcome(struct greeting *greeting, const Clusterd__Stream__Welcome *welcome, struct buffer *out,
                        struct error *error)
{
	Clusterd__Stream__Proof message = CLUSTERD__STREAM__PROOF__INIT;
	if (welcome->version != STREAM_VERSION)
		return error_set(error, ERR_VERSION,
		                 "the publisher chose stream protocol version %u, which was not offered",
		                 welcome->version);
	if (strlen(welcome->schema) > GREETING_SCHEMA_MAX)
		return error_set(error, ERR_INVALID, "malformed handshake response");
	greeting->life = welcome->life;
	memcpy(greeting->schema, welcome->schema, strlen(welcome->schema) + 1);
	append_frame(out, STREAM_PROOF, &message.base);
	greeting->open = true;
	return 0;
}

/* --- frames -------------------------------------------------------------------------------------------------------- */

static int take_frame(struct greeting *greeting, const struct stream_frame *frame, struct buffer *out,
                      struct error *error)
{
	bool listens = greeting->config->listens;
	enum stream_frame_type due = !listens ? STREAM_WELCOME : greeting->greeted ? STREAM_PROOF : STREAM_HELLO;
	const ProtobufCMessageDescriptor *descriptor = due == STREAM_HELLO     ? &clusterd__stream__hello__descriptor
	                                               : due == STREAM_WELCOME ? &clusterd__stream__welcome__descriptor
	                                                                       : &clusterd__stream__proof__descriptor;
	struct arena arena = {0};
	ProtobufCMessage *message = NULL;
	if (frame->type == STREAM_REFUSAL) {
		struct error told = {0};
		refusal_read(frame, &told);
		return error_set(error, told.code, "%s", told.text);
	}
	if (frame->type != due)
		return error_set(error, ERR_INVALID, "unexpected frame of type %d (expected type %d)", (int)frame->type,
		                 (int)due);
	int code = message_unpack(descriptor, frame->body, &arena, &message, error);
	greeting->greeted = true;
	if (code != 0)
		;
	else if (due == STREAM_HELLO)
		code = take_hello(greeting, (const Clusterd__Stream__Hello *)message, out, error);
	else if (due == STREAM_WELCOME)
		code = take_welcome(greeting, (const Clusterd__Stream__Welcome *)message, out, error);
	else
		greeting->open = true;
	arena_finish(&arena);
	return code;
}

int greeting_take(struct greeting *greeting, struct slice input, size_t *ret_size, struct buffer *out,
                  struct error *error)
{
	struct error failure = {0};
	*ret_size = 0;
	while (!greeting->open) {
		struct slice rest = {input.data + *ret_size, input.size - *ret_size};
		struct stream_frame frame = {0};
		size_t size;
		int got = stream_frame_parse(rest, STREAM_GREETING_MAX, &frame, &size, &failure);
		if (got == 0)
			return 0;
		int code = got < 0 ? got : take_frame(greeting, &frame, out, &failure);
		if (code != 0) {
			if (greeting->config->listens && frame.type != STREAM_REFUSAL)
				refusal_append(out, &failure);
			return error_set(error, code, "%s", failure.text);
		}
		*ret_size += size;
	}
	return 0;
}

void greeting_begin(struct greeting *greeting, const struct greeting_config *config, struct buffer *out)
{
	Clusterd__Stream__Hello hello = CLUSTERD__STREAM__HELLO__INIT;
	*greeting = (struct greeting){.config = config};
	if (config->listens)
		return;
	hello.magic = STREAM_MAGIC;
	hello.version_low = hello.version_high = STREAM_VERSION;
	hello.topic = (char *)(uintptr_t)config->topic;
	hello.kind = config->kind;
	hello.schema = (char *)(uintptr_t)config->schema;
	hello.name = (char *)(uintptr_t)config->name;
	hello.from = config->from;
	hello.from_zero = config->from_zero;
	hello.session = config->session;
	hello.subscriber = config->subscriber;
	hello.life = config->life;
	hello.no_state = config->no_state;
	hello.no_changes = config->no_changes;
	append_frame(out, STREAM_HELLO, &hello.base);
}

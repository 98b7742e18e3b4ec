/* Prints what a node does with each request of requests.txt, at every version of the state machine. The test compares the
 * output with that file. To record a new request, append a line "> TYPE FIELD=VALUE ..." to the file, and then replace the
 * file with the output. A field of the Request itself begins with "/", and "payload" is the payload.
 *
 *   compat_requests requests.txt */
#include "base/memory.h"
#include "node/api/access.h"
#include "node/cluster/cluster.h"
#include "proto/log.pb-c.h"
#include "unit/support/node_fixture.h"
#include "wire/crypto/secret.h"
#include "wire/request.h"

#include <stdio.h>
#include <stdlib.h>

#define CLIENT 1
#define FIRST_LEADER 100 /* The member with this id plus N runs version N. */
#define LINES_MAX 4000

static const char source[] = "process Work() -> Text {}\n"
			     "workflow One() -> Text { Work() }\n"
			     "job batch { exec = [\"true\"] }\n";

struct probe {
	char *line;
	Clusterd__Wire__Request *request; /* This is NULL for a comment. */
	struct slice payload;
	char *properties;
	char *served[MACHINE_VERSION + 1];
	char *forwarded[MACHINE_VERSION + 1];
};

static struct arena arena;

/* --- reading the requests --- */

static ProtobufCMessage *create(const ProtobufCMessageDescriptor *type)
{
	ProtobufCMessage *message = arena_alloc(&arena, type->sizeof_message);
	type->message_init(message);
	return message;
}

/* A repeated field gets one element. A path such as "project.name" creates the messages that it passes through. */
static void set_field(ProtobufCMessage *message, char *path, char *value)
{
	const char *name = strsep(&path, ".");
	const ProtobufCFieldDescriptor *field = protobuf_c_message_descriptor_get_field_by_name(message->descriptor,
	                                                                                        name);
	if (field == NULL)
		node_fixture_fail("%s has no field %s", message->descriptor->short_name, name);
	void *place = (char *)message + field->offset;
	void *quantifier = (char *)message + field->quantifier_offset;
	if (field->label == PROTOBUF_C_LABEL_REPEATED) {
		if (*(size_t *)quantifier == 0)
			*(void **)place = memset(arena_alloc(&arena, 16), 0, 16);
		*(size_t *)quantifier = 1;
		place = *(void **)place;
	} else if ((field->flags & PROTOBUF_C_FIELD_FLAG_ONEOF) != 0) {
		*(uint32_t *)quantifier = field->id;
	}
	if (field->type == PROTOBUF_C_TYPE_MESSAGE && *(void **)place == NULL)
		*(void **)place = create(field->descriptor);
	if (field->type == PROTOBUF_C_TYPE_MESSAGE && path != NULL)
		set_field(*(void **)place, path, value);
	else if (field->type == PROTOBUF_C_TYPE_STRING)
		*(char **)place = value;
	else if (field->type == PROTOBUF_C_TYPE_BYTES)
		*(ProtobufCBinaryData *)place = (ProtobufCBinaryData){strlen(value), (uint8_t *)value};
	else if (field->type == PROTOBUF_C_TYPE_UINT64 || field->type == PROTOBUF_C_TYPE_FIXED64)
		*(uint64_t *)place = strtoull(value, NULL, 10);
	else if (field->type != PROTOBUF_C_TYPE_MESSAGE)
		*(uint32_t *)place = (uint32_t)strtoul(value, NULL, 10);
}

static void parse(struct probe *probe)
{
	char *words = arena_string(&arena, slice_of(probe->line + strlen("> ")));
	char *type = strsep(&words, " ");
	ProtobufCMessage *request = create(&clusterd__wire__request__descriptor);
	set_field(request, type, type);
	probe->request = (Clusterd__Wire__Request *)request;
	probe->payload = SLICE("");
	while (words != NULL) {
		char *value = strsep(&words, " ");
		char *name = strsep(&value, "=");
		if (strcmp(name, "payload") == 0)
			probe->payload = slice_of(value);
		else if (name[0] == '/')
			set_field(request, name + 1, value);
		else
			set_field(&probe->request->start->base, name, value); /* All bodies share one place. */
	}
}

/* --- trying them --- */

static char *keep(struct buffer *text)
{
	char *kept = arena_string(&arena, buffer_slice(text));
	buffer_finish(text);
	return kept;
}

/* The cluster's own version is replaced with V, so that consecutive versions have equal texts. */
static void describe_error(const struct answered *answered, struct buffer *out)
{
	static const char running[] = "runs version ";
	const char *at = strstr(answered->text, running);
	int size = (int)strcspn(answered->text, "\n");
	if (at != NULL)
		size = (int)(at - answered->text + (int)strlen(running));
	while (at == NULL && size > 0 && answered->text[size - 1] == ' ')
		size--;
	buffer_format(out, "error %d: %.*s", answered->code, size, answered->text);
	if (at != NULL)
		buffer_format(out, "V%s", answered->text + size + strspn(answered->text + size, "0123456789"));
}

/* The description has the command, its small numbers and flags, and its audit name. */
static void describe_entry(const Log__Entry *entry, struct buffer *out)
{
	const ProtobufCMessage *command = &entry->noop->base; /* All commands share one place. */
	buffer_format(out, "logs %s",
	              protobuf_c_message_descriptor_get_field(entry->base.descriptor, entry->command_case)->name);
	for (unsigned i = 0; i < command->descriptor->n_fields; i++) {
		const ProtobufCFieldDescriptor *field = &command->descriptor->fields[i];
		const uint32_t *value = (const void *)((const char *)command + field->offset);
		if ((field->type == PROTOBUF_C_TYPE_UINT32 || field->type == PROTOBUF_C_TYPE_BOOL) &&
		    field->label != PROTOBUF_C_LABEL_REPEATED && *value != 0)
			buffer_format(out, " %s=%u", field->name, *value);
	}
	if (entry->audit != NULL)
		buffer_format(out, ", audited as %.*s", (int)entry->audit->action.len,
		              (char *)entry->audit->action.data);
}

static char *serve(struct node_fixture *fixture, const struct probe *probe)
{
	struct buffer text = BUFFER_EMPTY;
	Clusterd__Wire__Request request = *probe->request;
	request.session = node_fixture_open_session(fixture, CLIENT);
	request.sequence = request_type_of(&request)->kind == REQUEST_WRITE;
	size_t logged = fixture->entry_count;
	uint32_t answers = fixture->answered.count;
	uint32_t stream = node_fixture_ask(fixture, CLIENT, &request, probe->payload);
	node_fixture_settle(fixture);
	node_fixture_cancel(fixture, CLIENT, stream);
	for (; logged < fixture->entry_count && text.size == 0; logged++) {
		struct slice bytes = text_slice(fixture->entries[logged].body);
		Log__Entry *entry = log__entry__unpack(NULL, bytes.size, (const uint8_t *)bytes.data);
		if (entry->session == request.session)
			describe_entry(entry, &text);
		log__entry__free_unpacked(entry, NULL);
	}
	if (text.size == 0 && fixture->answered.count != answers && fixture->answered.code != 0)
		describe_error(&fixture->answered, &text);
	else if (text.size == 0)
		buffer_append_string(&text, "accepted");
	return keep(&text);
}

static char *describe_properties(struct node *node, const struct probe *probe)
{
	static const char *const kinds[] = {"read", "write", "control"};
	static const char *const routes[] = {"leader", "consistent", "any server", "this node", "named node"};
	const struct request_type *type = request_type_of(probe->request);
	struct buffer text = BUFFER_EMPTY, object = BUFFER_EMPTY;
	buffer_format(&text, "%s, %s%s; roles:", kinds[type->kind], routes[type->route],
	              type->blocks(probe->request) ? ", blocks" : "");
	for (enum token_role role = TOKEN_ROLE_READ; role <= TOKEN_ROLE_VIEW; role++) {
		if (token_role_allows(role, request_permission(probe->request)))
			buffer_format(&text, " %s", token_role_name(role));
	}
	Log__Audit audit = audit_describe(
		&(struct request){.node = node, .message = probe->request, .payload = probe->payload}, &LOG_AUDIT(),
		&object);
	buffer_finish(&object);
	if (audit.action.len != 0)
		buffer_format(&text, "; audit: %.*s", SLICE_ARGS(to_slice(audit.action)));
	return keep(&text);
}

static void try_leader(struct probe *probes, size_t count, unsigned version, const struct secret *secret)
{
	struct node_fixture fixture;
	char digits[12];
	snprintf(digits, sizeof digits, "%u", version);
	setenv("CLUSTERD_TEST_MACHINE_VERSION", digits, 1);
	node_fixture_init_tasks(&fixture);
	fixture.secret = secret;
	node_fixture_restart(&fixture, true);
	node_fixture_pass(&fixture, 1000);
	node_fixture_register(&fixture, CLIENT, node_fixture_open_session(&fixture, CLIENT), 1, source);
	for (struct probe *probe = probes; probe < probes + count; probe++) {
		if (probe->request == NULL)
			continue;
		probe->served[version] = serve(&fixture, probe);
		probe->properties = describe_properties(fixture.node, probe);
	}
	node_fixture_finish(&fixture);
}

static void try_forwarding(struct probe *probes, size_t count, unsigned version)
{
	struct node_fixture fixture;
	char digits[12];
	snprintf(digits, sizeof digits, "%u", version);
	const struct gossip_pair pair = {.key = SLICE(KEY_MACHINE), .value = slice_of(digits)};
	unsetenv("CLUSTERD_TEST_MACHINE_VERSION");
	node_fixture_init_agent(&fixture);
	node_fixture_meet(&fixture, FIRST_LEADER + version, "leader", "127.0.0.1:1", &pair, 1);
	for (struct probe *probe = probes; probe < probes + count; probe++) {
		if (probe->request == NULL)
			continue;
		struct buffer text = BUFFER_EMPTY;
		const struct request request = {fixture.node, CLIENT,
		                                node_fixture_expect(&fixture, CLIENT, probe->request), probe->request,
		                                probe->payload};
		bool is_refused = request_refused_for_leader(&request, FIRST_LEADER + version);
		if (is_refused == request_understood(fixture.node, probe->request, FIRST_LEADER + version))
			node_fixture_fail("the two guards disagree about %s", probe->line);
		if (is_refused)
			describe_error(&fixture.answered, &text);
		else
			node_fixture_cancel(&fixture, CLIENT, request.stream);
		probe->forwarded[version] = keep(&text);
	}
	node_fixture_finish(&fixture);
}

/* --- printing --- */

/* The last range is open, so a new version of the state machine changes no line by itself. */
static void print_ranges(const char *label, char *const *results)
{
	for (unsigned first = MACHINE_VERSION_OLDEST, last = first; last <= MACHINE_VERSION; last++) {
		if (last < MACHINE_VERSION && strcmp(results[last + 1], results[first]) == 0)
			continue;
		if (results[first][0] != '\0' && last == MACHINE_VERSION)
			printf("  %s%u-: %s\n", label, first, results[first]);
		else if (results[first][0] != '\0')
			printf("  %s%u-%u: %s\n", label, first, last, results[first]);
		first = last + 1;
	}
}

static void print_missing_types(const struct probe *probes, size_t count)
{
	const ProtobufCMessageDescriptor *request = &clusterd__wire__request__descriptor;
	for (unsigned i = 0; i < request->n_fields; i++) {
		bool is_missing = request_type_find(request->fields[i].id) != NULL;
		for (size_t k = 0; k < count && is_missing; k++)
			is_missing = probes[k].request == NULL || probes[k].request->body_case != request->fields[i].id;
		if (is_missing)
			printf("> %s\n", request->fields[i].name);
	}
}

int main(int argc, char **argv)
{
	static struct probe probes[LINES_MAX];
	struct secret *secret;
	char line[1024];
	size_t count = 0;
	FILE *file = argc == 2 ? fopen(argv[1], "r") : NULL;
	if (file == NULL || secret_create(SLICE("0123456789abcdef"), &secret, NULL) != 0)
		node_fixture_fail("usage: compat_requests requests.txt");
	while (fgets(line, sizeof line, file) != NULL && count < LINES_MAX) {
		if (line[0] == ' ')
			continue;
		probes[count].line = arena_string(&arena, (struct slice){line, strcspn(line, "\n")});
		if (line[0] == '>')
			parse(&probes[count]);
		count++;
	}
	fclose(file);
	for (unsigned version = MACHINE_VERSION_OLDEST; version <= MACHINE_VERSION; version++) {
		try_leader(probes, count, version, secret);
		try_forwarding(probes, count, version);
	}
	for (const struct probe *probe = probes; probe < probes + count; probe++) {
		puts(probe->line);
		if (probe->request == NULL)
			continue;
		printf("  %s\n", probe->properties);
		print_ranges("", probe->served);
		print_ranges("not forwarded to ", probe->forwarded);
	}
	print_missing_types(probes, count);
	secret_destroy(secret);
	arena_finish(&arena);
	return 0;
}

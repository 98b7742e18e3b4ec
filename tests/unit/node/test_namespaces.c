/* The rules for the names of namespaces, and that no request can name something without getting the prefix. */
#include "node/api/handlers.h"
#include "records/name_patterns.h"
#include "records/namespace.h"
#include "wire/named_fields.h"
#include "wire/request.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

static void a_prefix_is_a_label_and_a_tilde(void **state)
{
	(void)state;
	assert_true(slice_is(name_prefix(SLICE("staging~a~b")), "staging~"));
	assert_true(slice_is(name_short(SLICE("staging~a~b")), "a~b"));
	const char *const plain[] = {
		"web", "~web", "Staging~web", "a/b~c", "-a~b", "default~web", "a23456789012345678901234567890123~b"};
	for (size_t i = 0; i < sizeof plain / sizeof *plain; i++)
		assert_int_equal(name_prefix(slice_of(plain[i])).size, 0);
}

static void messages_lose_only_whole_prefixes(void **state)
{
	(void)state;
	struct buffer text = BUFFER_EMPTY;
	namespace_omit(SLICE("a~"), SLICE("a~x, \"a~y\"\\na~z beta~x b~a~x a~a~x a"), &text);
	assert_string_equal(buffer_string(&text), "x, \"y\"\\nz beta~x b~x a~x a");
	buffer_finish(&text);
}

static void a_recommended_command_reaches_the_namespace(void **state)
{
	(void)state;
	struct buffer text = BUFFER_EMPTY, again = BUFFER_EMPTY;
	namespace_shorten_advice(
		SLICE("a~"),
		SLICE("`clusterctl secret put a~x`, `clusterctl volume move a~db`, clusterctl jobs of a~y. Run: "
	              "clusterctl backup restore a~db/data. Then a~db starts: clusterctl problems"),
		&text);
	assert_string_equal(
		buffer_string(&text),
		"`clusterctl --namespace a secret put x`, `clusterctl volume move a~db`, clusterctl jobs of y. Run: "
		"clusterctl backup restore a~db/data. Then db starts: clusterctl --namespace a problems");
	buffer_append_string(&text, " clusterctl logs db");
	namespace_advise(SLICE("a"), buffer_slice(&text), &again);
	assert_string_equal(strstr(buffer_string(&again), "starts"),
	                    "starts: clusterctl --namespace a problems clusterctl --namespace a logs db");
	buffer_finish(&text);
	buffer_finish(&again);
}

static void every_user_has_a_namespace_of_its_own(void **state)
{
	(void)state;
	const char *const users[] = {"jane-doe",
	                             "jane.doe",
	                             "jane_doe",
	                             "Jane-Doe",
	                             "jane-",
	                             "a2345678901234567890123456789012",
	                             "a2345678901234567890123456789013"};
	char names[sizeof users / sizeof *users][NAMESPACE_MAX + 1];
	for (size_t i = 0; i < sizeof users / sizeof *users; i++) {
		namespace_of_person(slice_of(users[i]), names[i]);
		assert_int_equal(namespace_check(slice_of(names[i]), NULL), 0);
		assert_true(namespace_is_personal(slice_of(names[i])));
		for (size_t k = 0; k < i; k++)
			assert_string_not_equal(names[i], names[k]);
	}
	assert_string_equal(names[0], "user-jane-doe");
}

static void a_pattern_matches_within_its_namespace(void **state)
{
	(void)state;
	assert_false(name_patterns_match(SLICE("*"), SLICE("a~Cart")));
	assert_false(name_patterns_match(SLICE("a~*"), SLICE("Cart")));
	assert_true(name_patterns_match(SLICE("a~B,a~C*"), SLICE("a~Cart")));
	assert_true(name_patterns_valid(SLICE("a~B,a~C*")));
	assert_false(name_patterns_valid(SLICE("a~")));
}

/* --- the fields of requests --- */

static bool has_word(const char *words, const char *word)
{
	char spaced[128];
	snprintf(spaced, sizeof spaced, " %s ", word);
	return strstr(words, spaced) != NULL;
}

static bool note_visit(void *visited, enum field_kind kind, char **text, uint64_t id)
{
	(void)kind;
	*(bool *)visited |= text != NULL ? strcmp(*text, "marked") == 0 : id == 77;
	return true;
}

static unsigned unknown;

/* Sets one field at a time, in `message` and in all messages below it. */
static void check_fields(const Clusterd__Wire__Request *request, ProtobufCMessage *message, struct arena *arena)
{
	static const char usual[] = " name key instance job process workflow workflows queue topic lease pattern "
				    "prefix secret request allocation owner ";
	/* The first are values, and the rest are checked by the task's own node or grant nothing. */
	static const char others[] =
		" Signal.name Signal.key Emit.key CreateLink.key DescribeImage.name ExecTerminal.name"
		" ReadOutput.allocation BeginExec.allocation ContinueExec.allocation TaskControl.allocation"
		" FetchTaskFiles.allocation DeleteTaskFiles.job OpenSession.allocation GrantLease.allocation"
		" GetPublicationKeys.allocation GetTicket.allocation ";
	for (unsigned i = 0; i < message->descriptor->n_fields; i++) {
		const ProtobufCFieldDescriptor *field = &message->descriptor->fields[i];
		void *place = (char *)message + field->offset;
		void *quantifier = (char *)message + field->quantifier_offset;
		bool is_text = field->type == PROTOBUF_C_TYPE_STRING, visited = false;
		char name[128];
		snprintf(name, sizeof name, "%s.%s", message->descriptor->short_name, field->name);
		if (field->type == PROTOBUF_C_TYPE_MESSAGE) {
			const ProtobufCMessageDescriptor *type = field->descriptor;
			void **inner = arena_alloc(arena, sizeof *inner);
			type->message_init(*inner = arena_alloc(arena, type->sizeof_message));
			*(void **)place = field->label == PROTOBUF_C_LABEL_REPEATED ? (void *)inner : *inner;
			if (field->label == PROTOBUF_C_LABEL_REPEATED)
				*(size_t *)quantifier = 1;
			else if ((field->flags & PROTOBUF_C_FIELD_FLAG_ONEOF) != 0)
				*(uint32_t *)quantifier = field->id;
			check_fields(request, *inner, arena);
		} else if (has_word(usual, field->name) && !has_word(others, name) &&
		           field->label != PROTOBUF_C_LABEL_REPEATED && field->type != PROTOBUF_C_TYPE_BOOL) {
			uint64_t before = *(uint64_t *)place;
			*(uint64_t *)place = is_text ? (uintptr_t)"marked" : 77;
			named_fields_visit(request, note_visit, &visited);
			*(uint64_t *)place = before;
			if (!visited)
				print_error("add %s to wire/named_fields.c\n", name);
			unknown += !visited;
		}
	}
}

static void every_name_and_id_of_an_open_request_is_known(void **state)
{
	(void)state;
	const ProtobufCMessageDescriptor *all = &clusterd__wire__request__descriptor;
	struct arena arena = {0};
	unsigned open = 0;
	for (const ProtobufCFieldDescriptor *field = all->fields; field < all->fields + all->n_fields; field++) {
		const struct request_handler *handler = request_handler_find(field->id);
		Clusterd__Wire__Request request = CLUSTERD__WIRE__REQUEST__INIT;
		const ProtobufCMessageDescriptor *type = field->descriptor;
		if (handler == NULL || !handler->in_namespace)
			continue;
		request.body_case = field->id;
		type->message_init((ProtobufCMessage *)(request.start = arena_alloc(&arena, type->sizeof_message)));
		check_fields(&request, (ProtobufCMessage *)request.start, &arena);
		open++;
	}
	assert_int_equal(unknown, 0);
	assert_true(open > 90);
	arena_finish(&arena);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_prefix_is_a_label_and_a_tilde),
		cmocka_unit_test(messages_lose_only_whole_prefixes),
		cmocka_unit_test(a_recommended_command_reaches_the_namespace),
		cmocka_unit_test(every_user_has_a_namespace_of_its_own),
		cmocka_unit_test(a_pattern_matches_within_its_namespace),
		cmocka_unit_test(every_name_and_id_of_an_open_request_is_known),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}

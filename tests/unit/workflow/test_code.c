/* Declarations, and which workers fit them. tests/http/test_code.py covers answers and what they do. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "records/version.h"
#include "workflow/code/answer.h"
#include "workflow/code/declaration.h"
#include "workflow/code/signature.h"
#include "workflow/registry/registry.h"
#include "workflow/types/sent_values.h"

#include <stdio.h>

static struct registry *registry;

static int begin(void **state)
{
	(void)state;
	return registry_create(&registry);
}

static int end(void **state)
{
	(void)state;
	registry_destroy(registry);
	return 0;
}

static int declare_at(uint64_t version, const char *json, const struct definition **ret_definition)
{
	const struct source_file file = {.path = SLICE(DECLARATION_PATH), .text = slice_of(json)};
	struct registration registration;
	struct error error;
	int code = registry_register_at(registry, version, &file, 1, NULL, 0, false, &registration, NULL, &error);
	if (code == 0) {
		*ret_definition = registration.entries[0].definition;
		registration_finish(&registration);
	}
	return code;
}

static const struct definition *declare(const char *json)
{
	const struct definition *definition = NULL;
	assert_int_equal(declare_at(MACHINE_VERSION, json, &definition), 0);
	return definition;
}

#define ONE(type) "[{\"name\":\"x\",\"type\":" type "}]"
#define RECORD(members) "{\"record\":[" members "]}"
#define ID "{\"name\":\"id\",\"type\":\"text\"}"
#define NOTE(more) "{\"name\":\"note\",\"type\":\"text\"" more "}"

static void a_worker_fits_what_it_can_decode(void **state)
{
	static const struct {
		const char *declared, *offered;
		bool fits;
	} cases[] = {
		{ONE("\"text\""), ONE("\"text\""), true},
		{ONE("\"text\""), ONE("\"number\""), false},
		{ONE("\"text\""), "[{\"name\":\"x\"}]", true},
		{ONE("\"text\""), "[]", false},
		{ONE("\"text\""), "[],\"open\":true", true},
		{"[]", ONE("\"text\""), false},
		{"[]", "[{\"name\":\"x\",\"optional\":true}]", true},
		{ONE(RECORD(ID)), ONE(RECORD(ID "," NOTE(",\"default\":\"\""))), true},
		{ONE(RECORD(ID)), ONE(RECORD(ID "," NOTE(""))), false},
		{ONE(RECORD(ID "," NOTE(",\"default\":\"\""))), ONE(RECORD(ID)), false},
		{ONE("{\"list\":" RECORD(ID) "}"), ONE("{\"list\":" RECORD(NOTE("")) "}"), false},
		{ONE("\"text\""), ONE("{\"optional\":\"text\"}"), true},
		{ONE("{\"optional\":\"text\"}"), ONE("\"text\""), false},
		{ONE("{\"enum\":[\"a\"]}"), ONE("{\"enum\":[\"b\",\"a\"]}"), true},
		{ONE("{\"enum\":[\"a\",\"b\"]}"), ONE("{\"enum\":[\"a\"]}"), false},
	};
	char text[400];
	(void)state;
	for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
		snprintf(text, sizeof text, "{\"steps\":[{\"name\":\"S\",\"parameters\":%s}]}", cases[i].declared);
		const struct definition *step = declare(text);
		snprintf(text, sizeof text, "{\"parameters\":%s}", cases[i].offered);
		if (offer_fits(slice_of(text), step) != cases[i].fits)
			fail_msg("case %zu: %s", i, text);
	}
}

static void only_a_worker_of_workflows_gets_activations(void **state)
{
	(void)state;
	const struct definition *workflow = declare("{\"workflows\":[{\"name\":\"W\"}]}");
	assert_true(offer_fits(SLICE(OFFER_OF_WORKFLOW "}"), &workflow->duties[DUTY_ACTIVATION]));
	assert_false(offer_fits(SLICE(""), &workflow->duties[DUTY_ACTIVATION]));
	assert_false(offer_fits(SLICE(OFFER_OF_WORKFLOW "}"), declare("{\"steps\":[{\"name\":\"W\"}]}")));
}

static void a_version_depends_on_what_is_declared(void **state)
{
	(void)state;
	const struct definition *first = declare("{\"steps\":[{\"name\":\"S\",\"parameters\":[]}]}");
	assert_int_equal(declare("{\"steps\":[{\"name\":\"S\"}]}")->version, 2);
	assert_ptr_equal(
		declare("{\"steps\": [{\"settings\": {\"retries\": 2}, \"parameters\": [], \"name\": \"S\"}]}"), first);
	assert_int_equal(declare("{\"steps\":[{\"name\":\"S\",\"settings\":{\"limit_by\":\"user\"}}]}")->version, 3);
}

#define PLAIN_FILE                                                                              \
	RECORD("{\"name\":\"name\",\"type\":\"text\"},{\"name\":\"size\",\"type\":\"number\"}," \
	       "{\"name\":\"sha256\",\"type\":\"text\"}")
#define COPY(type) "{\"tasks\":[{\"name\":\"S\",\"parameters\":" ONE("{\"list\":" type "}") ",\"result\":" type "}]}"

static void files_can_be_declared_beside_their_plain_records(void **state)
{
	const struct definition *refused;
	(void)state;
	assert_int_equal(declare_at(FEATURE_DECLARED_FILES - 1, COPY("\"file\""), &refused), ERR_INVALID);
	assert_int_equal(declare_at(FEATURE_DECLARED_FILES - 1, COPY("\"directory\""), &refused), ERR_INVALID);
	const struct definition *old = declare(COPY(PLAIN_FILE)), *new = declare(COPY("\"file\""));
	assert_true(slice_is(new->signature, "(x: [File]) -> File"));
	assert_int_equal(new->since, FEATURE_DECLARED_FILES);
	assert_true(offer_fits(SLICE("{\"parameters\":" ONE("{\"list\":" PLAIN_FILE "}") "}"), new->step));
	assert_true(offer_fits(old->signature, new->step));
	assert_true(declarations_share_signature(old->step, new->step) && declarations_share_result(new, old));
	const struct definition *other = declare(COPY("\"directory\""));
	assert_true(slice_is(other->signature, "(x: [Directory]) -> Directory"));
	assert_false(declarations_share_signature(other, new) || declarations_share_result(other, new));
}

static void an_older_sdk_does_not_replace_a_version_with_files(void **state)
{
	(void)state;
	const struct definition *new = declare(COPY("\"file\""));
	assert_ptr_equal(declare(COPY(PLAIN_FILE)), new);
}

static int accept_args(uint64_t version, const struct definition *definition, const char *json)
{
	struct buffer out = BUFFER_EMPTY;
	int code = definition_accept_sent_args(version, definition, slice_of(json), &out, &(struct error){0});
	buffer_finish(&out);
	return code;
}

#define LOOSE "{\"steps\":[{\"name\":\"S\",\"loose_files\":true,\"parameters\":" ONE("\"file\"") "}]}"

static void only_a_loose_file_can_have_any_name(void **state)
{
	static const char odd[] = "{\"x\":{\"name\":\"a/b\",\"size\":1,\"sha256\":\"\"}}";
	const struct definition *refused;
	(void)state;
	assert_int_equal(declare_at(FEATURE_LOOSE_FILES - 1, LOOSE, &refused), ERR_INVALID);
	const struct definition *strict = declare("{\"steps\":[{\"name\":\"S\",\"parameters\":" ONE("\"file\"") "}]}");
	const struct definition *loose = declare(LOOSE);
	assert_int_equal(loose->version, 2);
	assert_int_equal(loose->since, FEATURE_LOOSE_FILES);
	assert_true(declarations_share_signature(strict, loose));
	assert_int_equal(accept_args(MACHINE_VERSION, strict, odd), ERR_TYPE);
	assert_int_equal(accept_args(MACHINE_VERSION, loose, odd), 0);
	assert_int_equal(accept_args(MACHINE_VERSION, loose, "{\"x\":{\"name\":\"a\",\"size\":1}}"), ERR_TYPE);
	assert_int_equal(accept_args(MACHINE_VERSION, loose, "{\"x\":[]}"), ERR_TYPE);
	assert_true(strict->argument_files.size != 0 && loose->argument_files.size != 0);
}

static void unreadable_fields_are_ignored_from_their_version_on(void **state)
{
	(void)state;
	const struct definition *step = declare(
		"{\"steps\":[{\"name\":\"S\",\"parameters\":" ONE(RECORD("{\"name\":\"a\",\"default\":1}")) "}]}");
	const char *const others[] = {"{\"x\":{\"$unreadable\":[\"b\"]}}", "{\"$unreadable\":[\"b\"],\"x\":{}}"};
	for (size_t i = 0; i < 2; i++) {
		assert_int_equal(accept_args(FEATURE_UNREADABLE_FIELDS, step, others[i]), 0);
		assert_int_equal(accept_args(FEATURE_UNREADABLE_FIELDS - 1, step, others[i]), ERR_TYPE);
	}
	assert_int_equal(accept_args(MACHINE_VERSION, step, "{\"x\":{\"$unreadable\":[\"a\"]}}"), ERR_TYPE);
	assert_int_equal(accept_args(MACHINE_VERSION, step, "{\"x\":{\"$unreadable\":1}}"), ERR_TYPE);
}

static const struct definition *register_flow(const char *text)
{
	const struct source_file file = {.path = SLICE("w.flow"), .text = slice_of(text)};
	struct registration registration;
	struct error error;
	if (registry_register(registry, &file, 1, NULL, 0, false, &registration, NULL, &error) != 0)
		return NULL;
	const struct definition *definition = registration.entries[0].definition;
	registration_finish(&registration);
	return definition;
}

#define STEP(type) "{\"steps\":[{\"name\":\"S\",\"parameters\":" ONE(type) ",\"result\":" type "}]}"
#define PLAIN_FLOW "type F = {name: Text, size: Number, sha256: Text}\nworkflow W(f: F) -> F { S(S(f)) }"

static void a_flow_file_with_the_plain_record_still_calls_the_step(void **state)
{
	(void)state;
	const struct definition *old = declare(STEP(PLAIN_FILE));
	assert_non_null(register_flow(PLAIN_FLOW));
	const struct definition *new = declare(STEP("\"file\""));
	assert_ptr_equal(registry_newest_of(registry, old), new);
	const struct definition *workflow = register_flow(PLAIN_FLOW);
	assert_non_null(workflow);
	assert_ptr_equal(workflow->bound[0], new);
	assert_non_null(register_flow("import File\nworkflow V(f: File) -> File { S(S(f)) }"));
	assert_null(register_flow("import File\nworkflow U(f: Text) -> File { S(f) }"));
}

static void an_earlier_declaration_can_be_made_the_newest(void **state)
{
	static const char again[] = "{\"steps\":[{\"name\":\"S\"}],\"newest\":true}";
	const struct definition *definition;
	(void)state;
	declare("{\"steps\":[{\"name\":\"S\"}]}");
	declare("{\"steps\":[{\"name\":\"S\",\"parameters\":[]}]}");
	assert_int_equal(declare_at(FEATURE_DECLARE_NEWEST - 1, again, &definition), ERR_INVALID);
	assert_int_equal(declare(again)->version, 3);
	assert_int_equal(declare(again)->version, 3);
}

static void an_older_cluster_refuses_declarations(void **state)
{
	const struct definition *definition;
	(void)state;
	assert_int_equal(declare_at(FEATURE_CODE_WORKFLOWS - 1, "{\"steps\":[{\"name\":\"S\"}]}", &definition),
	                 ERR_VERSION);
}

static void a_long_traceback_keeps_its_end_and_whole_characters(void **state)
{
	struct buffer text = BUFFER_EMPTY;
	(void)state;
	while (text.size <= ERROR_TRACEBACK_MAX)
		buffer_append_string(&text, "é");
	buffer_append_string(&text, "end");
	struct slice cut = code_error_cut((struct code_error){.traceback = buffer_slice(&text)}).traceback;
	assert_int_equal(cut.size, ERROR_TRACEBACK_MAX - 1);
	assert_memory_equal(cut.data, "é", 2);
	assert_memory_equal(cut.data + cut.size - 3, "end", 3);
	buffer_finish(&text);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(a_worker_fits_what_it_can_decode, begin, end),
		cmocka_unit_test_setup_teardown(only_a_worker_of_workflows_gets_activations, begin, end),
		cmocka_unit_test_setup_teardown(a_version_depends_on_what_is_declared, begin, end),
		cmocka_unit_test_setup_teardown(files_can_be_declared_beside_their_plain_records, begin, end),
		cmocka_unit_test_setup_teardown(an_older_sdk_does_not_replace_a_version_with_files, begin, end),
		cmocka_unit_test_setup_teardown(only_a_loose_file_can_have_any_name, begin, end),
		cmocka_unit_test_setup_teardown(unreadable_fields_are_ignored_from_their_version_on, begin, end),
		cmocka_unit_test_setup_teardown(a_flow_file_with_the_plain_record_still_calls_the_step, begin, end),
		cmocka_unit_test_setup_teardown(an_earlier_declaration_can_be_made_the_newest, begin, end),
		cmocka_unit_test_setup_teardown(an_older_cluster_refuses_declarations, begin, end),
		cmocka_unit_test(a_long_traceback_keeps_its_end_and_whole_characters),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}

/* Tests of `import File`, of shapes, and of directories in the setting `files`. */
#include "workflow/steps/command_words.h"
#include "workflow/types/file_value.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "registry_fixture.h"

#define HASH "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef"
#define VALUE "{\"name\":\"a b\",\"size\":3,\"sha256\":\"" HASH "\"}"
#define PATH ".inputs/a b"

static struct registry_fixture fixture;

static int set_up(void **state)
{
	(void)state;
	registry_fixture_init(&fixture);
	return 0;
}

static int tear_down(void **state)
{
	(void)state;
	registry_fixture_finish(&fixture);
	return 0;
}

static const struct definition *define(const char *source)
{
	assert_string_equal(registry_fixture_diagnose(&fixture, source), "");
	return registry_find(fixture.registry, SLICE("P"), 0);
}

static void assert_reported(const char *source, const char *part)
{
	const char *found = registry_fixture_diagnose(&fixture, source);
	if (strstr(found, part) == NULL)
		fail_msg("%s: %s", source, found);
}

static int register_at(uint64_t version, const struct source_file *files, size_t count)
{
	struct registration registration;
	int code = registry_register_at(fixture.registry, version, files, count, fixture.attachments,
	                                fixture.attachment_count, false, &registration, NULL, &fixture.error);
	if (code == 0)
		registration_finish(&registration);
	return code;
}

static void file_and_import_remain_ordinary_names(void **state)
{
	(void)state;
	const struct definition *own = define(
		"type File = Text type Way = import | export process P(import: File) -> Way");
	assert_int_equal(own->argument_files.size, 0);
	assert_true(slice_is(own->signature, "(import: Text) -> import | export"));
	assert_int_equal(define("process File() -> Text workflow P() -> Text { import = File() import }")->version, 2);
	assert_reported("import File type File = Text", "`File` is imported in this file");
	assert_reported("import Url", "only `File`, `Directory` and `Path` can be imported");
}

static void import_applies_to_its_own_source_file(void **state)
{
	const struct source_file files[] = {
		{.path = SLICE("a.flow"),
	         .text = SLICE("process Q() -> Text\nimport File\nprocess P(f: File) -> Text")},
		{.path = SLICE("b.flow"), .text = SLICE("type File = Number process R(f: File) -> Text")},
	};
	(void)state;
	assert_int_not_equal(register_at(2, files, 2), 0);
	assert_non_null(strstr(fixture.error.text, "`import` needs state machine version 3"));
	assert_int_equal(register_at(3, files, 2), 0);
	assert_true(type_is_file(registry_find(fixture.registry, SLICE("P"), 0)->params[0].type));
	assert_int_equal(registry_find(fixture.registry, SLICE("R"), 0)->params[0].type->kind, TYPE_NUMBER);
}

static void a_record_with_the_same_members_is_no_file(void **state)
{
	(void)state;
	assert_reported("import File workflow W(r: {name: Text, size: Number, sha256: Text}) -> File { r }", "error");
}

static void files_are_found_anywhere_in_a_type(void **state)
{
	struct buffer out = BUFFER_EMPTY;
	struct arena arena = {0};
	const char *const *words;
	uint32_t count;
	(void)state;
	const struct definition *process = define("import File process P(n: Text, f: File, x: [Text * File] + "
	                                          "{\"k\\\"\": File}) -> Text { exec = [\"a\", f, x] }");
	assert_true(slice_is(process->argument_files,
	                     "{\"n\":null,\"f\":true,\"x\":{\"left\":[[null,true]],\"right\":{\"k\\\"\":true}}}"));
	assert_int_equal(process->result_files.size, 0);
	struct slice args = SLICE("{\"n\":\"t\",\"f\":" VALUE ",\"x\":{\"l\\u0065ft\": [[\"u\"," VALUE
	                          "], [\"v\"," VALUE "]]}}");
	file_values_as_paths(process->argument_files, args, "/d/", &out);
	assert_string_equal(buffer_string(&out),
	                    "{\"n\":\"t\",\"f\":\"/d/" PATH "\",\"x\":{\"l\\u0065ft\": [[\"u\",\"/d/" PATH
	                    "\"], [\"v\",\"/d/" PATH "\"]]}}");
	assert_true(
		slice_is(file_values_as_attachments(process->argument_files, args, &arena, &count)->hash, HASH ":3"));
	assert_int_equal(count, 1);
	assert_int_equal(command_words(process, process->settings.exec, 3, args, WORDS_NORMAL, &arena, &words, NULL),
	                 0);
	assert_string_equal(words[1], PATH);
	assert_non_null(strstr(words[2], "[\"v\",\"" PATH "\"]"));
	arena_finish(&arena);
	buffer_finish(&out);
}

static void values_are_checked_and_written_in_one_form(void **state)
{
	static const char *const bad[] = {
		"\"path\"",
		"{\"name\":\"..\",\"size\":3,\"sha256\":\"" HASH "\"}",
		"{\"name\":\"a/b\",\"size\":3,\"sha256\":\"" HASH "\"}",
		"{\"name\":\"a\",\"size\":-1,\"sha256\":\"" HASH "\"}",
		"{\"name\":\"a\",\"size\":3,\"sha256\":\"../vote\"}",
		"{\"name\":\"a\",\"size\":3}",
	};
	struct buffer out = BUFFER_EMPTY;
	struct error error;
	(void)state;
	for (size_t i = 0; i < sizeof bad / sizeof bad[0]; i++)
		assert_int_equal(type_accept(&file_type, slice_of(bad[i]), TYPE_ARGUMENT, &out, &error), ERR_TYPE);
	struct slice spaced = SLICE("{ \"sha256\": \"" HASH "\", \"size\": 3, \"name\": \"a\\u0020b\" }");
	assert_int_equal(type_accept(&file_type, spaced, TYPE_ARGUMENT, &out, &error), 0);
	assert_string_equal(buffer_string(&out), VALUE);
	buffer_finish(&out);
}

static void a_directory_stands_for_its_files(void **state)
{
	const struct attachment attachments[] = {
		{SLICE("lib/a"), SLICE("0123456789abcdef0123456789abcdef"), {0}},
		{SLICE("lib/x/b"), SLICE(HASH ":5"), {0}},
		{SLICE("lib/../c"), SLICE(HASH ":5"), {0}},
		{SLICE("library"), SLICE(HASH ":5"), {0}},
	};
	const struct source_file file = {.path = SLICE("a.flow"),
	                                 .text = SLICE("process P() -> Text { exec = [\"a\"] files = [\"lib\"] }")};
	(void)state;
	fixture.attachments = attachments;
	fixture.attachment_count = 4;
	assert_int_not_equal(register_at(2, &file, 1), 0);
	assert_non_null(strstr(fixture.error.text, "needs state machine version 3"));
	const struct process_settings *settings =
		&define("process P() -> Text { exec = [\"a\"] files = [\"lib/\", \"lib/a\"] }")->settings;
	assert_int_equal(settings->file_count, 2);
	assert_false(process_file_is_stored(&settings->files[0]));
	assert_true(process_file_is_stored(&settings->files[1]));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(file_and_import_remain_ordinary_names, set_up, tear_down),
		cmocka_unit_test_setup_teardown(import_applies_to_its_own_source_file, set_up, tear_down),
		cmocka_unit_test_setup_teardown(a_record_with_the_same_members_is_no_file, set_up, tear_down),
		cmocka_unit_test_setup_teardown(files_are_found_anywhere_in_a_type, set_up, tear_down),
		cmocka_unit_test_setup_teardown(values_are_checked_and_written_in_one_form, set_up, tear_down),
		cmocka_unit_test_setup_teardown(a_directory_stands_for_its_files, set_up, tear_down),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}

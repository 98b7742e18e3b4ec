/* Tests of how values with files are shortened for people. */
#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <cmocka.h>

#include "workflow/types/file_names.h"

#define MEMBERS                                     \
	"\"name\":\"a.bam\",\"size\":1,\"sha256\":" \
	"\"0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef\""

static void expect(const char *value, const char *wanted)
{
	struct buffer text = BUFFER_EMPTY;
	file_names_print(slice_of(value), &text);
	assert_string_equal(buffer_string(&text), wanted);
	buffer_finish(&text);
}

static void files_and_directories_become_names(void **state)
{
	(void)state;
	expect("{\"n\": 1.50, \"all\": [{" MEMBERS "}, {\"mode\":\"755\"," MEMBERS "}]}",
	       "{\"n\": 1.50, \"all\": [<a.bam>, <a.bam>]}");
	expect("{\"name\":\"ref\",\"files\":[{\"path\":\"a.bam\",\"file\":{" MEMBERS "}}],\"empty\":[]}", "<ref/>");
}

static void anything_else_stays(void **state)
{
	static const char *const values[] = {
		"",
		"exit code 1",
		"[{" MEMBERS,
		"{" MEMBERS ",\"id\":7}",
		"{\"name\":\"a\",\"size\":1,\"sha256\":\"0\"}",
		"{\"name\":\"a\",\"files\":[1],\"empty\":[]}",
	};
	(void)state;
	for (size_t i = 0; i < sizeof values / sizeof values[0]; i++)
		expect(values[i], values[i]);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(files_and_directories_become_names),
		cmocka_unit_test(anything_else_stays),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}

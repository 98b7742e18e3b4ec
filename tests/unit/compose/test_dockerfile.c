/* What a build uses besides its Dockerfile. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "apps/compose/dockerfile.h"

static void assert_inputs(const char *text, const char *expected)
{
	struct arena arena = {0};
	struct dockerfile_inputs inputs = {0};
	const char *found = dockerfile_read(&arena, text, &inputs) ? "" : "unknown";
	for (size_t i = 0; i < inputs.bases.count; i++)
		found = compose_format(&arena, "%s<%s>", found, inputs.bases.all[i]);
	for (size_t i = 0; i < inputs.sources.count; i += 2)
		found = compose_format(&arena, "%s %s/%s", found, inputs.sources.all[i], inputs.sources.all[i + 1]);
	if (strcmp(found, expected) != 0)
		fail_msg("%s\ngives '%s' instead of '%s'", text, found, expected);
	arena_finish(&arena);
}

static void bases_and_sources_are_found(void **state)
{
	(void)state;
	assert_inputs("# syntax=docker/dockerfile:1\nfrom debian:13\nRUN echo $HOME \\\n COPY no no\nCOPY a b* /c/",
	              "<debian:13> /a /b*");
	assert_inputs("FROM scratch\r\n  add --chown=1:1 a \\ \r\n # a remark\r\n\r\n b $TARGET\r\n", " /a /b");
	assert_inputs("FROM go AS make\nRUN --mount=type=cache,target=/c make\nFROM make\nFROM base\n"
	              "COPY --from=make /a /a\nCOPY --from=0 /b /b\nCOPY --from=sdk lib /lib\n",
	              "<go><base> sdk/lib");
}

static void doubtful_syntax_gives_no_inputs(void **state)
{
	static const char *const texts[] = {
		"FROM $BASE",
		"FROM --platform=linux/arm64 a",
		"COPY ${NAME} /",
		"COPY --from=$NAME a /",
		"COPY [\"a\", \"/\"]",
		"COPY [\"a\",\"/\"]",
		"COPY 'a b' /",
		"ADD https://example.com/a /",
		"ADD git@example.com:a.git /",
		"RUN --mount=type=bind,target=/a make",
		"RUN --mount=target=/a make",
		"RUN --mount=type=cache,from=image,target=/a make",
		"RUN <<END\nmake\nEND",
		"ONBUILD COPY a /",
		"# escape = `\nFROM a",
		"#syntax=example.com/frontend\nFROM a",
		"COPY a / \\",
		"\xEF\xBB\xBF FROM a",
	};
	(void)state;
	for (size_t i = 0; i < sizeof texts / sizeof *texts; i++)
		assert_inputs(texts[i], "unknown");
}

static void only_certain_patterns_leave_a_path_out(void **state)
{
	static const char text[] = "# notes\n.git\r\n/data/\n*.log\n**/cache\n[ab]\n";
	static const char *const ignored[] = {".git", "data", "a.log", "cache", "a/b/cache"};
	static const char *const kept[] = {"# notes", "a/.git", "a/data", "a/b.log", "caches", "a"};
	(void)state;
	for (size_t i = 0; i < sizeof ignored / sizeof *ignored; i++)
		assert_true(dockerfile_ignores(text, ignored[i]));
	for (size_t i = 0; i < sizeof kept / sizeof *kept; i++)
		assert_false(dockerfile_ignores(text, kept[i]));
	assert_false(dockerfile_ignores("data\n!data/seed\n", "data"));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(bases_and_sources_are_found),
		cmocka_unit_test(doubtful_syntax_gives_no_inputs),
		cmocka_unit_test(only_certain_patterns_leave_a_path_out),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}

/* The translators must keep the text that release 0.4 wrote, or an upgrade makes a new version of every such job. */
#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <cmocka.h>

#include "apps/deploy.h"
#include "apps/submit.h"

static void expect_text(struct buffer *take_text, const char *expected)
{
	assert_string_equal(buffer_string(take_text), expected);
	buffer_finish(take_text);
}

static void a_deployment_keeps_its_text(void **state)
{
	(void)state;
	struct buffer out = BUFFER_EMPTY;
	const struct deployment deployment = {.name = "web",
	                                      .image = "python:3",
	                                      .command = {(const char *[]){"sh", "\"q\""}, 2},
	                                      .prepare = "make",
	                                      .count = "0",
	                                      .count_max = "8",
	                                      .idle = &(msec){300000},
	                                      .env = {(const char *[]){"a=1=\\", "B="}, 2},
	                                      .secrets = {(const char *[]){"S=s"}, 1},
	                                      .files = {(const char *[]){"a.py", "sub/b.py"}, 2}};
	deploy_write_job(&deployment, &out);
	expect_text(&out, "job web {\n  type = worker\n  image = \"python:3\"\n  exec = [\"sh\", \"\\\"q\\\"\"]\n"
	                  "  prepare = \"make\"\n  count = {min: 0, max: 8}\n  idle = 300000ms\n"
	                  "  env = {\"a\": \"1=\\\\\", \"B\": \"\"}\n  secrets = {\"S\": \"s\"}\n"
	                  "  files = [\n    \"a.py\",\n    \"sub/b.py\"\n  ]\n}\n");
}

static void a_submitted_program_keeps_its_text(void **state)
{
	(void)state;
	static const char *const nodes[] = {"a", "b"};
	struct buffer out = BUFFER_EMPTY;
	submit_write_job(
		&(struct submitted_program){"p", "9ab8", 15, nodes, 2, nodes, 1, 2, "pinned", nodes, 2, 3, "stop", {0}},
		&out);
	expect_text(&out, "job p {\n  type = batch\n  retries = 0\n"
	                  "  program = {path: \"p\", sha256: \"9ab8\", size: 15, at: [\"a\", \"b\"]}\n"
	                  "  exec = [\"./p\", \"a\"]\n  count = 2\n  placement = pinned\n  nodes = [\"a\", \"b\"]\n"
	                  "  workers = 3\n  group = stop\n  ports = [\"peer\"]\n}\n");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_deployment_keeps_its_text),
		cmocka_unit_test(a_submitted_program_keeps_its_text),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}

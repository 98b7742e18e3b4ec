/* What changes the key of a step, and which steps have one. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/memory.h"
#include "workflow/check/check_settings.h"
#include "workflow/registry/registry.h"
#include "workflow/steps/path_checks.h"
#include "workflow/steps/step_key.h"

#define HASH "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef"
#define OTHER_HASH "f123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef"
#define ARGS(name, hash, more, text) \
	"{\"f\":{\"name\":\"" name "\",\"size\":1,\"sha256\":\"" hash "\"" more "},\"t\":\"" text "\"}"
#define USUAL ARGS("a", HASH, "", "x")
#define HEAD "process P(f: File, t: Text) -> File "
#define EXEC(settings) HEAD "{ exec = [\"cp\", f, t] " settings " }"
#define JOB(settings) \
	"job j { parameters = {f: File, t: Text} exec = [\"cp\", f, t] " settings " }\n" HEAD "{ job = j }"

static struct registry *registry;
static struct buffer diagnostics;

/* Each call makes a new version. NULL: it was refused. */
static const struct definition *process_of(const char *source, const char *script_hash)
{
	const struct attachment attachments[] = {
		{SLICE("run.sh"), {script_hash, 32}, SLICE("")},
		{SLICE(IMAGE_PIN_PREFIX "a:1 sha256:" HASH), {HASH, 32}, SLICE("")},
		{SLICE(IMAGE_PIN_PREFIX "a:same sha256:" HASH), {HASH, 32}, SLICE("")},
		{SLICE(IMAGE_PIN_PREFIX "a:2 sha256:" OTHER_HASH), {HASH, 32}, SLICE("")},
	};
	char *text = mem_format("import File import Path\n%s", source);
	struct registration registration;
	buffer_clear(&diagnostics);
	int code = registry_register(registry, &(struct source_file){.path = SLICE("a.flow"), .text = slice_of(text)},
	                             1, attachments, 4, false, &registration, &diagnostics, &(struct error){0});
	mem_free(text);
	if (code != 0)
		return NULL;
	registration_finish(&registration);
	return registry_find(registry, SLICE("P"), 0);
}

static struct step_key key_of(const struct definition *process, const char *workflow, const char *args,
                              uint64_t secrets)
{
	struct step_key key;
	if (process == NULL)
		fail_msg("%s", buffer_string(&diagnostics));
	assert_true(step_key_compute(
		&(struct step_key_input){slice_of(workflow), process, slice_of(args), WORDS_NORMAL, secrets}, &key));
	return key;
}

static void assert_differences(struct step_key one, struct step_key other, const char *expected)
{
	struct buffer names = BUFFER_EMPTY;
	step_key_differences(slice_of(one.parts), slice_of(other.parts), &names);
	assert_string_equal(buffer_string(&names), expected);
	assert_int_equal(strcmp(one.hash, other.hash) == 0, expected[0] == '\0');
	buffer_finish(&names);
}

#define PREPARED(settings) EXEC("prepare = \"a\" " settings)

static void an_environment_is_shared_unless_its_ingredients_differ(void **state)
{
	/* The first three share an environment. Each of the others has its own, and the last has another run.sh. */
	static const char *const sources[] = {
		PREPARED(""),
		PREPARED("cpu = 1 timeout = 1s stdin = f on = \"gpu\" output = t"),
		HEAD "{ pool = [\"other\"] prepare = \"a\" }",
		EXEC("prepare = \"b\""),
		PREPARED("env = {A: \"1\"}"),
		PREPARED("env = {A: t}"),
		PREPARED("image = \"a:1\""),
		PREPARED("image = \"a:2\""),
		PREPARED("user = \"daemon\""),
		PREPARED("sandbox = true"),
		PREPARED("sandbox = true read_only = [\"/a\"]"),
		PREPARED("files = [\"run.sh\"]"),
		PREPARED("files = [\"run.sh\"]"),
	};
	enum { COUNT = sizeof sources / sizeof *sources };
	const char *hashes[COUNT];
	struct arena arena = {0};
	(void)state;
	for (size_t i = 0; i < COUNT; i++) {
		const struct definition *process = process_of(sources[i], i + 1 < COUNT ? HASH : OTHER_HASH);
		assert_non_null(process);
		hashes[i] = step_prepare_hash(process, slice_of(i == 1 ? ARGS("b", HASH, "", "y") : USUAL),
		                              WORDS_NORMAL, &arena);
		for (size_t k = 0; k < i; k++)
			assert_int_equal(strcmp(hashes[i], hashes[k]) == 0, i < 3);
	}
	arena_finish(&arena);
}

static void a_program_on_the_host_is_named_only_on_request(void **state)
{
	const struct step_key_input input = {SLICE("W"), process_of(HEAD "{ exec = [\"/opt/tool\", f] }", HASH),
	                                     SLICE(USUAL), WORDS_NORMAL, 0};
	struct buffer path = BUFFER_EMPTY;
	(void)state;
	step_find_host_path(&input, false, &path);
	assert_int_equal(path.size, 0);
	step_find_host_path(&input, true, &path);
	assert_string_equal(buffer_string(&path), "/opt/tool");
	buffer_finish(&path);
}

#define WORD(word) "process P(p: Path) -> File { exec = [\"sh\", " word "] }"

static void words_that_may_be_paths_are_checked(void **state)
{
	static const char *const cases[][2] = {
		{WORD("p, p.path, f\"--db={p}\", f\"{p}/inside\""), ""},
		{WORD("f\"{p}.fai\""), ",\"w/my\",\"w/my ref.fai\""},
		{WORD("\"/bin/x /sbin/x /usr/x >/dev/null </proc/1 a / b s/a/b/ ./c ~/d $e/f\""), ""},
		{WORD("\"cat ~al/x a~b/c ~1/2\""), ",\"w~al\""},
		{"process P(p: Path) -> File { exec = [\"x\"] prepare = \"get http://a/b /c\" }", ",\"w/c\""},
		{WORD("\"/usr/../etc\", \"/binary\""), ",\"w/usr/../etc\",\"w/binary\""},
		{WORD("\"--db=/a\", \"-I/b\", \"'/c d'\", \"/a\""), ",\"w/a\",\"w/b\",\"w/c\",\"w/c d\""},
		{WORD("\"/a/b/$n.fa\", \"/c/*\""), ",\"w/a/b/$n.fa\",\"w/a/b\",\"w/c/*\",\"w/c\""},
		{"process P(p: Path) -> File { exec = [\"/opt/x\"] env = {A: \"/b\"} }", ",\"w/opt/x\",\"w/b\""},
		{"process P(p: Path) -> File { exec = [\"/opt/x\"] cache = 1h }", ""},
		{"process P(p: Path) -> File { exec = [\"/opt/x\"] image = \"a:1\" }", ""},
		{"job j { parameters = {p: Path} exec = [\"/opt/x\"] } process P(p: Path) -> File { job = j }",
	         ",\"w/opt/x\""},
	};
	const struct slice args = SLICE("{\"p\":{\"path\":\"/my ref\",\"name\":\"my ref\",\"size\":3,"
	                                "\"modified\":\"1.0\",\"listing\":\"\"}}");
	struct arena arena = {0};
	(void)state;
	for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
		const struct definition *process = process_of(cases[i][0], HASH);
		char *expected = mem_format("{\"checks\":[\"s3 1.0 :/my ref\"%s]}", cases[i][1]);
		assert_string_equal(path_checks_add(SLICE(""), process, args, WORDS_NORMAL, &arena).data, expected);
		struct command_locations found = command_locations_find(process, args, WORDS_NORMAL);
		assert_int_equal(found.has_paths, cases[i][1][0] != '\0');
		assert_false(found.has_url);
		mem_free(expected);
	}
	assert_true(command_locations_find(process_of(WORD("\"curl s3://a/b\""), HASH), args, WORDS_NORMAL).has_url);
	arena_finish(&arena);
}

static void a_path_is_refused_where_it_cannot_be_checked(void **state)
{
	static const char *const cases[][2] = {
		{"process P(p: [Path]) -> Text { pool = [\"x\"] }", "a pool cannot take a Path"},
		{"process P() -> Path { exec = [\"x\"] stdout = text }", "cannot print a Path"},
		{"process P() -> Path { exec = [\"x\"] }", "cannot print a Path"},
		{"job j { exec = [\"x\"] } process P() -> Path { job = j }", "a job cannot return a Path"},
		{"process P() -> {p: Path} { pool = [\"x\"] }", "a job cannot return a Path"},
		{"process P() -> Path { exec = [\"x\"] output = \"out\" }", "needs an absolute path"},
		{"process P() -> [Path] { exec = [\"x\"] output = \"/a/*\" }", "takes no pattern"},
	};
	(void)state;
	for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
		assert_null(process_of(cases[i][0], HASH));
		assert_non_null(strstr(buffer_string(&diagnostics), cases[i][1]));
	}
}

static void every_setting_is_in_the_key_or_left_out(void **state)
{
	(void)state;
	assert_int_equal(step_key_role("nice"), KEY_ROLE_UNKNOWN);
	for (size_t i = 0; i < process_rule_count + job_rule_count; i++) {
		const char *name = i < process_rule_count ? process_rules[i].name
		                                          : job_rules[i - process_rule_count].name;
		if (step_key_role(name) == KEY_ROLE_UNKNOWN)
			fail_msg("decide in workflow/steps/step_key.c whether `%s` can change the result of a step",
			         name);
	}
}

static void only_what_can_change_a_result_changes_the_key(void **state)
{
	static const char *const cases[][3] = {
		{EXEC(""),
	         EXEC("cpu = 2 memory = [1G, 2G] gpus = 1 timeout = 1s retries = 9 concurrency = 1 cache = 1d"), ""},
		{EXEC(""), HEAD "{ exec = [\"cp\", f, \"x\"] stdin = none }", ""},
		{EXEC(""), HEAD "{ exec = [\"cp\", t, f] }", "command"},
		{HEAD "{ exec = [\"a\", \"bc\"] }", HEAD "{ exec = [\"ab\", \"c\"] }", "command"},
		{HEAD "{ exec = [\"a\"] }", HEAD "{ pool = [\"a\"] }", "command"},
		{EXEC("env = {A: \"1\"}"), EXEC("env = {A: t}"), "environment"},
		{EXEC(""), EXEC("files = [\"run.sh\"]"), "attached files"},
		{EXEC("image = \"a:1\""), EXEC("image = \"a:2\""), "image"},
		{EXEC("image = \"a:1\""), EXEC("image = \"a:same\""), ""},
		{EXEC(""), EXEC("stdout = text"), "settings"},
		{EXEC(""), EXEC("stdin = arguments"), "settings"},
		{EXEC(""), EXEC("stdin = none"), ""},
		{EXEC("stdin = none"), EXEC("stdin = f"), "settings"},
		{EXEC(""), EXEC("prepare = \"a\""), "environment"},
		{EXEC("prepare = \"a\""), EXEC("prepare = \"b\""), "environment"},
		{EXEC(""), EXEC("result = \"r\""), "settings"},
		{EXEC(""), EXEC("on = \"gpu\""), "settings"},
		{EXEC(""), EXEC("user = \"daemon\""), "settings"},
		{EXEC(""), EXEC("sandbox = true"), "settings"},
		{EXEC("read_only = [\"/a\"]"), EXEC("writable = [\"/a\"]"), "settings"},
		{"type R = {n: Number = 1}\nprocess P(f: File, t: Text) -> R { exec = [\"a\"] }",
	         "type R = {n: Number = 2}\nprocess P(f: File, t: Text) -> R { exec = [\"a\"] }", "signature"},
		{JOB(""), JOB("cpu = 2 memory = 1G gpus = 1 timeout = 1s retries = 9 priority = 9"), ""},
		{JOB(""), JOB("env = {A: \"1\"} files = [\"run.sh\"]"), "environment, attached files"},
		{JOB(""), JOB("workers = 2"), "settings"},
		{JOB("image = \"a:1\""), JOB("image = \"a:2\" directory = \"/h\""), "image, settings"},
	};
	(void)state;
	for (size_t i = 0; i < sizeof cases / sizeof *cases; i++)
		assert_differences(key_of(process_of(cases[i][0], HASH), "W", USUAL, 1),
		                   key_of(process_of(cases[i][1], HASH), "W", USUAL, 1), cases[i][2]);
}

static void inputs_change_the_key(void **state)
{
	static const char source[] = HEAD "{ exec = [\"./run.sh\"] files = [\"run.sh\"] }";
	const struct definition *process = process_of(source, HASH);
	struct step_key key = key_of(process, "W", USUAL, 1);
	(void)state;
	assert_differences(key, key_of(process, "V", USUAL, 1), "arguments");
	assert_differences(key, key_of(process, "W", ARGS("b", HASH, "", "x"), 1), "arguments");
	assert_differences(key, key_of(process, "W", ARGS("a", OTHER_HASH, "", "x"), 1), "arguments");
	assert_differences(key, key_of(process, "W", ARGS("a", HASH, ",\"mode\":493", "x"), 1), "arguments");
	assert_differences(key, key_of(process, "W", USUAL, 3), "secrets");
	assert_differences(key, key_of(process_of(source, OTHER_HASH), "W", USUAL, 1), "attached files");
}

/* Servers of different releases must store the same keys. */
static void keys_are_a_stored_format(void **state)
{
	(void)state;
	assert_string_equal(
		key_of(process_of(EXEC("env = {A: t} files = [\"run.sh\"] on = \"a\" stdin = arguments"), HASH), "W",
	               USUAL, 1)
			.hash,
		"5f03f36bb096fb969c217252cf903553ae8bdebbf719e26b4efeb6f754e2e22a");
	assert_string_equal(
		key_of(process_of(JOB("workers = 2 image = \"a:1\""), HASH), "W", USUAL, 1).parts,
		"9b99d61e5dca0fedf7c24af61e11da26200dc77b3abb6f87843be9b447f63e0eada54eb8894d24e8c081da9028d1c325");
}

static void steps_that_may_depend_on_more_need_cache(void **state)
{
	static const char *const with_keys[] = {EXEC(""), JOB(""), EXEC("read_only = [\"/a\"] cache = 1h"),
	                                        "process P() -> Text { pool = [\"a\"] cache = 1h }"};
	static const char *const without[] = {EXEC("cache = false"),
	                                      EXEC("read_only = [\"/a\"]"),
	                                      JOB("writable = [\"/a\"]"),
	                                      JOB("volumes = {data: \"data\"}"),
	                                      HEAD "{ pool = [\"a\"] }",
	                                      HEAD,
	                                      "process P(t: Text) -> File { exec = [\"a\"] }",
	                                      "process P(f: File) -> Text { exec = [\"a\"] }"};
	(void)state;
	for (size_t i = 0; i < sizeof with_keys / sizeof *with_keys; i++)
		assert_true(step_has_keys(process_of(with_keys[i], HASH)));
	for (size_t i = 0; i < sizeof without / sizeof *without; i++)
		assert_false(step_has_keys(process_of(without[i], HASH)));
}

static void cache_without_effect_is_refused(void **state)
{
	static const char *const cases[][2] = {
		{HEAD "{ cache = 1d }", "a connected worker runs it"},
		{JOB("volumes = {data: \"data\"}") " process Q = P { cache = 1d }", "its job has volumes"},
		{"process Q() -> Text { job = k cache = 1d } job k { exec = [\"a\"] volumes = {data: \"data\"} }",
	         "its job has volumes"},
		{EXEC("cache = true"), "such as 7d"},
		{EXEC("cache = 0s"), "`cache`"},
	};
	(void)state;
	for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
		assert_null(process_of(cases[i][0], HASH));
		assert_non_null(strstr(buffer_string(&diagnostics), cases[i][1]));
	}
}

static void paths_and_urls_are_found_in_texts(void **state)
{
	static const char *const texts[] = {"+/data",    "+\\/data", "+--db=/data", "+a\\n/b",     "+~/a",
	                                    "+s3://b/k", "-a/b",     "-1 / 2",      "-2026/01/02", "-"};
	const struct definition *process = process_of(EXEC(""), HASH);
	(void)state;
	for (size_t i = 0; i < sizeof texts / sizeof *texts; i++) {
		char *args = mem_format(ARGS("a", HASH, "", "%s"), texts[i] + 1);
		assert_int_equal(step_arguments_have_location(process, slice_of(args)), texts[i][0] == '+');
		mem_free(args);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(every_setting_is_in_the_key_or_left_out),
		cmocka_unit_test(only_what_can_change_a_result_changes_the_key),
		cmocka_unit_test(inputs_change_the_key),
		cmocka_unit_test(keys_are_a_stored_format),
		cmocka_unit_test(steps_that_may_depend_on_more_need_cache),
		cmocka_unit_test(an_environment_is_shared_unless_its_ingredients_differ),
		cmocka_unit_test(a_program_on_the_host_is_named_only_on_request),
		cmocka_unit_test(words_that_may_be_paths_are_checked),
		cmocka_unit_test(a_path_is_refused_where_it_cannot_be_checked),
		cmocka_unit_test(cache_without_effect_is_refused),
		cmocka_unit_test(paths_and_urls_are_found_in_texts),
	};
	registry_create(&registry);
	int failures = cmocka_run_group_tests(tests, NULL, NULL);
	registry_destroy(registry);
	buffer_finish(&diagnostics);
	return failures;
}

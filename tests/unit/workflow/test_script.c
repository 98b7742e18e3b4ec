/* The setting `script`, the default of `stdin`, the shell of `prepare`, and resources that are expressions. */
#include "registry_fixture.h"
#include "base/shell_word.h"
#include "workflow/steps/command_words.h"
#include "workflow/steps/demand.h"
#include "workflow/steps/step_key.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <sys/wait.h>

#include <cmocka.h>

#define COUNT(array) (sizeof(array) / sizeof(array)[0])
#define READS                                             \
	"{\"name\":\"r.fq\",\"size\":3000000,\"sha256\":" \
	"\"0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef\"}"
#define FAILED(code) "script: line 1: a command has failed with the exit code " #code "\n=" #code
#define MIB (UINT64_C(1) << 20)

static struct registry_fixture fixture;
static struct buffer text;
static struct arena arena;

static int setup(void **state)
{
	(void)state;
	registry_fixture_init(&fixture);
	return 0;
}

static int teardown(void **state)
{
	(void)state;
	registry_fixture_finish(&fixture);
	buffer_finish(&text);
	arena_finish(&arena);
	return 0;
}

static const struct definition *registered_at(uint64_t version, const char *source)
{
	const struct source_file file = {.path = SLICE("t.flow"), .text = slice_of(source)};
	struct registration registration = {.count = 0};
	buffer_clear(&text);
	if (registry_register_at(fixture.registry, version, &file, 1, NULL, 0, false, &registration, &text, NULL) != 0)
		fail_msg("%s gives %s", source, buffer_string(&text));
	registration_finish(&registration);
	return registry_find(fixture.registry, SLICE("P"), 0);
}

static const struct definition *registered(const char *source)
{
	return registered_at(MACHINE_VERSION, source);
}

/* Returns what the command prints, followed by its exit code. */
static const char *run_words(const char *const *words)
{
	struct buffer command = BUFFER_EMPTY;
	for (; *words != NULL; words++) {
		shell_word_append(&command, *words);
		buffer_append_char(&command, ' ');
	}
	buffer_append_string(&command, "2>&1");
	FILE *output = popen(buffer_string(&command), "r"); /* NOLINT(cert-env33-c): every word is quoted */
	assert_non_null(output);
	buffer_clear(&text);
	for (int byte; (byte = fgetc(output)) != EOF;)
		buffer_append_char(&text, (char)byte);
	int status = pclose(output);
	buffer_format(&text, "=%d", WEXITSTATUS(status));
	buffer_finish(&command);
	return buffer_string(&text);
}

static const char *run(const char *source, const char *args)
{
	const struct definition *process = registered(source);
	const char *const *words;
	struct error error;
	assert_int_equal(command_words(process, process->settings.exec, process->settings.exec_count, slice_of(args),
	                               WORDS_NORMAL, &arena, &words, &error),
	                 0);
	return run_words(words);
}

static void parameters_are_variables_and_never_code(void **state)
{
	static const char source[] = "import File  process P(s: {id: Text, in: {reads: File}}, xs: [Text], n: Number?, "
				     "o: {ks: [Number?]}?, j: Json)"
				     " -> () { script = \"\"\"printf '<%s>' \"$s_id\" \"$s_in_reads\" \"${xs[@]}\" "
				     "\"${n-unset}\" \"${o_ks[@]}\" \"$j\" $#; "
				     "printenv s_id || true\"\"\" }";
	(void)state;
	assert_string_equal(run(source, "{\"s\":{\"id\":\"$(echo x)'\\\"\",\"in\":{\"reads\":" READS "}},"
	                                "\"xs\":[\"a b\",\"\",\"*\"],\"n\":2,\"o\":{\"ks\":[null,1]},\"j\":[true]}"),
	                    "<$(echo x)'\"><.inputs/r.fq><a b><><*><2><><1><[true]><0>=0");
	assert_string_equal(run(source, "{\"s\":{\"id\":\"\",\"in\":{\"reads\":" READS
	                                "}},\"xs\":[],\"n\":null,\"o\":null,\"j\":1}"),
	                    "<><.inputs/r.fq><unset><1><0>=0");
}

static void any_failure_ends_the_script(void **state)
{
	(void)state;
	assert_string_equal(run("process P() -> () { script = \"(exit 3) | cat; echo after\" }", "{}"), "=3");
	assert_string_equal(run("process P() -> () { script = \"n=$(false; echo 1); echo $n\" }", "{}"), FAILED(1));
	assert_string_equal(
		run("process P(a: Text) -> () { script = \"\"\"\n  true\n  echo $b\n\"\"\" }", "{\"a\":\"\"}"),
		"script: line 2: b: unbound variable\n=1");
}

static const char *run_script(const char *script)
{
	char source[400];
	snprintf(source, sizeof source, "process P() -> () { script = \"\"\"%s\"\"\" }", script);
	return run(source, "{}");
}

static void a_failure_in_a_subshell_ends_the_script(void **state)
{
	static const char *const failing[] = {
		"cat <(false)",
		"paste <(false | cat) <(true) | cat; echo after",
		"mapfile -t lines < <(echo cut; false); echo after",
		"true $(false); echo after",
		"f() { local n=$(false); }; f; echo after",
		"f() { false; }; f & wait; echo after",
		"true > >(false); wait; echo after",
	};
	static const char *const handled[] = {
		"n=$(false) || echo y", "if [ -z $(false) ]; then echo y; fi",  "cat <(false || echo y)",
		"head -n 1 <(yes)",     "set +e; cat <(false); set -e; echo y", "{ false; } | cat || echo y",
	};
	(void)state;
	for (size_t i = 0; i < COUNT(failing); i++)
		assert_string_equal(run_script(failing[i]), FAILED(1));
	for (size_t i = 0; i < COUNT(handled); i++)
		assert_string_equal(run_script(handled[i]), "y\n=0");
	assert_string_equal(run_script("n=$(sh -c 'exit 3'; true)"), FAILED(3));
}

/* `gone` returns when bash has dropped the job from its list. */
#define GONE "gone() { while kill -0 $1 2>&-; do sleep 0.01; done; env true; }; "
#define CUT "sh -c 'sleep 0.05; kill -9 $$' | cat & p=$!; env true & gone $p; sleep 0.02; "
#define FAILS "sh -c 'exit 3'"

static void wait_fails_if_any_job_has_failed(void **state)
{
	static const char *const rows[][2] = {
		{FAILS " & env true & wait; echo after",
	         "line 1: a background command has failed with the exit code 3\n=3"},
		{GONE FAILS " & p=$!; env true & gone $p; wait", "=3"},
		{FAILS " &\n(true) &\n(sleep 0.1)\nwait",
	         "line 4: a background command has failed with the exit code 3\n=3"},
		{GONE "sh -c 'kill -9 $$' & p=$!; env true & gone $p; wait", "=137"},
		{GONE "no-such-program & gone $!; wait", "=127"},
		{GONE "f() { " FAILS " & }; f; p=$!; env true & gone $p; wait", "=3"},
		{GONE "{ " FAILS " & gone $!; wait; } | cat; echo after", "=3"},
		{FAILS " | cat & wait", "=3"},
		{GONE FAILS " | cat & p=$!; env true & gone $p; wait", "=3"},
		{GONE FAILS " | cat & p=$!; env true & gone $p; wait $p", "=3"},
		{"sleep 0.3 & sh -c 'sleep 0.1; kill -9 $$' | cat & env true & wait || echo failed", "failed\n=0"},
		{GONE "n=$(" FAILS " & p=$!; env true & gone $p; wait)", "=3"},
		{GONE CUT "wait", "as (a | b) &\n=1"},
		{GONE CUT "wait $p", "as (a | b) &\n=1"},
		{GONE "(" CUT "wait); echo after", "=1"},
		{GONE "{ " CUT "wait; } | cat; echo after", "=1"},
		{GONE "n=$(" FAILS " | cat & p=$!; env true & gone $p; wait); echo after", "=1"},
		{GONE "n=$( (" FAILS " | cat) & p=$!; env true & gone $p; wait); echo after", "=3"},
		{GONE "(env true | cat & p=$!; env true & gone $p; wait); echo y", "y\n=0"},
		{GONE "sleep 0.2 & n=$(env true & wait); wait; echo y", "y\n=0"},
		{GONE "sleep 0.1 | cat & jobs | wc -l; " CUT "wait", "=1"},
		{GONE "sh -c 'sleep 0.1; kill -9 $$' | cat & p=$!; jobs -r | wc -l; env true & gone $p; wait", "=1"},
		{GONE "sh -c 'sleep 0.1; exit 3' | cat & p=$!; jobs; env true & gone $p; jobs; env true; wait", "=3"},
		{GONE FAILS " | cat & p=$!; env true & gone $p; builtin jobs; env true; wait", "=1"},
		{GONE "sh -c 'sleep 0.1; kill -9 $$' | cat & p=$!; env true & disown; gone $p; wait", "=1"},
		{GONE "sh -c 'sleep 0.1; kill -9 $$' | cat & p=$!; env true & wait $!; gone $p; wait", "=1"},
		{GONE "sh -c 'sleep 0.1; kill -9 $$' | { cat; } & (sleep 0.3) & wait $!; wait", "=1"},
		{"env true & (sleep 0.1; env true & wait); wait; echo y", "y\n=0"},
		{"sh -c 'kill -9 $$' | cat & (sleep 0.1); wait || echo failed", "failed\n=0"},
		{"cat <(true) <(true); head -n 1 <(yes); sleep 0.05; env true & wait", "y\n=0"},
		{GONE "sleep 0.05 | cat & p=$!; disown; gone $p; wait; echo y", "y\n=0"},
		{GONE CUT "wait -n || :; jobs >/dev/null; wait", "=1"},
		{GONE CUT "wait $p || :; wait; echo y", "y\n=0"},
		{GONE "yes | head -n 1 & gone $!; wait || echo failed", "failed\n=0"},
		{"sleep 9 & sleep 9 & jobs -r | wc -l; echo $(jobs -p | wc -l); kill $(jobs -p); wait", "2\n2\n=0"},
		{"yes | head -n 1 & wait || echo failed", "failed\n=0"},
		{GONE "env true | cat & p=$!; env true & gone $p; jobs >/dev/null; env true; wait $p; wait; echo y",
	         "y\n=0"},
		{GONE "env true & p=$!; disown; env true | cat & wait -n; gone $p; wait; wait; echo y", "y\n=0"},
		{GONE "env true | cat & p=$!; wait %1; env true; wait $p; env true; wait $p; wait; echo y", "y\n=0"},
		{"env true | cat & env true & wait $(jobs -p); env true; wait; echo y", "y\n=0"},
		{"echo $(env true & env true & wait; echo y)", "y\n=0"},
		{FAILS " & p=$!; env true & wait $p $!", "=3"},
		{FAILS " & wait $! || echo handled; wait", "handled\n=0"},
		{FAILS " & wait || echo handled; env true & wait", "handled\n=0"},
		{"sleep 9 & until [ $(</proc/$!/comm) = sleep ]; do :; done; kill $!; wait; echo y", "y\n=0"},
		{"( (true) & wait ); env true & (wait); wait; echo y", "y\n=0"},
		{"true > >(sleep 0.1; echo y); wait; echo z", "y\nz\n=0"},
		{"trap : USR1; while sleep 0.05 && kill -USR1 $$; do :; done >&- 2>&- & wait || echo y; kill $!",
	         "y\n=0"},
		{"IFS=,; env true & env true & wait; false | true || echo ${PIPESTATUS[0]} $#; : a; echo $_",
	         "1 0\na\n=0"},
		{GONE FAILS " & gone $!; echo after",
	         "script: a background command has failed with the exit code 3\n=3"},
		{GONE FAILS " | cat & gone $!; sleep 0.05; exit 0", "=3"},
		{GONE "trap 'echo $?' EXIT INT; trap : USR1; " FAILS " & gone $!",
	         "0\nscript: a background command has failed with the exit code 3\n=3"},
		{GONE "trap 'echo no' EXIT; trap - EXIT; " FAILS " & gone $!", "=3"},
		{"trap 'echo $?; kill $!' EXIT; sleep 9 & (trap 'echo inner' EXIT; true); exit 4", "inner\n4\n=4"},
		{GONE "sleep 9 & kill -9 $!; gone $!; echo y", "y\n=0"},
		{GONE FAILS " & disown; gone $!; echo y", "y\n=0"},
		{GONE "sleep 9 & sleep 0.1; kill -9 %1; gone $!; echo y", "y\n=0"},
		{"sh -c 'sleep 0.1; exit 3' & echo after", "=3"},
		{"trap 'exit $?' EXIT; sh -c 'sleep 0.1; exit 3' & true", "=3"},
		{"sh -c 'sleep 0.1; echo late' & true", ")\nlate\n=0"},
		{"trap 'kill $!' EXIT; sh -c 'trap \"\" TERM; exec sleep 2' >&- 2>&- & sleep 0.1; echo y", "y\n=0"},
		{"cmp <(false) /dev/null || :; sleep 0.05; env true & wait; echo y", "y\n=0"},
		{"cd $(mktemp -d); mkfifo p; tr a b <p & exec >p 2>&1 7>p; rm -r $PWD; echo a", "=0"},
		{"coproc cat; env true & echo y", "=0"},
		{GONE "set +e; " FAILS " & gone $!; echo y", "y\n=0"},
		{"env true & old=$(trap -p EXIT); trap 'echo no' EXIT; eval \"$old\"; wait; echo y", "y\n=0"},
		{"f() { trap 'echo early' RETURN; wait; }; f", "trap EXIT in a subshell instead\n=2"},
	};
	(void)state;
	for (size_t i = 0; i < COUNT(rows); i++) {
		const char *found = run_script(rows[i][0]);
		size_t size = strlen(found), wanted = strlen(rows[i][1]);
		if (size < wanted || strcmp(found + size - wanted, rows[i][1]) != 0)
			fail_msg("%s gives %s", rows[i][0], found);
	}
}

static void lines_have_no_escapes_and_lose_their_indentation(void **state)
{
	(void)state;
	assert_string_equal(
		run("process P() -> () {\r\n  script = \"\"\"\r\n    cat <<'END'\r\n      \\n {x} # \"\"\r\n\r\n"
	            "    END\r\n  \"\"\"  retries = 0 }",
	            "{}"),
		"  \\n {x} # \"\"\n\n=0");
	assert_string_equal(run("process P() -> () { script = \"\"\"echo \"a\"\"\"\" }", "{}"), "a\n=0");
}

static void mistakes_are_errors(void **state)
{
	static const char *const rows[][2] = {
		{"process P(PATH: Text) -> () { script = \"true\" }", "begins with a small letter"},
		{"process P(histchars: Text) -> () { script = \"true\" }", "a variable of bash"},
		{"process P(proxy: Text) -> () { script = \"true\"  env = {proxy: \"a\"} }", "set in `env`"},
		{"process P(key: Text) -> () { script = \"true\"  secrets = {key: \"a\"} }", "set in `secrets`"},
		{"process P(a: Text) -> () { script = \"true\" }  workflow W() -> () { P(\"\") with {env = {a: \"\"}} "
	         "}",
	         "set in `env`"},
		{"process P(a: {b: Text}, a_b: Text) -> () { script = \"true\" }", "of another parameter"},
		{"process P(a: {\"b;c\": Text}) -> () { script = \"true\" }", "`a_b;c` cannot be a variable"},
		{"process P(a: Text) -> () { script = f\"echo {a}\" }", "reads a parameter as \"$name\""},
		{"process P() -> () { script = \"true\"  exec = [\"true\"] }", "not both"},
		{"job j { script = \"true\"  exec = [\"true\"] }", "not both"},
		{"process P() -> () { script = \"\"\"\n true }", "these lines are not closed"},
		{"process P() -> () { result = \"\"\"a\"\"\" }", "only `script` and `prepare`"},
		{"process P(a: Text) -> () { exec = [a]  memory = a }", "of type Number, and this is Text"},
		{"process P() -> () { exec = [\"a\"]  timeout = 5 * attempt }", "of type Duration"},
		{"process P(attempt: Number) -> () { exec = [\"a\"]  cpu = attempt }", "rename the parameter"},
		{"process P() -> () { timeout = 5s * attempt }", "only with `exec` or `script`"},
		{"workflow W() -> Number { 2G * 2 }", "only valid as a setting"},
		{"job j { exec = [\"a\"] }  process P() -> () { job = j  concurrency = 1 }",
	         "`concurrency` does nothing"},
		{"job j { exec = [\"a\"] }  process P() -> () { job = j  rate = \"1/s\" }", "`rate` does nothing"},
		{"process P() -> () { sandbox = true }", "need `exec` or `pool`"},
		{"process P() -> () { user = \"nobody\" }", "need `exec` or `pool`"},
		{"process P() -> () { read_only = \"/a\" }", "need `exec` or `pool`"},
		{"process P() -> ()  workflow W() -> () { _ = signal(\"s\") as Bool  P() }", "guards nothing"},
		{"process P() -> ()  workflow W() -> [()] { r = each _ in [1] { P() } undo P()  r }",
	         "the whole `each`"},
	};
	(void)state;
	for (size_t i = 0; i < COUNT(rows); i++) {
		bool is_refused = registry_fixture_register(&fixture, rows[i][0], true) != 0;
		const char *found = registry_fixture_diagnose(&fixture, rows[i][0]);
		if (!is_refused || strstr(found, rows[i][1]) == NULL)
			fail_msg("%s gives %s", rows[i][0], found);
	}
	for (size_t i = COUNT(rows) - 2; i < COUNT(rows); i++)
		registered_at(FEATURE_SCRIPTS - 1, rows[i][0]);
	registered_at(FEATURE_SCRIPTS - 1, "job j { exec = [\"a\"] }  process P() -> () { job = j  concurrency = 1 }");
}

static void standard_input_is_empty_if_the_command_has_every_argument(void **state)
{
	static const struct {
		const char *rest;
		enum stdin_form form;
	} rows[] = {
		{"Json { script = \"true\" }", STDIN_NONE},
		{"Json { script = \"true\"  stdin = arguments }", STDIN_ARGUMENTS},
		{"Text { exec = [a, b.c]  stdout = text }", STDIN_NONE},
		{"[Text] { exec = [a]  env = {B: b}  stdout = lines }", STDIN_NONE},
		{"{f: File} { exec = [a]  output = {f: f\"{b.c}.txt\"} }", STDIN_NONE},
		{"[File] { exec = [a, b] }", STDIN_NONE},
		{"Text { exec = [a]  stdout = text }", STDIN_UNSET},
		{"Text { exec = [a, b] }", STDIN_UNSET},
		{"() { exec = [a, b] }", STDIN_UNSET},
	};
	char source[200];
	(void)state;
	for (size_t i = 0; i < COUNT(rows); i++) {
		snprintf(source, sizeof source, "import File  process P(a: Text, b: {c: Text}) -> %s", rows[i].rest);
		if (registered(source)->settings.stdin_form != rows[i].form)
			fail_msg("%s", source);
	}
	assert_int_equal(
		registered("process B(a: Text) -> Text { script = \"true\" }  process P = B { exec = [\"cat\"] }")
			->settings.stdin_form,
		STDIN_UNSET);
}

static void an_earlier_version_keeps_its_meaning(void **state)
{
	static const char source[] = "import File  process P() -> File { exec = [\"cat\"]  prepare = \"false | cat\" }";
	(void)state;
	const struct definition *old = registered_at(FEATURE_SCRIPTS - 1, source), *new = registered(source);
	assert_int_equal(new->version, old->version + 1);
	assert_true(old->settings.stdin_form == STDIN_UNSET && !old->settings.prints_paths &&
	            new->settings.prints_paths);
	assert_string_equal(run_words((const char *[]){"sh", "-ec", arena_string(&arena, old->settings.prepare), NULL}),
	                    "=0");
	assert_string_equal(run_words((const char *[]){"sh", "-ec", arena_string(&arena, new->settings.prepare), NULL}),
	                    "=1");
}

static void it_also_does_so_when_it_is_loaded(void **state)
{
	const struct source_file file = {
		.path = SLICE("t.flow"),
		.text = SLICE("process P() -> Text { exec = [\"a\"]  stdout = text  prepare = \"b\" }")};
	(void)state;
	for (enum registrar registrar = REGISTRAR_UNRECORDED; registrar <= REGISTRAR_ADMIN; registrar++) {
		struct registration registration;
		assert_int_equal(registry_load_unit(fixture.registry, MACHINE_VERSION, registrar, &file, 1, NULL, 0,
		                                    &registration, NULL, NULL),
		                 0);
		const struct process_settings *settings = &registration.entries[0].definition->settings;
		assert_int_equal(settings->stdin_form == STDIN_UNSET, registrar == REGISTRAR_UNRECORDED);
		assert_int_equal(slice_is(settings->prepare, "b"), registrar == REGISTRAR_UNRECORDED);
		registration_finish(&registration);
	}
}

/* The functions stand for a machine on which neither shell can be started with pipefail. */
static void without_pipefail_only_a_pipe_is_refused(void **state)
{
	static const char *const rows[][2] = {{"false || echo 'ran'", "ran\n=0"}, {"echo ran | cat", "install bash"}};
	char source[200];
	(void)state;
	for (size_t i = 0; i < COUNT(rows); i++) {
		snprintf(source, sizeof source, "process P() -> () { exec = [\"a\"]  prepare = \"%s\" }", rows[i][0]);
		const char *prepare = arena_string(&arena, registered(source)->settings.prepare);
		const char *const words[] = {"sh", "-ec", "sh() { false; }; bash() { false; }; eval \"$0\"", prepare,
		                             NULL};
		assert_non_null(strstr(run_words(words), rows[i][1]));
	}
}

static const struct definition *with_resources(const char *settings)
{
	char source[300];
	snprintf(source, sizeof source, "import File  process P(reads: File, n: Number) -> () { exec = [\"a\"]  %s }",
	         settings);
	return registered(source);
}

static void resources_are_computed_for_each_attempt(void **state)
{
	static const struct {
		const char *settings;
		struct step_demand demand;
		const char *error;
	} rows[] = {
		{"memory = reads.size * 4 * attempt  cpu = n  timeout = 10m * attempt",
	         {1100, 23 * MIB, 1200000},
	         NULL},
		{"memory = 1G * attempt + 1M\n cpu = if reads.size > 2M { 4 } else { 1 }",
	         {4000, 2049 * MIB, 3600000},
	         NULL},
		{"memory = max(256M, reads.size)  cpu = n - n", {1, 256 * MIB, 3600000}, NULL},
		{"memory = [1M, 2M]  cpu = attempt  timeout = 1s", {2000, 2 * MIB, 1000}, NULL},
		{"cpu = 1 - attempt", {0, 0, 3600000}, "`cpu` gives -1, which is negative"},
		{"cpu = 1000 * attempt", {0, 0, 3600000}, "more than a step can ask for"},
		{"memory = 1G / (attempt - 2)", {0, 0, 3600000}, "cannot evaluate `memory`"},
	};
	const struct slice args = SLICE("{\"reads\":" READS ",\"n\":1.1}");
	struct step_key key, plain;
	struct step_key_input input = {.process = with_resources(""), .args = args, .workflow = SLICE("W")};
	(void)state;
	assert_true(step_key_compute(&input, &plain));
	for (size_t i = 0; i < COUNT(rows); i++) {
		struct step_demand demand;
		struct error error = {0};
		input.process = with_resources(rows[i].settings);
		assert_true(process_is_scheduled(&input.process->settings));
		assert_int_equal(step_demand_of(input.process, args, 2, &demand, &error) != 0, rows[i].error != NULL);
		assert_non_null(strstr(error.text, rows[i].error != NULL ? rows[i].error : ""));
		assert_int_equal(demand.cpu, rows[i].demand.cpu);
		assert_int_equal(demand.memory, rows[i].demand.memory);
		assert_int_equal(demand.timeout, rows[i].demand.timeout);
		assert_true(step_key_compute(&input, &key));
		assert_string_equal(key.hash, plain.hash);
	}
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
	const struct CMUnitTest tests[] = {
		TEST(parameters_are_variables_and_never_code),
		TEST(any_failure_ends_the_script),
		TEST(a_failure_in_a_subshell_ends_the_script),
		TEST(wait_fails_if_any_job_has_failed),
		TEST(lines_have_no_escapes_and_lose_their_indentation),
		TEST(mistakes_are_errors),
		TEST(standard_input_is_empty_if_the_command_has_every_argument),
		TEST(an_earlier_version_keeps_its_meaning),
		TEST(it_also_does_so_when_it_is_loaded),
		TEST(without_pipefail_only_a_pipe_is_refused),
		TEST(resources_are_computed_for_each_attempt),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}

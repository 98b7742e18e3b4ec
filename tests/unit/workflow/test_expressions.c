/* Expressions from source to value: operators, functions, f-strings, words of commands, and what the checker refuses. */
#include "registry_fixture.h"
#include "workflow/steps/command_words.h"
#include "workflow/engine/instance.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#define COUNT(array) (sizeof(array) / sizeof(array)[0])

struct example {
	const char *source;
	const char *expected;
};

static struct registry_fixture fixture;
static struct buffer text;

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
	return 0;
}

static const struct definition *registered(const char *source, const char *name)
{
	if (registry_fixture_register(&fixture, source, false) != 0)
		fail_msg("%s", buffer_string(&fixture.text));
	return registry_find(fixture.registry, slice_of(name), 0);
}

/* The result of the workflow Main, which makes no calls, or why it has none. */
static const char *run(const char *source)
{
	struct instance *instance;
	struct instance_step step;
	struct text *args = text_create(SLICE("{}"));
	instance_create(registered(source, "Main"), args, NULL, &instance, &step);
	text_release(args);
	buffer_clear(&text);
	if (step.state == INSTANCE_COMPLETED) {
		struct text *result = instance_result(instance);
		buffer_append_slice(&text, text_slice(result));
		text_release(result);
	} else if (!instance_failure_message(instance, &text)) {
		buffer_append_string(&text, step.state == INSTANCE_RUNAWAY ? "runaway" : "overflow");
	}
	instance_destroy(instance);
	return buffer_string(&text);
}

static const char *as_workflow(const char *body)
{
	static char source[1024];
	snprintf(source, sizeof source, "workflow Main() -> Json {\n%s\n}", body);
	return source;
}

static void assert_values(const struct example *examples, size_t count)
{
	for (size_t i = 0; i < count; i++) {
		const char *found = run(as_workflow(examples[i].source));
		if (strcmp(found, examples[i].expected) != 0)
			fail_msg("%s gives %s, not %s", examples[i].source, found, examples[i].expected);
	}
}

static void assert_refused(const char *source, const char *expected)
{
	const char *found = registry_fixture_diagnose(&fixture, source);
	if (strstr(found, expected) == NULL)
		fail_msg("%s gives\n%s\nnot %s", source, found, expected);
}

static void integers_are_exact_and_other_numbers_are_doubles(void **state)
{
	static const struct example examples[] = {
		{"1 + 2 * 3 - 4", "3"},
		{"(1 + 2) * -3", "-9"},
		{"10 - 2 - 3", "5"},
		{"n = 5  [n-1, n -1, n - 1, n - -1, -n]", "[4,4,4,6,-5]"},
		{"n = 5\n-n", "-5"},
		{"n = 5\n  - 1\nn", "4"},
		{"9007199254740993 + 2", "9007199254740995"},
		{"-9223372036854775807 - 1", "-9223372036854775808"},
		{"[6 / 3, 7 / 2, 7 % 3, -7 % 3, 7.5 % 2]", "[2,3.5,1,-1,1.5]"},
		{"-9223372036854775808 % -1", "0"},
		{"[0.1 + 0.2, 0.5 * 4, 1 / 3, 1e2 + 0, 0.0 * -1]", "[0.30000000000000004,2,0.3333333333333333,100,0]"},
		{"[1e15 * 1, 1e-7 * 1, 1e-6 * 1, 1.5e300 * 1]", "[1e15,1e-7,0.000001,1.5e300]"},
		{"[1.50, [1.50][0], if true { 1e2 } else { 0 }]", "[1.50,1.50,1e2]"},
		{"9223372036854775807 + 1", "integer overflow in `9223372036854775807 + 1`"},
		{"-9223372036854775808 / -1", "integer overflow in `-9223372036854775808 / -1`"},
		{"1e308 * 10", "floating-point overflow in `1e308 * 10`"},
		{"1 / 0", "division by zero in `1 / 0`"},
		{"1 % 0.0", "division by zero in `1 % 0.0`"},
		{"[1s + 500ms, 1m - 1s, 2 * 1s, 1s * 1.5, 1s / 3, 1m / 1s]", "[1500,59000,2000,1500,333,60]"},
		{"1s - 2s", "negative duration in `1s - 2s`"},
		{"1d * 1e12", "duration overflow in `1d * 1e12`"},
	};
	(void)state;
	assert_values(examples, COUNT(examples));
}

static void comparisons_go_by_value(void **state)
{
	static const struct example examples[] = {
		{"[1 == 1.0, 1 != 2, 1<2, 2 <= 2, 1 > 2, 1s >= 1000ms, 1<-1]",
	         "[true,true,true,true,false,true,false]"},
		{"[9007199254740993 > 9007199254740992.0, 9223372036854775807 < 9223372036854775808]", "[true,true]"},
		{"[\"\\u0061\" == \"a\", \"a\" < \"ab\", \"z\" < \"é\"]", "[true,true,true]"},
		{"{a: 1, b: [\"x\"]} == {b: [\"x\"], a: 1e0}", "true"},
		{"[[[1], [2]] == [[1, 2]], [\"a\", \"b\"] == [\"ab\"], [1] == [], [] != [1]]",
	         "[false,false,false,true]"},
		{"j = 1 as Json  [j == \"1\", 1 == j]", "[false,true]"},
		{"[true && !false, false || true && false, !(1 < 2)]", "[true,false,false]"},
		{"[false && 1 / 0 > 0, true || fail \"no\"]", "[false,true]"},
	};
	(void)state;
	assert_values(examples, COUNT(examples));
}

static void texts_and_lists_have_functions(void **state)
{
	static const struct example examples[] = {
		{"\"a\" + \"\\n\" + \"b\"", "\"a\\nb\""},
		{"[1] + [] + [2, 3]", "[1,2,3]"},
		{"[len(\"añ\\u20ac\"), len([1, 2]), len(range(1000)), range(1000)[999]]", "[3,2,1000,999]"},
		{"[range(3), range(2, 4), range(-1)]", "[[0,1,2],[2,3],[]]"},
		{"[contains(\"abc\", \"bc\"), contains(\"\", \"\"), contains([1, 2], 2.0), contains([\"ab\"], \"a\")]",
	         "[true,true,true,false]"},
		{"[split(\"a,,b\", \",\"), split(\"\", \",\")]", "[[\"a\",\"\",\"b\"],[\"\"]]"},
		{"[join([\"a\", \"\\\"\"], \", \"), join([], \"-\")]", "[\"a, \\\"\",\"\"]"},
		{"unique([2, 1, 2.0, 3, 1])", "[2,1,3]"},
		{"unique([{a: \"x\", b: 1}, {b: 1, a: \"x\"}, {a: \"x\", b: 2}])",
	         "[{\"a\":\"x\",\"b\":1},{\"a\":\"x\",\"b\":2}]"},
		{"[min([3, -1, 2]), max([3, 10, 2]), min(2, 1), max(2, 1), sum([1, 2.5]), sum(range(0))]",
	         "[-1,10,1,2,3.5,0]"},
		{"[min([\"b\", \"\", \"a\"]), max([\"a\", \"c\", \"b\"]), max(\"a\", \"b\")]", "[\"\",\"c\",\"b\"]"},
		{"[sum([1s, 1m]), max([1s, 1m])]", "[61000,60000]"},
		{"min(range(0))", "empty list in `min(range(0))`"},
		{"try sum([9223372036854775807, 1]) else _ -> 0", "0"},
		{"min = 1  max = 5  unique = [min, max]  sum = sum(unique)  max(sum, max)", "6"},
		{"max = 1  a = max(b, c) = (2, 3)  a + b + c", "6"},
		{"do { sum = sum([1, 2])  sum }", "3"},
		{"flatten([[1], [], [2, 3]])", "[1,2,3]"},
		{"[text(1.50), text(\"a\"), text({a: \"b\"})]", "[\"1.5\",\"a\",\"{\\\"a\\\":\\\"b\\\"}\"]"},
		{"xs = each i in range(3) { {a: [i]} }  xs[2].a[0]", "2"},
		{"xs = [1]  xs[1]", "index 1 is out of range for a list of 1 items in `xs[1]`"},
		{"xs = [1]  xs[0.5]", "the index is not a 64-bit integer in `xs[0.5]`"},
		{"split(\"a\", \"\")", "empty separator in `split(\"a\", \"\")`"},
	};
	(void)state;
	assert_values(examples, COUNT(examples));
}

static void f_strings_if_and_case_decide(void **state)
{
	static const struct example examples[] = {
		{"f = {id: \"x\"}  n = 2  f\"/{f.id}/{n + 1}\\t{{{n}}}\"", "\"/x/3\\t{2}\""},
		{"f\"{join([\"a\", \"}\"], \",\")} {f\"{if true { \"y\" } else { \"n\" }}\"}\"", "\"a,} y\""},
		{"(f\"\", 1 + 1)", "[\"\",2]"},
		{"each n in [1, 2, 3] { if n < 2 { \"a\" } else if n < 3 { \"b\" } else { \"c\" } }",
	         "[\"a\",\"b\",\"c\"]"},
		{"if 1 > 2 { fail \"no\" }", "null"},
		{"try if true { fail \"no\" } else f -> f.message", "\"no\""},
		{"each s in [\"\\u0061\", \"b\", \"c\"] { case s { \"a\" -> 1  \"b\" -> 2  _ -> 3 } }", "[1,2,3]"},
		{"each n in [1.0, -1, 7] { case n { 1 -> n  -1 -> n + 1  _ -> n - 1 } }", "[1.0,0,6]"},
		{"try 1 / 0",
	         "{\"right\":{\"process\":\"Main\",\"cause\":\"error\",\"message\":\"division by zero in `1 / 0`\"}}"},
		{"try { try fail \"a\" else f -> fail f } else g -> (g.cause, g.message)", "[\"raised\",\"a\"]"},
		{"race each n in [0, 0, 4] limit 1 { 8 / n }", "2"},
		{"race each n in [] as [Number] { n }", "`race each` over an empty list"},
	};
	(void)state;
	assert_values(examples, COUNT(examples));
}

/* Nothing separates a binding from the value of its block, and no word was reserved for expressions. */
static void programs_without_expressions_keep_their_meaning(void **state)
{
	static const struct example examples[] = {
		{"x = 5  a = x[a]", "[5]"},
		{"x = 5  _ = x -1", "-1"},
		{"f = 5  _ = f\"{x}\"", "\"{x}\""},
		{"if = 5  a = if (a, if)", "[5,5]"},
		{"if = [5]  each len in if limit 2 { len }", "[5]"},
		{"text = 1  range = text  import = range  \"${X} {x}\" after import", "\"${X} {x}\""},
		{"if = 5  len = 2  [if + len, len([if])]", "[7,1]"},
	};
	(void)state;
	assert_values(examples, COUNT(examples));
}

static void costs_are_bounded(void **state)
{
	(void)state;
	assert_string_equal(run(as_workflow("range(1e12)")),
	                    "the result is larger than 1048576 bytes (setting value_max) in `range(1e12)`");
	assert_string_equal(run(as_workflow("try len(range(1e12)) else f -> f.cause")), "\"limit\"");
	assert_string_equal(run("workflow Grow(s: Text) -> Text { if true { Grow(s + s) after s } else { s } }\n"
	                        "workflow Main() -> Text { Grow(\"x\") }"),
	                    "the result is larger than 1048576 bytes (setting value_max) in `s + s`");
	assert_string_equal(run(as_workflow("xs = range(100000)  len(each _ in xs { len(each y in xs { y }) })")),
	                    "overflow");
	assert_string_equal(run(as_workflow("xs = range(100000)  len(each x in xs { contains(xs, x) })")), "runaway");
	assert_string_equal(run("workflow Main() -> Text { if true { try Main() else f -> fail f } else { \"\" } }"),
	                    "try, race and undo are nested more than 1000 deep");
}

static void a_long_list_is_no_runaway(void **state)
{
	(void)state;
	assert_string_equal(run(as_workflow("rows = each i in range(50000) { {a: i} }  len(each r in rows { r.a })")),
	                    "50000");
	assert_string_equal(run(as_workflow("xs = range(50000)  (each i in xs { try xs[i] * 2 else _ -> 0 })[49999]")),
	                    "99998");
}

static void mistakes_are_explained(void **state)
{
	static const struct example examples[] = {
		{"1 + \"a\"",
	         "`+` cannot be applied to Number and Text\n  hint: it takes (Number, Number) or (Duration, "},
		{"len(1, 2)", "`len` cannot be applied to 2 arguments\n  hint: it takes (Text) or ([A])"},
		{"1 == \"1\"", "expected Number, found Text"},
		{"1 < 2 < 3", "comparisons cannot be chained"},
		{"if 1 { 2 } else { 3 }", "expected Bool, found Number"},
		{"x = 1  if x + 1 = 2 { 2 } else { 3 }", "write == to compare"},
		{"case 1 { 1 -> 2 }", "not every value is covered"},
		{"case 1 { 1 -> 2  1.0 -> 3  _ -> 4 }", "`1.0` is covered twice"},
		{"case 1 { \"a\" -> 2  _ -> 4 }", "expected a literal of type Number"},
		{"(f\"{1\")", "this f-string is not closed"},
		{"f\"}\"", "unmatched brace"},
		{"f\"{}\"", "expected an expression, found \"}\""},
		{"f\"{1 2}\"", "expected \"}\", found the number 2"},
		{"f\"\\q\"", "no such escape"},
		{"fail 1", "`fail` takes a Text or a Failure, and this is Number"},
		{"1 with { retries = 1 }", "`with` must directly follow a call of a process"},
	};
	(void)state;
	for (size_t i = 0; i < COUNT(examples); i++)
		assert_refused(as_workflow(examples[i].source), examples[i].expected);
	assert_refused("process P() -> X  workflow W() -> X { P() with { exec = [\"a\"] } }",
	               "`with` cannot change `exec`");
	assert_refused("process P(a: X) -> X { exec = [f\"{P(a)}\"] }", "cannot contain a call");
	assert_refused("process P(a: X) -> X { pool = [\"p\"]  env = {\"A\": a} }",
	               "one `pool` process serves many calls");
	buffer_clear(&text);
	buffer_append_string(&text, "workflow W() -> Number { race {");
	for (int i = 0; i < 10000; i++)
		buffer_append_string(&text, " sleep(1s) -> 1");
	buffer_append_string(&text, " } }");
	assert_non_null(
		strstr(registry_fixture_diagnose(&fixture, buffer_string(&text)), "10000 arms; the limit is 1000"));
}

static void likely_mistakes_are_warned_about(void **state)
{
	(void)state;
	assert_string_equal(
		registry_fixture_diagnose(&fixture, "process P(a: String, b: String) -> Int"),
		"1:14: warning: type `String` is not declared, so it accepts any value\n  hint: did you mean `Text`?\n"
		"1:36: warning: type `Int` is not declared, so it accepts any value\n  hint: did you mean `Number`?\n");
	assert_string_equal(registry_fixture_diagnose(&fixture, "type Int = Number  process Q() -> Int"), "");
	assert_refused("", "warning: this file declares no process, workflow or job");
	assert_refused("type A = Text", "types are visible only in the files that are registered together");
	assert_refused("# shop\rprocess P() -> X\r", "its lines end in CR");
}

static void a_word_is_exactly_one_argument(void **state)
{
	const struct definition *process = registered(
		"process P(r: {name: Text, ids: [Number]}, n: Number) -> () {\n"
		"  exec = [r.name, r.ids, r.ids[n], f\"--to={r.name}/{n + 1}\", \"{n}\"]\n"
		"  env = {\"A\": n, \"B\": f\"<{r.name}>\", \"C\": \"c\"}\n"
		"}",
		"P");
	static const char *const expected[] = {"a b; $(c)", "[7,8]", "8", "--to=a b; $(c)/2", "{n}"};
	const struct process_settings *settings = &process->settings;
	struct slice args = SLICE("{\"r\":{\"name\":\"a b; $(c)\",\"ids\":[7,8]},\"n\":1}");
	const struct process_variable *env;
	const char *const *words;
	struct arena arena = {0};
	struct error error;
	(void)state;
	assert_int_equal(command_words(process, settings->exec, settings->exec_count, args, WORDS_NORMAL, &arena,
	                               &words, &error),
	                 0);
	for (size_t i = 0; i < COUNT(expected); i++)
		assert_string_equal(words[i], expected[i]);
	assert_null(words[COUNT(expected)]);
	assert_int_equal(command_variables(process, settings->env, settings->env_count, args, WORDS_NORMAL, &arena,
	                                   &env, &error),
	                 0);
	assert_true(slice_is(env[0].value, "1") && slice_is(env[1].value, "<a b; $(c)>") &&
	            slice_is(env[2].value, "c"));
	args = SLICE("{\"r\":{\"name\":\"\",\"ids\":[]},\"n\":1}");
	assert_int_equal(command_words(process, settings->exec, settings->exec_count, args, WORDS_NORMAL, &arena,
	                               &words, &error),
	                 ERR_INVALID);
	assert_non_null(strstr(error.text, "index 1 is out of range"));
	arena_finish(&arena);
}

static void a_file_in_a_word_is_its_path(void **state)
{
#define HASH "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef"
	const struct definition *process = registered(
		"import File  process P(photo: File) -> () { exec = [f\"--in={photo} {photo.size}\"] }", "P");
	struct slice args = SLICE("{\"photo\":{\"name\":\"a.png\",\"size\":3,\"sha256\":\"" HASH "\"}}");
	struct arena arena = {0};
	const char *word;
	(void)state;
	assert_int_equal(command_word(process, process->settings.exec, args, WORDS_NORMAL, &arena, &word, NULL), 0);
	assert_string_equal(word, "--in=.inputs/a.png 3");
	arena_finish(&arena);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(integers_are_exact_and_other_numbers_are_doubles, setup, teardown),
		cmocka_unit_test_setup_teardown(comparisons_go_by_value, setup, teardown),
		cmocka_unit_test_setup_teardown(texts_and_lists_have_functions, setup, teardown),
		cmocka_unit_test_setup_teardown(f_strings_if_and_case_decide, setup, teardown),
		cmocka_unit_test_setup_teardown(programs_without_expressions_keep_their_meaning, setup, teardown),
		cmocka_unit_test_setup_teardown(costs_are_bounded, setup, teardown),
		cmocka_unit_test_setup_teardown(a_long_list_is_no_runaway, setup, teardown),
		cmocka_unit_test_setup_teardown(mistakes_are_explained, setup, teardown),
		cmocka_unit_test_setup_teardown(likely_mistakes_are_warned_about, setup, teardown),
		cmocka_unit_test_setup_teardown(a_word_is_exactly_one_argument, setup, teardown),
		cmocka_unit_test_setup_teardown(a_file_in_a_word_is_its_path, setup, teardown),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}

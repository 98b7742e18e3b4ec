/* From source to value: optional values, conversions, slices, `do`, the normal form of texts and spread words; and
 * what the checker says about them. */
#include "registry_fixture.h"
#include "workflow/steps/command_words.h"
#include "workflow/engine/instance.h"
#include "workflow/types/file_value.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#define COUNT(array) (sizeof(array) / sizeof(array)[0])
#define HASH(digit) digit "123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef"
#define FILE_OF(name, digit) "{\"name\":\"" name "\",\"size\":1,\"sha256\":\"" HASH(digit) "\"}"
#define PRELUDE                                                                     \
	"type User = {name: Text, age: Number?, home: {city: Text, zip: Text?}?}\n" \
	"process P(x: Number) -> Number\n"                                          \
	"workflow Approve() -> () { if !(signal(\"ok\") as Bool) { fail \"no\" } }\n"

struct example {
	const char *source;
	const char *expected;
};

static struct registry_fixture fixture;
static struct buffer source;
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
	buffer_finish(&source);
	buffer_finish(&text);
	return 0;
}

static const struct definition *registered(const char *whole, const char *name)
{
	if (registry_fixture_register(&fixture, whole, false) != 0)
		fail_msg("%s", buffer_string(&fixture.text));
	return registry_find(fixture.registry, slice_of(name), 0);
}

static const char *as_workflow(const char *body)
{
	buffer_clear(&source);
	buffer_format(&source, PRELUDE "workflow Main() -> Json {\n%s\n}", body);
	return buffer_string(&source);
}

/* The result of a workflow that makes no calls, or why it has none. */
static const char *run(const char *body, const struct instance_limits *limits)
{
	struct instance *instance;
	struct instance_step step;
	struct text *args = text_create(SLICE("{}"));
	instance_create(registered(as_workflow(body), "Main"), args, limits, &instance, &step);
	text_release(args);
	buffer_clear(&text);
	if (step.state == INSTANCE_COMPLETED) {
		struct text *result = instance_result(instance);
		buffer_append_slice(&text, text_slice(result));
		text_release(result);
	} else {
		instance_failure_message(instance, &text);
	}
	instance_destroy(instance);
	return buffer_string(&text);
}

static void assert_values(const struct example *examples, size_t count)
{
	for (size_t i = 0; i < count; i++) {
		const char *found = run(examples[i].source, NULL);
		if (strcmp(found, examples[i].expected) != 0)
			fail_msg("%s gives %s, not %s", examples[i].source, found, examples[i].expected);
	}
}

/* An empty expectation means that nothing is reported. */
static void assert_said(const char *whole, const char *expected)
{
	const char *found = registry_fixture_diagnose(&fixture, whole);
	if (expected[0] != '\0' ? strstr(found, expected) == NULL : found[0] != '\0')
		fail_msg("%s gives\n%s\nnot %s", whole, found, expected);
}

static void optional_values_are_null_or_the_value(void **state)
{
	static const struct example examples[] = {
		{"{name: \"a\"} as User", "{\"name\":\"a\",\"age\":null,\"home\":null}"},
		{"u = {name: \"a\"} as User  [u.age ?? 1 + 2, u.home.city ?? u.home.zip ?? \"-\", u.age == null]",
	         "[3,\"-\",true]"},
		{"u = {name: \"a\", age: 0, home: {city: \"c\"}} as User  [u.age ?? 1 / 0, u.home.city, u.home.zip]",
	         "[0,\"c\",null]"},
		{"x = 5 as Number?  [x ?? 0 > 3, x == 5, 5 != x]", "[true,true,false]"},
		{"each x in [1, null] as [Number?] { case x { some n -> n + 1  null -> 0 } }", "[2,0]"},
		{"x = \"null\" as Text?  case x { null -> 0  some _ -> 1 }", "1"},
		{"x = null as Text?  len(x ?? fail \"missing\")", "missing"},
		{"xs = [1]  xs as [Number?]", "[1]"},
	};
	(void)state;
	assert_values(examples, COUNT(examples));
	assert_said(as_workflow("x = 1 as Number?  P(x)"), "it may be null");
	assert_said(as_workflow("x = 1  x ?? 2"), "`??` takes an optional value, and this is Number");
	assert_said(as_workflow("x = 1 as Number?  case x { some n -> n }"), "not covered: `null`");
	assert_said(as_workflow("x = [1] as [Number?]  ([1] as [Number]) + x"), "cannot be applied");
}

static void optional_parameters_may_be_missing(void **state)
{
	(void)state;
	const struct definition *process = registered("process Q(a: Text?, b: (Text * Text)?, c: {d: Bool?}) -> ()",
	                                              "Q");
	assert_true(slice_is(process->signature, "(a: Text?, b: (Text * Text)?, c: {d: Bool?}) -> ()"));
	buffer_clear(&text);
	assert_int_equal(definition_accept_args(process, SLICE("{\"b\":null,\"c\":{}}"), &text, NULL), 0);
	assert_string_equal(buffer_string(&text), "{\"a\":null,\"b\":null,\"c\":{\"d\":null}}");
	assert_int_equal(definition_accept_args(process, SLICE("{\"a\":1,\"c\":{}}"), &text, NULL), ERR_TYPE);
}

static void json_is_checked_when_it_is_converted(void **state)
{
	static const struct example examples[] = {
		{"j = {name: \"a\", extra: 1} as Json  j as User", "{\"name\":\"a\",\"age\":null,\"home\":null}"},
		{"j = {name: 1} as Json  j as User", "at /name: found a number, expected Text in `j as User`"},
		{"j = 1 as Json  try j as Text else f -> f.cause", "\"type\""},
		{"js = [1, \"a\"] as [Json]  ((js[0] as Number) + 1, js[1] as Text)", "[2,\"a\"]"},
	};
	(void)state;
	assert_values(examples, COUNT(examples));
	assert_said(as_workflow("j = 1 as Json  P(j)"), "convert it with `as`");
	assert_said(as_workflow("t = \"1\"  t as Number"), "expected Number, found Text");
}

static void texts_become_numbers_and_are_sliced(void **state)
{
	static const struct example examples[] = {
		{"[number(\"12\"), number(\" -1.5e3\\n\"), number(\"007\"), number(\"+0.5\"), number(\"-00\")]",
	         "[12,-1.5e3,7,0.5,-0]"},
		{"each t in [\"\", \"-\", \"1x\", \"true\", \"+-1\", \"+ 1\", \"[1]\"] { try number(t) else _ -> -1 }",
	         "[-1,-1,-1,-1,-1,-1,-1]"},
		{"xs = [1, 2, 3]  [xs[1:], xs[:2], xs[:], xs[-2:-1], xs[2:1], xs[-9:9]]",
	         "[[2,3],[1,2],[1,2,3],[2],[],[1,2,3]]"},
		{"t = \"h\\u00e9llo\"  [t[1:2], t[:-3], t[9:], t[3:1]]", "[\"é\",\"hé\",\"\",\"\"]"},
		{"[1][0.5:]", "a bound is not a 64-bit integer in `[1][0.5:]`"},
	};
	(void)state;
	assert_values(examples, COUNT(examples));
}

static void a_failure_has_an_exit_code(void **state)
{
	(void)state;
	assert_string_equal(
		run("each m in [\"exit code 3: no\", \"task 0 has failed 1 time, most recently on n: exit code 42\", "
	            "\"ended by SIGKILL: exit code 1\"] {\n"
	            "  f = {process: \"P\", cause: Cause.error, message: m} as Failure  f.exit_code }",
	            NULL),
		"[3,42,null]");
	assert_string_equal(run("try fail \"exit code 3\" else f -> f.exit_code", NULL), "null");
}

static void equal_values_have_equal_texts(void **state)
{
	static const char body[] =
		"[text({b: [1.0, 1e2, 1.50], a: \"\\u0061\"} as Json), f\"{-0.0} {18446744073709551615}\"]";
	const struct instance_limits earlier = {.text_keeps_layout = true};
	(void)state;
	assert_string_equal(run(body, NULL),
	                    "[\"{\\\"a\\\":\\\"a\\\",\\\"b\\\":[1,100,1.5]}\",\"0 18446744073709551615\"]");
	assert_string_equal(run("[text([1.0]), f\"{1.50}\"]", &earlier), "[\"[1.0]\",\"1.50\"]");
}

static void the_new_words_are_still_names(void **state)
{
	static const struct example examples[] = {
		{"do = true  if do { 1 } else { 2 }", "1"},
		{"do = [1]  each x in do { x + 1 }", "[2]"},
		{"do = 1  x = do  { x + 1 }", "2"},
		{"finally = 1  number = finally  now = number\nfinally + now", "2"},
		{"finally = 1  number = 2  do { finally + number(\"3\") + number }", "6"},
		{"do { 1  (a, b) = (2, 3)  a * b }", "6"},
		{"do { if true { fail \"first\" }  1 / 0 }", "first"},
		{"try 1 / 0 else _ -> 2 finally 3", "2"},
		{"try (1 finally fail \"cleanup\") else f -> f.message", "\"cleanup\""},
	};
	(void)state;
	assert_values(examples, COUNT(examples));
}

static void a_long_sequence_does_not_nest(void **state)
{
	struct buffer body = BUFFER_EMPTY;
	(void)state;
	buffer_append_string(&body, "do {");
	for (int i = 0; i < 5000; i++)
		buffer_format(&body, " %d\n", i);
	buffer_append_string(&body, "}");
	assert_string_equal(run(buffer_string(&body), NULL), "4999");
	buffer_finish(&body);
}

static void what_has_no_effect_is_warned_about(void **state)
{
	static const struct example examples[] = {
		{"_ = if true { fail \"no\" }  P(1)", "guards nothing"},
		{"_ = signal(\"go\") as Bool  x = P(1)  x", "guards nothing"},
		{"_ = Approve()  P(1)", "guards nothing"},
		{"do { _ = Approve()  sleep(1s)  P(1) }", ""},
		{"ok = Approve()  P(1) after ok", ""},
		{"(_, x) = (Approve(), P(1))  x", ""},
		{"_ = P(1)  _ = P(2) after sleep(1s)  P(3)", ""},
		{"_ = Approve()  1", ""},
		{"ok = Approve()  P(1)", "use `do { … }` or `after ok`"},
		{"each i in [1] { P(1) }", "write `_` instead if this is intended"},
		{"xs = each x in [1] { P(x) } undo P(len(xs))  xs", "only when the whole `each` has finished"},
		{"each x in [1] { r = P(x) undo P(r)  r }", ""},
	};
	(void)state;
	for (size_t i = 0; i < COUNT(examples); i++)
		assert_said(as_workflow(examples[i].source), examples[i].expected);
	assert_said("workflow L(n: Number) -> () { L@latest(n) after sleep(1s) }", "");
	assert_said("workflow L(n: Number) -> () { L@latest(n) after (signal(\"s\") as Bool) }", "signal `s` is new");
	assert_said("workflow L(n: Text) -> () { L@latest(n) after sleep(1s) }", "its signature has changed");
}

static void an_older_cluster_refuses_them_and_gets_no_new_warning(void **state)
{
	static const struct example examples[] = {
		{"workflow W(x: Text?) -> Json { x }", "version 4"},
		{"workflow W() -> Json { do { 1  2 } }", "version 4"},
		{"workflow W() -> Json { 1 finally 2 }", "version 4"},
		{"workflow W() -> Json { now() }", "version 4"},
		{"workflow W() -> Json { sum([1]) }", "version 10"},
		{"workflow W() -> Json { number(\"1\") }", "version 4"},
		{"workflow W(t: Text) -> Json { t[1:] }", "version 4"},
		{"workflow W(j: Json) -> Json { j as Text }", "version 4"},
		{"workflow W(j: Json) -> Json { j ?? 1 }", "version 4"},
		{"workflow W(f: Failure) -> Json { f.exit_code }", "version 4"},
		{"workflow W() -> Json { W@latest() after sleep(1s) }", "version 4"},
		{"process P() -> () { retries = unlimited }", "version 4"},
		{"process P(x: [Text]) -> () { exec = [...x] }", "version 4"},
		{"process P(x: Text) -> () { exec = [(x)] }", "version 4"},
		{"import Directory  process P(x: Directory) -> ()", "version 4"},
		{"process P() -> ()  workflow W() -> () { _ = signal(\"s\") as Bool  P() }", ""},
	};
	(void)state;
	for (size_t i = 0; i < COUNT(examples); i++) {
		const struct source_file file = {.path = SLICE("t.flow"), .text = slice_of(examples[i].source)};
		struct registration registration = {.count = 0};
		buffer_clear(&text);
		int code = registry_register_at(fixture.registry, 3, &file, 1, NULL, 0, true, &registration, &text,
		                                NULL);
		registration_finish(&registration);
		bool refused = examples[i].expected[0] != '\0';
		if (refused ? code == 0 || strstr(buffer_string(&text), examples[i].expected) == NULL : text.size > 0)
			fail_msg("%s gives %s", examples[i].source, buffer_string(&text));
	}
}

/* Joined by "|". */
static const char *words_in_form(const char *whole, const char *args, enum word_form form)
{
	const struct definition *process = registered(whole, "Q");
	const char *const *words;
	struct arena arena = {0};
	struct error error;
	buffer_clear(&text);
	if (command_words(process, process->settings.exec, process->settings.exec_count, slice_of(args), form, &arena,
	                  &words, &error) != 0)
		buffer_append_string(&text, error.text);
	else
		for (size_t i = 0; words[i] != NULL; i++)
			buffer_format(&text, "%s%s", i > 0 ? "|" : "", words[i]);
	arena_finish(&arena);
	return buffer_string(&text);
}

static const char *words_of(const char *whole, const char *args)
{
	return words_in_form(whole, args, WORDS_NORMAL);
}

static void records_are_written_in_their_declared_order(void **state)
{
	static const struct example examples[] = {
		{"text({b: 1, a: 2})", "\"{\\\"b\\\":1,\\\"a\\\":2}\""},
		{"text({age: 1, name: \"n\"} as User) == text({name: \"n\", home: null, age: 1.0} as User)", "true"},
		{"u = {age: 1, name: \"n\"} as User  each i in [1] { f\"{i}{[u]}\"[:9] }", "[\"1[{\\\"name\\\"\"]"},
	};
	static const char nested[] = "type R = {z: Number, a: Json}  type C = none | one(R)\n"
				     "process Q(x: R? * (Text + R) * [C]) -> () { exec = [x, f\"{x}\"] }";
#define GIVEN "{\"a\":{\"y\":1,\"b\":2},\"z\":1.50}"
#define NORMAL "{\"z\":1.5,\"a\":{\"b\":2,\"y\":1}}"
#define AROUND(record) "[" record ",[{\"right\":" record "},[\"none\",{\"one\":" record "}]]]"
	(void)state;
	assert_values(examples, COUNT(examples));
	assert_string_equal(words_of(nested, "{\"x\":" AROUND(GIVEN) "}"), AROUND(NORMAL) "|" AROUND(NORMAL));
	assert_string_equal(words_in_form(nested, "{\"x\":" AROUND(GIVEN) "}", WORDS_AS_WRITTEN),
	                    AROUND(GIVEN) "|" AROUND(GIVEN));
	assert_string_equal(words_of("import File  process Q(r: {z: File, a: Number}) -> () { exec = [r, f\"{r}\"] }",
	                             "{\"r\":{\"a\":1,\"z\":" FILE_OF("x", "1") "}}"),
	                    "{\"z\":\".inputs/x\",\"a\":1}|{\"z\":\".inputs/x\",\"a\":1}");
}

static void parameters_of_a_job_can_be_optional(void **state)
{
	static const char job[] =
		"job j { parameters = {a: Text?, b: [Number?]?, c: {x: Text?}?}  exec = [\"e\", ...a] }";
	(void)state;
	assert_true(slice_is(registered(job, "j")->signature, "(a: Text?, b: [Number?]?, c: {x: Text?}?)"));
	assert_said("job k { parameters = {a: 3?}  exec = [\"e\"] }", "found \"?\"");
	assert_said("job k { parameters = {a: Text}?  exec = [\"e\"] }", "{name: Type, …}");
	assert_said("job k { exec = [\"e\"]? }", "found \"?\"");
}

static void settings_that_cannot_work_warn(void **state)
{
	static const char silent[] = "cannot send heartbeats";
	(void)state;
	assert_said("process Q() -> () { exec = [\"e\"]  heartbeat = 1s }", silent);
	assert_said("process Q() -> () { exec = [\"e\"] }  process R = Q { heartbeat = 1s }", silent);
	assert_said("process Q() -> () { heartbeat = 1s }  process R = Q { exec = [\"e\"] }", silent);
	assert_said("process Q() -> () { exec = [\"e\"] }  workflow W() -> () { Q() with { heartbeat = 1s } }", silent);
	assert_said("process Q() -> () { pool = [\"e\"]  heartbeat = 1s }", "");
	assert_said("process Q(x: Text) -> () { limit_by = x }", "error: `limit_by` needs `concurrency` or `rate`");
	assert_said("process Q(x: Text) -> () { limit_by = x  rate = \"1/s\" }", "");
}

static void lists_spread_into_words(void **state)
{
	static const char spreading[] = "process Q(xs: [Text], o: Number?, j: Json) -> () {\n"
					"  exec = [...xs, ...o, (o ?? 7), ...each x in xs { f\"-I{x}\" }, j] }";
	(void)state;
	assert_string_equal(words_of(spreading, "{\"xs\":[\"a b\",\"\"],\"o\":null,\"j\":{ \"b\": 1.0, \"a\": [ ] }}"),
	                    "a b||7|-Ia b|-I|{\"a\":[],\"b\":1}");
	assert_string_equal(words_of(spreading, "{\"xs\":[],\"o\":2,\"j\":\"t\"}"), "2|2|\"t\"");
	assert_non_null(strstr(words_of("process Q(xs: [Text]) -> () { exec = [...xs] }", "{\"xs\":[]}"), "no words"));
	assert_said("process Q(x: Text) -> () { exec = [...x] }", "`...` takes a list or an optional value");
	assert_said("process Q(x: Text?) -> () { exec = [x] }", "this word may be null");
	assert_said("process Q(x: Text?) -> () { exec = [f\"-x={x}\"] }", "this part of a word may be null");
	assert_said("process Q(x: [Text]) -> () { exec = [\"a\"]  env = {A: ...x} }", "cannot be used in `env`");
	assert_said("process Q() -> () { exec = [(now())] }", "cannot contain `now`");
}

static void inputs_lie_side_by_side_and_equal_names_apart(void **state)
{
	(void)state;
	assert_string_equal(
		words_of("import File  process Q(a: [File], b: File?) -> () { exec = [...a, ...b, f\"-x{a[2]}\"] }",
	                 "{\"a\":[" FILE_OF("x", "1") "," FILE_OF("x.i", "2") "," FILE_OF("x", "3") "," FILE_OF(
				 "x.i", "4") "],\"b\":" FILE_OF("x", "1") "}"),
		".inputs/x|.inputs/x.i|.inputs-2/x|.inputs-2/x.i|.inputs/x|-x.inputs-2/x");
	assert_string_equal(
		words_of("import Directory  process Q(d: Directory) -> () { exec = [d, d.files[0].file, d.name] }",
	                 "{\"d\":{\"name\":\"d\",\"files\":[{\"path\":\"s/x\",\"file\":" FILE_OF(
				 "x", "1") "}],\"empty\":[]}}"),
		".inputs/d|.inputs/d/s/x|d");
	buffer_clear(&text);
	assert_int_equal(
		type_accept(&directory_type,
	                    SLICE("{\"name\":\"d\",\"files\":[{\"path\":\"../x\",\"file\":" FILE_OF("x", "1") "}]}"),
	                    TYPE_ARGUMENT, &text, NULL),
		ERR_TYPE);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(optional_values_are_null_or_the_value, setup, teardown),
		cmocka_unit_test_setup_teardown(records_are_written_in_their_declared_order, setup, teardown),
		cmocka_unit_test_setup_teardown(parameters_of_a_job_can_be_optional, setup, teardown),
		cmocka_unit_test_setup_teardown(settings_that_cannot_work_warn, setup, teardown),
		cmocka_unit_test_setup_teardown(optional_parameters_may_be_missing, setup, teardown),
		cmocka_unit_test_setup_teardown(json_is_checked_when_it_is_converted, setup, teardown),
		cmocka_unit_test_setup_teardown(texts_become_numbers_and_are_sliced, setup, teardown),
		cmocka_unit_test_setup_teardown(a_failure_has_an_exit_code, setup, teardown),
		cmocka_unit_test_setup_teardown(equal_values_have_equal_texts, setup, teardown),
		cmocka_unit_test_setup_teardown(the_new_words_are_still_names, setup, teardown),
		cmocka_unit_test_setup_teardown(a_long_sequence_does_not_nest, setup, teardown),
		cmocka_unit_test_setup_teardown(what_has_no_effect_is_warned_about, setup, teardown),
		cmocka_unit_test_setup_teardown(an_older_cluster_refuses_them_and_gets_no_new_warning, setup, teardown),
		cmocka_unit_test_setup_teardown(lists_spread_into_words, setup, teardown),
		cmocka_unit_test_setup_teardown(inputs_lie_side_by_side_and_equal_names_apart, setup, teardown),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}

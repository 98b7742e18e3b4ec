/* The parser of a worker's answers: what it reads, its defaults and limits, and the message for each mistake. The JSON
 * in this file has ' in place of ". */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "records/version.h"
#include "workflow/code/answer.h"

#define FIRST_REF 5
#define COMMANDS(list) "{'token':'t','commands':[" list "]}"
#define assert_text(slice, expected) assert_string_equal(arena_string(&arena, slice), quoted(slice_of(expected)))

static struct arena arena;
static struct code_answer answer;
static struct error error;

static int release(void **state)
{
	(void)state;
	arena_finish(&arena);
	return 0;
}

static char *quoted(struct slice text)
{
	char *copy = arena_string(&arena, text);
	for (char *at = strchr(copy, '\''); at != NULL; at = strchr(at, '\''))
		*at = '"';
	return copy;
}

static int parse(uint64_t version, const char *json)
{
	return answer_read(&arena, version, slice_of(quoted(slice_of(json))), FIRST_REF, &answer, &error);
}

static const struct code_command *accepted(const char *json)
{
	if (parse(MACHINE_VERSION, json) != 0)
		fail_msg("%.200s: %s", json, error.text);
	return answer.commands;
}

static void refused(const char *json, const char *message)
{
	if (parse(MACHINE_VERSION, json) != ERR_INVALID)
		fail_msg("%.200s was not refused", json);
	if (strstr(error.text, quoted(slice_of(message))) == NULL)
		fail_msg("%.200s: expected \"%s\", got \"%s\"", json, message, error.text);
}

/* Returns `pattern` with its * replaced by `count` copies of `part`. */
static const char *repeated(const char *pattern, const char *part, size_t count)
{
	struct buffer text = BUFFER_EMPTY;
	const char *place = strchr(pattern, '*');
	buffer_append_slice(&text, (struct slice){pattern, (size_t)(place - pattern)});
	for (size_t i = 0; i < count; i++)
		buffer_append_string(&text, part);
	buffer_append_string(&text, place + 1);
	const char *copy = arena_string(&arena, buffer_slice(&text));
	buffer_finish(&text);
	return copy;
}

static void operations_keep_their_members(void **state)
{
	(void)state;
	const struct code_command *command = accepted(COMMANDS(
		"{'op':'call','ref':5,'name':'Ch\\u0061rge','args':{'n': 1.50}},"
		"{'op':'start','ref':6,'name':'Ship','key':'a\\tb','queue':'q',"
		"'delay_ms':7,'priority':-1000,'detached':true},"
		"{'op':'signal','ref':7,'name':'go','key':'a','timeout_ms':0},"
		"{'op':'send','ref':8,'name':'go','instance':9223372036854775807,'key':[1],'value':false},"
		"{'op':'sleep','ref':9,'until_ms':9007199254740992},"
		"{'op':'identify','ref':10,'child':6},{'op':'cancel','ref':10},{'op':'changed','ref':11,'name':'v2'}"));
	assert_int_equal(answer.count, 8);
	assert_text(answer.token, "t");
	assert_text(command[0].name, "Charge");
	assert_text(command[0].value, "{'n': 1.50}");
	assert_text(command[1].key, "a\tb");
	assert_text(command[1].queue, "q");
	assert_true(command[1].ms == 7 && command[1].priority == -1000 && command[1].detached);
	assert_text(command[2].key, "'a'");
	assert_int_equal(command[2].ms, 0);
	assert_int_equal(command[3].instance, INT64_MAX);
	assert_text(command[3].key, "[1]");
	assert_text(command[3].value, "false");
	assert_true(command[4].ms == -1 && command[4].until_ms == INT64_C(1) << 53);
	assert_true(command[5].op == CODE_IDENTIFY && command[5].ref == 10 && command[5].child == 6);
	assert_text(command[6].json, "{'op':'cancel','ref':10}");
	assert_true(command[7].op == CODE_CHANGED && command[7].ref == 11);
}

static void absent_and_null_members_have_defaults(void **state)
{
	(void)state;
	const struct code_command *command = accepted(
		COMMANDS("{'op':'start','ref':5,'name':'A','args':null,'key':null,'delay_ms':null},"
	                 "{'op':'signal','ref':6,'name':'go'},{'op':'stop','ref':7,'child':5,'name':'other'},"
	                 "{'op':'run','ref':8,'name':'r'},{'op':'return'}"));
	assert_false(answer.more);
	assert_int_equal(answer.blocked.size, 0);
	assert_text(command[0].value, "{}");
	assert_text(command[0].key, "");
	assert_true(command[0].ms == -1 && command[0].priority == 0 && !command[0].detached);
	assert_text(command[1].key, "null");
	assert_text(command[2].name, "stop");
	assert_true(command[3].retries < 0 && command[3].backoff_ms < 0 && command[3].backoff_max_ms < 0);
	assert_text(command[4].value, "null");
	assert_text(accepted(COMMANDS("{'op':'restart'}"))->value, "{}");
	accepted(" {'commands':[]}\n");
	assert_true(answer.count == 0 && answer.token.size == 0);
}

static void a_run_says_how_far_it_got(void **state)
{
	(void)state;
	const struct code_command *run = accepted(
		COMMANDS("{'op':'run','ref':5,'name':'r','retries':0,'backoff_ms':2,'backoff_max_ms':3},"
	                 "{'op':'run','ref':6,'name':'r','output':null},{'op':'run','ref':7,'name':'r','started':true},"
	                 "{'op':'run','ref':8,'name':'r','error':''},"
	                 "{'op':'run','ref':9,'name':'r','error':'m','type':'T','traceback':'a\\nb','retry':false,"
	                 "'timed_out':true}"));
	assert_true(run[0].value.data == NULL && !run[0].started && !run[0].failed);
	assert_true(run[0].retries == 0 && run[0].backoff_ms == 2 && run[0].backoff_max_ms == 3);
	assert_text(run[1].value, "null");
	assert_true(run[2].started && run[2].value.data == NULL);
	assert_true(run[3].failed && run[3].retry && !run[3].timed_out);
	assert_true(run[4].failed && !run[4].retry && run[4].timed_out);
	assert_text(run[4].error.message, "m");
	assert_text(run[4].error.type, "T");
	assert_text(run[4].error.traceback, "a\nb");
}

static void a_function_can_fail_or_be_blocked(void **state)
{
	(void)state;
	const struct code_command *end = accepted(
		COMMANDS("{'op':'fail','error':'m','settled':41,'compensated':true}"));
	assert_true(end->op == CODE_FAIL && end->settled == 41 && end->compensated);
	accepted("{'blocked':{'reason':'mismatch','message':'at line 3'}}");
	assert_text(answer.blocked, "mismatch");
	assert_text(answer.message, "at line 3");
	assert_int_equal(answer.count, 0);
	accepted("{'blocked':{'reason':'stalled'}}");
	accepted("{'blocked':{'reason':'error'}}");
}

static void each_mistake_is_named(void **state)
{
	static const char *const mistakes[][2] = {
		{"{'commands':[]", ""},
		{"{'commands':[],'commands':[]}", ""},
		{"[]", "expected an object"},
		{"{}", "commands must be an array"},
		{"{'commands':{}}", "commands must be an array"},
		{"{'commands':[],'':1}", "unknown member ''"},
		{"{'commands':[],'token':7}", "token must be a string"},
		{"{'commands':[],'token':'a b'}", "token must have"},
		{"{'commands':[],'more':1}", "more must be true or false"},
		{"{'commands':[],'more':true}", "needs a command"},
		{"{'commands':[{'op':'return'}],'more':true}", "return must be the last command"},
		{"{'blocked':'mismatch'}", "expected an object"},
		{"{'blocked':{}}", "the reason must be"},
		{"{'blocked':{'reason':'lost'}}", "the reason must be"},
		{COMMANDS("7"), "command 1: expected an object"},
		{COMMANDS("{}"), "unknown op ''"},
		{COMMANDS("{'op':'publish','name':'n'},{'op':'jump'}"), "command 2: unknown op 'jump'"},
		{COMMANDS("{'op':'return','colour':1}"), "unknown member 'colour'"},
		{COMMANDS("{'op':'return','ref':5}"), "return has no member ref"},
		{COMMANDS("{'op':'call','ref':5}"), "call needs name"},
		{COMMANDS("{'op':'fail','error':null}"), "fail needs error"},
		{COMMANDS("{'op':'sleep','ref':5}"), "either ms or until_ms"},
		{COMMANDS("{'op':'sleep','ref':5,'ms':1,'until_ms':1}"), "either ms or until_ms"},
		{COMMANDS("{'op':'send','ref':5,'name':'n','child':1,'instance':1}"),
	         "either child, instance or instance_key"},
		{COMMANDS("{'op':'sleep','ref':5,'ms':-1}"), "ms must be an integer"},
		{COMMANDS("{'op':'sleep','ref':5,'ms':1.5}"), "ms must be an integer"},
		{COMMANDS("{'op':'sleep','ref':5,'ms':9007199254740993}"), "ms must be an integer"},
		{COMMANDS("{'op':'sleep','ref':4294967301,'ms':1}"), "ref must be an integer"},
		{COMMANDS("{'op':'cancel','ref':0}"), "ref must be an integer"},
		{COMMANDS("{'op':'run','ref':5,'name':'r','retries':1000001}"), "retries must be an integer"},
		{COMMANDS("{'op':'start','ref':5,'name':'A','priority':1001}"), "from -1000 to 1000"},
		{COMMANDS("{'op':'start','ref':5,'name':'A','key':1}"), "key must be a string"},
		{COMMANDS("{'op':'start','ref':5,'name':'A','detached':'yes'}"), "detached must be true or false"},
		{COMMANDS("{'op':'publish','name':''}"), "name must have 1 to 256 bytes"},
		{COMMANDS("{'op':'run','ref':5,'name':'r','output':null,'error':'m'}"), "only one of"},
		{COMMANDS("{'op':'run','ref':5,'name':'r','started':true,'error':'m'}"), "only one of"},
		{COMMANDS("{'op':'sleep','ref':4,'ms':1}"), "ref must be 5, not 4"},
		{COMMANDS("{'op':'changed','ref':5,'name':'n'},{'op':'sleep','ref':5,'ms':1}"), "ref must be 6, not 5"},
		{COMMANDS("{'op':'cancel','ref':5}"), "operation 5 has not been issued"},
		{COMMANDS("{'op':'stop','ref':5,'child':5}"), "operation 5 has not been issued"},
		{COMMANDS("{'op':'cancelled'},{'op':'publish','name':'n'}"), "cancelled must be the last command"},
	};
	(void)state;
	for (size_t i = 0; i < sizeof mistakes / sizeof mistakes[0]; i++)
		refused(mistakes[i][0], mistakes[i][1]);
}

static void limits_are_exact(void **state)
{
	static const char token[] = "{'token':'*','commands':[]}";
	static const char name[] = COMMANDS("{'op':'publish','name':'*'}");
	static const char commands[] = COMMANDS("*{'op':'return'}");
	(void)state;
	accepted(repeated(token, "aZ9-_xyz", 8));
	refused(repeated(token, "a", 65), "at most 64");
	assert_int_equal(accepted(repeated(name, "\\u00e9", 128))->name.size, 256);
	refused(repeated(name, "a", 257), "1 to 256 bytes");
	accepted(repeated(commands, "{'op':'cancel','ref':1},", 1999));
	assert_int_equal(answer.count, 2000);
	refused(repeated(commands, "{'op':'cancel','ref':1},", 2000), "it has 2001 commands");
}

static void long_errors_are_cut_between_characters(void **state)
{
	(void)state;
	struct code_error cut = accepted(repeated(COMMANDS("{'op':'fail','error':'a*'}"), "é", 3000))->error;
	assert_text(cut.message, repeated("a*", "é", ERROR_MESSAGE_MAX / 2 - 1));
	cut = accepted(repeated(COMMANDS("{'op':'fail','error':'','type':'*'}"), "T", 300))->error;
	assert_int_equal(cut.type.size, ERROR_TYPE_MAX);
	cut = accepted(repeated(COMMANDS("{'op':'fail','error':'','traceback':'*z'}"), "é", 7000))->error;
	assert_text(cut.traceback, repeated("*z", "é", ERROR_TRACEBACK_MAX / 2 - 1));
	accepted(repeated("{'blocked':{'reason':'error','message':'*'}}", "m", 5000));
	assert_int_equal(answer.message.size, ERROR_MESSAGE_MAX);
}

static void details_need_a_version_that_has_them(void **state)
{
	static const char run[] = COMMANDS(
		"{'op':'run','ref':5,'name':'r','error':'m','details':[1],'caused_by':{'type':'T'}}");
	static const char large[] = COMMANDS("{'op':'fail','error':'m','details':'*'}");
	(void)state;
	struct code_error found = accepted(run)->error;
	assert_text(found.details, "[1]");
	assert_text(found.caused_by, "{'type':'T'}");
	assert_int_equal(accepted(repeated(large, "d", ERROR_DETAILS_MAX - 2))->error.details.size, ERROR_DETAILS_MAX);
	found = accepted(repeated(large, "d", ERROR_DETAILS_MAX - 1))->error;
	assert_text(found.details, "'the details were larger than 16 KiB'");
	assert_int_equal(found.caused_by.size, 0);
	refused(COMMANDS("{'op':'return','details':1}"), "return has no member details");
	assert_int_equal(parse(FEATURE_ERROR_DETAILS - 1, run), ERR_INVALID);
	assert_int_equal(parse(FEATURE_ERROR_DETAILS - 1, COMMANDS("{'op':'fail','error':'m','caused_by':null}")),
	                 ERR_INVALID);
	assert_int_equal(parse(FEATURE_ERROR_DETAILS - 1, COMMANDS("{'op':'fail','error':'m'}")), 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(operations_keep_their_members),
		cmocka_unit_test(absent_and_null_members_have_defaults),
		cmocka_unit_test(a_run_says_how_far_it_got),
		cmocka_unit_test(a_function_can_fail_or_be_blocked),
		cmocka_unit_test(each_mistake_is_named),
		cmocka_unit_test(limits_are_exact),
		cmocka_unit_test(details_need_a_version_that_has_them),
		cmocka_unit_test(long_errors_are_cut_between_characters),
	};
	return cmocka_run_group_tests(tests, NULL, release);
}

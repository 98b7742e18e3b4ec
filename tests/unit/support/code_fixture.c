/* See code_fixture.h. */
#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <cmocka.h>

#include "code_fixture.h"

#include "base/json.h"
#include "coordinator/assignment.h"
#include "coordinator/state/functions/code.h"
#include "workflow/code/declaration.h"

static const char *replace_all(struct buffer *text, char from, char to)
{
	for (size_t i = 0; i < text->size; i++) {
		if (text->data[i] == from)
			text->data[i] = to;
	}
	return buffer_string(text);
}

void function_starts(struct machine_fixture *fixture)
{
	Log__SourceFile file = LOG_SOURCE_FILE(.path = BYTES(DECLARATION_PATH),
	                                       .text = BYTES("{\"workflows\":[{\"name\":\"Main\"},{\"name\":\"Child\"}]"
	                                                     ",\"steps\":[{\"name\":\"Step\"}]}"));
	Log__Entry command = ENTRY_REGISTER(.files = LOG_ONE(&file), .n_files = 1);
	machine_fixture_apply(fixture, &command);
	assert_int_equal(starts(fixture, "Main", "{}"), 1);
}

const struct call *activation_of(struct machine_fixture *fixture, uint64_t instance)
{
	struct running *running;
	struct error error = {0};
	assert_int_equal(machine_load(fixture->machine, instance, &running, &error), 0);
	const struct call *call = running != NULL ? running->calls : NULL;
	while (call != NULL && !ref_is_activation(call->ref))
		call = call->next;
	return call;
}

void instance_answers(struct machine_fixture *fixture, uint64_t instance, const char *commands)
{
	struct buffer answer = BUFFER_EMPTY;
	const struct call *activation = activation_of(fixture, instance);
	assert_non_null(activation);
	buffer_format(&answer, "{'token':'t','commands':[%s]}", commands);
	returns(fixture, instance, activation->ref, attempt_after(activation->attempt, fixture->term),
	        replace_all(&answer, '\'', '"'));
	buffer_finish(&answer);
}

void function_answers(struct machine_fixture *fixture, const char *commands)
{
	instance_answers(fixture, 1, commands);
}

static struct slice member(struct slice object, const char *name)
{
	struct slice value = SLICE("");
	json_member(object, slice_of(name), &value);
	return value;
}

static uint64_t number(struct slice object, const char *name)
{
	long long value;
	assert_int_equal(json_integer(member(object, name), 0, INT64_MAX, &value), 0);
	return (uint64_t)value;
}

static struct slice unquoted(struct slice json)
{
	return (struct slice){json.data + 1, json.size - 2};
}

static void print_outcome(struct slice entry, struct buffer *out)
{
	struct slice type = unquoted(member(entry, "type"));
	struct slice value = slice_is(type, "failure") ? unquoted(member(member(entry, "error"), "cause"))
	                                               : member(entry, "value");
	if (out->size != 0)
		buffer_append_char(out, ' ');
	if (value.size != 0)
		buffer_format(out, "%.*s=%.*s", SLICE_ARGS(member(entry, "ref")), SLICE_ARGS(value));
	else
		buffer_format(out, "%.*s%.*s", SLICE_ARGS(type), SLICE_ARGS(member(entry, "interrupted")));
}

const char *function_gets(struct machine_fixture *fixture)
{
	struct buffer journal = BUFFER_EMPTY;
	struct error error = {0};
	struct json_iterator entries;
	struct slice key;
	struct slice entry;
	const struct call *activation = activation_of(fixture, 1);
	if (activation == NULL)
		return "";
	struct slice input = member(text_slice(activation->args), "activation");
	assert_int_equal(machine_read_journal(fixture->machine, 1, number(input, "after"), &journal, &error), 0);
	buffer_clear(&fixture->column);
	json_iterate(&entries, member(buffer_slice(&journal), "entries"));
	while (json_next(&entries, &key, &entry)) {
		if (member(entry, "op").size == 0 && number(entry, "seq") <= number(input, "until"))
			print_outcome(entry, &fixture->column);
	}
	buffer_finish(&journal);
	return replace_all(&fixture->column, '"', '\'');
}

const char *function_journal(struct machine_fixture *fixture)
{
	struct error error = {0};
	buffer_clear(&fixture->column);
	assert_int_equal(machine_read_journal(fixture->machine, 1, 0, &fixture->column, &error), 0);
	return replace_all(&fixture->column, '"', '\'');
}

/* See key_text.h. Keys are stored, so the output must never change. */
#include "workflow/types/key_text.h"

#include "base/json_reader.h"
#include "base/memory.h"

static void append_value(const struct type *type, struct slice json, struct buffer *out);

static void append_tokens(struct slice json, struct buffer *out)
{
	const char *end = json.data + json.size;
	for (const char *at = json.data; (at = json_skip_space(at, end)) < end;) {
		const char *after = *at == '"' ? json_skip_value(at, end) : at + 1;
		buffer_append(out, at, (size_t)(after - at));
		at = after;
	}
}

static void append_items(const struct type *type, struct slice json, struct buffer *out)
{
	bool is_first = true;
	buffer_append_char(out, '[');
	JSON_EACH (item, json) {
		buffer_append_string(out, is_first ? "" : ",");
		append_value(type->parts[type->kind == TYPE_PAIR && !is_first], item, out);
		is_first = false;
	}
	buffer_append_char(out, ']');
}

struct member {
	struct slice key, value;
	const struct type *type; /* NULL: unknown */
};

/* Undeclared members, such as the mode of a File, come last. */
static void append_members(const struct type *type, struct slice json, struct buffer *out)
{
	size_t count = type->member_count;
	struct member *members = mem_zero((count + json_count(json) + 1) * sizeof *members);
	struct json_iterator iterator;
	struct slice key, value;
	for (json_iterate(&iterator, json); json_next(&iterator, &key, &value);) {
		uint32_t i = 0;
		while (i < type->member_count && !json_key_equal(key, type->members[i].name))
			i++;
		if (i < type->member_count)
			members[i] = (struct member){key, value, type->members[i].type};
		else if (type->kind == TYPE_SUM)
			members[count++] = (struct member){key, value,
			                                   type->parts[json_key_equal(key, SLICE("right"))]};
		else
			members[count++] = (struct member){key, value, NULL};
	}
	buffer_append_char(out, '{');
	for (size_t i = 0, written = 0; i < count; i++) {
		if (members[i].value.size == 0)
			continue;
		buffer_format(out, "%s\"%.*s\":", written++ > 0 ? "," : "", SLICE_ARGS(members[i].key));
		append_value(members[i].type, members[i].value, out);
	}
	buffer_append_char(out, '}');
	mem_free(members);
}

static void append_value(const struct type *type, struct slice json, struct buffer *out)
{
	enum type_kind kind = type != NULL ? type_required(type)->kind : TYPE_JSON;
	if (json_kind(json) == JSON_ARRAY && (kind == TYPE_LIST || kind == TYPE_PAIR))
		append_items(type_required(type), json, out);
	else if (json_kind(json) == JSON_OBJECT && (kind == TYPE_RECORD || kind == TYPE_CHOICE || kind == TYPE_SUM))
		append_members(type_required(type), json, out);
	else
		append_tokens(json, out);
}

void key_text_append(const struct definition *process, struct slice args, struct buffer *out)
{
	struct type record = {.kind = TYPE_RECORD, .member_count = process->param_count};
	record.members = mem_array(record.member_count + 1, sizeof *record.members);
	for (uint32_t i = 0; i < record.member_count; i++)
		record.members[i] = (struct type_member){.name = process->params[i].name,
		                                         .type = process->params[i].type};
	append_value(&record, json_trim(args), out);
	mem_free(record.members);
}

/* Example values of types. The limit matters because types share their parts, so a short declaration can describe a
 * huge value. */
#include "workflow/types/type_example.h"

#include "base/json.h"

#define EMPTY_FILE                       \
	"{\"name\":\"file\",\"size\":0," \
	"\"sha256\":\"e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855\"}"

static bool members_example(const struct type_member *members, uint32_t count, size_t limit, struct buffer *out)
{
	buffer_append_char(out, '{');
	for (uint32_t i = 0; i < count; i++) {
		if (i > 0)
			buffer_append_char(out, ',');
		json_quote(out, members[i].name);
		buffer_append_char(out, ':');
		if (members[i].has_default)
			buffer_append_slice(out, members[i].default_json);
		else if (!type_example(members[i].type, limit, out))
			return false;
	}
	buffer_append_char(out, '}');
	return true;
}

static bool array_example(const struct type *const *types, uint32_t count, size_t limit, struct buffer *out)
{
	for (uint32_t i = 0; i < count; i++) {
		buffer_append_char(out, i == 0 ? '[' : ',');
		if (!type_example(types[i], limit, out))
			return false;
	}
	buffer_append_char(out, ']');
	return true;
}

bool type_example(const struct type *type, size_t limit, struct buffer *out)
{
	static const char *const leaves[] = {
		[TYPE_OPEN] = "null", [TYPE_JSON] = "null", [TYPE_UNIT] = "null",     [TYPE_TEXT] = "\"text\"",
		[TYPE_NUMBER] = "1",  [TYPE_BOOL] = "true", [TYPE_DURATION] = "1000",
	};
	if (out->size > limit)
		return false;
	switch (type->kind) {
	case TYPE_PAIR:
		return array_example(type->parts, 2, limit, out);
	case TYPE_OPTIONAL:
		return type_example(type->parts[0], limit, out);
	case TYPE_LIST:
		return array_example(type->parts, 1, limit, out);
	case TYPE_SUM:
		return members_example(&(struct type_member){.name = SLICE("left"), .type = type->parts[0]}, 1, limit,
		                       out);
	case TYPE_RECORD:
		if (!slice_is(type->name, "File"))
			return members_example(type->members, type->member_count, limit, out);
		buffer_append_string(out, EMPTY_FILE);
		return true;
	case TYPE_CHOICE:
		if (type->members[0].type != NULL)
			return members_example(type->members, 1, limit, out);
		json_quote(out, type->members[0].name);
		return true;
	default:
		buffer_append_string(out, leaves[type->kind]);
		return true;
	}
}

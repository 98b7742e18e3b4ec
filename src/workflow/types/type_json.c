/* A type is {"kind", "name", "parts": [TYPE], "members": [{"name", "type", "default"}]}. A default is JSON in a string.
 * The loose File also has "loose". */
#include "workflow/types/type_json.h"

#include "base/json_reader.h"
#include "workflow/types/sent_values.h"

#define DEPTH_MAX (JSON_DEPTH / 4) /* A member is three levels of JSON below its record. */

static const struct {
	const char *name;
	size_t parts;
} kinds[] = {
	[TYPE_OPEN] = {"open", 0},         [TYPE_JSON] = {"json", 0},     [TYPE_UNIT] = {"unit", 0},
	[TYPE_TEXT] = {"text", 0},         [TYPE_NUMBER] = {"number", 0}, [TYPE_BOOL] = {"bool", 0},
	[TYPE_DURATION] = {"duration", 0}, [TYPE_PAIR] = {"pair", 2},     [TYPE_SUM] = {"sum", 2},
	[TYPE_LIST] = {"list", 1},         [TYPE_RECORD] = {"record", 0}, [TYPE_CHOICE] = {"choice", 0},
	[TYPE_OPTIONAL] = {"optional", 1},
};

static void write_type(struct json_writer *json, const char *key, const struct type *type, unsigned depth)
{
	static const struct type any = {.kind = TYPE_JSON};
	if (depth > DEPTH_MAX || json->out->size > TYPE_PRINT_SIZE)
		type = &any;
	json_begin_object(json, key);
	json_write_string(json, "kind", kinds[type->kind].name);
	if (type->name.size != 0)
		json_write_slice(json, "name", type->name);
	if (type == &loose_file_type)
		json_write_bool(json, "loose", true);
	json_begin_array(json, "parts");
	for (size_t i = 0; i < kinds[type->kind].parts; i++)
		write_type(json, NULL, type->parts[i], depth + 1);
	json_end_array(json);
	json_begin_array(json, "members");
	for (uint32_t i = 0; i < type->member_count; i++) {
		const struct type_member *member = &type->members[i];
		json_begin_object(json, NULL);
		json_write_slice(json, "name", member->name);
		if (member->type != NULL)
			write_type(json, "type", member->type, depth + 1);
		if (member->has_default)
			json_write_slice(json, "default",
			                 member->default_json.size != 0 ? member->default_json : SLICE(""));
		json_end_object(json);
	}
	json_end_array(json);
	json_end_object(json);
}

void type_json_write(struct json_writer *json, const char *key, const struct type *type)
{
	write_type(json, key, type, 0);
}

void type_json_write_parameters(struct json_writer *json, const char *key, const struct definition *definition)
{
	struct arena arena = {0};
	struct type record = {.kind = TYPE_RECORD, .member_count = definition->param_count};
	record.members = arena_alloc(&arena, (record.member_count + 1) * sizeof *record.members);
	for (uint32_t i = 0; i < record.member_count; i++) {
		const struct param *param = &definition->params[i];
		record.members[i] = (struct type_member){param->name, param->type, param->has_default,
		                                         param->default_json};
	}
	write_type(json, key, &record, 0);
	arena_finish(&arena);
}

const struct type *type_json_read(struct arena *arena, struct slice json)
{
	if (json_get_bool(json, "loose"))
		return &loose_file_type;
	struct type *type = arena_alloc(arena, sizeof *type);
	struct slice members = json_get(json, "members");
	*type = (struct type){.kind = TYPE_JSON, .name = slice_of(json_keep(arena, json_get(json, "name")))};
	for (size_t kind = 0; kind < sizeof kinds / sizeof kinds[0]; kind++) {
		if (json_is(json_get(json, "kind"), kinds[kind].name))
			type->kind = (enum type_kind)kind;
	}
	for (size_t i = 0; i < kinds[type->kind].parts; i++)
		type->parts[i] = type_json_read(arena, json_at(json_get(json, "parts"), i));
	if (json_kind(members) != JSON_ARRAY)
		return type;
	type->members = arena_alloc(arena, (json_count(members) + 1) * sizeof *type->members);
	JSON_EACH (item, members) {
		struct type_member *member = &type->members[type->member_count++];
		member->name = slice_of(json_keep(arena, json_get(item, "name")));
		if (type->kind != TYPE_CHOICE || json_kind(json_get(item, "type")) != JSON_NULL)
			member->type = type_json_read(arena, json_get(item, "type"));
		member->has_default = json_kind(json_get(item, "default")) == JSON_STRING;
		if (member->has_default && !json_is(json_get(item, "default"), ""))
			member->default_json = slice_of(json_keep(arena, json_get(item, "default")));
	}
	return type;
}

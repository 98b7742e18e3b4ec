/* Turns the JSON form of a signature into types, and compares a worker's signature with a definition's.
 *
 * A worker fits a definition if it can decode every value that the definition allows. A parameter or member that the
 * worker has added with a default therefore keeps it fitting older versions, while an old worker, which lacks it, does
 * not fit the new version. */
#include "workflow/code/signature.h"

#include "base/utf8.h"
#include "workflow/code/members.h"
#include "workflow/types/file_value.h"
#include "workflow/types/sent_values.h"

#define MEMBERS_MAX 1000 /* of one record, enum or list of parameters */
#define MEMBER_NAME_MAX 256

static struct type *new_type(struct arena *arena, enum type_kind kind)
{
	struct type *type = arena_alloc(arena, sizeof *type);
	type->kind = kind;
	return type;
}

static int read_name(struct arena *arena, struct slice json, const struct type *type, struct slice *ret_name,
                     struct error *error)
{
	int code = member_text(arena, "a name", json, ret_name, error);
	if (code != 0)
		return code;
	if (!member_given(json) || ret_name->size > MEMBER_NAME_MAX)
		return error_set(error, ERR_INVALID, "a name of at most %d bytes is required", MEMBER_NAME_MAX);
	for (uint32_t i = 0; i < type->member_count; i++) {
		if (slice_equal(type->members[i].name, *ret_name))
			return error_set(error, ERR_INVALID, "`%.*s` occurs twice", SLICE_ARGS(*ret_name));
	}
	return 0;
}

static int read_default(struct arena *arena, struct slice json, struct type_member *member, struct error *error)
{
	struct buffer accepted = BUFFER_EMPTY;
	int code = type_accept(member->type, json, TYPE_ARGUMENT, &accepted, error);
	if (code == 0)
		member->default_json = (struct slice){arena_string(arena, buffer_slice(&accepted)), accepted.size};
	buffer_finish(&accepted);
	return code != 0 ? error_prefix(error, "its default") : 0;
}

static int read_member(struct arena *arena, enum file_types files, struct slice json, const struct type *record,
                       struct type_member *member, struct error *error)
{
	enum { NAME, TYPE, DEFAULT, OPTIONAL, COUNT };
	static const char *const names[] = {"name", "type", "default", "optional", NULL};
	struct slice values[COUNT];
	int code = members_read(json, names, values, error);
	if (code != 0 || (code = read_name(arena, values[NAME], record, &member->name, error)) != 0)
		return code;
	code = signature_read_type(arena, files, values[TYPE], &member->type, error);
	if (code == 0)
		code = member_flag("optional", values[OPTIONAL], &member->has_default, error);
	if (code == 0 && values[DEFAULT].data != NULL) {
		member->has_default = true;
		code = read_default(arena, values[DEFAULT], member, error);
	}
	return code != 0 ? error_prefix(error, "`%.*s`", SLICE_ARGS(member->name)) : 0;
}

static int read_members(struct arena *arena, enum file_types files, struct slice json, enum type_kind kind,
                        const struct type **ret_type, struct error *error)
{
	struct json_iterator items;
	struct slice key;
	struct slice item;
	if (json_kind(json) != JSON_ARRAY || json_count(json) > MEMBERS_MAX)
		return error_set(error, ERR_INVALID, "expected an array of at most %d elements, found %.*s",
		                 MEMBERS_MAX, SLICE_ARGS(utf8_cut(json, 40)));
	struct type *type = new_type(arena, kind);
	type->members = arena_alloc(arena, (json_count(json) + 1) * sizeof *type->members);
	json_iterate(&items, json);
	while (json_next(&items, &key, &item)) {
		struct type_member *member = &type->members[type->member_count];
		int code = kind == TYPE_RECORD ? read_member(arena, files, item, type, member, error)
		                               : read_name(arena, item, type, &member->name, error);
		if (code != 0)
			return code;
		type->member_count++;
	}
	*ret_type = type;
	return 0;
}

int signature_read_parameters(struct arena *arena, enum file_types files, struct slice json,
                              const struct type **ret_record, struct error *error)
{
	return read_members(arena, files, json, TYPE_RECORD, ret_record, error);
}

static int read_wrapper(struct arena *arena, enum file_types files, struct slice json, enum type_kind kind,
                        const struct type **ret_type, struct error *error)
{
	struct type *type = new_type(arena, kind);
	int code = signature_read_type(arena, files, json, &type->parts[0], error);
	if (code != 0)
		return code;
	bool has_null = type->parts[0]->kind == TYPE_OPTIONAL || type->parts[0]->kind == TYPE_JSON;
	*ret_type = kind == TYPE_OPTIONAL && has_null ? type->parts[0] : type;
	return 0;
}

static const struct type *plain_file_type(struct arena *arena)
{
	struct type *record = new_type(arena, TYPE_RECORD);
	record->members = file_type.members;
	record->member_count = file_type.member_count;
	return record;
}

int signature_read_type(struct arena *arena, enum file_types files, struct slice json, const struct type **ret_type,
                        struct error *error)
{
	static const struct {
		const char *json;
		struct type type;
	} plain[] = {
		{"\"json\"", {.kind = TYPE_JSON}},
		{"\"text\"", {.kind = TYPE_TEXT}},
		{"\"number\"", {.kind = TYPE_NUMBER}},
		{"\"bool\"", {.kind = TYPE_BOOL}},
	};
	struct slice inner;
	for (size_t i = 0; i < sizeof plain / sizeof plain[0]; i++) {
		if (!member_given(json) || slice_is(json, plain[i].json)) {
			*ret_type = &plain[i].type;
			return 0;
		}
	}
	if (files != FILE_TYPES_UNKNOWN && slice_is(json, "\"file\"")) {
		*ret_type = files == FILE_TYPES_PLAIN   ? plain_file_type(arena)
		            : files == FILE_TYPES_LOOSE ? &loose_file_type
		                                        : &file_type;
		return 0;
	}
	if (files != FILE_TYPES_UNKNOWN && slice_is(json, "\"directory\"")) {
		*ret_type = &directory_type;
		return 0;
	}
	if (json_kind(json) == JSON_OBJECT && json_count(json) == 1) {
		if (json_member(json, SLICE("list"), &inner))
			return read_wrapper(arena, files, inner, TYPE_LIST, ret_type, error);
		if (json_member(json, SLICE("optional"), &inner))
			return read_wrapper(arena, files, inner, TYPE_OPTIONAL, ret_type, error);
		if (json_member(json, SLICE("record"), &inner))
			return read_members(arena, files, inner, TYPE_RECORD, ret_type, error);
		if (json_member(json, SLICE("enum"), &inner))
			return read_members(arena, files, inner, TYPE_CHOICE, ret_type, error);
	}
	return error_set(error, ERR_INVALID,
	                 "%.*s is not a type; expected json, text, number, bool, %slist, record, optional or enum",
	                 SLICE_ARGS(utf8_cut(json, 60)), files != FILE_TYPES_UNKNOWN ? "file, directory, " : "");
}

/* --- loose files --- */

static bool has_loose_file(const struct type *type)
{
	bool found = type == &loose_file_type || (type != NULL && has_loose_file(type->parts[0]));
	for (uint32_t i = 0; type != NULL && i < type->member_count && !found; i++)
		found = has_loose_file(type->members[i].type);
	return found;
}

bool declaration_has_loose_files(const struct definition *definition)
{
	if (!definition->declared || definition->argument_files.size + definition->result_files.size == 0)
		return false;
	bool found = has_loose_file(definition->result);
	for (uint32_t i = 0; i < definition->param_count && !found; i++)
		found = has_loose_file(definition->params[i].type);
	return found;
}

/* In the plain form of a declaration, the shapes list only the Directories, and no Files. */
struct slice required_result_files(const struct definition *definition)
{
	if (definition->duty != DUTY_CALL) /* A duty has the shapes of its workflow, but returns any JSON. */
		return SLICE("");
	return (declaration_has_loose_files(definition) ? plain_form(definition) : definition)->result_files;
}

/* --- comparing --- */

static const struct type_member *find_member(const struct type *type, struct slice name)
{
	for (uint32_t i = 0; i < type->member_count; i++) {
		if (slice_equal(type->members[i].name, name))
			return &type->members[i];
	}
	return NULL;
}

static bool decodes(const struct type *worker, const struct type *sent);

static bool decodes_members(const struct type *worker, const struct type *sent, bool open)
{
	for (uint32_t i = 0; i < sent->member_count; i++) {
		const struct type_member *own = find_member(worker, sent->members[i].name);
		if (own == NULL ? !open : own->type != NULL && !decodes(own->type, sent->members[i].type))
			return false;
	}
	for (uint32_t i = 0; i < worker->member_count && worker->kind == TYPE_RECORD; i++) {
		if (!worker->members[i].has_default && find_member(sent, worker->members[i].name) == NULL)
			return false;
	}
	return true;
}

/* Json fits in both directions, so that adding or removing an annotation strands nothing. */
static bool decodes(const struct type *worker, const struct type *sent)
{
	if (worker->kind == TYPE_JSON || sent->kind == TYPE_JSON || sent->kind == TYPE_OPEN)
		return true;
	if (worker->kind == TYPE_OPTIONAL)
		return decodes(worker->parts[0], sent->kind == TYPE_OPTIONAL ? sent->parts[0] : sent);
	if (worker->kind != sent->kind)
		return (worker->kind == TYPE_NUMBER && sent->kind == TYPE_DURATION) ||
		       (worker->kind == TYPE_TEXT && sent->kind == TYPE_CHOICE);
	return worker->kind == TYPE_LIST ? decodes(worker->parts[0], sent->parts[0])
	                                 : decodes_members(worker, sent, false);
}

struct accepted {
	const struct type *parameters; /* NULL: any */
	bool open;
};

static int read_offer(struct arena *arena, struct slice signature, struct accepted *ret, struct error *error)
{
	enum { WORKFLOW, OPEN, PARAMETERS, CLAIM, COUNT };
	static const char *const names[] = {"workflow", "open", "parameters", "claim", NULL};
	struct slice values[COUNT];
	int code = json_check(signature, error);
	if (code == 0)
		code = members_read(json_trim(signature), names, values, error);
	if (code == 0)
		code = member_flag("open", values[OPEN], &ret->open, error);
	if (code == 0 && member_given(values[PARAMETERS]))
		code = signature_read_parameters(arena, FILE_TYPES_UNKNOWN, values[PARAMETERS], &ret->parameters,
		                                 error);
	return code;
}

int offer_check(struct slice signature, struct error *error)
{
	struct arena arena = {0};
	struct accepted accepted = {0};
	int code = offer_is_json(signature) ? read_offer(&arena, signature, &accepted, error) : 0;
	arena_finish(&arena);
	return code;
}

static const struct type *record_of_parameters(struct arena *arena, const struct definition *definition)
{
	struct type *record = new_type(arena, TYPE_RECORD);
	record->members = arena_alloc(arena, (definition->param_count + 1) * sizeof *record->members);
	record->member_count = definition->param_count;
	for (uint32_t i = 0; i < definition->param_count; i++) {
		record->members[i].name = definition->params[i].name;
		record->members[i].type = definition->params[i].type;
		record->members[i].has_default = definition->params[i].has_default;
	}
	return record;
}

bool declarations_share_signature(const struct definition *one, const struct definition *other)
{
	return slice_equal(plain_form(one)->signature, plain_form(other)->signature);
}

bool declarations_share_result(const struct definition *one, const struct definition *other)
{
	return type_equal(plain_form(one)->result, plain_form(other)->result);
}

bool offer_fits(struct slice signature, const struct definition *definition)
{
	struct arena arena = {0};
	struct accepted accepted = {0};
	struct error ignored;
	if (offer_is_of_workflow(signature) != (definition->duty != DUTY_CALL || definition_is_function(definition)))
		return false;
	if (!offer_is_json(signature))
		return signature.size == 0 || slice_equal(signature, definition->signature) ||
		       slice_equal(signature, plain_form(definition)->signature);
	bool fits = read_offer(&arena, signature, &accepted, &ignored) == 0 &&
	            (accepted.parameters == NULL || definition->open ||
	             decodes_members(accepted.parameters, record_of_parameters(&arena, definition), accepted.open));
	arena_finish(&arena);
	return fits;
}

bool declaration_takes_calls(const struct definition *own, const struct definition *other)
{
	struct arena arena = {0};
	bool fits = other->open ||
	            decodes_members(record_of_parameters(&arena, own), record_of_parameters(&arena, other), own->open);
	arena_finish(&arena);
	return fits;
}

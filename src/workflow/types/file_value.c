/* File values, and the shapes that locate them in JSON. */
#include "workflow/types/file_value.h"

#include "base/json_reader.h"
#include "base/json_writer.h"
#include "base/memory.h"
#include "base/path.h"
#include "base/utf8.h"
#include "workflow/types/encoded_value.h"
#include "workflow/types/sent_values.h"

#include <stdio.h>
#include <stdlib.h>

#define HASH_DIGITS (FILE_HASH_SIZE - 1)
#define SIZE_LIMIT ((1LL << 53) - 1)

static const struct type text_type = {.kind = TYPE_TEXT};
static const struct type number_type = {.kind = TYPE_NUMBER};
static struct type_member file_members[] = {
	{.name = {"name", 4}, .type = &text_type},
	{.name = {"size", 4}, .type = &number_type},
	{.name = {"sha256", 6}, .type = &text_type},
};
const struct type file_type = {.kind = TYPE_RECORD, .name = {"File", 4}, .members = file_members, .member_count = 3};
const struct type loose_file_type = {
	.kind = TYPE_RECORD, .name = {"File", 4}, .members = file_members, .member_count = 3};

static struct type_member entry_members[] = {
	{.name = {"path", 4}, .type = &text_type},
	{.name = {"file", 4}, .type = &file_type},
};
static const struct type entry_type = {.kind = TYPE_RECORD, .members = entry_members, .member_count = 2};
static const struct type entries_type = {.kind = TYPE_LIST, .parts = {&entry_type}};
static const struct type texts_type = {.kind = TYPE_LIST, .parts = {&text_type}};
static struct type_member directory_members[] = {
	{.name = {"name", 4}, .type = &text_type},
	{.name = {"files", 5}, .type = &entries_type},
	{.name = {"empty", 5}, .type = &texts_type, .has_default = true, .default_json = {"[]", 2}},
};

const struct type directory_type = {
	.kind = TYPE_RECORD, .name = {"Directory", 9}, .members = directory_members, .member_count = 3};

static struct type_member path_members[] = {
	{.name = {"path", 4}, .type = &text_type},
	{.name = {"name", 4}, .type = &text_type},
	{.name = {"size", 4}, .type = &number_type},
	{.name = {"modified", 8}, .type = &text_type},
	{.name = {"listing", 7}, .type = &text_type, .has_default = true, .default_json = {"\"\"", 2}},
};
const struct type path_type = {.kind = TYPE_RECORD, .name = {"Path", 4}, .members = path_members, .member_count = 5};

/* ---- Shapes ---- */

static bool has_file(const struct type *type)
{
	if (type == NULL)
		return false;
	bool found = type_is_file(type) || type_is_path(type) || has_file(type->parts[0]) || has_file(type->parts[1]);
	for (uint32_t i = 0; i < type->member_count && !found; i++)
		found = has_file(type->members[i].type);
	return found;
}

static void write_shape(struct json_writer *json, const char *key, const struct type *type)
{
	if (!has_file(type)) {
		json_write_null(json, key);
	} else if (type->kind == TYPE_OPTIONAL) {
		write_shape(json, key, type->parts[0]);
	} else if (type_is_file(type)) {
		json_write_bool(json, key, true);
	} else if (type_is_path(type)) {
		json_write_string(json, key, "path");
	} else if (type->kind == TYPE_LIST || type->kind == TYPE_PAIR) {
		json_begin_array(json, key);
		write_shape(json, NULL, type->parts[0]);
		if (type->kind == TYPE_PAIR)
			write_shape(json, NULL, type->parts[1]);
		json_end_array(json);
	} else {
		json_begin_object(json, key);
		if (type_is_stored(type))
			json_write_bool(json, "name", false);
		for (int i = 0; i < 2 && type->kind == TYPE_SUM; i++)
			write_shape(json, i == 0 ? "left" : "right", type->parts[i]);
		for (uint32_t i = 0; i < type->member_count; i++) {
			if (!has_file(type->members[i].type))
				continue;
			json_write_key(json, type->members[i].name);
			write_shape(json, NULL, type->members[i].type);
		}
		json_end_object(json);
	}
}

void file_shape_of(const struct type *type, struct buffer *out)
{
	if (has_file(type))
		write_shape(&(struct json_writer){.out = out}, NULL, type);
}

static struct slice keep(struct arena *arena, const struct buffer *text)
{
	return text->size != 0 ? slice_of(arena_string(arena, buffer_slice(text))) : SLICE("");
}

void file_shapes_set(struct definition *definition, struct arena *arena)
{
	struct buffer shape = BUFFER_EMPTY;
	struct json_writer json = {.out = &shape};
	bool any = false;
	for (uint32_t i = 0; i < definition->param_count; i++)
		any = any || has_file(definition->params[i].type);
	if (any) {
		json_begin_object(&json, NULL);
		for (uint32_t i = 0; i < definition->param_count; i++) {
			json_write_key(&json, definition->params[i].name);
			write_shape(&json, NULL, definition->params[i].type);
		}
		json_end_object(&json);
	}
	definition->argument_files = keep(arena, &shape);
	buffer_clear(&shape);
	file_shape_of(definition->result, &shape);
	definition->result_files = keep(arena, &shape);
	buffer_finish(&shape);
}

/* ---- Walking ---- */

struct walk {
	file_visitor *visit;
	file_visitor *visit_directory; /* NULL: the walk goes into directories */
	file_visitor *visit_path;
	void *context;
	struct buffer *out;
	const char *copied; /* the JSON before this is in `out` */
	struct buffer key;
};

static int walk_value(struct walk *walk, struct slice shape, struct slice value);

static int walk_array(struct walk *walk, struct slice shape, struct slice array)
{
	struct json_iterator shapes, items;
	struct slice key, item, next, item_shape = SLICE("null");
	int code = 0;
	json_iterate(&shapes, shape);
	json_iterate(&items, array);
	for (bool more = true; code == 0 && json_next(&items, &key, &item);) {
		more = more && json_next(&shapes, &key, &next);
		item_shape = more ? next : item_shape;
		code = walk_value(walk, item_shape, item);
	}
	return code;
}

static int walk_object(struct walk *walk, struct slice shape, struct slice object)
{
	struct json_iterator members;
	struct slice key, member, member_shape;
	int code = 0;
	json_iterate(&members, object);
	while (code == 0 && json_next(&members, &key, &member)) {
		buffer_clear(&walk->key);
		json_unquote(&walk->key, (struct slice){key.data - 1, key.size + 2});
		if (json_member(shape, buffer_slice(&walk->key), &member_shape))
			code = walk_value(walk, member_shape, member);
	}
	return code;
}

bool shape_is_directory(struct slice shape)
{
	struct slice mark;
	return json_kind(shape) == JSON_OBJECT && json_member(shape, SLICE("name"), &mark) &&
	       json_kind(mark) == JSON_FALSE;
}

bool shape_has_path(struct slice shape)
{
	JSON_EACH (part, shape) {
		if (shape_has_path(part))
			return true;
	}
	return shape.size != 0 && json_kind(shape) == JSON_STRING;
}

static int walk_value(struct walk *walk, struct slice shape, struct slice value)
{
	enum json_kind kind = json_kind(shape);
	file_visitor *visit = kind == JSON_TRUE ? walk->visit : kind == JSON_STRING ? walk->visit_path : NULL;
	if (walk->visit_directory != NULL && shape_is_directory(shape))
		visit = walk->visit_directory;
	if (visit != NULL && json_kind(value) != JSON_NULL) {
		if (walk->out != NULL)
			buffer_append(walk->out, walk->copied, (size_t)(value.data - walk->copied));
		walk->copied = value.data + value.size;
		return visit(walk->context, value, walk->out);
	}
	if (kind != json_kind(value))
		return 0;
	return kind == JSON_ARRAY    ? walk_array(walk, shape, value)
	       : kind == JSON_OBJECT ? walk_object(walk, shape, value)
	                             : 0;
}

static int walk_all(struct walk walk, struct slice shape, struct slice json, void *context, struct buffer *out)
{
	json = json_trim(json);
	walk.context = context;
	walk.out = out;
	walk.copied = json.data;
	int code = shape.size != 0 ? walk_value(&walk, shape, json) : 0;
	if (code == 0 && out != NULL)
		buffer_append(out, walk.copied, (size_t)(json.data + json.size - walk.copied));
	buffer_finish(&walk.key);
	return code;
}

int file_values_map(struct slice shape, struct slice json, file_visitor *visit, void *context, struct buffer *out)
{
	return stored_values_map(shape, json, visit, NULL, context, out);
}

int stored_values_map(struct slice shape, struct slice json, file_visitor *visit_file, file_visitor *visit_directory,
                      void *context, struct buffer *out)
{
	return walk_all((struct walk){.visit = visit_file, .visit_directory = visit_directory}, shape, json, context,
	                out);
}

int all_file_values_map(struct slice shape, struct slice json, file_visitor *visit, file_visitor *visit_path,
                        void *context, struct buffer *out)
{
	return walk_all((struct walk){.visit = visit, .visit_directory = visit, .visit_path = visit_path}, shape, json,
	                context, out);
}

int path_values_map(struct slice shape, struct slice json, file_visitor *visit, void *context, struct buffer *out)
{
	return all_file_values_map(shape, json, NULL, visit, context, out);
}

/* ---- Values ---- */

bool file_name_is_valid(struct slice name)
{
	return name.size > 0 && name.size <= FILE_NAME_MAX && !slice_is(name, ".") && !slice_is(name, "..") &&
	       memchr(name.data, '/', name.size) == NULL && utf8_is_text(name);
}

static bool read_id(struct slice hash, struct slice size, struct file_id *ret_id)
{
	long long number;
	if (hash.size != HASH_DIGITS || json_integer(size, 0, SIZE_LIMIT, &number) != 0)
		return false;
	for (size_t i = 0; i < hash.size; i++) {
		char c = hash.data[i];
		if ((c < '0' || c > '9') && (c < 'a' || c > 'f'))
			return false;
	}
	memcpy(ret_id->hash, hash.data, HASH_DIGITS);
	ret_id->hash[HASH_DIGITS] = '\0';
	ret_id->size = (uint64_t)number;
	return true;
}

bool file_value_read(struct slice json, struct file_id *ret_id, struct buffer *ret_name)
{
	struct buffer plain = BUFFER_EMPTY;
	struct slice name, size, hash;
	if (json_kind(json) != JSON_OBJECT || !json_member(json, SLICE("name"), &name) ||
	    !json_member(json, SLICE("size"), &size) || !json_member(json, SLICE("sha256"), &hash) ||
	    json_kind(name) != JSON_STRING || json_kind(hash) != JSON_STRING)
		return false;
	json_unquote(&plain, name);
	bool valid = file_name_is_valid(buffer_slice(&plain)) &&
	             read_id((struct slice){hash.data + 1, hash.size - 2}, size, ret_id);
	if (valid && ret_name != NULL)
		buffer_append_slice(ret_name, buffer_slice(&plain));
	buffer_finish(&plain);
	return valid;
}

static uint32_t normal_mode(uint32_t mode)
{
	return (mode & 0555) | 0600;
}

uint32_t file_value_mode(struct slice json)
{
	struct slice mode;
	uint32_t bits = 0;
	if (!json_member(json, SLICE("mode"), &mode) || json_kind(mode) != JSON_STRING || mode.size != 5)
		return FILE_MODE_USUAL;
	for (size_t i = 1; i <= 3; i++) {
		if (mode.data[i] < '0' || mode.data[i] > '7')
			return FILE_MODE_USUAL;
		bits = bits * 8 + (uint32_t)(mode.data[i] - '0');
	}
	return normal_mode(bits);
}

void file_value_write(struct buffer *out, struct slice name, const struct file_id *id)
{
	file_value_write_mode(out, name, id, FILE_MODE_USUAL);
}

/* file_mention_size relies on this order of the members. */
void file_value_write_mode(struct buffer *out, struct slice name, const struct file_id *id, uint32_t mode)
{
	char octal[16];
	struct json_writer json = {.out = out};
	json_begin_object(&json, NULL);
	json_write_slice(&json, "name", name);
	json_write_uint(&json, "size", id->size);
	json_write_string(&json, "sha256", id->hash);
	snprintf(octal, sizeof octal, "%o", normal_mode(mode));
	if (normal_mode(mode) != FILE_MODE_USUAL)
		json_write_string(&json, "mode", octal);
	json_end_object(&json);
}

bool path_value_write(struct buffer *out, const char *path, const char *stamp)
{
	struct slice size = {stamp, strspn(stamp, "0123456789")};
	const char *time = stamp + size.size + (stamp[size.size] == ' ');
	struct slice modified = {time, strspn(time, "-.0123456789")};
	const char *listing = time + modified.size + (time[modified.size] == ' ');
	struct json_writer json = {.out = out};
	if (path[0] != '/' || json_check(size, NULL) != 0 || modified.size == 0 ||
	    listing[strspn(listing, "+0123456789abcdef")] != '\0')
		return false;
	json_begin_object(&json, NULL);
	json_write_string(&json, "path", path);
	json_write_string(&json, "name", strrchr(path, '/') + 1);
	json_write_raw(&json, "size", size);
	json_write_slice(&json, "modified", modified);
	json_write_string(&json, "listing", listing);
	json_end_object(&json);
	return true;
}

static int drop_mode(void *context, struct slice value, struct buffer *out)
{
	struct buffer name = BUFFER_EMPTY;
	struct file_id id;
	(void)context;
	if (file_value_read(value, &id, &name))
		file_value_write(out, buffer_slice(&name), &id);
	else
		buffer_append_slice(out, value);
	buffer_finish(&name);
	return 0;
}

void file_values_drop_modes(struct slice shape, struct buffer *json)
{
	struct buffer plain = BUFFER_EMPTY;
	file_values_map(shape, buffer_slice(json), drop_mode, NULL, &plain);
	buffer_finish(json);
	*json = plain;
}

static int visit_entry(struct slice quoted, struct slice file, directory_visitor *visit, void *context)
{
	struct buffer path = BUFFER_EMPTY;
	if (json_kind(quoted) != JSON_STRING)
		return ERR_INVALID;
	json_unquote(&path, quoted);
	int code = path.size > 0 && path_stays_inside(buffer_slice(&path)) ? 0 : ERR_INVALID;
	if (code == 0 && visit != NULL)
		code = visit(context, buffer_slice(&path), file);
	buffer_finish(&path);
	return code;
}

static void iterate_member(struct json_iterator *iterator, struct slice object, const char *name)
{
	struct slice list;
	bool found = json_member(object, slice_of(name), &list) && json_kind(list) == JSON_ARRAY;
	json_iterate(iterator, found ? list : SLICE("[]"));
}

int directory_value_read(struct slice json, struct buffer *ret_name, directory_visitor *visit, void *context)
{
	struct json_iterator entries;
	struct slice name, key, entry, path, file;
	int code = 0;
	if (json_kind(json) != JSON_OBJECT || !json_member(json, SLICE("name"), &name) ||
	    json_kind(name) != JSON_STRING)
		return ERR_INVALID;
	json_unquote(ret_name, name);
	if (!file_name_is_valid(buffer_slice(ret_name)))
		return ERR_INVALID;
	for (iterate_member(&entries, json, "files"); code == 0 && json_next(&entries, &key, &entry);) {
		bool whole = json_kind(entry) == JSON_OBJECT && json_member(entry, SLICE("path"), &path) &&
		             json_member(entry, SLICE("file"), &file);
		code = whole ? visit_entry(path, file, visit, context) : ERR_INVALID;
	}
	for (iterate_member(&entries, json, "empty"); code == 0 && json_next(&entries, &key, &path);)
		code = visit_entry(path, SLICE(""), visit, context);
	return code;
}

bool file_id_parse(struct slice text, struct file_id *ret_id)
{
	return text.size > FILE_HASH_SIZE && text.data[HASH_DIGITS] == ':' &&
	       read_id((struct slice){text.data, HASH_DIGITS},
	               (struct slice){text.data + FILE_HASH_SIZE, text.size - FILE_HASH_SIZE}, ret_id);
}

/* ---- Lists ---- */

void file_ids_add(struct file_ids *ids, const struct file_id *id)
{
	mem_grow(ids->all, ids->capacity, ids->count + 1);
	ids->all[ids->count++] = *id;
}

void file_ids_add_hash(struct file_ids *ids, struct slice hash, uint64_t size)
{
	struct file_id id = {.size = size};
	snprintf(id.hash, sizeof id.hash, "%.*s", SLICE_ARGS(hash));
	file_ids_add(ids, &id);
}

void file_ids_add_mentions(struct file_ids *ids, struct slice text)
{
	struct file_mention mention;
	for (mention.end = NULL; file_mention_next(text, &mention);)
		file_ids_add_hash(ids, slice_of(mention.hash), FILE_SIZE_UNKNOWN);
}

static int add_id(void *context, struct slice value, struct buffer *out)
{
	struct file_id id;
	struct slice size, hash;
	(void)out;
	/* The name does not matter, since a loose File may have any. */
	if (json_kind(value) == JSON_OBJECT && json_member(value, SLICE("size"), &size) &&
	    json_member(value, SLICE("sha256"), &hash) && json_kind(hash) == JSON_STRING &&
	    read_id((struct slice){hash.data + 1, hash.size - 2}, size, &id))
		file_ids_add(context, &id);
	return 0;
}

void file_ids_add_values(struct file_ids *ids, struct slice shape, struct slice json)
{
	if (shape.size != 0)
		file_values_map(shape, json, add_id, ids, NULL);
	/* No string can contain this text, because it has quotes. */
	const char *end = json.data + json.size;
	bool possible = json.size != 0 && memchr(json.data, '$', json.size) != NULL; /* much cheaper than memmem */
	for (const char *at = json.data; possible;) {
		if ((at = memmem(at, (size_t)(end - at), ENCODED_FILE, strlen(ENCODED_FILE))) == NULL)
			break;
		const char *file = at + strlen(ENCODED_FILE) - 1;
		at = json_skip_value(file, end);
		add_id(ids, (struct slice){file, (size_t)(at - file)}, NULL);
	}
}

static int compare_ids(const void *left, const void *right)
{
	const struct file_id *a = left;
	const struct file_id *b = right;
	int order = strcmp(a->hash, b->hash);
	return order != 0 ? order : (a->size > b->size) - (a->size < b->size);
}

bool file_ids_contain(const struct file_ids *ids, const struct file_id *id)
{
	return ids->count > 0 && bsearch(id, ids->all, ids->count, sizeof *ids->all, compare_ids) != NULL;
}

void file_ids_unique(struct file_ids *ids)
{
	size_t kept = 0;
	if (ids->count > 0)
		qsort(ids->all, ids->count, sizeof *ids->all, compare_ids);
	for (size_t i = 0; i < ids->count; i++) {
		if (kept == 0 || compare_ids(&ids->all[kept - 1], &ids->all[i]) != 0)
			ids->all[kept++] = ids->all[i];
	}
	ids->count = kept;
}

void file_ids_finish(struct file_ids *ids)
{
	mem_free(ids->all);
	*ids = (struct file_ids){0};
}

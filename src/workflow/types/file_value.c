/* File values, and the shapes that locate them in JSON. */
#include "workflow/types/file_value.h"

#include "base/json.h"
#include "base/json_writer.h"
#include "base/memory.h"
#include "base/utf8.h"

#include <inttypes.h>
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

/* ---- Shapes ---- */

static bool has_file(const struct type *type)
{
	if (type == NULL)
		return false;
	bool found = type_is_file(type) || has_file(type->parts[0]) || has_file(type->parts[1]);
	for (uint32_t i = 0; i < type->member_count && !found; i++)
		found = has_file(type->members[i].type);
	return found;
}

static void write_shape(struct json_writer *json, const char *key, const struct type *type)
{
	if (!has_file(type)) {
		json_write_null(json, key);
	} else if (type_is_file(type)) {
		json_write_bool(json, key, true);
	} else if (type->kind == TYPE_LIST || type->kind == TYPE_PAIR) {
		json_begin_array(json, key);
		write_shape(json, NULL, type->parts[0]);
		if (type->kind == TYPE_PAIR)
			write_shape(json, NULL, type->parts[1]);
		json_end_array(json);
	} else {
		json_begin_object(json, key);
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

static int walk_value(struct walk *walk, struct slice shape, struct slice value)
{
	enum json_kind kind = json_kind(shape);
	if (kind == JSON_TRUE) {
		if (walk->out != NULL)
			buffer_append(walk->out, walk->copied, (size_t)(value.data - walk->copied));
		walk->copied = value.data + value.size;
		return walk->visit(walk->context, value, walk->out);
	}
	if (kind != json_kind(value))
		return 0;
	return kind == JSON_ARRAY    ? walk_array(walk, shape, value)
	       : kind == JSON_OBJECT ? walk_object(walk, shape, value)
	                             : 0;
}

int file_values_map(struct slice shape, struct slice json, file_visitor *visit, void *context, struct buffer *out)
{
	json = json_trim(json);
	struct walk walk = {.visit = visit, .context = context, .out = out, .copied = json.data};
	int code = shape.size != 0 ? walk_value(&walk, shape, json) : 0;
	if (code == 0 && out != NULL)
		buffer_append(out, walk.copied, (size_t)(json.data + json.size - walk.copied));
	buffer_finish(&walk.key);
	return code;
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

/* catalog/tables/file_references.c relies on this order of the members. */
void file_value_write(struct buffer *out, struct slice name, const struct file_id *id)
{
	struct json_writer json = {.out = out};
	json_begin_object(&json, NULL);
	json_write_slice(&json, "name", name);
	json_write_uint(&json, "size", id->size);
	json_write_string(&json, "sha256", id->hash);
	json_end_object(&json);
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

static int add_id(void *context, struct slice value, struct buffer *out)
{
	struct file_id id;
	(void)out;
	if (file_value_read(value, &id, NULL))
		file_ids_add(context, &id);
	return 0;
}

void file_ids_add_values(struct file_ids *ids, struct slice shape, struct slice json)
{
	if (shape.size != 0)
		file_values_map(shape, json, add_id, ids, NULL);
}

static int compare_ids(const void *left, const void *right)
{
	const struct file_id *a = left;
	const struct file_id *b = right;
	int order = strcmp(a->hash, b->hash);
	return order != 0 ? order : (a->size > b->size) - (a->size < b->size);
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

/* ---- Paths ---- */

static bool append_path(struct slice value, struct file_id *ret_id, struct buffer *path)
{
	struct buffer name = BUFFER_EMPTY;
	bool valid = file_value_read(value, ret_id, &name);
	if (valid)
		buffer_format(path, FILE_INPUTS "%s/%s", ret_id->hash, buffer_string(&name));
	buffer_finish(&name);
	return valid;
}

static int write_path(void *context, struct slice value, struct buffer *out)
{
	struct buffer path = BUFFER_EMPTY;
	struct file_id id;
	buffer_append_string(&path, *(const char **)context);
	if (append_path(value, &id, &path))
		json_quote(out, buffer_slice(&path));
	else
		buffer_append_slice(out, value);
	buffer_finish(&path);
	return 0;
}

void file_values_as_paths(struct slice shape, struct slice json, const char *prefix, struct buffer *out)
{
	file_values_map(shape, json, write_path, &prefix, out);
}

bool file_value_word(const struct type *type, struct slice json, struct buffer *out)
{
	struct buffer shape = BUFFER_EMPTY;
	struct file_id id;
	if (type_is_file(type))
		return append_path(json, &id, out);
	file_shape_of(type, &shape);
	bool found = shape.size != 0;
	if (found)
		file_values_as_paths(buffer_slice(&shape), json, "", out);
	buffer_finish(&shape);
	return found;
}

struct attachment_list {
	struct arena *arena;
	struct process_file *all;
	size_t count;
	size_t capacity;
};

/* A workflow can write a File as a record. If that is not valid, it gets a hash that placing the file rejects. */
static int add_attachment(void *context, struct slice value, struct buffer *out)
{
	struct attachment_list *list = context;
	struct buffer text = BUFFER_EMPTY;
	struct process_file file = {SLICE(FILE_INPUTS), SLICE(":")};
	struct file_id id;
	(void)out;
	if (append_path(value, &id, &text)) {
		file.path = keep(list->arena, &text);
		buffer_clear(&text);
		buffer_format(&text, "%s:%" PRIu64, id.hash, id.size);
		file.hash = keep(list->arena, &text);
	}
	mem_grow(list->all, list->capacity, list->count + 1);
	list->all[list->count++] = file;
	buffer_finish(&text);
	return 0;
}

static int compare_paths(const void *left, const void *right)
{
	return slice_compare(((const struct process_file *)left)->path, ((const struct process_file *)right)->path);
}

struct process_file *file_values_as_attachments(struct slice shape, struct slice json, struct arena *arena,
                                                uint32_t *ret_count)
{
	struct attachment_list list = {.arena = arena};
	uint32_t count = 0;
	file_values_map(shape, json, add_attachment, &list, NULL);
	struct process_file *files = arena_alloc(arena, (list.count + 1) * sizeof *files);
	if (list.count > 0)
		qsort(list.all, list.count, sizeof *list.all, compare_paths);
	for (size_t i = 0; i < list.count; i++) {
		if (count == 0 || !slice_equal(files[count - 1].path, list.all[i].path))
			files[count++] = list.all[i];
	}
	mem_free(list.all);
	*ret_count = count;
	return files;
}

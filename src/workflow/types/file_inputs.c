/* Where a step finds its File and Directory arguments. They lie side by side in .inputs under their own names, because
 * tools look for an index or a header next to the file that they are given. Other values with the same name go to
 * .inputs-2, .inputs-3 and so on, as file_layout.h decides.
 *
 * A path thus depends on all arguments, but a word of a command sees only one value. So the arguments are arranged
 * first: a value that does not lie at .inputs/NAME gets its path as the member "at". */
#include "base/json.h"
#include "base/memory.h"
#include "workflow/types/file_layout.h"
#include "workflow/types/file_value.h"

#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>

static struct slice keep(struct arena *arena, const struct buffer *text)
{
	return (struct slice){arena_string(arena, buffer_slice(text)), text->size};
}

static bool append_member(struct slice value, const char *name, struct buffer *out)
{
	struct slice member;
	bool found = json_kind(value) == JSON_OBJECT && json_member(value, slice_of(name), &member) &&
	             json_kind(member) == JSON_STRING;
	if (found)
		json_unquote(out, member);
	return found;
}

/* False: the value has no valid name. */
static bool append_path(struct slice value, struct buffer *path)
{
	if (append_member(value, "at", path))
		return true;
	buffer_append_string(path, FILE_INPUTS "/");
	size_t start = path->size;
	return append_member(value, "name", path) &&
	       file_name_is_valid((struct slice){path->data + start, path->size - start});
}

/* ---- Arranging ---- */

struct arrangement {
	struct file_layout layout;
	size_t visited;
	struct buffer path; /* of the value that is being visited */
	struct buffer *out;
	bool has_entries;
};

/* Sets ->path. Returns the number of the value's directory. */
static uint32_t choose_path(struct arrangement *arrangement, struct slice value, struct slice name)
{
	const struct layout_file *file = &arrangement->layout.all[arrangement->visited++];
	assert(file->value.data == value.data);
	(void)value;
	buffer_clear(&arrangement->path);
	buffer_append_string(&arrangement->path, FILE_INPUTS);
	if (file->number > 1)
		buffer_format(&arrangement->path, "-%u", file->number);
	buffer_format(&arrangement->path, "/%.*s", SLICE_ARGS(name));
	return file->number;
}

/* `object` has at least one member. */
static void append_placed(struct slice object, struct slice path, struct buffer *out)
{
	buffer_append_string(out, "{\"at\":");
	json_quote(out, path);
	buffer_append_char(out, ',');
	buffer_append(out, object.data + 1, object.size - 1);
}

static int arrange_file(void *context, struct slice value, struct buffer *out)
{
	struct arrangement *arrangement = context;
	struct buffer name = BUFFER_EMPTY;
	struct file_id id;
	if (file_value_read(value, &id, &name) && choose_path(arrangement, value, buffer_slice(&name)) > 1)
		append_placed(value, buffer_slice(&arrangement->path), out);
	else
		buffer_append_slice(out, value);
	buffer_finish(&name);
	return 0;
}

static int arrange_entry(void *context, struct slice path, struct slice file)
{
	struct arrangement *arrangement = context;
	struct buffer *out = arrangement->out;
	size_t directory = arrangement->path.size;
	if (file.size == 0)
		return 0;
	buffer_append_string(out, arrangement->has_entries ? ",{\"path\":" : "{\"path\":");
	json_quote(out, path);
	buffer_append_string(out, ",\"file\":");
	buffer_format(&arrangement->path, "/%.*s", SLICE_ARGS(path));
	append_placed(file, buffer_slice(&arrangement->path), out);
	buffer_append_char(out, '}');
	arrangement->path.size = directory;
	arrangement->has_entries = true;
	return 0;
}

static int arrange_directory(void *context, struct slice value, struct buffer *out)
{
	struct arrangement *arrangement = context;
	struct buffer name = BUFFER_EMPTY;
	struct slice empty = SLICE("[]");
	if (directory_value_read(value, &name, NULL, NULL) != 0) {
		buffer_append_slice(out, value);
		buffer_finish(&name);
		return 0;
	}
	choose_path(arrangement, value, buffer_slice(&name));
	json_member(value, SLICE("empty"), &empty);
	buffer_append_string(out, "{\"at\":");
	json_quote(out, buffer_slice(&arrangement->path));
	buffer_append_string(out, ",\"name\":");
	json_quote(out, buffer_slice(&name));
	buffer_format(out, ",\"empty\":%.*s,\"files\":[", SLICE_ARGS(empty));
	arrangement->out = out;
	arrangement->has_entries = false;
	buffer_clear(&name);
	directory_value_read(value, &name, arrange_entry, arrangement);
	buffer_append_string(out, "]}");
	buffer_finish(&name);
	return 0;
}

struct slice file_inputs_arrange(struct slice shape, struct slice args, struct arena *arena)
{
	struct arrangement arrangement = {0};
	struct buffer out = BUFFER_EMPTY;
	if (shape.size == 0)
		return args;
	file_layout_init(&arrangement.layout, shape, args);
	file_layout_number(&arrangement.layout);
	stored_values_map(shape, args, arrange_file, arrange_directory, &arrangement, &out);
	struct slice arranged = keep(arena, &out);
	file_layout_finish(&arrangement.layout);
	buffer_finish(&arrangement.path);
	buffer_finish(&out);
	return arranged;
}

/* ---- Paths ---- */

static int write_path(void *context, struct slice value, struct buffer *out)
{
	struct buffer path = BUFFER_EMPTY;
	buffer_append_string(&path, *(const char **)context);
	if (append_path(value, &path))
		json_quote(out, buffer_slice(&path));
	else
		buffer_append_slice(out, value);
	buffer_finish(&path);
	return 0;
}

static int write_shared_path(void *context, struct slice value, struct buffer *out)
{
	struct slice path = value;
	(void)context;
	if (json_kind(value) == JSON_OBJECT)
		json_member(value, SLICE("path"), &path);
	buffer_append_slice(out, path);
	return 0;
}

void file_inputs_as_paths(struct slice shape, struct slice json, struct buffer *out)
{
	const char *prefix = "";
	all_file_values_map(shape, json, write_path, write_shared_path, &prefix, out);
}

bool file_inputs_of_type(const struct type *type, struct slice json, struct buffer *out)
{
	struct buffer shape = BUFFER_EMPTY;
	file_shape_of(type, &shape);
	bool found = shape.size != 0;
	if (found)
		file_inputs_as_paths(buffer_slice(&shape), json, out);
	buffer_finish(&shape);
	return found;
}

void file_values_as_paths(struct slice shape, struct slice json, const char *prefix, struct buffer *out)
{
	struct arena arena = {0};
	all_file_values_map(shape, file_inputs_arrange(shape, json, &arena), write_path, write_shared_path, &prefix,
	                    out);
	arena_finish(&arena);
}

/* ---- Attachments ---- */

struct attachment_list {
	struct arena *arena;
	struct process_file *all;
	size_t count;
	size_t capacity;
	struct slice directory; /* the path of the one that is being visited */
};

/* A workflow can write a File or a Directory as a record. If that is not valid, it becomes this, which placing rejects. */
static const struct process_file invalid = {.path = {FILE_INPUTS, sizeof FILE_INPUTS - 1}, .hash = {":", 1}};

static void add(struct attachment_list *list, struct process_file file)
{
	mem_grow(list->all, list->capacity, list->count + 1);
	list->all[list->count++] = file;
}

static int add_file(void *context, struct slice value, struct buffer *out)
{
	struct attachment_list *list = context;
	struct buffer text = BUFFER_EMPTY;
	struct process_file file = invalid;
	struct file_id id;
	(void)out;
	if (file_value_read(value, &id, NULL) && append_path(value, &text)) {
		file.path = keep(list->arena, &text);
		buffer_clear(&text);
		buffer_format(&text, "%s:%" PRIu64, id.hash, id.size);
		file.hash = keep(list->arena, &text);
		file.mode = file_value_mode(value) != FILE_MODE_USUAL ? file_value_mode(value) : 0;
	}
	add(list, file);
	buffer_finish(&text);
	return 0;
}

static void add_empty(struct attachment_list *list, struct slice path)
{
	struct buffer text = BUFFER_EMPTY;
	buffer_format(&text, "%.*s/%.*s%s", SLICE_ARGS(list->directory), SLICE_ARGS(path), path.size > 0 ? "/" : "");
	add(list, (struct process_file){.path = keep(list->arena, &text), .hash = SLICE(":")});
	buffer_finish(&text);
}

static int add_entry(void *context, struct slice path, struct slice file)
{
	if (file.size > 0)
		return add_file(context, file, NULL);
	add_empty(context, path);
	return 0;
}

static int add_directory(void *context, struct slice value, struct buffer *out)
{
	struct attachment_list *list = context;
	struct buffer text = BUFFER_EMPTY;
	size_t before = list->count;
	(void)out;
	append_path(value, &text);
	list->directory = keep(list->arena, &text);
	buffer_clear(&text);
	if (directory_value_read(value, &text, add_entry, list) != 0)
		add(list, invalid);
	else if (list->count == before)
		add_empty(list, SLICE(""));
	buffer_finish(&text);
	return 0;
}

static int compare_files(const void *left, const void *right)
{
	const struct process_file *first = left;
	const struct process_file *second = right;
	int order = slice_compare(first->path, second->path);
	return order != 0 ? order : slice_compare(first->hash, second->hash);
}

struct process_file *file_values_as_attachments(struct slice shape, struct slice json, struct arena *arena,
                                                uint32_t *ret_count)
{
	struct attachment_list list = {.arena = arena};
	uint32_t count = 0;
	stored_values_map(shape, file_inputs_arrange(shape, json, arena), add_file, add_directory, &list, NULL);
	struct process_file *files = arena_alloc(arena, (list.count + 1) * sizeof *files);
	if (list.count > 0)
		qsort(list.all, list.count, sizeof *list.all, compare_files);
	for (size_t i = 0; i < list.count; i++) {
		if (count == 0 || compare_files(&files[count - 1], &list.all[i]) != 0)
			files[count++] = list.all[i];
	}
	mem_free(list.all);
	*ret_count = count;
	return files;
}

/* File values. A File is the record {"name", "size", "sha256"}; its content is in the nodes' content-addressed store.
 *
 * A *shape* says where the values of a type contain Files, so that a node or client needs no types to find them. It is
 * JSON: true for a File, null for no File, [S] for a list, [S, S] for a pair, and {"key": S} for a record, a sum, a
 * choice, or the arguments of a definition. The shape of a type without any File is the empty text. */
#ifndef CLUSTERD_WORKFLOW_FILE_VALUE_H
#define CLUSTERD_WORKFLOW_FILE_VALUE_H

#include "workflow/definition.h"

#define FILE_HASH_SIZE 65 /* 64 lowercase hex digits and a NUL */
#define FILE_NAME_MAX 255
#define FILE_INPUTS ".inputs/" /* a step finds a File at .inputs/SHA256/NAME in its working directory */

struct file_id {
	char hash[FILE_HASH_SIZE];
	uint64_t size;
};

/* Zeroed when empty. */
struct file_ids {
	struct file_id *all;
	size_t count;
	size_t capacity;
};

extern const struct type file_type;

static inline bool type_is_file(const struct type *type)
{
	return type->kind == TYPE_RECORD && type->name.size != 0;
}

/* Appends the shape of a type. */
void file_shape_of(const struct type *type, struct buffer *out);
/* Sets `argument_files` and `result_files`. The former lists every parameter, in order. */
void file_shapes_set(struct definition *definition, struct arena *arena);

/* Appends a replacement for `value`, which stands where a File belongs, to `out` unless that is NULL. */
typedef int file_visitor(void *context, struct slice value, struct buffer *out);
/* Calls `visit` for each place in valid JSON where the shape has a File, and appends the JSON with its replacements to
 * `out`, which may be NULL. Parts that do not fit the shape are left alone. Returns the first result that is not 0. */
int file_values_map(struct slice shape, struct slice json, file_visitor *visit, void *context, struct buffer *out);

/* One component of a path: not empty, ".", ".." or too long, and UTF-8. */
bool file_name_is_valid(struct slice name);
/* False if the JSON is not a File value. The name is appended to `ret_name` unless that is NULL. */
bool file_value_read(struct slice json, struct file_id *ret_id, struct buffer *ret_name);
void file_value_write(struct buffer *out, struct slice name, const struct file_id *id);
/* Reads "SHA256:SIZE", the hash of an attachment whose content is in the store. */
bool file_id_parse(struct slice text, struct file_id *ret_id);

void file_ids_add(struct file_ids *ids, const struct file_id *id);
void file_ids_add_values(struct file_ids *ids, struct slice shape, struct slice json);
void file_ids_unique(struct file_ids *ids); /* sorts them and removes duplicates */
void file_ids_finish(struct file_ids *ids);

/* Appends the JSON with each File replaced by the path that a step finds it at, after `prefix`. */
void file_values_as_paths(struct slice shape, struct slice json, const char *prefix, struct buffer *out);
/* Appends a value as a word of a command: a File as its path, anything else as JSON with paths. False: its type has no File. */
bool file_value_word(const struct type *type, struct slice json, struct buffer *out);
/* The Files of a value as attachments at those paths, each once. The list is in the arena. */
struct process_file *file_values_as_attachments(struct slice shape, struct slice json, struct arena *arena,
                                                uint32_t *ret_count);

#endif

/* File values. A File is the record {"name", "size", "sha256"}; its content is in the nodes' content-addressed store.
 * It also has "mode" if its permissions are not the usual ones. A Directory is a record that lists its Files, so whatever
 * looks for Files finds those of a Directory, too.
 *
 * A *shape* says where the values of a type contain Files, so that a node or client needs no types to find them. It is
 * JSON: true for a File, null for no File, [S] for a list, [S, S] for a pair, and {"key": S} for a record, a sum, a
 * choice, or the arguments of a definition. The shape of a type without any File is the empty text. That of a
 * Directory is a record's, marked by "name": false.
 *
 * A Path is the record {"path", "name", "size", "modified", "listing"}, which describes a file or directory on a shared
 * disk (process/path_stamp.h). Nothing of it is stored. Its shape is the string "path". */
#ifndef CLUSTERD_WORKFLOW_FILE_VALUE_H
#define CLUSTERD_WORKFLOW_FILE_VALUE_H

#include "records/file_mention.h"
#include "workflow/definitions/definition.h"

#define FILE_HASH_SIZE 65 /* 64 lowercase hex digits and a NUL */
#define FILE_NAME_MAX 255
#define FILE_INPUTS ".inputs" /* a step finds a File at .inputs/NAME, and others of that name in .inputs-2 and so on */
#define FILE_MODE_USUAL 0644u
#define DIRECTORY_ENTRIES_MAX 5000u /* so that its value fits the default of value_max */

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
extern const struct type directory_type;
extern const struct type path_type;

/* A File, a Directory or a Path. People and commands name each of them by a path. */
static inline bool type_is_stored(const struct type *type)
{
	return type->kind == TYPE_RECORD && type->name.size != 0;
}

static inline bool type_is_file(const struct type *type)
{
	return type_is_stored(type) && slice_is(type->name, "File");
}

static inline bool type_is_path(const struct type *type)
{
	return type_is_stored(type) && slice_is(type->name, "Path");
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

/* The same, but a Directory goes to `visit_directory` as a whole. A visitor that is NULL leaves its values alone. */
int stored_values_map(struct slice shape, struct slice json, file_visitor *visit_file, file_visitor *visit_directory,
                      void *context, struct buffer *out);

/* These do the same with one visitor for Files and Directories and one for Paths, and only for each Path. */
int all_file_values_map(struct slice shape, struct slice json, file_visitor *visit, file_visitor *visit_path,
                        void *context, struct buffer *out);
int path_values_map(struct slice shape, struct slice json, file_visitor *visit, void *context, struct buffer *out);

bool shape_is_directory(struct slice shape);
bool shape_has_path(struct slice shape);
/* `stamp` is "SIZE MODIFIED LISTING", as path_stamp_take writes it. False: it is not, and nothing is appended. */
bool path_value_write(struct buffer *out, const char *path, const char *stamp);

/* One component of a path: not empty, ".", ".." or too long, and UTF-8. */
bool file_name_is_valid(struct slice name);
/* False if the JSON is not a File value. The name is appended to `ret_name` unless that is NULL. */
bool file_value_read(struct slice json, struct file_id *ret_id, struct buffer *ret_name);
void file_value_write(struct buffer *out, struct slice name, const struct file_id *id);

/* The same with permissions. Only those to read and execute count, and the owner may always read and write. */
void file_value_write_mode(struct buffer *out, struct slice name, const struct file_id *id, uint32_t mode);
uint32_t file_value_mode(struct slice json);

/* Removes "mode" from the Files of valid JSON, as state machine version 3 does. */
void file_values_drop_modes(struct slice shape, struct buffer *json);

/* For an entry of a Directory. `file` is empty for an empty directory. */
typedef int directory_visitor(void *context, struct slice path, struct slice file);

/* Appends the name of a Directory, and then visits its entries. Returns the first result that is not 0, or ERR_INVALID
 * for a name or path that could lead elsewhere. `visit` may be NULL. */
int directory_value_read(struct slice json, struct buffer *ret_name, directory_visitor *visit, void *context);
/* Reads "SHA256:SIZE", the hash of an attachment whose content is in the store. */
bool file_id_parse(struct slice text, struct file_id *ret_id);

void file_ids_add(struct file_ids *ids, const struct file_id *id);
/* Adds the Files that the shape locates in valid JSON, and those that hold encoded values. */
void file_ids_add_values(struct file_ids *ids, struct slice shape, struct slice json);
/* Adds the hashes that any text mentions (records/file_mention.h), with FILE_SIZE_UNKNOWN. */
void file_ids_add_mentions(struct file_ids *ids, struct slice text);
void file_ids_add_hash(struct file_ids *ids, struct slice hash, uint64_t size);
bool file_ids_contain(const struct file_ids *ids, const struct file_id *id); /* after file_ids_unique */
void file_ids_unique(struct file_ids *ids);                                  /* sorts them and removes duplicates */
void file_ids_finish(struct file_ids *ids);

/* ---- Inputs (file_inputs.c) ---- */

/* Returns arguments in which each File and Directory knows its path in a step's working directory. */
struct slice file_inputs_arrange(struct slice shape, struct slice args, struct arena *arena);

/* Appends a part of arranged arguments with each File and Directory replaced by its path. */
void file_inputs_as_paths(struct slice shape, struct slice json, struct buffer *out);

/* The same by its type. False: the type has neither, and nothing is appended. */
bool file_inputs_of_type(const struct type *type, struct slice json, struct buffer *out);

/* Appends all arguments of a step with each File and Directory replaced by its path, after `prefix`. */
void file_values_as_paths(struct slice shape, struct slice json, const char *prefix, struct buffer *out);

/* The files of all arguments as attachments at those paths, each once. The path of an empty directory ends in a slash.
 * The list is in the arena. */
struct process_file *file_values_as_attachments(struct slice shape, struct slice json, struct arena *arena,
                                                uint32_t *ret_count);

#endif

/* Checks `import`, and the setting `files`, whose entries name attachments or directories of them. */
#include "base/memory.h"
#include "workflow/attachments/local_attachments.h"
#include "workflow/check/check_settings.h"
#include "workflow/types/file_value.h"

#include <stdlib.h>

#define DIRECTORY_FILES_MAX 200000U /* entries that directories add to all `files` of one registration */

static void check_import(struct checker *checker, const struct syntax_file *file, struct span import,
                         const struct type *type)
{
	if (import.source == NULL)
		return;
	if (type == &file_type)
		check_needs_version(checker, FEATURE_IMPORTS, import, "`import`");
	else if (type == &path_type)
		check_needs_version(checker, FEATURE_SHARED_PATHS, import, "`import Path`");
	else
		check_needs_version(checker, FEATURE_DIRECTORIES, import, "`import Directory`");
	for (uint32_t i = 0; i < file->declaration_count; i++) {
		const struct syntax_declaration *declaration = &file->declarations[i];
		if (declaration->kind == SYNTAX_TYPE && slice_equal(declaration->name.text, type->name))
			diagnostics_error(checker->diagnostics, declaration->name.span,
			                  "`%.*s` is imported in this file, so it cannot be declared",
			                  SLICE_ARGS(type->name));
	}
}

void check_imports(struct checker *checker, const struct syntax *syntax)
{
	checker->syntax = syntax;
	for (size_t i = 0; i < syntax->file_count; i++) {
		check_import(checker, &syntax->files[i], syntax->files[i].file_import, &file_type);
		check_import(checker, &syntax->files[i], syntax->files[i].directory_import, &directory_type);
		check_import(checker, &syntax->files[i], syntax->files[i].path_import, &path_type);
	}
}

const struct type *check_imported(const struct checker *checker, const struct syntax_type *name)
{
	const struct type *const types[] = {&file_type, &directory_type, &path_type};
	for (size_t i = 0; checker->syntax != NULL && i < checker->syntax->file_count; i++) {
		const struct syntax_file *file = &checker->syntax->files[i];
		const struct span *const imports[] = {&file->file_import, &file->directory_import, &file->path_import};
		for (size_t k = 0; k < sizeof types / sizeof(void *); k++) {
			if (slice_equal(name->name, types[k]->name) && imports[k]->source == name->span.source)
				return types[k];
		}
	}
	return NULL;
}

enum { UNUSED, IN_DIRECTORY, NAMED };

struct file_list {
	struct process_file *all;
	size_t count;
	size_t capacity;
	unsigned char *use;               /* of each attachment */
	const struct attachment **sorted; /* by path, and then by position */
	bool has_local;                   /* see attachment_local_path */
};

static int compare_attachments(const void *left, const void *right)
{
	const struct attachment *one = *(const struct attachment *const *)left;
	const struct attachment *other = *(const struct attachment *const *)right;
	int order = slice_compare(one->path, other->path);
	return order != 0 ? order : (one > other) - (one < other);
}

/* The first one with this path, or NULL. */
static const struct attachment *find_attachment(const struct checker *checker, const struct file_list *list,
                                                struct slice path)
{
	size_t low = 0;
	for (size_t high = checker->attachment_count; low < high;) {
		size_t middle = low + (high - low) / 2;
		if (slice_compare(list->sorted[middle]->path, path) < 0)
			low = middle + 1;
		else
			high = middle;
	}
	return low < checker->attachment_count && slice_equal(list->sorted[low]->path, path) ? list->sorted[low] : NULL;
}

static void check_target(struct checker *checker, const struct process_file *file, struct span span)
{
	char target[FILE_LINK_TARGET_MAX + 1];
	check_needs_version(checker, FEATURE_FILE_LINKS, span, "a symbolic link in `files`");
	if (!file_link_read(file->path, file->hash, target))
		diagnostics_error(checker->diagnostics, span, "the link `%.*s` does not stay in the working directory",
		                  SLICE_ARGS(file->path));
}

static void add_file(struct checker *checker, struct file_list *list, size_t index, struct span span)
{
	const struct attachment *attachment = &checker->attachments[index];
	if (list->use[index] != UNUSED)
		return;
	list->use[index] = IN_DIRECTORY;
	mem_grow(list->all, list->capacity, list->count + 1);
	struct process_file *file = &list->all[list->count++];
	file->mode = 0;
	struct slice name = attachment_name(attachment->path);
	file->path = (struct slice){arena_string(&checker->unit->arena, name), name.size};
	file->hash = (struct slice){arena_string(&checker->unit->arena, attachment->hash), attachment->hash.size};
	if (process_file_is_stored(file))
		check_needs_version(checker, FEATURE_FILES, span, "a large file in `files`");
	if (file_hash_is_link(file->hash))
		check_target(checker, file, span);
}

/* False: no attachment is in this directory. */
static bool add_directory(struct checker *checker, struct file_list *list, struct slice path, struct span span)
{
	bool found = false;
	size_t prefix = path.size - attachment_name(path).size;
	for (size_t i = 0; i < checker->attachment_count; i++) {
		struct slice inner = checker->attachments[i].path;
		if (inner.size <= path.size || inner.data[path.size] != '/' ||
		    memcmp(inner.data, path.data, path.size) != 0 ||
		    check_path_fault((struct slice){inner.data + prefix, inner.size - prefix}) != NULL)
			continue;
		found = true;
		if (checker->directory_files++ == DIRECTORY_FILES_MAX)
			diagnostics_error(checker->diagnostics, span,
			                  "the directories in all `files` have more than %u files together",
			                  DIRECTORY_FILES_MAX);
		if (checker->directory_files > DIRECTORY_FILES_MAX || checker->version < FEATURE_FILES)
			break;
		add_file(checker, list, i, span);
	}
	if (found)
		check_needs_version(checker, FEATURE_FILES, span, "a directory in `files`");
	return found;
}

struct slice check_attachment_path(struct slice path)
{
	path.size -= path.size > 1 && path.data[path.size - 1] == '/';
	return path;
}

/* False: it is neither an attachment nor a directory with some. */
static bool add_path(struct checker *checker, struct file_list *list, struct slice path, struct span span)
{
	const struct attachment *found = find_attachment(checker, list, path);
	if (found == NULL)
		return add_directory(checker, list, path, span);
	size_t i = (size_t)(found - checker->attachments);
	if (list->use[i] == NAMED)
		diagnostics_error(checker->diagnostics, span, "`%.*s` appears twice",
		                  SLICE_ARGS(attachment_name(path)));
	add_file(checker, list, i, span);
	list->use[i] = NAMED;
	return true;
}

static void add_entry(const struct setting_context *context, const struct syntax_name *key,
                      const struct syntax_value *value, struct file_list *list)
{
	struct checker *checker = context->checker;
	struct slice path;
	if (!setting_text(context, key, value, "a list of paths", &path))
		return;
	path = checker->version >= FEATURE_FILES ? check_attachment_path(path) : path;
	const char *fault = check_path_fault(path);
	if (fault != NULL) {
		diagnostics_error(checker->diagnostics, value->span, "this path %s", fault);
		return;
	}
	if (list->has_local &&
	    add_path(checker, list, attachment_local_path(&checker->arena, value->span.source->path, path),
	             value->span))
		check_needs_version(checker, FEATURE_APPLY_SKIPS, value->span, ATTACHMENT_LOCAL_FEATURE);
	else if (!add_path(checker, list, path, value->span))
		diagnostics_error(checker->diagnostics, value->span, "the file `%.*s` was not included in the request",
		                  SLICE_ARGS(path));
}

void setting_files(const struct setting_context *context, const struct syntax_setting *setting,
                   struct process_file **ret_files, uint32_t *ret_count)
{
	const struct syntax_value *value = setting->value;
	if (value->kind != SYNTAX_VALUE_LIST) {
		setting_refuse(context, &setting->key, value, "a list of paths");
		return;
	}
	size_t count = context->checker->attachment_count;
	struct file_list list = {.use = mem_zero(count + 1), .sorted = mem_array(count + 1, sizeof(void *))};
	for (size_t i = 0; i < count; i++) {
		list.sorted[i] = &context->checker->attachments[i];
		list.has_local |= attachment_name(list.sorted[i]->path).size != list.sorted[i]->path.size;
	}
	qsort(list.sorted, count, sizeof(void *), compare_attachments);
	for (uint32_t i = 0; i < value->item_count; i++)
		add_entry(context, &setting->key, value->items[i], &list);
	*ret_files = arena_alloc(&context->checker->unit->arena, (list.count + 1) * sizeof **ret_files);
	for (size_t i = 0; i < list.count; i++)
		(*ret_files)[i] = list.all[i];
	*ret_count = (uint32_t)list.count;
	mem_free(list.all);
	mem_free(list.use);
	mem_free(list.sorted);
}

/* See attachment_paths.h. */
#include "workflow/attachments/attachment_paths.h"

#include "base/name_map.h"
#include "workflow/check/check.h"

/* An invalid path is left out, and registry_register reports it. */
static void add_path(struct slice path, struct name_map *paths, struct buffer *out)
{
	path = check_attachment_path(path);
	if (check_path_fault(path) != NULL || memchr(path.data, '\0', path.size) != NULL ||
	    !name_map_add(paths, path, out))
		return;
	buffer_append_slice(out, path);
	buffer_append_char(out, '\0');
}

static void add_paths(const struct syntax_declaration *declaration, struct name_map *paths, struct buffer *out)
{
	struct arena *arena = &paths->arena;
	bool runs = declaration->kind == SYNTAX_PROCESS || declaration->kind == SYNTAX_VARIANT ||
	            declaration->kind == SYNTAX_JOB;
	if (!runs || declaration->settings == NULL)
		return;
	for (uint32_t i = 0; i < declaration->settings->count; i++) {
		const struct syntax_setting *setting = &declaration->settings->entries[i];
		if (slice_is(setting->key.text, "image") && setting->value->kind == SYNTAX_VALUE_STRING) {
			struct slice name = parser_unquote(setting->value->text, arena);
			if (image_archive_path(name).data != NULL && image_name_is_valid(name))
				add_path(name, paths, out);
		}
		bool templates = slice_is(setting->key.text, "templates") &&
		                 setting->value->kind == SYNTAX_VALUE_OBJECT;
		for (uint32_t j = 0; templates && j < setting->value->entry_count; j++)
			if (setting->value->entries[j].value->kind == SYNTAX_VALUE_STRING)
				add_path(parser_unquote(setting->value->entries[j].value->text, arena), paths, out);
		if (!slice_is(setting->key.text, "files") || setting->value->kind != SYNTAX_VALUE_LIST)
			continue;
		for (uint32_t j = 0; j < setting->value->item_count; j++)
			if (setting->value->items[j]->kind == SYNTAX_VALUE_STRING)
				add_path(parser_unquote(setting->value->items[j]->text, arena), paths, out);
	}
}

void attachment_paths_list(const struct syntax *syntax, struct buffer *out)
{
	struct name_map paths = {0};
	for (size_t i = 0; i < syntax->file_count; i++) {
		for (uint32_t k = 0; k < syntax->files[i].declaration_count; k++)
			add_paths(&syntax->files[i].declarations[k], &paths, out);
	}
	name_map_finish(&paths);
}

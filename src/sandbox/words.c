/* See words.h. */
#include "sandbox/words.h"

#include <assert.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

void words_add(struct words *words, ...)
{
	va_list args;
	va_start(args, words);
	for (const char *word = va_arg(args, const char *); word != NULL; word = va_arg(args, const char *)) {
		if (words->count + 2 > words->capacity) {
			words->capacity = 2 * words->capacity + 16;
			char **larger = arena_alloc(words->arena, words->capacity * sizeof *larger);
			for (size_t i = 0; i < words->count; i++)
				larger[i] = words->all[i];
			words->all = larger;
		}
		words->all[words->count++] = arena_string(words->arena, slice_of(word));
	}
	va_end(args);
}

char *text_format(struct arena *arena, const char *format, ...)
{
	va_list args;
	va_start(args, format);
	size_t size = (size_t)vsnprintf(NULL, 0, format, args) + 1;
	va_end(args);
	char *text = arena_alloc(arena, size);
	va_start(args, format);
	vsnprintf(text, size, format, args);
	va_end(args);
	return text;
}

static const char *as_prefix(const char *directory)
{
	return strcmp(directory, "/") == 0 ? "" : directory;
}

char *path_join(struct arena *arena, const char *directory, const char *name)
{
	return text_format(arena, "%s/%s", as_prefix(directory), name);
}

char *path_parent(struct arena *arena, const char *path)
{
	assert(path[0] == '/');
	size_t size = (size_t)(strrchr(path, '/') - path);
	return arena_string(arena, (struct slice){path, size != 0 ? size : 1});
}

bool path_within(const char *path, const char *directory)
{
	size_t size = strlen(as_prefix(directory));
	return strncmp(path, directory, size) == 0 && (path[size] == '/' || path[size] == '\0');
}

char *path_move(struct arena *arena, const char *path, const char *from, const char *to)
{
	assert(path_within(path, from));
	const char *rest = as_prefix(path) + strlen(as_prefix(from));
	return text_format(arena, "%s%s", rest[0] != '\0' ? as_prefix(to) : to, rest);
}

/* Private to sandbox: lists of strings, and paths as text. Nothing here makes a system call. */
#ifndef CLUSTERD_SANDBOX_WORDS_H
#define CLUSTERD_SANDBOX_WORDS_H

#include "base/arena.h"

#include <stdbool.h>

/* Start with {.arena = ...}. Unless it is empty, `all` ends with NULL. */
struct words {
	struct arena *arena;
	char **all;
	size_t count;
	size_t capacity;
};

/* Appends copies of the arguments, up to the first NULL. */
void words_add(struct words *words, ...) __attribute__((sentinel));
char *text_format(struct arena *arena, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* Paths are absolute and have no trailing slash, apart from "/". */
char *path_join(struct arena *arena, const char *directory, const char *name);
char *path_parent(struct arena *arena, const char *path);
bool path_within(const char *path, const char *directory); /* or the directory itself */
/* Replaces the prefix `from`, within which the path lies, by `to`. */
char *path_move(struct arena *arena, const char *path, const char *from, const char *to);

#endif

/* See slurm.h. This file has the texts, lists and messages, and values.c reads the values of options. */
#include "slurm.h"

#include "jobs/job_query.h"

#include "process/unix_user.h"

#include <limits.h>
#include <string.h>
#include <unistd.h>

const char *slurm_name = "clusterctl";
struct arena slurm_arena;

const char *slurm_keep(struct buffer *take_text)
{
	const char *text = arena_string(&slurm_arena, slice_of(buffer_string(take_text)));
	buffer_finish(take_text);
	return text;
}

const char *slurm_text(const char *format, ...)
{
	struct buffer text = BUFFER_EMPTY;
	va_list args;
	va_start(args, format);
	buffer_formatv(&text, format, args);
	va_end(args);
	return slurm_keep(&text);
}

int slurm_error(const char *format, ...)
{
	struct buffer text = BUFFER_EMPTY;
	va_list args;
	va_start(args, format);
	buffer_formatv(&text, format, args);
	va_end(args);
	fprintf(stderr, "%s: error: %s\n", slurm_name, slurm_keep(&text));
	return EXIT_FAILED;
}

int slurm_report(const struct context *context)
{
	return slurm_error("%s", client_whole_text(context->client, &context->error));
}

const char *slurm_program(void)
{
	static char path[PATH_MAX];
	if (path[0] == '\0' && readlink("/proc/self/exe", path, sizeof path - 1) < 0)
		return "/usr/bin/clusterctl";
	return path;
}

const char *slurm_caller(struct context *context)
{
	struct caller caller;
	if (find_caller(context, &caller) != 0)
		return NULL;
	const char *name = caller.person != NULL ? caller.person : unix_user_own_name(&slurm_arena);
	return name != NULL ? name : slurm_text("%u", geteuid());
}

/* The array has room for a power of two, and for one zeroed element after that. */
void *slurm_grow(void *array, size_t count, size_t size)
{
	if ((count & (count - 1)) != 0)
		return array;
	void *larger = arena_alloc(&slurm_arena, (2 * count + 2) * size);
	return count != 0 ? memcpy(larger, array, count * size) : larger;
}

void list_add(struct slurm_list *list, const char *text)
{
	list->all = slurm_grow(list->all, list->count, sizeof *list->all);
	list->all[list->count++] = text;
}

bool list_has(struct slurm_list list, const char *text)
{
	LIST_EACH (item, list) {
		if (strcmp(item, text) == 0)
			return true;
	}
	return false;
}

struct slurm_list list_split(const char *text, const char *separators)
{
	struct slurm_list list = {0};
	bool in_brackets = false;
	for (const char *start = text, *at = text; at != NULL; at = *at != '\0' ? at + 1 : NULL) {
		in_brackets = *at == '[' || (in_brackets && *at != ']');
		if (*at != '\0' && (in_brackets || strchr(separators, *at) == NULL))
			continue;
		if (at > start)
			list_add(&list, arena_string(&slurm_arena, (struct slice){start, (size_t)(at - start)}));
		start = at + 1;
	}
	return list;
}

const char *list_join(struct slurm_list list, const char *separator)
{
	struct buffer text = BUFFER_EMPTY;
	for (size_t i = 0; i < list.count; i++)
		buffer_format(&text, "%s%s", i > 0 ? separator : "", list.all[i]);
	return slurm_keep(&text);
}

const char *list_json(struct slurm_list list)
{
	struct buffer text = BUFFER_EMPTY;
	buffer_append_char(&text, '[');
	for (size_t i = 0; i < list.count; i++) {
		buffer_append_string(&text, i > 0 ? "," : "");
		json_quote(&text, slice_of(list.all[i]));
	}
	buffer_append_char(&text, ']');
	return slurm_keep(&text);
}

struct slice slurm_pack_list(char *const *entries)
{
	struct buffer list = BUFFER_EMPTY;
	for (; *entries != NULL; entries++)
		buffer_append(&list, *entries, strlen(*entries) + 1);
	struct slice packed = {arena_string(&slurm_arena, (struct slice){buffer_string(&list), list.size}), list.size};
	buffer_finish(&list);
	return packed;
}

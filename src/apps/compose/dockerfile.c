/* See dockerfile.h. */
#include "apps/compose/dockerfile.h"

#include "base/memory.h"

#include <fnmatch.h>
#include <strings.h>

#define BLANKS " \t\r"

struct reader {
	struct arena *arena;
	struct dockerfile_inputs inputs;
	struct compose_words stages;
};

static bool starts_with(const char *text, const char *start)
{
	return strncasecmp(text, start, strlen(start)) == 0;
}

static bool is_literal(const char *word)
{
	return word[strcspn(word, "$\"'\\")] == '\0';
}

static bool is_stage(const struct reader *reader, const char *name)
{
	return compose_words_have(&reader->stages, name) ||
	       (name[0] != '\0' && name[strspn(name, "0123456789")] == '\0');
}

static bool mount_has_no_input(const char *flag)
{
	return is_literal(flag) && strstr(flag, "from=") == NULL &&
	       (starts_with(flag, "--mount=type=cache,") || starts_with(flag, "--mount=type=tmpfs,") ||
	        starts_with(flag, "--mount=type=secret,") || starts_with(flag, "--mount=type=ssh"));
}

static bool read_from(struct reader *reader, const char *const *words, size_t count)
{
	if (count == 0 || !is_literal(words[0]))
		return false;
	if (!compose_words_have(&reader->stages, words[0]) && strcmp(words[0], "scratch") != 0)
		compose_words_add(&reader->inputs.bases, reader->arena, words[0]);
	if (count == 3)
		compose_words_add(&reader->stages, reader->arena, words[2]);
	return true;
}

static bool read_instruction(struct reader *reader, const char *line)
{
	struct compose_words words = {0};
	const char *from = "";
	size_t at = 1;
	if (strstr(line, "<<") != NULL)
		return false;
	for (size_t size; (size = strcspn(line += strspn(line, BLANKS), BLANKS)) != 0; line += size)
		compose_words_add(&words, reader->arena, arena_string(reader->arena, (struct slice){line, size}));
	for (; at < words.count && starts_with(words.all[at], "--"); at++) {
		if ((starts_with(words.all[at], "--mount") && !mount_has_no_input(words.all[at])) ||
		    starts_with(words.all[at], "--platform") || starts_with(words.all[at], "--parents"))
			return false;
		if (starts_with(words.all[at], "--from="))
			from = words.all[at] + strlen("--from=");
	}
	if (words.count == 0 || strcasecmp(words.all[0], "ONBUILD") == 0)
		return words.count == 0;
	if (strcasecmp(words.all[0], "FROM") == 0)
		return read_from(reader, words.all + at, words.count - at);
	if ((strcasecmp(words.all[0], "COPY") != 0 && strcasecmp(words.all[0], "ADD") != 0) || is_stage(reader, from))
		return true;
	for (; at + 1 < words.count; at++) {
		if (!is_literal(from) || !is_literal(words.all[at]) || strchr(words.all[at], ':') != NULL)
			return false;
		compose_words_add(&reader->inputs.sources, reader->arena, from);
		compose_words_add(&reader->inputs.sources, reader->arena, words.all[at]);
	}
	return is_literal(from) && (words.count < 2 || words.all[words.count - 1][0] != '[');
}

static bool changes_syntax(const char *comment)
{
	const char *name = comment + 1 + strspn(comment + 1, BLANKS);
	const char *sign = name + strcspn(name, BLANKS "=\n");
	sign += strspn(sign, BLANKS);
	if (*sign != '=')
		return false;
	const char *value = sign + 1 + strspn(sign + 1, BLANKS);
	return starts_with(name, "escape") ||
	       (starts_with(name, "syntax") && !starts_with(value, "docker/dockerfile:"));
}

bool dockerfile_read(struct arena *arena, const char *text, struct dockerfile_inputs *ret_inputs)
{
	struct reader reader = {.arena = arena};
	struct buffer joined = BUFFER_EMPTY;
	bool known = (unsigned char)text[0] < 0x80; /* no byte order mark */
	for (size_t size; known && *text != '\0'; text += size + (text[size] == '\n')) {
		const char *first = text + strspn(text, BLANKS);
		size_t end = size = strcspn(text, "\n");
		while (end > 0 && strchr(BLANKS, text[end - 1]) != NULL)
			end--;
		if (end == 0 || *first == '#') {
			known = end == 0 || !changes_syntax(first);
			continue;
		}
		buffer_append(&joined, text, end - (text[end - 1] == '\\'));
		if (text[end - 1] != '\\') {
			known = read_instruction(&reader, buffer_string(&joined));
			buffer_clear(&joined);
		}
	}
	known = known && joined.size == 0;
	buffer_finish(&joined);
	if (known)
		*ret_inputs = reader.inputs;
	return known;
}

/* Only patterns that fnmatch reads as Docker does are used, or more narrowly, as with "**". */
bool dockerfile_ignores(const char *text, const char *path)
{
	bool ignores = false;
	for (size_t size; *text != '\0'; text += size + (text[size] == '\n')) {
		size = strcspn(text, "\n");
		if (text[strspn(text, BLANKS)] == '!')
			return false;
		size_t end = strcspn(text, "\r\n");
		char *pattern = mem_format("%.*s", (int)(end - (end > 0 && text[end - 1] == '/')), text);
		bool is_anywhere = starts_with(pattern, "**/");
		const char *name = strrchr(path, '/');
		if (pattern[0] != '#' && pattern[strcspn(pattern, "[\\" BLANKS)] == '\0')
			ignores = ignores || fnmatch(pattern + (is_anywhere ? 3 : pattern[0] == '/'),
			                             is_anywhere && name != NULL ? name + 1 : path, FNM_PATHNAME) == 0;
		mem_free(pattern);
	}
	return ignores;
}

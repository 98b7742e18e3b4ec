/* See typed_command.h. */
#include "typed_command.h"

#include "base/memory.h"
#include "base/shell_word.h"

#include <string.h>

static char **words;
static int word_count;

void typed_command_keep(int argc, char **argv)
{
	words = argv;
	word_count = argc;
}

static void append_masked(struct buffer *line, const char *word)
{
	const char *scheme = strstr(word, "://");
	const char *colon = scheme != NULL ? strchr(scheme + 1, ':') : NULL;
	const char *at = colon != NULL ? memrchr(colon, '@', strcspn(colon, "/")) : NULL;
	char *masked = at != NULL ? mem_format("%.*s:***%s", (int)(colon - word), word, at) : mem_string(word);
	shell_word_append(line, masked);
	mem_free(masked);
}

const char *typed_command_with(struct context *context, const char *argument)
{
	const struct arguments *arguments = context->arguments;
	int end = word_count - (arguments->rest != NULL ? arguments->rest_count + 1 : 0);
	struct buffer line = BUFFER_EMPTY;
	for (int i = 0; i < word_count; i++) {
		buffer_append_string(&line, i > 0 ? " " : "");
		append_masked(&line, words[i]);
		if (i + 1 == end && argument != NULL) {
			buffer_append_string(&line, " ");
			shell_word_append(&line, argument);
		}
	}
	const char *text = arena_string(&context->arena, buffer_slice(&line));
	buffer_finish(&line);
	return text;
}

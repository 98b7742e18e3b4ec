/* Quotes text for a POSIX shell, for the commands that messages suggest. */
#ifndef CLUSTERD_BASE_SHELL_WORD_H
#define CLUSTERD_BASE_SHELL_WORD_H

#include "base/buffer.h"

#include <string.h>

static inline void shell_word_append(struct buffer *out, const char *word)
{
	static const char safe[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789._-";
	const char *quote = word[0] != '\0' && word[strspn(word, safe)] == '\0' ? "" : "'";
	buffer_append_string(out, quote);
	for (const char *at = word; *at != '\0'; at++)
		buffer_append_slice(out, *at == '\'' ? SLICE("'\\''") : (struct slice){at, 1});
	buffer_append_string(out, quote);
}

#endif

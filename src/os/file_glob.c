/* See file_glob.h. */
#include "os/file_glob.h"

#include "base/buffer.h"

int file_glob(struct slice prefix, const char *pattern, int flags, glob_t *ret_found)
{
	struct buffer whole = BUFFER_EMPTY;
	for (size_t i = 0; i < prefix.size; i++) {
		if (strchr("\\*?[]{},", prefix.data[i]) != NULL)
			buffer_append_char(&whole, '\\');
		buffer_append_char(&whole, prefix.data[i]);
	}
	buffer_append_string(&whole, pattern);
	int code = glob(buffer_string(&whole), flags, NULL, ret_found);
	buffer_finish(&whole);
	return code;
}

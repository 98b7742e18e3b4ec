/* The files of the web UI, which CMakeLists.txt embeds in the binary. */
#ifndef CLUSTERD_HTTP_WEB_FILES_H
#define CLUSTERD_HTTP_WEB_FILES_H

#include <stddef.h>

struct web_file {
	const char *path; /* relative to web/; NULL ends the list */
	const unsigned char *bytes;
	size_t size;
};

extern const struct web_file web_files[];

#endif

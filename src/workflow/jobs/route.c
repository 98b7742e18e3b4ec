/* The normal form of routes and of requests; see route.h. */
#include "workflow/jobs/route.h"

#include <string.h>

static void append_lower(struct buffer *out, struct slice text)
{
	for (size_t i = 0; i < text.size; i++) {
		char letter = text.data[i];
		buffer_append_char(out, (char)(letter >= 'A' && letter <= 'Z' ? letter - 'A' + 'a' : letter));
	}
}

void route_normal_host(struct slice host, struct buffer *out)
{
	host.size -= host.size > 1 && host.data[host.size - 1] == '.' && host.data[host.size - 2] != '.';
	append_lower(out, host);
}

void route_normal_path(struct slice path, bool prefix, struct buffer *out)
{
	path = path.size != 0 ? path : SLICE("/");
	for (size_t at = 0, end; at <= path.size; at = end + 1) {
		const char *slash = memchr(path.data + at, '/', path.size - at);
		end = slash != NULL ? (size_t)(slash - path.data) : path.size;
		struct slice segment = {path.data + at, end - at};
		bool named = (prefix && slash == NULL) ||
		             (segment.size != 0 && !slice_is(segment, ".") && !slice_is(segment, ".."));
		while (!named && slice_is(segment, "..") && out->size > 0 && out->data[--out->size] != '/')
			continue;
		if (named || slash == NULL)
			buffer_append_char(out, '/');
		if (named)
			append_lower(out, segment);
	}
}

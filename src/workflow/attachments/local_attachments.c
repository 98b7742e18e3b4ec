/* See local_attachments.h. */
#include "workflow/attachments/local_attachments.h"

#include "base/buffer.h"

struct slice attachment_local_path(struct arena *arena, struct slice source, struct slice name)
{
	struct buffer text = BUFFER_EMPTY;
	while (source.size > 0 && source.data[source.size - 1] != '/')
		source.size--;
	buffer_format(&text, "/%.*s/", SLICE_ARGS(source.size != 0 ? source : SLICE("./")));
	buffer_append_slice(&text, name);
	struct slice path = {arena_string(arena, buffer_slice(&text)), text.size};
	buffer_finish(&text);
	return path;
}

struct slice attachment_name(struct slice path)
{
	for (size_t at = path.size; at > 2 && path.data[0] == '/'; at--) {
		if (path.data[at - 1] == '/' && path.data[at - 2] == '/')
			return (struct slice){path.data + at, path.size - at};
	}
	return path;
}

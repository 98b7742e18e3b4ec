/* See image_paths.h. */
#include "process/isolation/image_paths.h"

#include "base/buffer.h"
#include "base/memory.h"

#include <errno.h>
#include <limits.h>
#include <string.h>
#include <unistd.h>

#define LINKS_MAX 40 /* as in the kernel */

const char *image_resolve(struct isolated *isolated, const char *path)
{
	struct buffer found = BUFFER_EMPTY; /* on the host; it contains no links of the image */
	char target[PATH_MAX];
	int links = 0;
	if (isolated->request.image.size == 0)
		return path;
	buffer_format(&found, "%s/rootfs", isolated->request.image.data);
	size_t root = found.size;
	for (char *rest = arena_string(&isolated->arena, slice_of(path)); rest != NULL;) {
		const char *part = strsep(&rest, "/");
		size_t parent = found.size;
		if (strcmp(part, "..") == 0 && found.size > root)
			found.size = (size_t)(strrchr(buffer_string(&found), '/') - found.data);
		if (part[0] == '\0' || strcmp(part, ".") == 0 || strcmp(part, "..") == 0)
			continue;
		buffer_format(&found, "/%s", part);
		ssize_t size = readlink(buffer_string(&found), target, sizeof target);
		if (size <= 0)
			continue;
		if (++links > LINKS_MAX)
			isolated_fail(isolated, ELOOP, "cannot find %s in the image", path);
		found.size = target[0] == '/' ? root : parent;
		char *joined = mem_format("%.*s/%s", (int)size, target, rest != NULL ? rest : "");
		rest = arena_string(&isolated->arena, slice_of(joined));
		mem_free(joined);
	}
	const char *resolved = arena_string(&isolated->arena,
	                                    slice_of(found.size > root ? buffer_string(&found) + root : "/"));
	buffer_finish(&found);
	return resolved;
}

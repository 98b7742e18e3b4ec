/* Resolves symbolic links through a view of the files. See file_view.h. */
#include "sandbox/file_view.h"

#include <string.h>

const char *view_follow(const struct file_view *view, const char *root, const char *path)
{
	struct arena *arena = view->arena;
	const char *found = "/"; /* contains no links */
	int links = 0;
	for (char *rest = text_format(arena, "%s", path); rest != NULL;) {
		const char *part = strsep(&rest, "/");
		if (strcmp(part, "..") == 0)
			found = path_parent(arena, found);
		if (part[0] == '\0' || strcmp(part, ".") == 0 || strcmp(part, "..") == 0)
			continue;
		const char *next = path_join(arena, found, part);
		const char *link = view->inspect(view, path_move(arena, next, "/", root)).link;
		if (link != NULL && ++links > LINKS_MAX)
			return NULL;
		if (link != NULL)
			rest = text_format(arena, "%s/%s", link, rest != NULL ? rest : "");
		found = link == NULL ? next : link[0] == '/' ? "/" : found;
	}
	return found;
}

const char *view_real(const struct file_view *view, const char *path)
{
	const char *found = view_follow(view, "/", path);
	return found != NULL && view->inspect(view, found).mode != 0 ? found : NULL;
}

/* Matches the patterns of --exclude as git matches those of .gitignore, one part of the path at a time. */
#include "exclude.h"

#include "pack.h"

#include "base/memory.h"

#include <fnmatch.h>

static const char *next_part(const char *path)
{
	path += strcspn(path, "/");
	return path + strspn(path, "/");
}

static bool part_matches(const char *pattern, const char *name)
{
	char *wanted = mem_format("%.*s", (int)strcspn(pattern, "/"), pattern);
	char *part = mem_format("%.*s", (int)strcspn(name, "/"), name);
	bool matches = fnmatch(wanted, part, 0) == 0;
	mem_free(part);
	mem_free(wanted);
	return matches;
}

/* Two stars and a slash stand for any number of directories. Two stars at the end match one part, like a single star,
 * which leaves out all that is below it too. After a mismatch, the last such stars take one more part of the name. */
static bool path_matches(const char *pattern, const char *name, bool at_any_depth)
{
	const char *after_stars = at_any_depth ? pattern : NULL;
	const char *resume = name;
	while (*name != '\0') {
		if (strncmp(pattern, "**/", strlen("**/")) == 0) {
			after_stars = pattern = next_part(pattern);
			resume = name;
		} else if (*pattern != '\0' && part_matches(pattern, name)) {
			pattern = next_part(pattern);
			name = next_part(name);
		} else if (after_stars != NULL) {
			pattern = after_stars;
			name = resume = next_part(resume);
		} else {
			return false;
		}
	}
	return *pattern == '\0';
}

bool exclude_matches(const struct context *context, const char *name)
{
	bool found = false;
	FLAG_EACH (option, context->arguments, "--exclude") {
		const char *given = option->value;
		char *pattern = mem_format("%.*s", SLICE_ARGS(pack_trim(given + (given[0] == '/'))));
		bool is_path = given[0] == '/' || strncmp(given, "./", 2) == 0 || strchr(pattern, '/') != NULL;
		found = found || (pattern[0] != '\0' && path_matches(pattern, name, !is_path));
		mem_free(pattern);
	}
	return found;
}

bool exclude_covers(const struct context *context, const char *name, size_t top)
{
	char *path = mem_string(name);
	bool found = false;
	for (char *end = path + strlen(path); end != NULL && end > path + top && !found; end = strrchr(path, '/')) {
		*end = '\0';
		found = exclude_matches(context, path);
	}
	mem_free(path);
	return found;
}

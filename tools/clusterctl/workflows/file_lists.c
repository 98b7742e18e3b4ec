/* See file_lists.h. */
#include "file_lists.h"

#include "base/json.h"
#include "base/json_writer.h"

#include <errno.h>
#include <glob.h>
#include <locale.h>
#include <unistd.h>

/* An unreadable directory must not make the list shorter. */
static int stops_search(const char *path, int number)
{
	(void)path;
	return number != ENOENT && number != ENOTDIR;
}

static int write_matches(const char *pattern, struct json_writer *json, struct error *error)
{
	glob_t found = {0};
	locale_t utf8 = newlocale(LC_CTYPE_MASK, "C.UTF-8", (locale_t)0); /* With it, `?` matches a whole character. */
	locale_t before = uselocale(utf8);
	int result = glob(pattern, 0, stops_search, &found);
	uselocale(before);
	if (utf8 != (locale_t)0)
		freelocale(utf8);
	for (size_t i = 0; result == 0 && i < found.gl_pathc; i++)
		json_write_string(json, NULL, found.gl_pathv[i]);
	globfree(&found);
	if (result == GLOB_NOMATCH)
		return error_set(error, ERR_INVALID,
		                 "no file matches %s; a list of files is a pattern or a JSON array, such as []",
		                 pattern);
	return result == 0 ? 0 : error_set(error, ERR_IO, "cannot read a directory of the pattern %s", pattern);
}

int file_list_write(const char *const *words, size_t count, bool allows_paths, struct buffer *out, struct error *error)
{
	struct json_writer json = {.out = out};
	int code = 0;
	if (count == 1 && json_check(slice_of(words[0]), NULL) == 0) {
		buffer_append_string(out, words[0]);
		return 0;
	}
	json_begin_array(&json, NULL);
	for (size_t i = 0; i < count && code == 0; i++) {
		if (access(words[i], F_OK) != 0)
			code = write_matches(words[i], &json, error);
		else if (allows_paths)
			json_write_string(&json, NULL, words[i]);
		else
			code = error_set(
				error, ERR_INVALID,
				"%s is given for a list of files that is not the last parameter; put the pattern in "
				"quotes, or use --set or a JSON array",
				words[i]);
	}
	json_end_array(&json);
	return code;
}

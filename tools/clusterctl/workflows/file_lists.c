/* See file_lists.h. */
#include "file_lists.h"

#include "pack/pack.h"

#include "base/json.h"
#include "base/json_writer.h"
#include "base/utf8.h"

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

int check_path_is_text(struct slice path, struct error *error)
{
	if (utf8_is_text(path))
		return 0;
	return error_set(error, ERR_INVALID, "the path %.*s is not UTF-8 text; rename the file or its directory",
	                 SLICE_ARGS(path));
}

static int write_path(struct context *context, const char *path, struct json_writer *json)
{
	if (pack_excludes_path(context, path))
		return 0;
	json_write_string(json, NULL, path);
	return check_path_is_text(slice_of(path), &context->error);
}

static int write_matches(struct context *context, const char *pattern, struct json_writer *json)
{
	struct error *error = &context->error;
	int code = 0;
	if (strstr(pattern, "**") != NULL)
		return error_set(error, ERR_INVALID,
		                 "%s has **, but a pattern cannot match at any depth; give one pattern for each depth, "
		                 "such as 'a/*.txt' 'a/*/*.txt', or pass a Directory",
		                 pattern);
	glob_t found = {0};
	locale_t utf8 = newlocale(LC_CTYPE_MASK, "C.UTF-8", (locale_t)0); /* With it, `?` matches a whole character. */
	locale_t before = uselocale(utf8);
	int result = glob(pattern, 0, stops_search, &found);
	uselocale(before);
	if (utf8 != (locale_t)0)
		freelocale(utf8);
	for (size_t i = 0; result == 0 && code == 0 && i < found.gl_pathc; i++)
		code = write_path(context, found.gl_pathv[i], json);
	globfree(&found);
	if (result == GLOB_NOMATCH)
		return error_set(error, ERR_INVALID,
		                 "no file matches %s; a list of files is a pattern or a JSON array, such as []",
		                 pattern);
	return result == 0 ? code : error_set(error, ERR_IO, "cannot read a directory of the pattern %s", pattern);
}

int file_list_write(struct context *context, const char *const *words, size_t count, bool allows_paths,
                    struct buffer *out)
{
	struct error *error = &context->error;
	struct json_writer json = {.out = out};
	int code = 0;
	if (count == 1 && json_check(slice_of(words[0]), NULL) == 0) {
		buffer_append_string(out, words[0]);
		return 0;
	}
	json_begin_array(&json, NULL);
	for (size_t i = 0; i < count && code == 0; i++) {
		if (access(words[i], F_OK) != 0)
			code = write_matches(context, words[i], &json);
		else if (allows_paths)
			code = write_path(context, words[i], &json);
		else
			code = error_set(
				error, ERR_INVALID,
				"%s is given for a list of files that is not the last parameter; put the pattern in "
				"quotes, or use --set or a JSON array",
				words[i]);
	}
	json_end_array(&json);
	if (code == 0 && json_count(buffer_slice(out)) == 0)
		return error_set(error, ERR_INVALID, "--exclude leaves nothing of %s; an empty list is []", words[0]);
	return code;
}

/* See path_report.h. */
#include "executor/calls/path_report.h"

#include "base/json_reader.h"
#include "executor/files/file_io.h"
#include "records/path_check.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#define REPORT_SIZE_MAX (1 << 20)

const char *const *path_report_command(struct slice outputs, struct slice watched, const char *const *argv,
                                       struct arena *arena)
{
	struct slice checks = json_get(outputs, "checks");
	size_t size = 0, count = 0;
	if (json_kind(checks) != JSON_ARRAY)
		return argv;
	while (argv[size] != NULL)
		size++;
	const char **words = arena_alloc(arena, (json_count(checks) + watched.size / 2 + size + 3) * sizeof *words);
	words[count++] = PATH_CHECK_PROGRAM;
	bool waits = false;
	JSON_EACH (check, checks) {
		const char *word = words[count++] = json_keep(arena, check);
		waits |= word[0] == PATH_CHECK_STEADY || word[0] == PATH_CHECK_OUTPUT || word[0] == PATH_CHECK_OPTIONAL;
	}
	for (size_t at = 0; waits && at < watched.size; at += strlen(watched.data + at) + 1) {
		char *word = arena_alloc(arena, strlen(watched.data + at) + 2);
		word[0] = PATH_CHECK_WATCHED;
		memcpy(word + 1, watched.data + at, strlen(watched.data + at) + 1);
		words[count++] = word;
	}
	words[count++] = "--";
	memcpy(words + count, argv, (size + 1) * sizeof *argv);
	return words;
}

static int open_below(int take_directory, const char *name, int flags)
{
	if (take_directory < 0)
		return -1;
	int file = openat(take_directory, name, flags | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
	close(take_directory);
	return file;
}

/* The step may have replaced any part of the path with a link. */
void path_report_read(const char *directory, struct buffer *out)
{
	struct stat status;
	int work = open(directory, O_PATH | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
	int file = open_below(open_below(work, PATH_REPORT_DIRECTORY, O_PATH | O_DIRECTORY), PATH_REPORT_FILE,
	                      O_RDONLY);
	if (file < 0)
		return;
	if (fstat(file, &status) == 0 && S_ISREG(status.st_mode) && status.st_size <= REPORT_SIZE_MAX) {
		ssize_t size = file_read_all(file, buffer_reserve(out, (size_t)status.st_size + 1),
		                             (size_t)status.st_size);
		out->size += size > 0 ? (size_t)size : 0;
	}
	close(file);
}

bool path_report_is_unused(struct slice outputs, const char *directory, struct buffer *warnings)
{
	struct buffer report = BUFFER_EMPTY;
	if (json_kind(json_get(outputs, "checks")) == JSON_ARRAY)
		path_report_read(directory, &report);
	bool is_unused = strncmp(buffer_string(&report), PATH_REPORT_UNUSED "\n", sizeof PATH_REPORT_UNUSED) == 0;
	if (strncmp(buffer_string(&report), PATH_REPORT_CHANGED "\n", sizeof PATH_REPORT_CHANGED) == 0)
		buffer_append_string(warnings, PATH_REPORT_CHANGED "\n");
	buffer_finish(&report);
	return is_unused;
}

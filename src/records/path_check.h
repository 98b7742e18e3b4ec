/* How a node has paths checked by a step's own process. It puts these words before the command:
 *
 *	PATH_CHECK_PROGRAM CHECK… --
 *
 * Each check is one word whose first character says its kind, and they come in the order of the kinds below.
 * Without a command, the program only compares the inputs. */
#ifndef CLUSTERD_RECORDS_PATH_CHECK_H
#define CLUSTERD_RECORDS_PATH_CHECK_H

#include <string.h>

#define PATH_CHECK_PROGRAM "clusterd-check-paths" /* No file has this name; see launch_execute. */

/* The `listing` of a file begins with this character. It describes the files beside it, and nodes do not compare it. */
#define PATH_COMPANIONS '+'

/* The companions of a file are the paths that begin with this many bytes of its absolute path, and a dot. That leaves out
 * the last extension, and a compressor's after it. */
static inline size_t path_companion_stem(const char *path)
{
	static const char *const compressed[] = {".gz", ".bgz", ".bz2", ".xz", ".zst"};
	const char *name = strrchr(path, '/') + 1, *dot = name[0] != '\0' ? strrchr(name + 1, '.') : NULL;
	for (size_t i = 0; dot != NULL && i < sizeof compressed / sizeof *compressed; i++) {
		const char *inner = memrchr(name + 1, '.', (size_t)(dot - name - 1));
		if (inner != NULL && strcmp(dot, compressed[i]) == 0)
			return (size_t)(inner - path);
	}
	return dot != NULL ? (size_t)(dot - path) : strlen(path);
}

enum path_check_kind {
	PATH_CHECK_INPUT = 'i',    /* The stamp that a Path must have follows, then a colon, and then its path. */
	PATH_CHECK_STEADY = 's',   /* The same, but it is compared again after the command. */
	PATH_CHECK_OUTPUT = 'o',   /* The path of a Path that the step returns follows. */
	PATH_CHECK_OPTIONAL = 'p', /* The same, but the path may be missing. */
	PATH_CHECK_WORD = 'w',     /* A word of the command follows, which may be a path. */
	PATH_CHECK_WATCHED = 'l',  /* An entry of the step's list of outputs follows (process/open_outputs.h). */
};

/* The findings are lines of this file, below the working directory. The first is PATH_REPORT_CHANGED if that is so, or else
 * PATH_REPORT_UNUSED if there are words, and none has named anything.
 * The stamp of each output follows, which is empty for a missing one. */
#define PATH_REPORT_DIRECTORY ".inputs"
#define PATH_REPORT_FILE ".clusterd-paths"
#define PATH_REPORT_UNUSED "no_host_paths" /* The node passes this word on to the leader. */
/* The node passes this line on as a warning, and the leader then stores no key. */
#define PATH_REPORT_CHANGED "a Path that it takes has changed while it ran, so its result will not be reused"

#endif

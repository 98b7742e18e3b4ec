/* Private to executor/images. */
#ifndef CLUSTERD_EXECUTOR_IMAGES_INTERNAL_H
#define CLUSTERD_EXECUTOR_IMAGES_INTERNAL_H

#include "executor/calls/workdir.h"
#include "executor/images/images.h"

/* The command line of the child: this program, PULL_MARK, its task, the image's name, the timeout in milliseconds, its pin, and
 * its directory. Standard input has the manifests that the cluster knows. The child works in an empty directory, apart from the
 * file PULL_ARCHIVE and its parts. It prints lines of progress and messages on stdout, and the cause of a failure on stderr.
 * A lookup ends with a line that has a struct image_record as a JSON object of strings. Without a pin, it finds only the digest. */
#define PULL_MARK "--pull-image"
#define PULL_TASK_PULL "pull"
#define PULL_TASK_FIND "find"                     /* the manifests */
#define PULL_TASK_DESCRIBE "describe"             /* and the description */
#define PULL_TASK_DESCRIBE_KNOWN "describe-known" /* from this node's copy of the image, if it has one */
#define PULL_MESSAGE_MARK '!'
#define PULL_ARCHIVE "archive.tar"
enum { PULL_TASK = 2, PULL_NAME, PULL_TIMEOUT, PULL_PIN, PULL_TARGET, PULL_ARGUMENTS };
enum {
	PULL_FAILED = 1,
	PULL_NO_SPACE = 3,
	PULL_TIMED_OUT = 4,
	PULL_WRONG_LOGIN = 5,
	PULL_NO_IMAGE = 6
}; /* exit codes */

/* ---- removal.c ---- */

/* Removes the images in `directory` that no sandbox has used for `age`. Returns how many. */
size_t images_remove_unused(const char *directory, struct workdirs *workdirs, msec wall, msec age);
/* Removes the least recently used one if less than a tenth of the disk is free. */
void images_make_room(const char *directory, struct workdirs *workdirs, msec wall, msec age);
/* An unprivileged daemon unpacks images without their owners. This removes them if the daemon is now root. */
void images_check_owners(const char *directory, struct workdirs *workdirs);

#endif

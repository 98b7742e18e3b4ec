/* The files of the host that configure name resolution in a sandbox.
 *
 * A mounted file keeps its old content when the original is replaced by a rename. The sandbox therefore gets a copy,
 * which the monitor rewrites in place whenever the original changes. */
#include "sandbox/internal.h"

#include "base/buffer.h"
#include "os/file.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

static void refresh(struct host_file *file)
{
	struct buffer text = BUFFER_EMPTY;
	struct stat status;
	if (stat(file->source, &status) != 0 || !S_ISREG(status.st_mode) || (status.st_mode & S_IROTH) == 0 ||
	    (status.st_ino == file->status.st_ino && status.st_size == file->status.st_size &&
	     memcmp(&status.st_ctim, &file->status.st_ctim, sizeof status.st_ctim) == 0))
		return;
	bool is_read = file_read(file->source, SIZE_MAX, &text) == 0;
	buffer_append_string(&text, file->appended);
	if (is_read && pwrite(file->copy, text.data, text.size, 0) == (ssize_t)text.size &&
	    ftruncate(file->copy, (off_t)text.size) == 0)
		file->status = status;
	buffer_finish(&text);
}

const char *host_file_copy(struct isolated *isolated, const struct plan_mount *mount)
{
	char *path = path_join(&isolated->arena, isolated->directory, ".clusterd-copy-XXXXXX");
	assert(isolated->host_file_count < PLAN_COPIES_MAX);
	struct host_file *file = &isolated->host_files[isolated->host_file_count++];
	*file = (struct host_file){.source = mount->source,
	                           .appended = mount->appended != NULL ? mount->appended : "",
	                           .path = path,
	                           .copy = mkostemp(path, O_CLOEXEC)};
	if (file->copy < 0 || fchmod(file->copy, 0644) != 0)
		isolated_fail(isolated, errno, "cannot copy %s", mount->source);
	dprintf(file->copy, "%s", file->appended); /* in case the host has no such file */
	refresh(file);
	return path;
}

void host_files_unlink(struct isolated *isolated)
{
	for (size_t i = 0; i < isolated->host_file_count; i++)
		unlink(isolated->host_files[i].path);
}

void host_files_refresh(struct isolated *isolated)
{
	for (size_t i = 0; i < isolated->host_file_count; i++)
		refresh(&isolated->host_files[i]);
}

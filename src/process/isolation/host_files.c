/* What a sandbox learns about its host: the files that configure name resolution, and its memory limit.
 *
 * A mounted file keeps its old content when the original is replaced by a rename. The sandbox therefore gets a copy,
 * which the monitor rewrites in place whenever the original changes. */
#include "process/isolation/internal.h"

#include "base/buffer.h"
#include "base/memory.h"
#include "process/cgroup.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

#define CGROUP_ROOT "/sys/fs/cgroup"
#define CHUNK 65536

static void refresh(struct host_file *file)
{
	struct buffer text = BUFFER_EMPTY;
	struct stat status;
	ssize_t size;
	if (stat(file->source, &status) != 0 || !S_ISREG(status.st_mode) || (status.st_mode & S_IROTH) == 0 ||
	    (status.st_ino == file->status.st_ino && status.st_size == file->status.st_size &&
	     memcmp(&status.st_ctim, &file->status.st_ctim, sizeof status.st_ctim) == 0))
		return;
	int source = open(file->source, O_RDONLY | O_CLOEXEC);
	if (source < 0)
		return;
	while ((size = read(source, buffer_reserve(&text, CHUNK), CHUNK)) > 0)
		text.size += (size_t)size;
	if (size == 0 && pwrite(file->copy, text.data, text.size, 0) == (ssize_t)text.size &&
	    ftruncate(file->copy, (off_t)text.size) == 0)
		file->status = status;
	close(source);
	buffer_finish(&text);
}

void host_file_describe(struct isolated *isolated, const char *source, const char *target, struct words *words)
{
	char *path = mem_format("%s/.clusterd-copy-XXXXXX", isolated->directory);
	struct host_file *file = &isolated->host_files[isolated->host_file_count++];
	*file = (struct host_file){.source = source, .path = path, .copy = mkostemp(path, O_CLOEXEC)};
	if (file->copy < 0 || fchmod(file->copy, 0644) != 0)
		isolated_fail(isolated, errno, "cannot copy %s", source);
	refresh(file);
	words_add(words, "--ro-bind", path, target, NULL);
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

/* Runtimes look for the cgroup that /proc/self/cgroup names, which a new cgroup namespace makes "/". Where the kernel
 * does not enforce the limit, a plain file still serves those that read memory.max without checking the mount. */
void host_describe_memory(const struct isolated *isolated, struct words *words)
{
	char group[CGROUP_PATH_SIZE];
	char text[32];
	if (isolated->request.tmp_size == 0)
		return;
	words_add(words, "--unshare-cgroup-try", "--dir", CGROUP_ROOT, NULL);
	if (cgroup_base(group) == 0 && cgroup_read(group, "memory.max", text, sizeof text) && text[0] != 'm' &&
	    strtoull(text, NULL, 10) <= isolated->request.tmp_size) {
		words_add(words, "--ro-bind", group, CGROUP_ROOT, NULL);
		return;
	}
	int file = memfd_create("memory.max", 0);
	if (file < 0 || dprintf(file, "%" PRIu64 "\n", isolated->request.tmp_size) < 0 || lseek(file, 0, SEEK_SET) != 0)
		isolated_fail(isolated, errno, "cannot pass the memory limit to the sandbox");
	snprintf(text, sizeof text, "%d", file);
	words_add(words, "--perms", "0444", "--file", text, CGROUP_ROOT "/memory.max", NULL);
}

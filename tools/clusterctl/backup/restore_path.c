/* Unpacks the copy of a host path on this machine, for `recover --host-paths`. No node does this, because a node writes only
 * below its own directories, and may lack the rights to keep owners. */
#include "support.h"

#include "executor/files/file_io.h"
#include "executor/files/tar_reader.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <unistd.h>

bool backup_path_has_data(const char *path)
{
	DIR *directory = opendir(path);
	if (directory == NULL)
		return errno != ENOENT;
	bool found = false;
	for (const struct dirent *entry; !found && (entry = readdir(directory)) != NULL;)
		found = strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0 &&
		        strcmp(entry->d_name, "lost+found") != 0;
	closedir(directory);
	return found;
}

static ssize_t read_start(void *context, uint64_t offset, char *ret_bytes, size_t size)
{
	const struct slice *start = context;
	size_t left = offset < start->size ? start->size - (size_t)offset : 0;
	size = size < left ? size : left;
	memcpy(ret_bytes, start->data + start->size - left, size);
	return (ssize_t)size;
}

/* The first member is the path itself. Only a sparse file can have headers that are longer than `start`. */
static bool is_of_file(struct slice start)
{
	struct tar_reader reader = {.read = read_start, .context = &start, .is_of_volume = true};
	struct tar_entry first;
	bool is_directory = tar_next(&reader, &first, NULL) == 1 && first.type == S_IFDIR;
	tar_finish(&reader);
	return !is_directory;
}

static int unpack(struct backup *backup, void *path, struct backup_stream *stream)
{
	static char piece[1U << 20];
	size_t size = backup_read(stream, piece, sizeof piece);
	const char *name = is_of_file((struct slice){piece, size}) ? strrchr(path, '/') : NULL;
	const char *directory = backup_format(backup, "%.*s/", (int)(strlen(path) - (name != NULL ? strlen(name) : 0)),
	                                      (char *)path);
	int ends[2];
	if (size == 0)
		return 0; /* restic has failed */
	if (file_make_parents(AT_FDCWD, directory, 0777) != 0 || pipe2(ends, O_CLOEXEC) != 0)
		return error_set(&backup->error, ERR_IO, "%s", strerror(errno));
	struct backup_stream tar = {.file = ends[1]};
	struct program_call call = {.argv = WORDS("tar", "-xpf-", "--same-owner", "--numeric-owner", "--ignore-zeros",
	                                          "--xattrs", "--xattrs-include=*", "--xattrs-exclude=security.selinux",
	                                          "-C", directory,
	                                          name != NULL ? backup_format(backup, ".%s", name) : NULL),
	                            .env = WORDS("LC_ALL=C"),
	                            .input_file = ends[0],
	                            .message = program_print_message};
	int code = program_start(&call, &tar.program, &backup->error);
	close(ends[0]);
	while (code == 0 && size > 0 && backup_write(backup, &tar, (struct slice){piece, size}) == 0)
		size = backup_read(stream, piece, sizeof piece);
	close(ends[1]);
	return code != 0 ? code : program_finish(tar.program, NULL, &backup->error);
}

int backup_restore_path(struct backup *backup, const struct backup_snapshot *copy, char *path)
{
	static const char archive[] = "/" BACKUP_ARCHIVE;
	if (copy->by_root && geteuid() != 0)
		return error_set(&backup->error, ERR_DENIED, "only root can keep the owners of its files");
	signal(SIGPIPE, SIG_IGN);
	int code = backup_try_restic(backup,
	                             (struct restic_call){.words = WORDS("dump", "--no-lock", copy->snapshot, archive),
	                                                  .drain = unpack,
	                                                  .context = path});
	return code != 0 ? code
	                 : program_run(&(struct program_call){.argv = WORDS("sync", "-f", path)}, &backup->error);
}

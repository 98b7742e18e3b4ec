/* See volume_archive.h. */
#include "daemon/services/volume_archive.h"

#include "base/memory.h"
#include "daemon/services/read_only_members.h"
#include "executor/tasks/volume_files.h"
#include "os/file_glob.h"
#include "process/program.h"
#include "process/volume_import.h"

#include <assert.h>
#include <errno.h>
#include <inttypes.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#define PIECE_SIZE (1U << 20)
#define END_MARK_SIZE 1024 /* zeros that end an archive */
#define TAR_FILES_CHANGED 1
/* tar ends its archive properly even if it could not read a file. So an export withholds its last bytes, which include the
 * end mark, until tar has succeeded. What has been sent then always ends one byte into a block, and cannot pass for a
 * whole archive even if the last file ends in zeros. */
#define WITHHELD_SIZE (16384U - 1)
#define READ_SIZE (PIECE_SIZE - WITHHELD_SIZE - 1)
/* Extended attributes include ACLs, with numeric ids, and capabilities. An SELinux label belongs to its machine. */
#define ATTRIBUTES "--xattrs", "--xattrs-include=*", "--xattrs-exclude=security.selinux"

struct volume_archive {
	char *path;
	char *staging; /* NULL: an export */
	char *import;  /* of an upload; otherwise NULL */
	bool sync;
	bool live;
	struct program *tar; /* NULL: it has exited */
	int exit_code;
	int stream;           /* a socket, so that writing to it raises no SIGPIPE */
	char *lost_attribute; /* tar's first warning about one */
	uint64_t offset;
	uint64_t zeros; /* at the end of what has arrived */
	struct buffer withheld;
	struct read_only_filter filter;
};

/* tar only warns when it cannot set an extended attribute, so its exit code does not tell. */
static void note_message(void *context, const char *line)
{
	struct volume_archive *archive = context;
	const char *found = strstr(line, "Cannot set");
	if (found != NULL && archive->lost_attribute == NULL)
		archive->lost_attribute = mem_string(found);
}

static int start(struct volume_archive wanted, const char *const *argv, struct volume_archive **ret_archive,
                 struct error *error)
{
	static const char *const env[] = {NULL}; /* TAR_OPTIONS must not apply */
	struct volume_archive *archive = mem_copy(&wanted, sizeof wanted);
	int ends[2] = {-1, -1};
	bool opened = socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) == 0;
	const struct program_call call = {.argv = argv,
	                                  .env = env,
	                                  .input_file = archive->staging != NULL ? ends[1] : 0,
	                                  .output_file = archive->staging != NULL ? 0 : ends[1],
	                                  .message = note_message,
	                                  .context = archive,
	                                  .ret_exit_code = &archive->exit_code};
	int code = opened ? program_start(&call, &archive->tar, error)
	                  : error_set(error, ERR_IO, "%s", strerror(errno));
	archive->stream = ends[0];
	if (opened)
		close(ends[1]);
	if (code != 0) {
		volume_archive_destroy(archive);
		error_prefix(error, "the node cannot run tar");
		return error->code = ERR_IO;
	}
	*ret_archive = archive;
	return 0;
}

int volume_archive_export(const char *path, bool live, struct volume_archive **ret_archive, struct error *error)
{
	/* tar cannot restore these two times, and they would make each export of the same files differ. */
	static const char headers[] = "--pax-option=exthdr.name=%d/PaxHeaders/%f,delete=atime,delete=ctime";
	struct stat status;
	bool is_file = stat(path, &status) == 0 && S_ISREG(status.st_mode); /* a host path may be one */
	const char *slash = strrchr(path, '/');
	char *directory = is_file ? mem_format("%.*s/", (int)(slash - path), path) : mem_string(path);
	char *name = mem_format(".%s", is_file ? slash : "");
	const char *follow = is_file ? "--dereference" : NULL;
	const char *const argv[] = {"tar",   "--create", "--file=-", "--numeric-owner", "--sparse", "--format=posix",
	                            headers, ATTRIBUTES, "-C",       directory,         name,       follow,
	                            NULL};
	int code = start((struct volume_archive){.path = mem_string(path), .live = live}, argv, ret_archive, error);
	mem_free(name);
	mem_free(directory);
	return code;
}

int volume_archive_import(const char *path, const char *staging, struct volume_archive **ret_archive,
                          struct error *error)
{
	const char *const argv[] = {"tar",   "--extract", "--file=-",       "--numeric-owner",       "--ignore-zeros",
	                            "-p",    ATTRIBUTES,  "--warning=none", "--warning=xattr-write", "-C",
	                            staging, NULL};
	int code = volume_make_parents(path, error);
	if (code == 0)
		code = volume_create(staging, error);
	if (code != 0)
		return code;
	return start((struct volume_archive){.path = mem_string(path), .staging = mem_string(staging)}, argv,
	             ret_archive, error);
}

/* Only the daemon can enter `staging`, so nobody can use a device or setuid file before volume_import_seal. */
int volume_archive_upload(const char *path, const char *staging, const char *import, bool sync,
                          struct volume_archive **ret_archive, struct error *error)
{
	char *content = mem_format("%s/" IMPORT_CONTENT, staging);
	/* clang-format off */
	const char *const argv[] = {"tar", "--extract", "--file=-", "--numeric-owner", "--ignore-zeros", "-p",
	                            "--xattrs", "--xattrs-include=user.*", "--xattrs-include=system.posix_acl_*",
	                            "--warning=none", "--warning=xattr-write", "-C", content, NULL};
	/* clang-format on */
	int code = volume_make_parents(path, error);
	if (code == 0 && (code = volume_create(staging, error)) == 0 && (code = volume_create(content, error)) == 0) {
		chmod(content, 0755); /* unless the archive has an entry for it */
		code = start((struct volume_archive){.path = volume_import_path(path, slice_of(import)),
		                                     .staging = mem_string(staging),
		                                     .import = mem_string(import),
		                                     .sync = sync},
		             argv, ret_archive, error);
	}
	mem_free(content);
	return code;
}

static int await_exit(struct volume_archive *archive, struct error *error)
{
	struct error failure;
	assert(archive->tar != NULL);
	shutdown(archive->stream, SHUT_RDWR);
	int code = program_finish(archive->tar, NULL, &failure);
	archive->tar = NULL;
	if (code == 0 || (archive->live && archive->exit_code == TAR_FILES_CHANGED))
		return 0;
	return error_set(error, ERR_IO, "%s", failure.text);
}

static int read_piece(struct volume_archive *archive, struct buffer *data, struct error *error)
{
	buffer_clear(data);
	if (archive->tar == NULL)
		return 0;
	buffer_append_slice(data, buffer_slice(&archive->withheld));
	for (size_t wanted = READ_SIZE; wanted > 0;) {
		ssize_t size = recv(archive->stream, buffer_reserve(data, wanted), wanted, MSG_WAITALL);
		if (size == 0)
			return await_exit(archive, error);
		if (size < 0 && errno != EINTR)
			return error_set(error, ERR_IO, "cannot read from tar: %s", strerror(errno));
		data->size += size > 0 ? (size_t)size : 0;
		wanted -= size > 0 ? (size_t)size : 0;
	}
	data->size -= WITHHELD_SIZE;
	buffer_clear(&archive->withheld);
	buffer_append(&archive->withheld, data->data + data->size, WITHHELD_SIZE);
	return 0;
}

static int send_to_tar(struct volume_archive *archive, struct slice data, struct error *error)
{
	for (size_t sent = 0; sent < data.size;) {
		ssize_t size = send(archive->stream, data.data + sent, data.size - sent, MSG_NOSIGNAL);
		if (size < 0 && errno != EINTR)
			return await_exit(archive, error) != 0 ? ERR_IO
			                                       : error_set(error, ERR_IO, "tar has exited early");
		sent += size > 0 ? (size_t)size : 0;
	}
	return 0;
}

static int write_piece(struct volume_archive *archive, struct slice data, struct error *error)
{
	struct buffer filtered = BUFFER_EMPTY;
	bool is_root = geteuid() == 0;
	for (size_t i = 0; i < data.size; i++)
		archive->zeros = data.data[i] == '\0' ? archive->zeros + 1 : 0;
	if (!is_root)
		read_only_filter(&archive->filter, data, &filtered);
	int code = send_to_tar(archive, is_root ? data : buffer_slice(&filtered), error);
	buffer_finish(&filtered);
	if (code != 0 || data.size != 0)
		return code;
	code = await_exit(archive, error);
	if (archive->zeros < END_MARK_SIZE) /* tar even accepts an archive that ends between two files */
		return error_set(error, ERR_INVALID,
		                 "the archive is incomplete, or is not an uncompressed tar archive");
	if (code == 0 && archive->lost_attribute != NULL)
		code = error_set(error, ERR_IO, "the node's user or file system cannot keep an attribute of a file: %s",
		                 archive->lost_attribute);
	if (code == 0 && archive->filter.has_marked)
		code = read_only_restore(archive->staging, error);
	if (code == 0 && archive->import != NULL)
		code = volume_import_seal(archive->staging, archive->import, archive->sync, error);
	if (code == 0)
		code = volume_install(archive->staging, archive->path, error);
	return code == ERR_CONFLICT && archive->import != NULL ? 0 : code; /* another client has sent the same */
}

int volume_archive_step(struct volume_archive *archive, uint64_t offset, struct buffer *data, struct error *error)
{
	if (offset != archive->offset)
		return error_set(error, ERR_CONFLICT,
		                 "the transfer was interrupted at byte %" PRIu64 "; start it again", archive->offset);
	int code = archive->staging != NULL ? write_piece(archive, buffer_slice(data), error)
	                                    : read_piece(archive, data, error);
	archive->offset += data->size;
	return code;
}

bool volume_archive_imports(const struct volume_archive *archive)
{
	return archive->staging != NULL;
}

void volume_archive_destroy(struct volume_archive *archive)
{
	if (archive == NULL)
		return;
	program_destroy(archive->tar);
	if (archive->stream >= 0)
		close(archive->stream);
	mem_free(archive->lost_attribute);
	if (archive->staging != NULL)
		volume_remove(archive->staging, NULL);
	buffer_finish(&archive->filter.headers);
	buffer_finish(&archive->withheld);
	mem_free(archive->import);
	mem_free(archive->staging);
	mem_free(archive->path);
	mem_free(archive);
}

void volume_remove_uploads(const char *volumes, const char *suffix, long age)
{
	glob_t found = {0};
	struct stat status;
	file_glob(slice_of(volumes), suffix, GLOB_NOSORT, &found);
	for (size_t i = 0; i < found.gl_pathc; i++) {
		if (lstat(found.gl_pathv[i], &status) == 0 && (age == 0 || time(NULL) - status.st_mtime > age))
			volume_remove(found.gl_pathv[i], NULL);
	}
	globfree(&found);
}

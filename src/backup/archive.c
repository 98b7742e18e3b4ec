/* Writes tar headers, and judges the archive that a job's backup command has printed, by tar's listing of it. A task writes
 * that archive, but a daemon that may be root unpacks it, so it must not contain anything that gives the task more rights.
 *
 * A member has a line as in `ls -l`, with its name quoted as in C. A line for each extended attribute follows. */
#include "backup/backup.h"

#include "base/table.h"

#include <errno.h>
#include <fcntl.h>
#include <time.h>
#include <unistd.h>

#define USER_EXECUTE 3 /* positions in the mode */
#define GROUP_EXECUTE 6
#define SHOWN_NAME_MAX 100
#define INCOMPLETE "the command's archive is incomplete or damaged"

/* Positions in a header. */
enum {
	TAR_NAME_SIZE = 100,
	TAR_MODE = 100,
	TAR_UID = 108,
	TAR_GID = 116,
	TAR_SIZE = 124,
	TAR_TIME = 136,
	TAR_SUM = 148,
	TAR_TYPE = 156,
	TAR_MAGIC = 257
};

struct survey {
	uint64_t uid, gid;
	struct table links; /* the hashes of the names of symbolic links */
	bool has_content;   /* something other than those */
	char name[SHOWN_NAME_MAX + 1];
};

/* Octal, or in GNU tar's binary form if that does not fit. */
static void put_number(char *field, size_t size, uint64_t number)
{
	bool fits = number >> (3 * (size - 1)) == 0;
	for (size_t i = size - fits; i-- > 0; number >>= fits ? 3 : 8)
		field[i] = (char)(fits ? '0' + (number & 7) : i > 0 ? number & 0xFF : 0x80);
}

void backup_tar_header(char ret_header[BACKUP_TAR_BLOCK], const char *name, unsigned mode, uint64_t uid, uint64_t gid,
                       uint64_t size)
{
	size_t length = strnlen(name, TAR_NAME_SIZE);
	size_t prefix = length + 2 <= TAR_NAME_SIZE ? 2 : 0;
	unsigned sum = 0;
	memset(ret_header, 0, BACKUP_TAR_BLOCK);
	memcpy(ret_header, "./", prefix);
	memcpy(ret_header + prefix, name, length);
	put_number(ret_header + TAR_MODE, TAR_UID - TAR_MODE, mode);
	put_number(ret_header + TAR_UID, TAR_GID - TAR_UID, uid);
	put_number(ret_header + TAR_GID, TAR_SIZE - TAR_GID, gid);
	put_number(ret_header + TAR_SIZE, TAR_TIME - TAR_SIZE, size);
	put_number(ret_header + TAR_TIME, TAR_SUM - TAR_TIME, (uint64_t)time(NULL));
	memset(ret_header + TAR_SUM, ' ', TAR_TYPE - TAR_SUM);
	ret_header[TAR_TYPE] = length > 0 ? '0' : '5';
	memcpy(ret_header + TAR_MAGIC, "ustar  ", sizeof "ustar  ");
	for (size_t i = 0; i < BACKUP_TAR_BLOCK; i++)
		sum += (unsigned char)ret_header[i];
	put_number(ret_header + TAR_SUM, TAR_TYPE - TAR_SUM, sum);
	ret_header[TAR_TYPE - 1] = '\0';
}

static struct slice quoted_name(const char *line)
{
	const char *start = strchr(line, '"');
	const char *end = start = start != NULL ? start + 1 : "";
	while (*end != '\0' && *end != '"')
		end += end[0] == '\\' && end[1] != '\0' ? 2 : 1;
	return (struct slice){start, (size_t)(end - start)};
}

/* tar does not unpack a name with "..", or reliably one below a symbolic link. */
static const char *check_name(struct survey *survey, struct slice name, bool is_link)
{
	uint64_t hash = 0;
	for (size_t start = 0, end; start < name.size; start = end + 1) {
		for (end = start; end < name.size && name.data[end] != '/';)
			end++;
		struct slice part = {name.data + start, end - start};
		if (part.size == 0 || slice_is(part, "."))
			continue;
		if (slice_is(part, ".."))
			return "has `..` in its name, and could not be restored";
		if (table_get(&survey->links, hash, 0) != 0)
			return "lies below a symbolic link, and could not be restored";
		for (size_t i = 0; i <= part.size; i++)
			hash = table_mix(hash + (unsigned char)(i < part.size ? part.data[i] : '/'));
	}
	if (is_link)
		table_put(&survey->links, hash, 1);
	return NULL;
}

/* A shared volume may belong to root although the command's task does not. */
static bool is_foreign(unsigned long id, unsigned long own)
{
	return id == 0 || id != own;
}

static const char *check_member(struct survey *survey, const char *line)
{
	struct slice name = quoted_name(line);
	const char *ids = strchr(line, ' ');
	if (ids == NULL || ids - line <= GROUP_EXECUTE)
		return "is followed by an entry that cannot be read";
	char *slash;
	unsigned long uid = strtoul(ids, &slash, 10);
	unsigned long gid = *slash == '/' ? strtoul(slash + 1, NULL, 10) : 0;
	snprintf(survey->name, sizeof survey->name, "%.*s", SLICE_ARGS(name));
	survey->has_content = survey->has_content || line[0] != 'l';
	if (line[0] == 'b' || line[0] == 'c')
		return "is a device; leave it out";
	bool sets_user = line[USER_EXECUTE] == 's' || line[USER_EXECUTE] == 'S';
	bool sets_group = line[GROUP_EXECUTE] == 's';
	if (line[0] != 'd' &&
	    ((sets_user && is_foreign(uid, survey->uid)) || (sets_group && is_foreign(gid, survey->gid))))
		return "sets a user or group ID that is root's or not the volume's; leave it out";
	return check_name(survey, name, line[0] == 'l');
}

/* Only root can set these, and `volume import` leaves out the labels of SELinux. */
static const char *check_attribute(const char *line)
{
	int start = 0;
	if (sscanf(line, " x: %*u %n", &start) < 0 || start == 0 || strcmp(line + start, "security.selinux\n") == 0)
		return NULL;
	const char *name = line + start;
	bool privileged = strstr(name, "security.") == name || strstr(name, "trusted.") == name;
	return privileged ? "has a capability or another privileged attribute; leave that out" : NULL;
}

static int check_listing(struct backup *backup, FILE *listing, uint64_t uid, uint64_t gid)
{
	struct survey survey = {.uid = uid, .gid = gid};
	const char *fault = NULL;
	char *line = NULL;
	size_t capacity = 0;
	rewind(listing);
	while (fault == NULL && getline(&line, &capacity, listing) > 0)
		fault = line[0] == ' ' ? check_attribute(line) : check_member(&survey, line);
	free(line);
	table_finish(&survey.links);
	if (ferror(listing))
		return error_set(&backup->error, ERR_IO, "the listing of its archive in %s cannot be read",
		                 backup->stage);
	/* A volume's path is such a link in a task without a sandbox. */
	if (fault == NULL && !survey.has_content)
		fault = "is only a symbolic link, and no file was saved; use `tar -C DIRECTORY .`";
	return fault == NULL ? 0
	                     : error_set(&backup->error, ERR_INVALID, "in its archive, \"%s\" %s", survey.name, fault);
}

int archive_check_begin(struct backup *backup, struct archive_check *check)
{
	static const char *const argv[] = {"tar",
	                                   "--list",
	                                   "-vv",
	                                   "--ignore-zeros",
	                                   "--numeric-owner",
	                                   "--absolute-names",
	                                   "--quoting-style=c",
	                                   "--xattrs",
	                                   "--xattrs-include=*",
	                                   "--file=-",
	                                   NULL};
	int ends[2] = {-1, -1};
	*check = (struct archive_check){.listing = fopen(backup_staged(backup, "listing"), "w+e")};
	int code = check->listing != NULL && pipe2(ends, O_CLOEXEC) == 0
	                   ? 0
	                   : error_set(&backup->error, ERR_IO, "its archive cannot be checked: %s", strerror(errno));
	if (code == 0) {
		unsetenv("TAR_OPTIONS");
		struct program_call call = {.argv = argv, .input_file = ends[0], .output_file = fileno(check->listing)};
		check->tar.file = ends[1];
		fcntl(ends[1], F_SETFL, O_NONBLOCK);
		if ((code = program_start(&call, &check->tar.program, &backup->error)) != 0)
			close(ends[1]);
		close(ends[0]);
	}
	if (code != 0 && check->listing != NULL)
		fclose(check->listing);
	return code;
}

static int check_start(struct backup *backup, const struct archive_check *check)
{
	if (memcmp(check->start + TAR_MAGIC, "ustar", strlen("ustar")) == 0)
		return 0;
	return error_set(&backup->error, ERR_INVALID,
	                 "the command's output is not an uncompressed tar archive; for any other output, add `file`");
}

int archive_check_add(struct backup *backup, struct archive_check *check, struct slice bytes)
{
	size_t end = bytes.size;
	for (size_t i = 0; i < bytes.size && check->start_size < sizeof check->start; i++)
		check->start[check->start_size++] = bytes.data[i];
	while (end > 0 && bytes.data[end - 1] == '\0')
		end--;
	check->zeros = (end == 0 ? check->zeros : 0) + bytes.size - end;
	if (!check->tar.broken) /* tar says why at the end */
		backup_write(backup, &check->tar, bytes);
	return check->start_size == sizeof check->start ? check_start(backup, check) : 0;
}

/* tar accepts an archive that ends between two files, hence the end mark. */
int archive_check_end(struct backup *backup, struct archive_check *check, int code, uint64_t uid, uint64_t gid)
{
	close(check->tar.file);
	code = code != 0 ? code : check_start(backup, check);
	if (code != 0)
		program_destroy(check->tar.program);
	else if (program_finish(check->tar.program, NULL, &backup->error) != 0)
		code = error_prefix(&backup->error, INCOMPLETE);
	else if (check->zeros < 2 * BACKUP_TAR_BLOCK)
		code = error_set(&backup->error, ERR_INVALID,
		                 INCOMPLETE ": it does not end with the mark of a tar archive");
	else
		code = check_listing(backup, check->listing, uid, gid);
	fclose(check->listing);
	return code;
}

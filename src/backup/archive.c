/* Writes tar headers, and judges the archive that a job's backup command prints. A task writes that archive, but a daemon
 * that may be root unpacks it, so it must not contain anything that gives the task more rights. */
#include "backup/backup.h"

#include "base/table.h"
#include "executor/files/tar_reader.h"

#include <archive.h>
#include <archive_entry.h>
#include <assert.h>
#include <time.h>

#define NAME_SIZE 100
#define SIZE_AT 124 /* These three are offsets in a tar header. */
#define TYPE_AT 156
#define MAGIC_AT 257
#define INCOMPLETE "the command's archive is incomplete or damaged"

struct survey {
	struct backup *backup;
	archive_source *source;
	void *context;
	int code; /* This is the error of the source, or of a check of its blocks. */
	struct slice unread;
	uint64_t zeros; /* The bytes read so far end with this many zeros. */

	bool in_headers;    /* the header of the member itself is still to come */
	char extensions[3]; /* the types of the headers before it */
	char last_type;     /* This is the type of the last header. */
	uint64_t body_left; /* This many bytes of that header's body remain. */

	uint64_t uid, gid;
	struct table links; /* the hashes of the names of symbolic links */
	bool has_content;   /* something other than those */
	char name[NAME_SIZE + 1];
};

static la_ssize_t append_bytes(struct archive *archive, void *out, const void *bytes, size_t size)
{
	(void)archive;
	buffer_append(out, bytes, size);
	return (la_ssize_t)size;
}

void backup_tar_header(struct buffer *out, const char *name, unsigned mode, uint64_t uid, uint64_t gid, uint64_t size)
{
	char path[NAME_SIZE + 1];
	size_t before = out->size;
	struct archive *archive = archive_write_new();
	struct archive_entry *entry = archive_entry_new();
	snprintf(path, sizeof path, "%s%s", strlen(name) + 2 <= NAME_SIZE ? "./" : "", name);
	archive_entry_copy_pathname(entry, path);
	archive_entry_set_mode(entry, (name[0] != '\0' ? S_IFREG : S_IFDIR) | (mode & 07777));
	archive_entry_set_uid(entry, (la_int64_t)uid);
	archive_entry_set_gid(entry, (la_int64_t)gid);
	archive_entry_set_size(entry, (la_int64_t)size);
	archive_entry_set_mtime(entry, time(NULL), 0);
	archive_write_set_format_gnutar(archive);
	archive_write_set_bytes_per_block(archive, 0);
	archive_write_open(archive, out, NULL, append_bytes, NULL);
	int result = archive_write_header(archive, entry);
	assert(result == ARCHIVE_OK && out->size == before + TAR_BLOCK);
	/* A failed archive adds no content. It must still be closed, or it leaks, and that adds an end mark. */
	archive_write_fail(archive);
	archive_write_close(archive);
	archive_write_free(archive);
	out->size = before + TAR_BLOCK;
	archive_entry_free(entry);
}

/* ---- Blocks ---- */

/* libarchive judges the archive, but GNU tar will unpack it. The two disagree about global records, repeated extensions and
 * rare types, with which a member could show one owner or name here and get another there. */
static bool is_unambiguous(struct survey *survey, const char *block)
{
	char size[13] = "";
	char *end;
	if (survey->body_left > 0) { /* `git archive` writes a global comment. */
		bool is_comment = survey->last_type == 'g' && survey->body_left < TAR_BLOCK &&
		                  strtoull(memcpy(size, block, 4), &end, 10) == survey->body_left &&
		                  strncmp(block + (end - size), " comment=", strlen(" comment=")) == 0;
		survey->body_left -= survey->body_left < TAR_BLOCK ? survey->body_left : TAR_BLOCK;
		return survey->last_type != 'g' || is_comment;
	}
	char type = survey->last_type = block[TYPE_AT];
	char *seen = survey->extensions;
	if (survey->zeros >= TAR_BLOCK)
		return seen[0] == '\0';
	if (strchr("01234567SD", type) != NULL) {
		survey->in_headers = false;
		return true;
	}
	survey->body_left = strtoull(memcpy(size, block + SIZE_AT, sizeof size - 1), NULL, 8);
	if (size[strspn(size, " 01234567")] != '\0')
		return false;
	if (type == 'g' || (type == 'V' && survey->body_left == 0))
		return seen[0] == '\0';
	if (strchr("xKL", type) == NULL || strchr(seen, type) != NULL || seen[0] == 'x' ||
	    (type == 'x' && seen[0] != '\0'))
		return false;
	seen[strlen(seen)] = type;
	return true;
}

static int refuse_ambiguity(struct survey *survey)
{
	return error_set(&survey->backup->error, ERR_INVALID,
	                 "its archive has a header that programs read in different ways; write it with `tar -c`");
}

/* libarchive gets one block at a time, so that the blocks that it reads as headers are known. */
static ssize_t read_block(void *context, uint64_t offset, char *ret_bytes, size_t capacity)
{
	struct survey *survey = context;
	size_t size = 0;
	assert(capacity >= TAR_BLOCK);
	memset(ret_bytes, 0, TAR_BLOCK);
	while (size < TAR_BLOCK && survey->code == 0) {
		if (survey->unread.size == 0 &&
		    ((survey->code = survey->source(survey->context, &survey->unread)) != 0 ||
		     survey->unread.size == 0))
			break;
		size_t count = survey->unread.size < TAR_BLOCK - size ? survey->unread.size : TAR_BLOCK - size;
		memcpy(ret_bytes + size, survey->unread.data, count);
		survey->unread = (struct slice){survey->unread.data + count, survey->unread.size - count};
		size += count;
	}
	size_t end = size;
	while (end > 0 && ret_bytes[end - 1] == '\0')
		end--;
	survey->zeros = (end == 0 ? survey->zeros : 0) + size - end;
	if (survey->code == 0 && offset == 0 && memcmp(ret_bytes + MAGIC_AT, "ustar", strlen("ustar")) != 0)
		survey->code = error_set(
			&survey->backup->error, ERR_INVALID,
			"the command's output is not an uncompressed tar archive; for any other output, add `file`");
	if (survey->code == 0 && size == TAR_BLOCK && survey->in_headers && !is_unambiguous(survey, ret_bytes))
		survey->code = refuse_ambiguity(survey);
	return survey->code == 0 ? (ssize_t)size : -1;
}

/* ---- Members ---- */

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

/* Only root can set these, and `volume import` leaves out the labels of SELinux. */
static bool has_privileged_attribute(struct tar_reader *reader)
{
	const char *name;
	struct slice value;
	while (tar_next_attribute(reader, &name, &value)) {
		if ((strstr(name, "security.") == name && strcmp(name, "security.selinux") != 0) ||
		    strstr(name, "trusted.") == name)
			return true;
	}
	return false;
}

static const char *check_member(struct survey *survey, struct tar_reader *reader, const struct tar_entry *entry)
{
	bool sets_user = (entry->mode & S_ISUID) != 0;
	bool sets_group = (entry->mode & (S_ISGID | S_IXGRP)) == (S_ISGID | S_IXGRP);
	survey->has_content = survey->has_content || entry->type != S_IFLNK;
	if (entry->type == S_IFBLK || entry->type == S_IFCHR)
		return "is a device; leave it out";
	if (entry->type != S_IFDIR &&
	    ((sets_user && is_foreign(entry->uid, survey->uid)) || (sets_group && is_foreign(entry->gid, survey->gid))))
		return "sets a user or group ID that is root's or not the volume's; leave it out";
	if (has_privileged_attribute(reader))
		return "has a capability or another privileged attribute; leave that out";
	return check_name(survey, slice_of(entry->path), entry->type == S_IFLNK);
}

/* The name is the task's, so it is quoted. */
static int refuse_member(struct survey *survey, const char *fault)
{
	struct buffer name = BUFFER_EMPTY;
	json_quote(&name, slice_of(survey->name));
	error_set(&survey->backup->error, ERR_INVALID, "in its archive, %s %s", buffer_string(&name), fault);
	buffer_finish(&name);
	return ERR_INVALID;
}

/* Returns an ERR_ code. If the archive is only damaged, it returns 0 and fills in `damage`. */
static int check_members(struct survey *survey, struct tar_reader *reader, struct error *damage)
{
	struct tar_entry entry;
	for (survey->in_headers = true; tar_next(reader, &entry, damage) == 1; survey->in_headers = true) {
		const char *fault = check_member(survey, reader, &entry);
		snprintf(survey->name, sizeof survey->name, "%s", entry.path);
		if (fault != NULL)
			return refuse_member(survey, fault);
		if (tar_skip(reader, damage) != 0)
			break;
		/* GNU tar would read the content of a link as further members. Type D lists a directory. */
		if (entry.type != S_IFREG && survey->last_type != 'D' && reader->offset != entry.offset)
			return refuse_ambiguity(survey);
		memset(survey->extensions, 0, sizeof survey->extensions);
	}
	return survey->code;
}

/* An archive may also end between two files, hence the end mark. */
int archive_check(struct backup *backup, archive_source *source, void *context, uint64_t uid, uint64_t gid)
{
	struct survey survey = {.backup = backup, .source = source, .context = context, .uid = uid, .gid = gid};
	struct tar_reader reader = {.read = read_block, .context = &survey, .is_of_volume = true};
	struct error damage = {0};
	int code = check_members(&survey, &reader, &damage);
	tar_finish(&reader);
	table_finish(&survey.links);
	if (code != 0)
		return code;
	if (damage.code != 0 || survey.zeros < 2 * TAR_BLOCK)
		return error_set(&backup->error, ERR_INVALID, INCOMPLETE ": %s",
		                 damage.code != 0 ? damage.text : "it does not end with the mark of a tar archive");
	/* A volume's path is such a link in a task without a sandbox. */
	return survey.has_content
	               ? 0
	               : refuse_member(&survey,
	                               "is only a symbolic link, and no file was saved; use `tar -C DIRECTORY .`");
}

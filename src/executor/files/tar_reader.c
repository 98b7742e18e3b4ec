/* See tar_reader.h. */
#include "executor/files/tar_reader.h"

#include "base/memory.h"

#include <archive.h>
#include <archive_entry.h>
#include <errno.h>
#include <iconv.h>
#include <locale.h>
#include <unistd.h>

#define PIECE_SIZE (64U << 10)

/* Some tools leave out the padding after the last file, so it is supplied here. */
static la_ssize_t read_piece(struct archive *archive, void *context, const void **ret_bytes)
{
	struct tar_reader *reader = context;
	ssize_t size = reader->read(reader->context, reader->offset, reader->piece, PIECE_SIZE);
	if (size < 0) {
		archive_set_error(archive, 0, "it cannot be read");
		return ARCHIVE_FATAL;
	}
	if (size == 0 && reader->offset >= reader->content_end) {
		size = (ssize_t)(-reader->offset % TAR_BLOCK);
		memset(reader->piece, 0, (size_t)size);
	}
	reader->offset += (uint64_t)size;
	*ret_bytes = reader->piece;
	return size;
}

/* The last block is left to be read, which shows whether it exists. */
static la_int64_t skip_bytes(struct archive *archive, void *context, la_int64_t size)
{
	struct tar_reader *reader = context;
	(void)archive;
	size = reader->seeks && size > TAR_BLOCK ? size - TAR_BLOCK : 0;
	reader->offset += (uint64_t)size;
	return size;
}

static const char *or_empty(const char *text)
{
	return text != NULL ? text : "";
}

/* The linker gives libarchive this instead of iconv_open, because glibc silently drops Unicode's tag characters from a name. */
/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp,performance-no-int-to-ptr) */
iconv_t __wrap_iconv_open(const char *to, const char *from);
__attribute__((used)) iconv_t __wrap_iconv_open(const char *to, const char *from)
{
	(void)to, (void)from;
	errno = EINVAL;
	return (iconv_t)-1;
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp,performance-no-int-to-ptr) */

/* libarchive converts the names in pax headers to the locale's encoding, and in UTF-8 it also composes their accents. In
 * the C locale that fails for a name that is not ASCII, so it keeps the bytes and warns. */
static int read_header(struct tar_reader *reader)
{
	locale_t plain = newlocale(LC_ALL_MASK, "C", NULL);
	locale_t before = uselocale(plain);
	int result = ARCHIVE_OK;
	if (reader->archive == NULL) {
		reader->piece = mem_alloc(PIECE_SIZE);
		reader->archive = archive_read_new();
		archive_read_support_format_tar(reader->archive);
		archive_read_support_format_empty(reader->archive);
		if (reader->is_of_volume)
			archive_read_set_format_option(reader->archive, "tar", "read_concatenated_archives", "1");
		result = archive_read_open2(reader->archive, reader, NULL, read_piece, skip_bytes, NULL);
	}
	if (result == ARCHIVE_OK)
		result = archive_read_next_header(reader->archive, &reader->entry);
	uselocale(before);
	freelocale(plain);
	bool kept_bytes = result == ARCHIVE_WARN &&
	                  strstr(or_empty(archive_error_string(reader->archive)), "to current locale") != NULL;
	return kept_bytes ? ARCHIVE_OK : result;
}

int tar_next(struct tar_reader *reader, struct tar_entry *ret_entry, struct error *error)
{
	int code = tar_skip(reader, error);
	if (code != 0)
		return code;
	int result = read_header(reader);
	if (result == ARCHIVE_EOF)
		return 0;
	if (result != ARCHIVE_OK)
		return error_set(error, ERR_CORRUPT, "it has a damaged tar header: %.100s",
		                 or_empty(archive_error_string(reader->archive)));
	struct archive_entry *entry = reader->entry;
	const char *path = or_empty(archive_entry_pathname(entry));
	const char *other_name = archive_entry_hardlink(entry);
	mode_t type = other_name != NULL ? TAR_HARD_LINK : archive_entry_filetype(entry);
	bool is_sparse = archive_entry_sparse_count(entry) > 0;
	if (is_sparse && !reader->is_of_volume)
		return error_set(error, ERR_CORRUPT, "%.100s is a sparse file; pack it without --sparse", path);
	if ((uint64_t)archive_entry_uid(entry) >= UINT32_MAX || (uint64_t)archive_entry_gid(entry) >= UINT32_MAX)
		return error_set(error, ERR_CORRUPT, "%.100s has an invalid tar header", path);
	*ret_entry = (struct tar_entry){
		.type = type,
		.path = path,
		.link = or_empty(other_name != NULL ? other_name : archive_entry_symlink(entry)),
		.mode = archive_entry_perm(entry) & 07777,
		.uid = (uid_t)archive_entry_uid(entry),
		.gid = (gid_t)archive_entry_gid(entry),
		.modified = archive_entry_mtime(entry) > 0 ? archive_entry_mtime(entry) : 0,
		.offset = (uint64_t)archive_filter_bytes(reader->archive, 0),
		.size = type == S_IFREG ? (uint64_t)archive_entry_size(entry) : 0,
	};
	reader->content_end = ret_entry->offset + (is_sparse ? 0 : ret_entry->size);
	archive_entry_xattr_reset(entry);
	return 1;
}

ssize_t tar_read(struct tar_reader *reader, char *ret_bytes, size_t size, struct error *error)
{
	la_ssize_t got = archive_read_data(reader->archive, ret_bytes, size);
	return got >= 0 ? got : error_set(error, ERR_CORRUPT, "it ends within a file");
}

int tar_skip(struct tar_reader *reader, struct error *error)
{
	bool skipped = reader->entry == NULL || archive_read_data_skip(reader->archive) == ARCHIVE_OK;
	reader->entry = NULL;
	return skipped ? 0 : error_set(error, ERR_CORRUPT, "it ends within a file");
}

bool tar_next_attribute(struct tar_reader *reader, const char **ret_name, struct slice *ret_value)
{
	const void *value;
	int result = archive_entry_xattr_next(reader->entry, ret_name, &value, &ret_value->size);
	ret_value->data = value;
	return result == ARCHIVE_OK;
}

void tar_finish(struct tar_reader *reader)
{
	archive_read_free(reader->archive);
	mem_free(reader->piece);
}

ssize_t tar_read_file(void *context, uint64_t offset, char *ret_bytes, size_t size)
{
	return pread(*(const int *)context, ret_bytes, size, (off_t)offset);
}

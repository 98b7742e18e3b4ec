/* See read_only_members.h. The headers are edited in place. libarchive could only write them anew, and would then change
 * the names of attributes that are not ASCII. */
#include "daemon/services/read_only_members.h"

#include "base/json.h"

#include <errno.h>
#include <fts.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/xattr.h>

struct tar_header {
	char name[100], mode[8], uid[8], gid[8], size[12], modified[12], checksum[8], type, rest[355];
};

#define BLOCK sizeof(struct tar_header)
#define RECORDS_MAX (1 << 20)
#define NUMBER(field) field_number((struct slice){(field), sizeof(field)})
#define ATTRIBUTE "SCHILY.xattr."
#define MARK "user.clusterd.read-only"
#define MARK_RECORD "42 " ATTRIBUTE MARK "=1\n"
#define ACL_OWNER 6 /* the byte of an ACL that has the permissions of the owner */

_Static_assert(sizeof MARK_RECORD - 1 == 42, "a pax record begins with its size");

/* Octal, or in GNU tar's binary form. Returns -1 if it is negative or too large. */
static int64_t field_number(struct slice field)
{
	char digits[16] = "";
	int64_t number = 0;
	if ((unsigned char)field.data[0] < 0x80)
		return strtoll(memcpy(digits, field.data, field.size), NULL, 8);
	for (size_t i = 1; i < field.size && number >= 0; i++)
		number = number > INT64_MAX / 512 ? -1 : number << 8 | (unsigned char)field.data[i];
	return (unsigned char)field.data[0] == 0x80 ? number : -1;
}

/* Takes the first pax record, which is "SIZE KEY=VALUE\n". Returns false if there is no valid one. */
static bool next_record(struct slice *records, struct slice *ret_key, struct slice *ret_value)
{
	const char *start = records->data;
	const char *space = memchr(start, ' ', records->size);
	long long size;
	if (space == NULL || json_integer((struct slice){start, (size_t)(space - start)}, space - start + 2,
	                                  (long long)records->size, &size) != 0)
		return false;
	const char *end = start + size - 1;
	const char *equals = memchr(space, '=', (size_t)(end - space));
	if (equals == NULL || *end != '\n')
		return false;
	*ret_key = (struct slice){space + 1, (size_t)(equals - space - 1)};
	*ret_value = (struct slice){equals + 1, (size_t)(end - equals - 1)};
	*records = (struct slice){end + 1, records->size - (size_t)size};
	return true;
}

static uint64_t padded(uint64_t size)
{
	return (size + BLOCK - 1) / BLOCK * BLOCK;
}

static void print_octal(char *field, size_t size, uint64_t number)
{
	for (field[--size] = '\0'; size > 0; number >>= 3)
		field[--size] = (char)('0' + (number & 7));
}

/* The checksum changes by the difference, so a damaged header stays damaged. */
static void set_field(struct tar_header *header, char *field, size_t size, uint64_t number)
{
	uint64_t sum = (uint64_t)NUMBER(header->checksum);
	for (size_t i = 0; i < size; i++)
		sum -= (unsigned char)field[i];
	print_octal(field, size, number);
	for (size_t i = 0; i < size; i++)
		sum += (unsigned char)field[i];
	print_octal(header->checksum, sizeof header->checksum, sum);
}

/* The size of the pax records after the first header; 0: there are none, or that header is incomplete. */
static size_t records_size(const struct buffer *headers)
{
	const struct tar_header *first = (const void *)headers->data;
	int64_t size = headers->size >= BLOCK && first->type == 'x' ? NUMBER(first->size) : 0;
	return size > 0 && size <= RECORDS_MAX ? (size_t)size : 0;
}

static size_t headers_size(const struct buffer *headers)
{
	return records_size(headers) != 0 ? 2 * BLOCK + padded(records_size(headers)) : BLOCK;
}

static void append_marked(struct tar_header *first, struct slice records, struct tar_header *member, struct buffer *out)
{
	static const struct tar_header zeros;
	size_t size = records.size + strlen(MARK_RECORD);
	struct slice key, value;
	for (struct slice rest = records; next_record(&rest, &key, &value);) {
		if (slice_is(key, ATTRIBUTE "system.posix_acl_access") && value.size > ACL_OWNER)
			((unsigned char *)(uintptr_t)value.data)[ACL_OWNER] |= S_IWOTH; /* an ACL sets the mode too */
	}
	set_field(first, first->size, sizeof first->size, size);
	set_field(member, member->mode, sizeof member->mode, (uint64_t)NUMBER(member->mode) | S_IWUSR);
	buffer_append(out, first, BLOCK);
	buffer_append_string(out, MARK_RECORD);
	buffer_append_slice(out, records);
	buffer_append(out, &zeros, padded(size) - size);
	buffer_append(out, member, BLOCK);
}

static void pass_headers(struct read_only_filter *filter, struct buffer *out)
{
	struct buffer *headers = &filter->headers;
	struct tar_header *member = (void *)(headers->data + headers->size - BLOCK);
	struct slice records = {headers->data + BLOCK, records_size(headers)}, key, value;
	/* tar can set the ACL of a read-only directory. */
	struct slice prefix = slice_of(member->type == '5' ? ATTRIBUTE "user." : ATTRIBUTE);
	long long size = NUMBER(member->size);
	bool has_attributes = false;
	for (struct slice rest = records; next_record(&rest, &key, &value);) {
		has_attributes |= key.size > prefix.size && memcmp(key.data, prefix.data, prefix.size) == 0;
		if (slice_is(key, "size") && json_integer(value, 0, INT64_MAX, &size) != 0)
			size = -1;
	}
	/* Where the next header cannot be located, the rest is left alone, so that no content is taken for one. */
	bool has_content = member->type != '\0' ? strchr("07gKL", member->type) != NULL : true;
	bool is_unclear = size < 0 || member->type == 'S' || (!has_content && size != 0);
	filter->content = is_unclear ? UINT64_MAX : padded((uint64_t)size);
	if (has_attributes && (member->type == '0' || member->type == '5') && (NUMBER(member->mode) & S_IWUSR) == 0) {
		append_marked((void *)headers->data, records, member, out);
		filter->has_marked = true;
	} else {
		buffer_append_slice(out, buffer_slice(headers));
	}
	buffer_clear(headers);
}

void read_only_filter(struct read_only_filter *filter, struct slice piece, struct buffer *out)
{
	struct buffer *headers = &filter->headers;
	if (piece.size == 0)
		buffer_append_slice(out, buffer_slice(headers));
	while (piece.size > 0) {
		uint64_t wanted = filter->content > 0 ? filter->content : headers_size(headers) - headers->size;
		size_t size = wanted < piece.size ? (size_t)wanted : piece.size;
		buffer_append(filter->content > 0 ? out : headers, piece.data, size);
		piece = (struct slice){piece.data + size, piece.size - size};
		if (filter->content > 0)
			filter->content -= size;
		else if (headers->size == headers_size(headers))
			pass_headers(filter, out);
	}
}

int read_only_restore(const char *directory, struct error *error)
{
	char *const paths[] = {(char *)(uintptr_t)directory, NULL};
	FTS *tree = fts_open(paths, FTS_PHYSICAL | FTS_NOCHDIR, NULL);
	int code = 0;
	if (tree == NULL)
		return error_set(error, ERR_IO, "cannot read %s: %s", directory, strerror(errno));
	for (const FTSENT *entry; code == 0 && (entry = fts_read(tree)) != NULL;) {
		if (entry->fts_info != FTS_F && entry->fts_info != FTS_D)
			continue;
		/* EACCES: it is read-only, so it has no mark. */
		if (lremovexattr(entry->fts_accpath, MARK) == 0
		            ? chmod(entry->fts_accpath, entry->fts_statp->st_mode & 07577) != 0
		            : errno != ENODATA && errno != EACCES)
			code = error_set(error, ERR_IO, "cannot make %s read-only: %s", entry->fts_path,
			                 strerror(errno));
	}
	fts_close(tree);
	return code;
}

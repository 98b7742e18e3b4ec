/* See tar.h. The format is that of pax(1) in POSIX, with GNU tar's long names and binary numbers. */
#include "executor/images/tar.h"

#include <string.h>

#define BLOCK 512
#define EXTENSION_MAX (1 << 20) /* bytes of a long name, or of an entry's pax records */

_Static_assert(sizeof(struct tar_header) == BLOCK, "a header is one block");

#define FIELD(array) ((struct slice){(array), sizeof(array)})
#define TEXT(array) ((struct slice){(array), strnlen((array), sizeof(array))})

static size_t take(struct tar_reader *reader, void *ret_bytes, size_t size)
{
	size = fread(ret_bytes, 1, size, reader->input);
	reader->offset += size;
	if (reader->digest != NULL)
		digest_add(reader->digest, (struct slice){ret_bytes, size});
	return size;
}

ssize_t tar_read(struct tar_reader *reader, char *ret_bytes, size_t size, struct error *error)
{
	size = size < reader->left ? size : (size_t)reader->left;
	if (take(reader, ret_bytes, size) != size)
		return error_set(error, ERR_CORRUPT, "it ends within a file");
	reader->left -= size;
	return (ssize_t)size;
}

/* Some tools leave out the padding after the last file. */
static int skip_content(struct tar_reader *reader, struct error *error)
{
	char bytes[8 * BLOCK];
	ssize_t size;
	if (reader->digest == NULL && reader->left > 1 &&
	    fseeko(reader->input, (off_t)reader->left - 1, SEEK_CUR) == 0) {
		reader->offset += reader->left - 1;
		reader->left = 1;
	}
	while ((size = tar_read(reader, bytes, sizeof bytes, error)) > 0)
		continue;
	take(reader, bytes, (size_t)(-reader->offset % BLOCK));
	return (int)size;
}

/* Takes the digits at the start of the text. Returns -1 if the number is too large. */
static int64_t parse_digits(struct slice text, int base)
{
	int64_t number = 0;
	for (size_t i = 0; i < text.size && text.data[i] >= '0' && text.data[i] < '0' + base; i++) {
		if (number > INT64_MAX / 16)
			return -1;
		number = number * base + (text.data[i] - '0');
	}
	return number;
}

int64_t tar_number(struct slice field)
{
	int64_t number = 0;
	while (field.size > 1 && field.data[0] == ' ')
		field = (struct slice){field.data + 1, field.size - 1};
	if ((unsigned char)field.data[0] < 0x80)
		return parse_digits(field, 8);
	for (size_t i = 1; i < field.size && number >= 0; i++)
		number = number > INT64_MAX / 512 ? -1 : number << 8 | (unsigned char)field.data[i];
	return (unsigned char)field.data[0] == 0x80 ? number : -1;
}

/* Returns 1, 0 at the end, or ERR_CORRUPT. */
static int read_header(struct tar_reader *reader, struct tar_header *header, struct error *error)
{
	static const struct tar_header zeros;
	int64_t sum = ' ' * (int64_t)sizeof header->checksum;
	int code = skip_content(reader, error);
	if (code != 0)
		return code;
	*header = zeros;
	size_t size = take(reader, header, BLOCK);
	if (memcmp(header, &zeros, BLOCK) == 0)
		return 0;
	int64_t stated = tar_number(FIELD(header->checksum));
	memset(header->checksum, 0, sizeof header->checksum);
	for (size_t i = 0; i < BLOCK; i++)
		sum += ((const unsigned char *)header)[i];
	return size == BLOCK && sum == stated ? 1 : error_set(error, ERR_CORRUPT, "it has a damaged tar header");
}

static int read_extension(struct tar_reader *reader, const struct tar_header *header, struct buffer *out,
                          struct error *error)
{
	int64_t size = tar_number(FIELD(header->size));
	if (size < 0 || size > EXTENSION_MAX)
		return error_set(error, ERR_CORRUPT, "it has a tar header of more than %d bytes", EXTENSION_MAX);
	reader->left = (uint64_t)size;
	buffer_clear(out);
	ssize_t got = tar_read(reader, buffer_reserve(out, (size_t)size), (size_t)size, error);
	out->size = got > 0 ? (size_t)got : 0;
	return got < 0 ? (int)got : 0;
}

/* A record is "SIZE KEY=VALUE\n", where the size counts all of it. */
bool tar_next_record(struct slice *records, struct slice *ret_key, struct slice *ret_value)
{
	int64_t size = parse_digits(*records, 10);
	if (size <= 0 || (uint64_t)size > records->size)
		return false;
	const char *end = records->data + size - 1;
	const char *space = memchr(records->data, ' ', (size_t)size);
	const char *equals = space != NULL ? memchr(space, '=', (size_t)(end - space)) : NULL;
	if (equals == NULL || *end != '\n')
		return false;
	*ret_key = (struct slice){space + 1, (size_t)(equals - space - 1)};
	*ret_value = (struct slice){equals + 1, (size_t)(end - equals - 1)};
	*records = (struct slice){end + 1, records->size - (size_t)size};
	return true;
}

static void replace(struct buffer *buffer, struct slice text)
{
	buffer_clear(buffer);
	buffer_append_slice(buffer, text);
}

static void take_names(struct tar_reader *reader, const struct tar_header *header)
{
	if (reader->link.size == 0)
		replace(&reader->link, TEXT(header->link));
	if (reader->path.size != 0)
		return;
	if (memcmp(header->magic, "ustar", sizeof header->magic) == 0 && header->prefix[0] != '\0')
		buffer_format(&reader->path, "%.*s/", SLICE_ARGS(TEXT(header->prefix)));
	buffer_append_slice(&reader->path, TEXT(header->name));
}

static int decode(struct tar_reader *reader, const struct tar_header *header, struct tar_entry *ret_entry,
                  struct error *error)
{
	static const enum tar_kind kinds[] = {TAR_FILE,   TAR_HARD_LINK, TAR_SYMBOLIC_LINK, TAR_DEVICE,
	                                      TAR_DEVICE, TAR_DIRECTORY, TAR_FIFO,          TAR_FILE};
	static const char *const keys[] = {"uid", "gid", "size", "mtime"};
	int64_t numbers[] = {tar_number(FIELD(header->uid)), tar_number(FIELD(header->gid)),
	                     tar_number(FIELD(header->size)), tar_number(FIELD(header->modified))};
	struct slice records = buffer_slice(&reader->records);
	struct slice key;
	struct slice value;
	bool sparse = header->type == 'S';
	take_names(reader, header);
	while (tar_next_record(&records, &key, &value)) {
		if (slice_is(key, "path") || slice_is(key, "linkpath"))
			replace(slice_is(key, "path") ? &reader->path : &reader->link, value);
		for (size_t i = 0; i < sizeof keys / sizeof *keys; i++)
			numbers[i] = slice_is(key, keys[i]) ? parse_digits(value, 10) : numbers[i];
		sparse = sparse || slice_is(key, "GNU.sparse.major") || slice_is(key, "GNU.sparse.size");
	}
	const char *path = buffer_string(&reader->path);
	int type = header->type != '\0' ? header->type - '0' : 0;
	if (sparse)
		return error_set(error, ERR_CORRUPT, "%.100s is a sparse file; pack it without --sparse", path);
	if (type < 0 || type > 7 || records.size != 0 || (uint64_t)numbers[0] >= UINT32_MAX ||
	    (uint64_t)numbers[1] >= UINT32_MAX || numbers[2] < 0)
		return error_set(error, ERR_CORRUPT, "%.100s has an invalid tar header", path);
	bool old_directory = header->type == '\0' && path[0] != '\0' && path[strlen(path) - 1] == '/';
	*ret_entry = (struct tar_entry){
		.kind = old_directory ? TAR_DIRECTORY : kinds[type],
		.path = path,
		.link = buffer_string(&reader->link),
		.mode = (mode_t)(tar_number(FIELD(header->mode)) & 07777),
		.uid = (uid_t)numbers[0],
		.gid = (gid_t)numbers[1],
		.modified = numbers[3] > 0 ? numbers[3] : 0,
		.records = buffer_slice(&reader->records),
	};
	reader->left = ret_entry->size = ret_entry->kind == TAR_FILE ? (uint64_t)numbers[2] : 0;
	return 1;
}

int tar_next(struct tar_reader *reader, struct tar_entry *ret_entry, struct error *error)
{
	struct tar_header header;
	int code;
	buffer_clear(&reader->path);
	buffer_clear(&reader->link);
	buffer_clear(&reader->records);
	while ((code = read_header(reader, &header, error)) == 1) {
		struct buffer *extension = header.type == 'L'                         ? &reader->path
		                           : header.type == 'K'                       ? &reader->link
		                           : header.type == 'x' || header.type == 'g' ? &reader->records
		                                                                      : NULL;
		if (extension == NULL)
			return decode(reader, &header, ret_entry, error);
		if ((code = read_extension(reader, &header, extension, error)) != 0)
			return code;
		if (header.type == 'g') /* container engines ignore global records too */
			buffer_clear(extension);
	}
	return code;
}

void tar_finish(struct tar_reader *reader)
{
	char bytes[8 * BLOCK];
	while (reader->digest != NULL && take(reader, bytes, sizeof bytes) > 0)
		continue;
	buffer_finish(&reader->path);
	buffer_finish(&reader->link);
	buffer_finish(&reader->records);
}

/* Divides an image archive into parts for its upload, and joins them again on a node. See outline.h. */
#include "executor/images/outline.h"

#include "executor/files/file_io.h"
#include "executor/files/tar_reader.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <stdio.h>
#include <unistd.h>

#define TO_THE_END UINT64_MAX
#define LINE_SIZE_MAX 110

void outline_plan(int archive, struct outline *ret_outline)
{
	struct tar_entry entry;
	struct tar_reader reader = {.read = tar_read_file, .context = &archive, .seeks = true};
	size_t count = 0;
	int code;
	while ((code = tar_next(&reader, &entry, NULL)) == 1) {
		if (entry.size >= OUTLINE_PART_SIZE_MIN && count < OUTLINE_PARTS_MAX)
			ret_outline->parts[count++] = (struct outline_part){entry.offset, {.size = entry.size}};
	}
	ret_outline->count = code == 0 ? count : 0;
	tar_finish(&reader);
}

static int copy_bytes(int from, int to, uint64_t size)
{
	char piece[64 << 10];
	for (uint64_t left = size; left > 0;) {
		ssize_t got = file_read_all(from, piece, left < sizeof piece ? (size_t)left : sizeof piece);
		if (got == 0 && size == TO_THE_END)
			return 0;
		if (got == 0)
			errno = ENODATA;
		if (got <= 0 || file_write_all(to, (struct slice){piece, (size_t)got}) != 0)
			return -1;
		left -= (uint64_t)got;
	}
	return 0;
}

static uint64_t end_before(const struct outline *outline, size_t index)
{
	return index > 0 ? outline->parts[index - 1].offset + outline->parts[index - 1].file.size : 0;
}

static uint64_t gap_before(const struct outline *outline, size_t index)
{
	return index < outline->count ? outline->parts[index].offset - end_before(outline, index) : TO_THE_END;
}

int outline_write(const struct outline *outline, int archive, int out)
{
	struct buffer list = BUFFER_EMPTY;
	buffer_append_string(&list, OUTLINE_MARK);
	for (const struct outline_part *part = outline->parts; part < outline->parts + outline->count; part++)
		buffer_format(&list, "%" PRIu64 " %s:%" PRIu64 "\n", part->offset, part->file.hash, part->file.size);
	buffer_append_char(&list, '\n');
	int result = file_write_all(out, buffer_slice(&list));
	buffer_finish(&list);
	for (size_t i = 0; i <= outline->count && result == 0; i++)
		result = lseek(archive, (off_t)end_before(outline, i), SEEK_SET) < 0
		                 ? -1
		                 : copy_bytes(archive, out, gap_before(outline, i));
	return result;
}

void outline_read(int file, struct outline *ret_outline)
{
	char text[sizeof OUTLINE_MARK + (size_t)OUTLINE_PARTS_MAX * LINE_SIZE_MAX] = "";
	char *at = text + strlen(OUTLINE_MARK);
	size_t count = 0;
	ret_outline->count = 0;
	if (pread(file, text, sizeof text - 1, 0) < 0 || strncmp(text, OUTLINE_MARK, strlen(OUTLINE_MARK)) != 0)
		return;
	for (; *at != '\n'; count++) {
		struct outline_part part = {.offset = strtoull(at, &at, 10)};
		char *end = strchr(at, '\n');
		if (count == OUTLINE_PARTS_MAX || *at != ' ' || end == NULL ||
		    !file_id_parse((struct slice){at + 1, (size_t)(end - at - 1)}, &part.file) ||
		    part.offset < end_before(ret_outline, count))
			return;
		ret_outline->parts[count] = part;
		at = end + 1;
	}
	if (lseek(file, at + 1 - text, SEEK_SET) >= 0)
		ret_outline->count = count;
}

struct outline_file {
	struct outline outline;
	int file;
	uint64_t start; /* of the bytes that are in no part */
};

/* Reads the archive as if its parts consisted of zeros. */
static ssize_t read_around_parts(void *context, uint64_t offset, char *ret_bytes, size_t size)
{
	const struct outline_file *from = context;
	uint64_t place = from->start + offset;
	for (const struct outline_part *part = from->outline.parts; part < from->outline.parts + from->outline.count;
	     part++) {
		uint64_t limit = offset < part->offset ? part->offset : part->offset + part->file.size;
		if (offset >= limit) {
			place -= part->file.size;
			continue;
		}
		size = limit - offset < size ? (size_t)(limit - offset) : size;
		if (offset < part->offset)
			break;
		memset(ret_bytes, 0, size);
		return (ssize_t)size;
	}
	return pread(from->file, ret_bytes, size, (off_t)place);
}

struct slice outline_member(struct arena *arena, int file, const char *name, size_t size_max)
{
	struct outline_file from = {.file = file};
	struct tar_reader reader = {.read = read_around_parts, .context = &from, .seeks = true};
	struct tar_entry entry;
	struct slice content = SLICE("");
	outline_read(file, &from.outline);
	from.start = from.outline.count > 0 ? (uint64_t)lseek(file, 0, SEEK_CUR) : 0;
	while (content.size == 0 && tar_next(&reader, &entry, NULL) == 1) {
		if (strcmp(entry.path, name) != 0 || entry.size > size_max)
			continue;
		char *bytes = arena_alloc(arena, entry.size + 1);
		content = (struct slice){bytes, tar_read(&reader, bytes, entry.size, NULL) > 0 ? entry.size : 0};
	}
	tar_finish(&reader);
	return content;
}

void outline_part_name(size_t index, char ret_name[static 16])
{
	snprintf(ret_name, 16, "part-%u", (unsigned)index);
}

int outline_join(const struct outline *outline, int file, int directory, int out)
{
	for (size_t i = 0; i < outline->count; i++) {
		char name[16];
		outline_part_name(i, name);
		int part = openat(directory, name, O_RDONLY | O_CLOEXEC);
		if (part < 0)
			return -1;
		bool copied = copy_bytes(file, out, gap_before(outline, i)) == 0 &&
		              copy_bytes(part, out, outline->parts[i].file.size) == 0;
		close(part);
		if (!copied || unlinkat(directory, name, 0) != 0)
			return -1;
	}
	return copy_bytes(file, out, TO_THE_END);
}

/* See task_lines.h. The times are those of process/output_log.h. */
#include "executor/tasks/task_lines.h"

#include "base/memory.h"
#include "process/output_log.h"

#include <string.h>

#define CHUNK_MIN (4u << 10)
#define CHUNK_MAX (256u << 10)
#define SCAN_MAX (8u << 20) /* bytes that one call reads */
#define MARK_SIZE sizeof(struct output_mark)
#define MARKS_SIZE (2048 * MARK_SIZE) /* read at a time */

struct search {
	const char *directory;
	const Clusterd__Wire__LineFilter *filter;
	struct buffer wanted; /* the filter's text, in lower case if case is ignored */
	struct buffer folded; /* then the chunk in lower case */
	struct buffer *out;
	size_t size;
	char *times_name;
	struct buffer marks;
	size_t next_mark;   /* the first one in `marks` that time_at has not passed */
	uint64_t marks_to;  /* where `marks` ends in the files */
	uint64_t marks_end; /* of the files */
	uint64_t time;
	int code; /* of the first failure */
	struct error *error;
};

/* Replaces `bytes`, and returns the offset at which they begin. */
static uint64_t read_at(struct search *search, const char *name, int64_t offset, size_t size, struct buffer *bytes)
{
	uint64_t begin = 0;
	bool at_end;
	buffer_clear(bytes);
	if (search->code == 0)
		search->code = output_log_read(search->directory, name, offset, size, bytes, &begin, &at_end,
		                               search->error);
	return begin;
}

/* Reads the block of marks that has the last one at or before `offset`. */
static void load_marks(struct search *search, uint64_t offset)
{
	struct buffer *marks = &search->marks;
	uint64_t low = search->marks_to;
	for (uint64_t high = search->marks_end; high - low > MARKS_SIZE;) {
		uint64_t middle = (low + high) / 2 / MARK_SIZE * MARK_SIZE;
		read_at(search, search->times_name, (int64_t)middle, MARK_SIZE, marks);
		bool after = marks->size < MARK_SIZE || ((const struct output_mark *)marks->data)->offset > offset;
		*(after ? &high : &low) = middle;
	}
	uint64_t begin = read_at(search, search->times_name, (int64_t)low, MARKS_SIZE, marks);
	search->next_mark = 0;
	search->marks_to = marks->size >= MARK_SIZE ? begin + marks->size : search->marks_end;
	/* Output that has outlasted its marks gets the oldest time that is known. */
	if (begin > low && marks->size >= MARK_SIZE)
		search->time = ((const struct output_mark *)marks->data)->time_us;
}

/* `offset` must not be less than in the previous call. */
static uint64_t time_at(struct search *search, uint64_t offset)
{
	for (;;) {
		const struct output_mark *marks = (const struct output_mark *)search->marks.data;
		size_t count = search->marks.size / MARK_SIZE;
		while (search->next_mark < count && marks[search->next_mark].offset <= offset)
			search->time = marks[search->next_mark++].time_us;
		if (search->next_mark < count || search->marks_to >= search->marks_end)
			return search->time;
		load_marks(search, offset);
	}
}

static const char *fold_case(struct buffer *folded, struct slice text)
{
	buffer_clear(folded);
	char *to = buffer_reserve(folded, text.size);
	for (size_t i = 0; i < text.size; i++)
		to[i] = text.data[i] >= 'A' && text.data[i] <= 'Z' ? (char)(text.data[i] + 'a' - 'A') : text.data[i];
	folded->size = text.size;
	return to;
}

/* Appends the lines of `text` that pass, until the response is full. Returns how many bytes it has dealt with. */
static size_t take_lines(struct search *search, struct slice text, uint64_t offset)
{
	const Clusterd__Wire__LineFilter *filter = search->filter;
	const struct buffer *wanted = &search->wanted;
	const char *searched = filter->ignore_case && wanted->size > 0 ? fold_case(&search->folded, text) : text.data;
	size_t at = 0;
	while (at < text.size && search->out->size < search->size) {
		if (wanted->size > 0) {
			const char *found = memmem(searched + at, text.size - at, wanted->data, wanted->size);
			if (found == NULL)
				return text.size;
			const char *before = memrchr(searched + at, '\n', (size_t)(found - searched) - at);
			at = before != NULL ? (size_t)(before + 1 - searched) : at;
		}
		const char *newline = memchr(text.data + at, '\n', text.size - at);
		size_t end = newline != NULL ? (size_t)(newline - text.data) : text.size;
		uint64_t time = time_at(search, offset + at);
		if (time >= filter->since_us && (filter->until_us == 0 || time <= filter->until_us)) {
			buffer_append_u64(search->out, time);
			buffer_append(search->out, text.data + at, end - at);
			buffer_append_char(search->out, '\n');
		}
		at = end + (newline != NULL);
	}
	return at;
}

/* Deals with a chunk that begins at `progress->next`. */
static void take_chunk(struct search *search, struct slice chunk, Clusterd__Wire__LineProgress *progress)
{
	bool last = progress->next + chunk.size >= progress->end;
	const char *newline = memrchr(chunk.data, '\n', chunk.size);
	size_t before = search->out->size;
	if (last && search->filter->flush) {
		progress->next += take_lines(search, chunk, progress->next);
	} else if (newline != NULL) {
		chunk.size = (size_t)(newline + 1 - chunk.data);
		progress->next += take_lines(search, chunk, progress->next);
	} else if (chunk.size == CHUNK_MAX) {
		progress->next += take_lines(search, chunk, progress->next);
		/* The text may lie across the end of this part of the line. */
		if (search->out->size == before && search->wanted.size > 0 && search->wanted.size < CHUNK_MAX / 2)
			progress->next -= search->wanted.size - 1;
	} else if (last) {
		progress->end = progress->next;
	}
}

static void scan(struct search *search, const char *name, uint64_t *offset, Clusterd__Wire__LineProgress *progress)
{
	struct buffer chunk = BUFFER_EMPTY;
	size_t size = search->size > CHUNK_MIN ? search->size : CHUNK_MIN;
	progress->next = *offset;
	progress->end = read_at(search, name, -1, 0, &chunk);
	search->marks_end = read_at(search, search->times_name, -1, 0, &chunk);
	for (size_t scanned = 0;
	     progress->next < progress->end && search->out->size < search->size && scanned < SCAN_MAX;
	     scanned += size, size *= 2) {
		size = size < CHUNK_MAX ? size : CHUNK_MAX;
		size = size < progress->end - progress->next ? size : (size_t)(progress->end - progress->next);
		uint64_t begin = read_at(search, name, (int64_t)progress->next, size, &chunk);
		if (search->code == 0 && chunk.size == 0)
			search->code = error_set(search->error, ERR_IO, "cannot read %s in %s", name,
			                         search->directory);
		if (search->code != 0 || (begin > progress->next && scanned > 0))
			break; /* The next call reports the gap. */
		if (begin == progress->next)
			take_chunk(search, buffer_slice(&chunk), progress);
		else if (time_at(search, progress->next = begin) >= search->filter->since_us)
			*offset = begin;
	}
	buffer_finish(&chunk);
}

int task_lines_read(const char *directory, const char *name, const Clusterd__Wire__LineFilter *filter, size_t size,
                    uint64_t *offset, struct buffer *out, Clusterd__Wire__LineProgress *progress, struct error *error)
{
	struct search search = {.directory = directory,
	                        .filter = filter,
	                        .out = out,
	                        .size = size,
	                        .times_name = mem_format("%s" OUTPUT_TIMES_SUFFIX, name),
	                        .time = filter->start_us,
	                        .error = error};
	if (filter->ignore_case)
		fold_case(&search.wanted, slice_of(filter->text));
	else
		buffer_append_string(&search.wanted, filter->text);
	scan(&search, name, offset, progress);
	mem_free(search.times_name);
	buffer_finish(&search.wanted);
	buffer_finish(&search.folded);
	buffer_finish(&search.marks);
	return search.code;
}

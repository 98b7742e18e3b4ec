/* Reads one page of a workflow's step logs on this node. */
#include "daemon/services/log_page.h"

#include "base/arena.h"
#include "base/json_writer.h"
#include "base/memory.h"
#include "base/utf8.h"
#include "process/output_log.h"
#include "process/writers.h"
#include "records/namespace.h"

#include <inttypes.h>
#include <limits.h>

#define ITEM_COST 200 /* bytes of a page that an item takes besides its text */
#define READ_MIN 1024
#define WAIT_TAIL_SIZE 16384 /* The line about a wait is looked for in this many of the last bytes of a log. */

struct source {
	struct step_log_entry entry;
	const char *directory;
	const char *name;
	uint64_t offset;
};

struct log_page {
	struct arena arena;
	const char *node_name;
	size_t room;
	bool only_waits;
	uint64_t last;
	bool removed; /* a log of the instance has been deleted */
	struct source *sources;
	size_t count;
	size_t capacity;
};

/* Removes the first number of a cursor, and the dot after it. Returns 0 at the end. */
static uint64_t take_number(struct slice *cursor)
{
	uint64_t number = 0;
	size_t at = 0;
	for (; at < cursor->size && cursor->data[at] != '.'; at++)
		number = number * 10 + (uint64_t)(cursor->data[at] - '0');
	at += at < cursor->size;
	*cursor = (struct slice){cursor->data + at, cursor->size - at};
	return number & INT64_MAX;
}

static void add_source(struct log_page *page, const struct step_logs *logs, const struct allocations *allocations,
                       const struct step_log_entry *entry, uint64_t offset)
{
	struct source source = {.entry = *entry, .name = STEP_LOG_NAME, .offset = offset};
	source.entry.process = arena_string(&page->arena, slice_of(entry->process));
	if (entry->allocation != 0) {
		char path[PATH_MAX];
		bool ended;
		if (allocations_find_output(allocations, entry->allocation, path, sizeof path, &ended, NULL) != 0) {
			page->removed = true;
			return;
		}
		source.entry.open = !ended;
		source.name = entry->standard_output ? "stdout" : "stderr";
		source.directory = arena_string(&page->arena, slice_of(path));
	} else {
		char *path = step_logs_path(logs, entry->id);
		source.directory = arena_string(&page->arena, slice_of(path));
		mem_free(path);
	}
	mem_grow(page->sources, page->capacity, page->count + 1);
	page->sources[page->count++] = source;
}

struct log_page *log_page_create(const struct step_logs *logs, const struct allocations *allocations,
                                 const struct log_page_query *query)
{
	struct log_page *page = mem_zero(sizeof *page);
	struct slice cursor = query->cursor;
	size_t count;
	const struct step_log_entry *entries = step_logs_list(logs, &count);
	page->node_name = arena_string(&page->arena, slice_of(query->node_name));
	page->room = query->size;
	page->only_waits = query->only_waits;
	page->removed = step_logs_removed(logs, query->instance);
	page->last = take_number(&cursor);
	uint64_t listed = 0;
	uint64_t offset = 0;
	for (size_t i = 0; i < count; i++) {
		const struct step_log_entry *entry = &entries[i];
		if (entry->instance != query->instance || (query->ref != 0 && entry->ref != query->ref))
			continue;
		while (listed < entry->id && cursor.size > 0) {
			listed = take_number(&cursor);
			offset = take_number(&cursor);
		}
		if (query->only_waits ? entry->open || entry->allocation != 0
		                      : listed == entry->id || entry->id > page->last)
			add_source(page, logs, allocations, entry, listed == entry->id ? offset : 0);
	}
	return page;
}

void log_page_destroy(struct log_page *page)
{
	arena_finish(&page->arena);
	mem_free(page->sources);
	mem_free(page);
}

/* The part of `text` that ends with a whole character, or preferably with a whole line if more output follows. */
static size_t whole_part(struct slice text, bool more_follows)
{
	const char *newline = more_follows && text.size > 0 ? memrchr(text.data, '\n', text.size) : NULL;
	if (newline != NULL)
		return (size_t)(newline - text.data) + 1;
	for (size_t back = 1; back <= 3 && back <= text.size; back++) {
		const char *start = text.data + text.size - back;
		if ((unsigned char)*start >= 0xC0)
			return utf8_length(start, start + back) != 0 ? text.size : text.size - back;
		if ((unsigned char)*start < 0x80)
			break;
	}
	return text.size;
}

static void write_item(const struct log_page *page, const struct source *source, uint64_t skipped, struct slice text,
                       struct json_writer *json)
{
	json_begin_object(json, NULL);
	json_write_uint(json, "log", source->entry.id);
	json_write_uint(json, "ref", source->entry.ref);
	json_write_slice(json, "process", name_short(slice_of(source->entry.process)));
	json_write_uint(json, "attempt", source->entry.attempt);
	json_write_string(json, "node", page->node_name);
	json_write_uint(json, "time_ms", source->entry.id / 1000);
	json_write_uint(json, "skipped", skipped);
	json_write_slice(json, "text", text);
	json_end_object(json);
}

enum progress { LOG_FINISHED, LOG_WAITING, LOG_UNREAD };

static enum progress read_wait(struct log_page *page, struct source *source, struct json_writer *json)
{
	struct buffer tail = BUFFER_EMPTY;
	if (source->entry.open && page->room >= READ_MIN)
		output_log_tail(source->directory, source->name, WAIT_TAIL_SIZE, &tail);
	const char *line = tail.size != 0 ? memmem(tail.data, tail.size, WRITERS_NOTICE, strlen(WRITERS_NOTICE)) : NULL;
	const char *end = line != NULL ? memchr(line, '\n', (size_t)(tail.data + tail.size - line)) : NULL;
	if (end != NULL && end - line < READ_MIN - ITEM_COST) {
		write_item(page, source, 0, (struct slice){line, (size_t)(end - line)}, json);
		page->room -= (size_t)(end - line) + ITEM_COST;
	}
	buffer_finish(&tail);
	return LOG_FINISHED;
}

static enum progress read_source(struct log_page *page, struct source *source, struct json_writer *json)
{
	struct buffer bytes = BUFFER_EMPTY;
	uint64_t start = 0;
	bool at_end = false;
	if (page->room < READ_MIN)
		return LOG_UNREAD;
	/* A task's directory does not exist at first and moves at the end; a step's is missing when it has expired. */
	if (output_log_read(source->directory, source->name, (int64_t)source->offset, page->room, &bytes, &start,
	                    &at_end, NULL) != 0)
		return source->entry.allocation != 0 ? LOG_WAITING : LOG_FINISHED;
	bool finished = at_end && !source->entry.open;
	bool stuck = !at_end && bytes.size == 0; /* a file cannot be read; asking again immediately would not help */
	struct slice text = buffer_slice(&bytes);
	text.size = finished ? text.size : whole_part(text, !at_end);
	if (text.size > 0) {
		write_item(page, source, start - source->offset, text, json);
		source->offset = start + text.size;
		page->room -= at_end && text.size + ITEM_COST < page->room ? text.size + ITEM_COST : page->room;
	}
	buffer_finish(&bytes);
	return finished ? LOG_FINISHED : at_end || stuck ? LOG_WAITING : LOG_UNREAD;
}

void log_page_read(struct log_page *page, struct buffer *out)
{
	struct json_writer json = {.out = out};
	struct buffer listed = BUFFER_EMPTY;
	bool more = false;
	json_begin_object(&json, NULL);
	json_begin_array(&json, "items");
	for (size_t i = 0; i < page->count; i++) {
		struct source *source = &page->sources[i];
		enum progress progress = (page->only_waits ? read_wait : read_source)(page, source, &json);
		more = more || progress == LOG_UNREAD;
		if (progress == LOG_UNREAD && source->offset == 0 && source->entry.id > page->last)
			break;
		page->last = source->entry.id > page->last ? source->entry.id : page->last;
		if (progress != LOG_FINISHED)
			buffer_format(&listed, ".%" PRIu64 ".%" PRIu64, source->entry.id, source->offset);
	}
	json_end_array(&json);
	char *next = page->last != 0 ? mem_format("%" PRIu64 "%s", page->last, buffer_string(&listed)) : mem_string("");
	json_write_string(&json, "next", next);
	json_write_bool(&json, "more", more);
	json_write_bool(&json, "removed", page->removed);
	json_end_object(&json);
	mem_free(next);
	buffer_finish(&listed);
}

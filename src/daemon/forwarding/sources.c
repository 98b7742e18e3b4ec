/* Keeps a position in each log. The lines after it are counted as soon as they are seen, so that their number is known if
 * they are deleted before the receiver takes them. */
#include "daemon/forwarding/sources.h"

#include "base/json_writer.h"
#include "base/memory.h"
#include "base/utf8.h"
#include "executor/calls/step_logs.h"
#include "executor/files/file_io.h"
#include "executor/tasks/allocations.h"
#include "process/output_log.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <uthash.h>

#define POSITIONS_FILE "log-positions"
#define READ_BYTES (32u << 10)
#define BATCH_BYTES (256u << 10)
#define SURVEY_BYTES (64u << 20) /* of one log at a time, which is more than its files hold */
#define STREAMS 2
#define TIME_SIZE 40

enum place { PLACE_RUNNING, PLACE_ENDED, PLACE_STEPS, PLACE_COUNT };

/* A task moves from the first to the second, so it is not missed when they are listed in this order. */
static const char *const places[PLACE_COUNT] = {"allocations", "allocations/ended", "step-logs"};

struct stream {
	uint64_t taken; /* the offset up to which the output has gone to the sink */
	uint64_t seen;
	uint64_t lines; /* between the two */
};

struct source_key {
	uint64_t is_step;
	uint64_t id;
};

struct source {
	struct source_key key;
	enum place place;
	bool listed;                /* by the current survey */
	bool ended;                 /* it writes no more */
	bool complete;              /* it has ended, and all of it has been seen */
	const char *names[STREAMS]; /* of its files; NULL: that stream is not a log */
	char *labels;               /* the members of a JSON object; NULL: not read yet */
	struct stream streams[STREAMS];
	struct log_loss batched; /* its part of the last batch */
	UT_hash_handle hh;
};

struct log_sources {
	const char *data_dir;
	const char *node;
	struct source *all;
	struct log_loss loss;
	struct log_loss told;         /* to the receiver */
	struct log_loss only_batched; /* the part of the last batch whose logs have been deleted */
	bool changed;
	struct buffer bytes;
	struct buffer record;
	char time[TIME_SIZE];
};

static struct source *find_or_add(struct log_sources *sources, struct source_key key)
{
	struct source *source;
	HASH_FIND(hh, sources->all, &key, sizeof key, source);
	if (source == NULL) {
		source = mem_zero(sizeof *source);
		source->key = key;
		HASH_ADD(hh, sources->all, key, sizeof key, source);
	}
	return source;
}

static void forget(struct log_sources *sources, struct source *source)
{
	HASH_DEL(sources->all, source);
	mem_free(source->labels);
	mem_free(source);
}

static void path_of(const struct log_sources *sources, const struct source *source, char ret_path[PATH_MAX])
{
	snprintf(ret_path, PATH_MAX, "%s/%s/%" PRIu64, sources->data_dir, places[source->place], source->key.id);
}

/* --- positions --- */

static bool read_numbers(char *line, uint64_t *ret_numbers, size_t count)
{
	for (size_t i = 0; i < count; i++)
		ret_numbers[i] = strtoull(line, &line, 10);
	return *line == '\n';
}

struct log_sources *log_sources_create(const char *data_dir, const char *node)
{
	struct log_sources *sources = mem_zero(sizeof *sources);
	char *path = mem_format("%s/" POSITIONS_FILE, data_dir);
	FILE *file = fopen(path, "re");
	char line[160];
	uint64_t numbers[6];
	sources->data_dir = data_dir;
	sources->node = node;
	while (file != NULL && fgets(line, sizeof line, file) != NULL && read_numbers(line, numbers, 6)) {
		if (numbers[2] < STREAMS && numbers[3] <= numbers[4])
			find_or_add(sources, (struct source_key){numbers[0], numbers[1]})->streams[numbers[2]] =
				(struct stream){numbers[3], numbers[4], numbers[5]};
	}
	if (file != NULL)
		fclose(file);
	mem_free(path);
	return sources;
}

int log_sources_save(struct log_sources *sources, struct error *error)
{
	if (!sources->changed)
		return 0;
	struct buffer text = BUFFER_EMPTY;
	for (const struct source *source = sources->all; source != NULL; source = source->hh.next) {
		for (int i = 0; i < STREAMS; i++) {
			const struct stream *stream = &source->streams[i];
			if (stream->seen != 0)
				buffer_format(&text, "%" PRIu64 " %" PRIu64 " %d %" PRIu64 " %" PRIu64 " %" PRIu64 "\n",
				              source->key.is_step, source->key.id, i, stream->taken, stream->seen,
				              stream->lines);
		}
	}
	char *path = mem_format("%s/" POSITIONS_FILE, sources->data_dir);
	int code = 0;
	if (file_replace(AT_FDCWD, path, buffer_slice(&text), 0600, FILE_SYNCED) != 0)
		code = error_set(error, ERR_IO, "cannot write %s: %s", path, strerror(errno));
	sources->changed = code != 0;
	mem_free(path);
	buffer_finish(&text);
	return code;
}

void log_sources_destroy(struct log_sources *sources)
{
	while (sources->all != NULL)
		forget(sources, sources->all);
	buffer_finish(&sources->bytes);
	buffer_finish(&sources->record);
	mem_free(sources);
}

/* --- surveying --- */

static bool describe_task(const char *directory, struct source *source, struct json_writer *json)
{
	struct arena arena = {0};
	const Clusterd__Wire__TaskRecord *record = task_record_read(directory, &arena);
	if (record != NULL) {
		const Clusterd__Wire__TaskOrder *order = record->order;
		json_write_slice(json, "job", to_slice(order->job_name));
		json_write_uint(json, "task", order->task);
		json_write_uint(json, "allocation", source->key.id);
		json_write_uint(json, "attempt", order->attempt);
		/* The standard output of a task that runs a step can be that step's result, which is data and not a log. */
		bool is_result = order->output != TASK_OUTPUT_NONE && order->output != TASK_OUTPUT_UNIT &&
		                 order->call->result_path.len == 0;
		source->names[0] = is_result ? NULL : "stdout";
		source->names[1] = "stderr";
	}
	arena_finish(&arena);
	return record != NULL;
}

static bool describe_step(const char *directory, struct source *source, struct json_writer *json)
{
	struct arena arena = {0};
	struct step_log_entry entry;
	bool found = step_log_identify(directory, &arena, &entry);
	if (found) {
		json_write_uint(json, "instance", entry.instance);
		json_write_uint(json, "ref", entry.ref);
		json_write_string(json, "process", entry.process);
		json_write_uint(json, "attempt", entry.attempt);
		source->names[0] = STEP_LOG_NAME;
	}
	arena_finish(&arena);
	return found;
}

/* Reads whose log it is. The file may not be complete yet. */
static void describe(const struct log_sources *sources, struct source *source)
{
	char path[PATH_MAX];
	struct buffer text = BUFFER_EMPTY;
	struct json_writer json = {.out = &text, .comma = true};
	path_of(sources, source, path);
	if (source->key.is_step ? describe_step(path, source, &json) : describe_task(path, source, &json))
		source->labels = mem_string(buffer_string(&text));
	buffer_finish(&text);
}

/* Reads into `sources->bytes`, from `*offset` or from the oldest output after it. False: the directory has moved. */
static bool read_stream(struct log_sources *sources, const struct source *source, int index, uint64_t *offset,
                        size_t size)
{
	char path[PATH_MAX];
	bool at_end;
	path_of(sources, source, path);
	buffer_clear(&sources->bytes);
	return output_log_read(path, source->names[index], (int64_t)*offset, size, &sources->bytes, offset, &at_end,
	                       NULL) == 0;
}

static uint64_t count_lines(const struct buffer *bytes)
{
	uint64_t count = 0;
	for (size_t i = 0; i < bytes->size; i++)
		count += bytes->data[i] == '\n';
	return count;
}

/* If rotation has deleted output that was not taken, moves past it and counts again what remains. Returns whether it has
 * seen everything. */
static bool survey_stream(struct log_sources *sources, struct source *source, int index)
{
	struct stream *stream = &source->streams[index];
	uint64_t first = stream->taken;
	if (!read_stream(sources, source, index, &first, 1))
		return false;
	if (sources->bytes.size == 0)
		return true;
	uint64_t counted = 0; /* lines that were known before the gap, less those that are found again */
	uint64_t known = stream->seen;
	if (first > stream->taken) {
		counted = stream->lines;
		sources->loss.bytes += first - stream->taken;
		*stream = (struct stream){.taken = first, .seen = first};
	}
	bool at_end = false;
	for (uint64_t limit = stream->seen + SURVEY_BYTES; !at_end && stream->seen < limit;) {
		uint64_t offset = stream->seen;
		bool again = offset < known;
		if (!read_stream(sources, source, index, &offset,
		                 again && known - offset < READ_BYTES ? known - offset : READ_BYTES) ||
		    offset != stream->seen)
			break;
		uint64_t lines = count_lines(&sources->bytes);
		counted -= again && lines <= counted ? lines : 0;
		stream->lines += lines;
		stream->seen += sources->bytes.size;
		at_end = sources->bytes.size == 0;
		sources->changed |= !at_end;
	}
	sources->loss.lines += counted;
	return at_end;
}

static int compare_ids(const void *left, const void *right)
{
	uint64_t a = *(const uint64_t *)left;
	uint64_t b = *(const uint64_t *)right;
	return (a > b) - (a < b);
}

static int compare_sources(const struct source *left, const struct source *right)
{
	return compare_ids(&left->key.id, &right->key.id);
}

static bool step_is_open(const struct open_steps *steps, uint64_t id)
{
	return id > steps->last ||
	       (steps->count > 0 && bsearch(&id, steps->ids, steps->count, sizeof id, compare_ids) != NULL);
}

static bool list_place(struct log_sources *sources, enum place place, const struct open_steps *steps)
{
	char *path = mem_format("%s/%s", sources->data_dir, places[place]);
	DIR *directory = opendir(path);
	mem_free(path);
	if (directory == NULL)
		return false;
	for (struct dirent *entry; (entry = readdir(directory)) != NULL;) {
		char *end;
		uint64_t id = strtoull(entry->d_name, &end, 10);
		if (id == 0 || *end != '\0')
			continue;
		struct source *source = find_or_add(sources, (struct source_key){place == PLACE_STEPS, id});
		source->place = place;
		source->listed = true;
		source->ended = place == PLACE_ENDED || (place == PLACE_STEPS && !step_is_open(steps, id));
	}
	closedir(directory);
	return true;
}

static void survey_source(struct log_sources *sources, struct source *source)
{
	if (source->labels == NULL)
		describe(sources, source);
	source->complete = source->ended;
	for (int i = 0; i < STREAMS; i++) {
		if (source->names[i] != NULL && !survey_stream(sources, source, i))
			source->complete = false;
	}
}

void log_sources_survey(struct log_sources *sources, const struct open_steps *steps)
{
	struct source *source, *next;
	unsigned before = HASH_COUNT(sources->all);
	bool all_listed = true;
	for (enum place place = 0; place < PLACE_COUNT; place++)
		all_listed &= list_place(sources, place, steps);
	if (HASH_COUNT(sources->all) != before)
		HASH_SORT(sources->all, compare_sources);
	HASH_ITER (hh, sources->all, source, next) {
		bool listed = source->listed;
		source->listed = false;
		if (listed && !source->complete)
			survey_source(sources, source);
		if (listed || !all_listed)
			continue;
		for (const struct stream *stream = source->streams; stream < source->streams + STREAMS; stream++) {
			sources->loss.lines += stream->lines;
			sources->loss.bytes += stream->seen - stream->taken;
		}
		sources->only_batched.lines += source->batched.lines;
		sources->only_batched.bytes += source->batched.bytes;
		forget(sources, source);
		sources->changed = true;
	}
}

void log_sources_abandon_batch(struct log_sources *sources)
{
	sources->loss.lines += sources->only_batched.lines;
	sources->loss.bytes += sources->only_batched.bytes;
}

struct log_loss log_sources_loss(const struct log_sources *sources)
{
	return sources->loss;
}

/* --- filling a batch --- */

static struct json_writer begin_record(struct log_sources *sources)
{
	struct json_writer json = {.out = &sources->record};
	buffer_clear(&sources->record);
	json_begin_object(&json, NULL);
	json_write_string(&json, "time", sources->time);
	json_write_string(&json, "node", sources->node);
	return json;
}

/* Cuts between characters, unless the line is not UTF-8. `size` is at least 4. */
static struct slice cut_line(struct slice line, size_t size)
{
	struct slice part = utf8_cut(line, size);
	return part.size > size - 4 ? part : (struct slice){line.data, size};
}

static void write_line(struct log_sources *sources, const struct source *source, int index, struct slice line,
                       bool partial)
{
	struct json_writer json = begin_record(sources);
	buffer_append_string(&sources->record, source->labels);
	if (!source->key.is_step)
		json_write_string(&json, "stream", source->names[index]);
	json_write_uint(&json, "offset", source->streams[index].taken);
	if (partial)
		json_write_bool(&json, "partial", true);
	json_write_slice(&json, "message", line);
	json_end_object(&json);
}

/* Returns whether it has taken anything. The end of a line is waited for as long as the log can grow. */
static bool take_lines(struct log_sources *sources, struct source *source, int index, struct log_sink *sink)
{
	struct stream *stream = &source->streams[index];
	uint64_t start = stream->taken;
	uint64_t offset = start;
	uint64_t size = stream->seen - start < READ_BYTES ? stream->seen - start : READ_BYTES;
	if (size == 0 || source->names[index] == NULL || !read_stream(sources, source, index, &offset, size) ||
	    offset != start)
		return false;
	struct slice rest = buffer_slice(&sources->bytes);
	while (rest.size > 0 && log_sink_size(sink) < BATCH_BYTES) {
		const char *newline = memchr(rest.data, '\n',
		                             rest.size <= FORWARDED_LINE_MAX ? rest.size : FORWARDED_LINE_MAX + 1);
		bool partial = newline == NULL && rest.size > FORWARDED_LINE_MAX;
		struct slice line = {rest.data, newline != NULL ? (size_t)(newline - rest.data) : rest.size};
		if (newline == NULL && !partial && !(source->complete && stream->taken + rest.size == stream->seen))
			break;
		if (partial)
			line = cut_line(rest, FORWARDED_LINE_MAX);
		write_line(sources, source, index, line, partial);
		/* Escapes can make the excess longer than the line. */
		while (sources->record.size > log_sink_object_max(sink) && line.size > 8) {
			size_t excess = sources->record.size - log_sink_object_max(sink);
			line = cut_line(line, excess < line.size / 2 ? line.size - excess : line.size / 2);
			partial = true;
			write_line(sources, source, index, line, partial);
		}
		log_sink_add(sink, sources->time, buffer_slice(&sources->record));
		newline = partial ? NULL : newline;
		size_t used = line.size + (newline != NULL);
		stream->taken += used;
		source->batched.bytes += used;
		source->batched.lines += !partial;
		stream->lines -= newline != NULL && stream->lines > 0;
		rest = (struct slice){rest.data + used, rest.size - used};
	}
	return stream->taken != start;
}

static void tell_loss(struct log_sources *sources, struct log_sink *sink)
{
	struct json_writer json = begin_record(sources);
	json_write_uint(&json, "dropped_lines", sources->loss.lines - sources->told.lines);
	json_write_uint(&json, "dropped_bytes", sources->loss.bytes - sources->told.bytes);
	json_write_string(&json, "message", "output was deleted before it could be forwarded");
	json_end_object(&json);
	log_sink_add(sink, sources->time, buffer_slice(&sources->record));
	sources->told = sources->loss;
}

void log_sources_fill(struct log_sources *sources, struct log_sink *sink)
{
	struct source *source, *next;
	struct timespec now;
	struct tm parts;
	clock_gettime(CLOCK_REALTIME, &now);
	size_t size = strftime(sources->time, TIME_SIZE, "%Y-%m-%dT%H:%M:%S", gmtime_r(&now.tv_sec, &parts));
	snprintf(sources->time + size, TIME_SIZE - size, ".%03dZ", (int)(now.tv_nsec / 1000000));
	sources->only_batched = (struct log_loss){0};
	for (source = sources->all; source != NULL; source = source->hh.next)
		source->batched = (struct log_loss){0};
	if (sources->loss.bytes != sources->told.bytes)
		tell_loss(sources, sink);
	HASH_ITER (hh, sources->all, source, next) {
		bool served = false;
		if (log_sink_size(sink) >= BATCH_BYTES)
			break;
		/* The stream that is less far behind goes first, so that a flood on the other one cannot starve it. */
		const struct stream *streams = source->streams;
		int first = streams[1].seen - streams[1].taken < streams[0].seen - streams[0].taken;
		for (int i = 0; i < STREAMS; i++)
			served |= take_lines(sources, source, (first + i) % STREAMS, sink);
		if (served) { /* it goes to the end of the queue */
			HASH_DEL(sources->all, source);
			HASH_ADD(hh, sources->all, key, sizeof source->key, source);
			sources->changed = true;
		}
	}
}

/* See log_merge.h. Each stream has a buffer of lines in the form that LineFilter describes. A line is only given out
 * while no stream of the round has an empty buffer, so the top of the heap is the oldest line of all. */
#include "queries/log_merge.h"

#include "base/duration.h"
#include "base/heap.h"
#include "base/json_reader.h"
#include "base/memory.h"
#include "queries/jobs.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define TASKS_MAX 50000
#define NAMES_MAX 1000
#define GREP_MAX 1000
#define PAGE_ROWS 1000
#define PIECE_MAX (256u << 10)
#define BUFFERS_SIZE (16u << 20) /* divided among the streams */
#define RETRY_MS 10000           /* for a node that has failed */
#define SKEW_MS 300000           /* allowed between the catalog's times and a node's clock */
#define TIME_SIZE 8
#define RETENTION_DEFAULT_MS (7 * 24 * 3600 * 1000ll) /* the catalog lists only settings that were changed */

enum { ID, NODE, TASK, LIVE, STARTED, START_MS, LABEL, JOB, NODE_NAME, COLUMNS }; /* of LOG_TASKS */
enum { NEWEST = 1, CHOSEN, ACTIVE };                                              /* of its first row */

struct stream {
	struct task *task;
	bool standard_error;
	bool over;
	bool seeking;   /* it reads backwards from `offset` (-1: the end), for its tail */
	uint64_t lines; /* of the tail, that are yet to be found */
	int64_t offset;
	uint64_t end; /* of this round; UINT64_MAX: not known yet */
	struct buffer buffer;
	size_t at;     /* of its next line in the buffer */
	uint64_t time; /* of that line */
};

struct task {
	uint64_t numbers[LABEL];
	struct buffer texts[COLUMNS - LABEL];
	struct stream streams[2];
};

struct failed_node {
	uint64_t id;
	msec retry_at;
	bool told;
};

struct log_merge {
	struct log_query query;
	struct buffer names; /* as JSON */
	enum { LISTING, MERGING, ENDED } phase;
	bool following;  /* another round comes after this one */
	bool is_applied; /* Compose has no such project, so the query asks for an applied one. */
	bool asks_again;
	bool listed;                                /* the first round has its tasks */
	uint64_t newest, newest_before, page_after; /* ids of allocations */
	struct task **tasks;                        /* by id */
	size_t task_count, task_capacity;
	size_t unread;       /* the streams from this one on have not been asked in this round */
	struct stream *read; /* the stream that needs a request; may be NULL */
	struct heap ready;
	struct failed_node *failed;
	size_t failed_count, failed_capacity;
	size_t gone; /* tasks whose output was deleted, and that no warning has counted */
	msec now;
	bool incomplete;
	struct error error;
	bool warning; /* `error` is one, and is still to be given out */
	char numbers[4][24];
	char *parameters[7];
	Clusterd__Wire__Query listing;
	Clusterd__Wire__ReadOutput reading;
	Clusterd__Wire__LineFilter filter;
};

static const char *text_of(struct task *task, int column)
{
	return buffer_string(&task->texts[column - LABEL]);
}

/* --- the tasks --- */

static void task_destroy(struct task *task)
{
	for (int i = 0; i < COLUMNS - LABEL; i++)
		buffer_finish(&task->texts[i]);
	buffer_finish(&task->streams[0].buffer);
	buffer_finish(&task->streams[1].buffer);
	mem_free(task);
}

static struct task *task_of_row(struct slice row)
{
	struct task *task = mem_zero(sizeof *task);
	for (size_t i = 0; i < LABEL; i++)
		task->numbers[i] = (uint64_t)json_number(json_at(row, i));
	for (size_t i = LABEL; i < COLUMNS; i++)
		json_text(json_at(row, i), &task->texts[i - LABEL]);
	return task;
}

static int compare_tasks(const void *left, const void *right)
{
	uint64_t a = (*(struct task *const *)left)->numbers[ID];
	uint64_t b = (*(struct task *const *)right)->numbers[ID];
	return (a > b) - (a < b);
}

/* Returns whether it has taken over `task`. */
static bool add_task(struct log_merge *merge, struct task *task)
{
	const struct log_query *query = &merge->query;
	struct task **known = merge->task_count == 0
	                              ? NULL
	                              : bsearch(&task, merge->tasks, merge->task_count, sizeof task, compare_tasks);
	merge->page_after = task->numbers[ID];
	if (known != NULL)
		memcpy((*known)->numbers, task->numbers, sizeof task->numbers);
	if (known != NULL || task->numbers[ID] <= merge->newest_before)
		return false;
	bool seeking = query->has_tail && !merge->listed && task->numbers[STARTED];
	for (int i = 0; i < 2; i++)
		task->streams[i] = (struct stream){.task = task,
		                                   .standard_error = i == 1,
		                                   .over = query->by_task != NULL &&
		                                           strcmp(query->by_task, i == 1 ? "stderr" : "stdout") != 0,
		                                   .seeking = seeking,
		                                   .lines = query->tail,
		                                   .offset = seeking ? -1 : 0};
	mem_grow(merge->tasks, merge->task_capacity, merge->task_count + 1);
	merge->tasks[merge->task_count++] = task;
	return true;
}

/* Tasks are found through the catalog, which forgets them after `retention` even if their files are kept. */
static void warn_of_retention(struct log_merge *merge, struct task *summary)
{
	int64_t retention = RETENTION_DEFAULT_MS;
	if (text_of(summary, JOB)[0] != '\0' && duration_parse(slice_of(text_of(summary, JOB)), &retention) != 0)
		return;
	msec known_from = merge->now - retention;
	if (merge->query.since >= known_from || (msec)summary->numbers[START_MS] >= known_from)
		return;
	merge->warning = true;
	error_set(&merge->error, ERR_NOT_FOUND,
	          "the period reaches back beyond the setting `retention`; tasks that ended before that are left out");
}

static void take_summary(struct log_merge *merge, struct task *row)
{
	const struct log_query *query = &merge->query;
	const char *unknown = text_of(row, LABEL);
	merge->newest = row->numbers[NEWEST];
	merge->following = query->follow && row->numbers[ACTIVE] > 0 &&
	                   (query->until == 0 || merge->now <= query->until);
	if (merge->listed)
		return;
	if (row->numbers[CHOSEN] > 0 && unknown[0] == '\0') {
		merge->error = (struct error){0};
		warn_of_retention(merge, row);
		return;
	}
	if (merge->is_applied && row->numbers[CHOSEN] == 0) { /* The first query has set the error. */
		merge->phase = ENDED;
		return;
	}
	merge->asks_again = query->project != NULL && row->numbers[CHOSEN] == 0;
	merge->is_applied = merge->is_applied || merge->asks_again;
	merge->phase = merge->asks_again ? LISTING : ENDED;
	if (query->project == NULL && unknown[strspn(unknown, "0123456789")] == '\0')
		error_set(&merge->error, ERR_NOT_FOUND, "there is no job with the id %s", unknown);
	else if (query->project == NULL)
		error_set(&merge->error, ERR_NOT_FOUND, "there is no job named \"%s\"; see `clusterctl job list`",
		          unknown);
	else if (unknown[0] != '\0')
		error_set(&merge->error, ERR_NOT_FOUND, "the project %s has no job for a service \"%s\"",
		          query->project, unknown);
	else
		error_set(&merge->error, ERR_NOT_FOUND,
		          "the project %s has no jobs; start it with `clusterctl compose up` or `clusterctl apply`",
		          query->project);
}

static void take_rows(struct log_merge *merge, struct slice rows, bool more)
{
	merge->asks_again = false;
	JSON_EACH (row, rows) {
		struct task *task = task_of_row(row);
		merge->newest = task->numbers[ID] > merge->newest ? task->numbers[ID] : merge->newest;
		if (task->numbers[ID] == 0)
			take_summary(merge, task);
		if (task->numbers[ID] == 0 || !add_task(merge, task))
			task_destroy(task);
	}
	if (merge->task_count > TASKS_MAX) {
		merge->phase = ENDED;
		error_set(&merge->error, ERR_LIMIT,
		          "logs are limited to %d tasks; choose a shorter time, or fewer jobs", TASKS_MAX);
	} else if (!more && !merge->asks_again && merge->phase == LISTING) {
		merge->phase = MERGING;
		merge->listed = true;
	}
}

static void ask_catalog(struct log_merge *merge, Clusterd__Wire__Request *request)
{
	const struct log_query *query = &merge->query;
	const int64_t numbers[] = {(int64_t)merge->page_after, (int64_t)merge->newest_before, query->since - SKEW_MS,
	                           query->until != 0 ? query->until + SKEW_MS : INT64_MAX};
	merge->parameters[0] = (char *)(uintptr_t)buffer_string(&merge->names);
	merge->parameters[1] = (char *)(uintptr_t)(query->project != NULL ? query->project : "");
	bool only_newest = !merge->listed && (query->has_tail || query->by_task != NULL);
	merge->parameters[2] = (char *)(uintptr_t)(!only_newest ? "" : query->all_attempts ? "attempts" : "newest");
	for (int i = 0; i < 4; i++)
		snprintf(merge->parameters[3 + i] = merge->numbers[i], sizeof merge->numbers[i], "%" PRId64,
		         numbers[i]);
	clusterd__wire__query__init(&merge->listing);
	merge->listing.sql = (char *)(uintptr_t)(merge->is_applied ? LOG_TASKS_OF_APPLIED : LOG_TASKS);
	merge->listing.parameters = merge->parameters;
	merge->listing.n_parameters = 7;
	merge->listing.row_limit = PAGE_ROWS;
	request->body_case = CLUSTERD__WIRE__REQUEST__BODY_QUERY;
	request->query = &merge->listing;
}

static void begin_round(struct log_merge *merge)
{
	size_t kept = 0;
	for (size_t i = 0; i < merge->task_count; i++) {
		struct task *task = merge->tasks[i];
		task->numbers[LIVE] = false; /* unless the catalog lists it again */
		if (task->streams[0].over && task->streams[1].over)
			task_destroy(task);
		else
			merge->tasks[kept++] = task;
	}
	merge->task_count = kept;
	merge->newest_before = merge->newest;
	merge->page_after = merge->unread = 0;
	merge->phase = LISTING;
}

/* --- the streams --- */

static bool is_awaited(const struct log_merge *merge, const struct stream *stream)
{
	return merge->following && stream->task->numbers[LIVE];
}

static bool stream_before(const void *left, const void *right)
{
	const struct stream *a = left;
	const struct stream *b = right;
	if (a->time != b->time)
		return a->time < b->time;
	return a->task != b->task ? a->task->numbers[ID] < b->task->numbers[ID] : a < b;
}

static bool task_before(const void *left, const void *right)
{
	const uint64_t *a = ((const struct stream *)left)->task->numbers;
	const uint64_t *b = ((const struct stream *)right)->task->numbers;
	return a[TASK] != b[TASK] ? a[TASK] < b[TASK] : a[ID] < b[ID];
}

/* Puts a stream that is in no queue where it belongs. */
static void place(struct log_merge *merge, struct stream *stream)
{
	merge->read = NULL;
	if (stream->buffer.size - stream->at > TIME_SIZE) {
		stream->time = 0;
		for (size_t i = TIME_SIZE; i-- > 0;)
			stream->time = stream->time << 8 | (unsigned char)stream->buffer.data[stream->at + i];
		heap_insert(&merge->ready, stream);
	} else if (!stream->over && (stream->seeking || (uint64_t)stream->offset < stream->end)) {
		merge->read = stream;
	} else {
		stream->over = stream->over || !is_awaited(merge, stream);
	}
}

static struct failed_node *find_failed(const struct log_merge *merge, const struct stream *stream)
{
	for (size_t i = 0; i < merge->failed_count; i++) {
		if (merge->failed[i].id == stream->task->numbers[NODE])
			return &merge->failed[i];
	}
	return NULL;
}

static void ask_node(struct log_merge *merge, Clusterd__Wire__Request *request)
{
	const struct stream *stream = merge->read;
	Clusterd__Wire__ReadOutput *body = &merge->reading;
	clusterd__wire__read_output__init(body);
	body->allocation = stream->task->numbers[ID];
	body->node = stream->task->numbers[NODE];
	body->standard_error = stream->standard_error;
	body->offset = stream->offset;
	body->size = PIECE_MAX;
	if (stream->seeking && stream->offset < 0) {
		body->size = stream->lines > 0 ? PIECE_MAX : 0;
	} else if (stream->seeking) {
		body->size = stream->offset < PIECE_MAX ? (uint32_t)stream->offset : PIECE_MAX;
		body->offset -= body->size;
	} else {
		uint32_t share = BUFFERS_SIZE / 2 / (uint32_t)merge->task_count;
		body->size = share < PIECE_MAX ? share : PIECE_MAX;
		body->lines = &merge->filter;
		merge->filter.start_us = stream->task->numbers[START_MS] * 1000;
		merge->filter.flush = !is_awaited(merge, stream);
	}
	request->body_case = CLUSTERD__WIRE__REQUEST__BODY_READ_OUTPUT;
	request->read_output = body;
}

/* The rest of the stream is left for a later round, if there is one. */
static void give_up(struct log_merge *merge, struct stream *stream)
{
	stream->over = !is_awaited(merge, stream);
	merge->read = NULL;
}

bool log_find_tail(struct slice text, bool last, uint64_t *lines, size_t *ret_at)
{
	size_t at = text.size;
	if (last && at > 0 && text.data[at - 1] == '\n')
		at--;
	for (; at > 0; at--) {
		if (text.data[at - 1] == '\n' && --*lines == 0) {
			*ret_at = at;
			return true;
		}
	}
	return false;
}

static void seek_tail(const struct log_merge *merge, struct stream *stream, uint64_t begin, struct slice text)
{
	size_t at = 0;
	bool last = stream->offset < 0;
	bool cut = !last && (int64_t)begin > merge->reading.offset; /* nothing older is kept */
	stream->seeking = !cut && stream->lines > 0 && !log_find_tail(text, last, &stream->lines, &at) && begin > 0 &&
	                  text.size > 0;
	stream->offset = (int64_t)(begin + at);
}

static void take_output(struct log_merge *merge, const Clusterd__Wire__Output *output, struct slice payload)
{
	struct stream *stream = merge->read;
	struct task *task = stream->task;
	if (output->offset > (uint64_t)stream->offset) {
		merge->warning = true;
		error_set(&merge->error, ERR_NOT_FOUND,
		          "%" PRIu64 " bytes of output are missing here: they are no longer retained (%s, task %" PRIu64
		          ")",
		          output->offset - (uint64_t)stream->offset, text_of(task, JOB), task->numbers[TASK]);
	}
	buffer_finish(&stream->buffer);
	stream->at = 0;
	stream->over = output->ended;
	if (!output->lines->gone) {
		buffer_append_slice(&stream->buffer, payload);
		stream->offset = (int64_t)output->lines->next;
		stream->end = output->lines->end < stream->end ? output->lines->end : stream->end;
	} else {
		merge->gone += task->numbers[STARTED] != 0;
		task->streams[0].over = task->streams[1].over = true;
	}
}

void log_merge_take(struct log_merge *merge, const Clusterd__Wire__Response *response, struct slice payload)
{
	struct stream *stream = merge->read;
	if (merge->phase == LISTING && response->body_case == CLUSTERD__WIRE__RESPONSE__BODY_ROWS) {
		take_rows(merge, payload, response->rows->truncated);
	} else if (merge->phase == LISTING || response->body_case != CLUSTERD__WIRE__RESPONSE__BODY_OUTPUT) {
		log_merge_fail(merge, ERR_INVALID, "unexpected response from the node");
	} else if (stream->seeking) {
		seek_tail(merge, stream, response->output->offset, payload);
	} else if (response->output->lines == NULL) {
		log_merge_fail(merge, ERR_INVALID, "unexpected response from the node");
	} else {
		if (find_failed(merge, stream) != NULL)
			find_failed(merge, stream)->told = false;
		take_output(merge, response->output, payload);
		place(merge, stream);
	}
}

void log_merge_fail(struct log_merge *merge, int code, const char *text)
{
	struct stream *stream = merge->read;
	if (merge->phase == LISTING || code == ERR_DENIED) {
		merge->phase = ENDED;
		error_set(&merge->error, code, "%s", text);
		return;
	}
	if (stream->seeking && code == ERR_NOT_FOUND) { /* A LineFilter tells whether the output or the node is gone. */
		*stream = (struct stream){stream->task, stream->standard_error, .end = UINT64_MAX};
		return;
	}
	struct failed_node *node = find_failed(merge, stream);
	if (node == NULL) {
		mem_grow(merge->failed, merge->failed_capacity, merge->failed_count + 1);
		node = &merge->failed[merge->failed_count++];
		*node = (struct failed_node){.id = stream->task->numbers[NODE]};
	}
	if (!node->told && stream->task->numbers[STARTED]) {
		const char *name = text_of(stream->task, NODE_NAME);
		merge->warning = node->told = true;
		/* The logs of a former member are as final a loss as deleted ones. */
		merge->incomplete = merge->incomplete || name[0] != '\0' || merge->query.by_task != NULL;
		error_set(&merge->error, code, "cannot read the logs on %s%s: %s",
		          name[0] != '\0' ? "node " : "a former member", name, text);
	}
	/* Only a failure that took time, or that would repeat, keeps the node's other tasks from being asked for. */
	if (code != ERR_NOT_FOUND && node->told)
		node->retry_at = merge->following ? merge->now + RETRY_MS : INT64_MAX;
	give_up(merge, stream);
}

/* Returns whether a stream needs a request. */
static bool find_needy(struct log_merge *merge)
{
	while (merge->read != NULL || merge->unread < 2 * merge->task_count) {
		if (merge->read == NULL) {
			struct stream *next = &merge->tasks[merge->unread / 2]->streams[merge->unread % 2];
			merge->unread++;
			next->end = UINT64_MAX;
			if (!next->over && (next->task->numbers[STARTED] || !next->task->numbers[LIVE]))
				merge->read = next;
			continue;
		}
		struct failed_node *node = find_failed(merge, merge->read);
		if (node == NULL || merge->now >= node->retry_at)
			return true;
		give_up(merge, merge->read);
	}
	return false;
}

static void take_line(struct log_merge *merge, struct log_line *ret_line)
{
	struct stream *stream = heap_top(&merge->ready);
	struct task *task = stream->task;
	struct slice text = {stream->buffer.data + stream->at + TIME_SIZE,
	                     stream->buffer.size - stream->at - TIME_SIZE};
	const char *newline = memchr(text.data, '\n', text.size);
	text.size = newline != NULL ? (size_t)(newline - text.data) : text.size;
	*ret_line = (struct log_line){
		stream->time,        text_of(task, LABEL), text_of(task, JOB),     text_of(task, NODE_NAME),
		task->numbers[TASK], task->numbers[ID],    stream->standard_error, text};
	stream->at += TIME_SIZE + text.size + (newline != NULL);
	heap_remove(&merge->ready, 0);
	place(merge, stream);
}

void log_merge_next(struct log_merge *merge, msec wall, struct log_event *event)
{
	merge->now = wall;
	event->error = &merge->error;
	event->complete = !merge->incomplete;
	if (merge->warning) {
		merge->warning = false;
		event->kind = LOG_EVENT_WARNING;
	} else if (merge->phase == ENDED) {
		event->kind = LOG_EVENT_FAILED;
	} else if (merge->phase == LISTING || find_needy(merge)) {
		event->kind = LOG_EVENT_ASK;
		clusterd__wire__request__init(&event->request);
		(merge->phase == LISTING ? ask_catalog : ask_node)(merge, &event->request);
	} else if (merge->ready.size > 0) {
		event->kind = LOG_EVENT_LINE;
		take_line(merge, &event->line);
	} else if (merge->gone > 0) {
		event->kind = LOG_EVENT_WARNING;
		error_set(&merge->error, ERR_NOT_FOUND, "the output of %zu ended task%s is no longer stored",
		          merge->gone, merge->gone == 1 ? "" : "s");
		merge->incomplete = merge->incomplete || merge->query.by_task != NULL;
		merge->gone = 0;
	} else if (merge->following) {
		event->kind = LOG_EVENT_WAIT;
		begin_round(merge);
	} else {
		event->kind = LOG_EVENT_END;
	}
}

/* --- the merge --- */

static const char *find_fault(const struct log_query *query)
{
	if (query->project != NULL ? query->project[0] == '\0' : query->name_count == 0)
		return "name a job or a project";
	for (size_t i = 0; i < query->name_count; i++) {
		if (query->names[i][0] == '\0' || i == NAMES_MAX)
			return "give up to 1,000 names, none of them empty";
	}
	if (query->grep != NULL && (strlen(query->grep) > GREP_MAX || strchr(query->grep, '\n') != NULL))
		return "grep takes one line of at most 1,000 bytes";
	if (query->since > INT64_MAX / 1000 || query->until > INT64_MAX / 1000 - 1)
		return "since and until are milliseconds since 1970";
	if (query->until != 0 && query->since > query->until)
		return "since is later than until";
	if (query->has_tail && (query->grep != NULL || query->until != 0))
		return "tail cannot be combined with grep or until; use since";
	return NULL;
}

int log_merge_create(const struct log_query *query, struct log_merge **ret_merge, struct error *error)
{
	if (find_fault(query) != NULL)
		return error_set(error, ERR_INVALID, "%s", find_fault(query));
	struct log_merge *merge = mem_zero(sizeof *merge);
	struct json_writer json = {.out = &merge->names};
	merge->query = *query;
	merge->ready.before = query->by_task != NULL ? task_before : stream_before;
	json_begin_array(&json, NULL);
	for (size_t i = 0; i < query->name_count; i++)
		json_write_string(&json, NULL, query->names[i]);
	json_end_array(&json);
	clusterd__wire__line_filter__init(&merge->filter);
	merge->filter.since_us = (uint64_t)query->since * 1000;
	merge->filter.until_us = query->until != 0 ? (uint64_t)query->until * 1000 + 999 : 0;
	merge->filter.text = (char *)(uintptr_t)(query->grep != NULL ? query->grep : "");
	merge->filter.ignore_case = query->ignore_case;
	*ret_merge = merge;
	return 0;
}

void log_merge_destroy(struct log_merge *merge)
{
	for (size_t i = 0; i < merge->task_count; i++)
		task_destroy(merge->tasks[i]);
	heap_finish(&merge->ready);
	buffer_finish(&merge->names);
	mem_free(merge->tasks);
	mem_free(merge->failed);
	mem_free(merge);
}

void log_line_write(struct buffer *out, const struct log_line *line)
{
	struct json_writer json = {.out = out};
	json_begin_object(&json, NULL);
	json_write_uint(&json, "time_ms", line->time_us / 1000);
	json_write_string(&json, "name", line->label);
	json_write_string(&json, "job", line->job);
	json_write_uint(&json, "task", line->task);
	json_write_uint(&json, "allocation", line->allocation);
	json_write_string(&json, "node", line->node);
	json_write_string(&json, "stream", line->standard_error ? "stderr" : "stdout");
	json_write_slice(&json, "text", line->text);
	json_end_object(&json);
	buffer_append_char(out, '\n');
}

/* See show_usage.h. */
#include "show_usage.h"

#include "ask.h"
#include "registration.h"

#include "base/memory.h"
#include "queries/usage.h"
#include "records/version.h"

#include <stdlib.h>

#define CALLS_PER_PAGE 500

enum { PEAK_MEMORY = 7 };
static const char *const columns[] = {"ref",    "process", "attempt",     "allocation", "cpu",
                                      "cpu_ms", "memory",  "peak_memory", NULL};

int usage_load(struct context *context, const struct timeline *timeline, struct buffer *rows)
{
	struct json_writer json = {.out = rows};
	int code = 0;
	uint64_t last = 0;
	for (size_t i = 0; i < timeline->count; i++)
		last = timeline->calls[i].ref > last ? timeline->calls[i].ref : last;
	json_begin_array(&json, NULL);
	for (uint64_t after = 0; after < last && code == 0; after += CALLS_PER_PAGE) {
		const char *parameters[] = {DECIMAL(timeline->id), DECIMAL(after), DECIMAL(after + CALLS_PER_PAGE)};
		struct reply reply;
		if ((code = ask_query(context, INSTANCE_USAGE_PAGE, parameters, 3, &reply)) != 0)
			break;
		JSON_EACH (row, reply.payload)
			json_write_raw(&json, NULL, row);
		if (reply.response->rows->truncated)
			print_error("warning: the usage of some attempts is not shown; the view attempt_usage has all");
		reply_finish(&reply);
	}
	json_end_array(&json);
	return code;
}

void usage_write(struct slice rows, struct json_writer *json)
{
	json_begin_array(json, "usage");
	JSON_EACH (row, rows) {
		const char *const *column = columns;
		json_begin_object(json, NULL);
		JSON_EACH (cell, row)
			json_write_raw(json, *column++, cell);
		json_end_object(json);
	}
	json_end_array(json);
}

struct attempt {
	struct slice row;
	long long peak;
};

static int by_peak(const void *left, const void *right)
{
	const struct attempt *one = left, *other = right;
	return (one->peak < other->peak) - (one->peak > other->peak);
}

void usage_print(struct slice rows, size_t limit)
{
	struct attempt *attempts = mem_array(json_count(rows) + 1, sizeof *attempts);
	struct buffer shown = BUFFER_EMPTY;
	struct json_writer json = {.out = &shown};
	size_t count = 0;
	JSON_EACH (row, rows)
		attempts[count++] = (struct attempt){row, cell_number(row, PEAK_MEMORY)};
	if (count > limit)
		qsort(attempts, count, sizeof *attempts, by_peak);
	json_begin_array(&json, NULL);
	for (size_t i = 0; i < count && i < limit; i++)
		json_write_raw(&json, NULL, attempts[i].row);
	json_end_array(&json);
	if (count > 0)
		print_rows(columns, buffer_slice(&shown));
	if (count > limit)
		printf("(the %zu of %zu attempts that used the most memory; --all shows the others)\n", limit, count);
	if (count > 0)
		puts("(a peak includes mapped files, so it can exceed the memory that the step needs)\n");
	buffer_finish(&shown);
	mem_free(attempts);
}

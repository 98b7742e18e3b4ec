/* See searched_rows.h. */
#include "catalog/tables/searched_rows.h"

#include "base/memory.h"

#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <sys/queue.h>

#define RANGES_MAX 4096       /* More ranges of written rows are replaced by one that covers them. */
#define RANGE_WRITES_MAX 1024 /* A range that grew for ever could never be forgotten. */

struct table_rows {
	char *name;
	uint64_t schema_version, index; /* The last search saw these. Before any search, both are 0. */
	struct row_ranges found, written;
	int64_t highest; /* The highest rowid that has been written. */
	LIST_ENTRY(table_rows) link;
};

struct searched_rows {
	char *path;
	LIST_HEAD(, table_rows) tables; /* The most recently used table comes first. */
	LIST_ENTRY(searched_rows) link;
};

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static LIST_HEAD(, searched_rows) catalogs;

void row_ranges_add(struct row_ranges *ranges, struct row_range range)
{
	mem_grow(ranges->all, ranges->capacity, ranges->count + 1);
	ranges->all[ranges->count++] = range;
}

struct searched_rows *searched_rows_create(const char *path)
{
	struct searched_rows *rows = mem_zero(sizeof *rows);
	rows->path = mem_string(path);
	pthread_mutex_lock(&lock);
	LIST_INSERT_HEAD(&catalogs, rows, link);
	pthread_mutex_unlock(&lock);
	return rows;
}

void searched_rows_destroy(struct searched_rows *rows)
{
	pthread_mutex_lock(&lock);
	LIST_REMOVE(rows, link);
	pthread_mutex_unlock(&lock);
	for (struct table_rows *table = LIST_FIRST(&rows->tables), *next; table != nullptr; table = next) {
		next = LIST_NEXT(table, link);
		mem_free(table->found.all);
		mem_free(table->written.all);
		mem_free(table->name);
		mem_free(table);
	}
	mem_free(rows->path);
	mem_free(rows);
}

static struct table_rows *table_named(struct searched_rows *rows, const char *name)
{
	struct table_rows *table = LIST_FIRST(&rows->tables);
	while (table != nullptr && strcmp(table->name, name) != 0)
		table = LIST_NEXT(table, link);
	if (table != nullptr) {
		LIST_REMOVE(table, link);
	} else {
		table = mem_zero(sizeof *table);
		table->name = mem_string(name);
	}
	LIST_INSERT_HEAD(&rows->tables, table, link);
	return table;
}

static void widen(struct row_range *range, const struct row_range *other)
{
	range->first = other->first < range->first ? other->first : range->first;
	range->last = other->last > range->last ? other->last : range->last;
	range->index = other->index > range->index ? other->index : range->index;
	range->writes++;
}

void searched_rows_note_write(struct searched_rows *rows, const char *name, int64_t id, uint64_t index)
{
	struct row_range write = {id, id, index, 1};
	pthread_mutex_lock(&lock);
	struct table_rows *table = table_named(rows, name);
	struct row_ranges *written = &table->written;
	struct row_range *last = written->count > 0 ? &written->all[written->count - 1] : nullptr;
	if (last != nullptr && last->writes < RANGE_WRITES_MAX && id >= last->first &&
	    (id <= last->last || last->last == table->highest)) {
		widen(last, &write);
	} else {
		for (bool is_full = written->count == RANGES_MAX; is_full && written->count > 0;)
			widen(&write, &written->all[--written->count]);
		row_ranges_add(written, write);
	}
	table->highest = id > table->highest ? id : table->highest;
	pthread_mutex_unlock(&lock);
}

/* Returns NULL if this process does not write the catalog, or if a later state of the table has been searched. */
static struct table_rows *table_of(const struct table_state *state)
{
	struct searched_rows *rows = LIST_FIRST(&catalogs);
	while (rows != nullptr && strcmp(rows->path, state->path) != 0)
		rows = LIST_NEXT(rows, link);
	struct table_rows *table = rows != nullptr ? table_named(rows, state->table) : nullptr;
	if (table == nullptr || table->schema_version > state->schema_version || table->index > state->index)
		return nullptr;
	return table;
}

static void add_all(struct row_ranges *ranges, const struct row_ranges *more)
{
	for (size_t i = 0; i < more->count; i++)
		row_ranges_add(ranges, more->all[i]);
}

static int by_first(const void *left, const void *right)
{
	int64_t one = ((const struct row_range *)left)->first, other = ((const struct row_range *)right)->first;
	return (one > other) - (one < other);
}

bool searched_rows_select(const struct table_state *state, struct row_ranges *ranges)
{
	pthread_mutex_lock(&lock);
	const struct table_rows *table = table_of(state);
	bool is_known = table != nullptr && table->schema_version == state->schema_version;
	if (is_known) {
		add_all(ranges, &table->found);
		add_all(ranges, &table->written);
	}
	pthread_mutex_unlock(&lock);
	if (ranges->count == 0)
		return is_known;
	qsort(ranges->all, ranges->count, sizeof *ranges->all, by_first);
	struct row_range *last = ranges->all;
	for (size_t i = 1; i < ranges->count; i++) {
		if (ranges->all[i].first <= last->last)
			widen(last, &ranges->all[i]);
		else
			*++last = ranges->all[i];
	}
	ranges->count = (size_t)(last + 1 - ranges->all);
	return true;
}

void searched_rows_record(const struct table_state *state, const struct row_ranges *found)
{
	pthread_mutex_lock(&lock);
	struct table_rows *table = table_of(state);
	if (table != nullptr) {
		size_t kept = 0;
		for (size_t i = 0; i < table->written.count; i++) {
			if (table->written.all[i].index >= state->index)
				table->written.all[kept++] = table->written.all[i];
		}
		table->written.count = kept;
		table->found.count = 0;
		add_all(&table->found, found);
		table->schema_version = state->schema_version;
		table->index = state->index;
	}
	pthread_mutex_unlock(&lock);
}

/* Deletes many finished instances together. Instances mostly finish in the order of their ids, and their rows are
 * clustered by id, so one range of each table holds the rows of many of them. instances.c deletes whatever is left one
 * instance at a time, and the result is the same as if it had deleted them all. */
#include "catalog/tables/expire.h"

#include "catalog/statement.h"
#include "catalog/tables/instance_options.h"

#include <stdlib.h>

#define IDS_MAX 256

/* The tables with parts of an instance, in the order of the columns of STATEMENT_RANGE_COUNT. */
static const enum statement_id parts[] = {
	STATEMENT_RANGE_REQUESTS,     STATEMENT_RANGE_CALLS,   STATEMENT_RANGE_HISTORY,   STATEMENT_RANGE_SIGNALS,
	STATEMENT_RANGE_CHECKPOINTS,  STATEMENT_RANGE_STREAMS, STATEMENT_RANGE_CHUNKS,    STATEMENT_RANGE_WRITERS,
	STATEMENT_RANGE_FILE_OWNERS,  STATEMENT_RANGE_LINKS,   STATEMENT_RANGE_PUBLISHED, STATEMENT_RANGE_USAGE,
	STATEMENT_RANGE_STEP_RESULTS, STATEMENT_RANGE_TYPES};
#define PART_COUNT (sizeof parts / sizeof *parts)

/* Consecutive ids. */
struct range {
	uint64_t first;
	uint64_t last;
	bool has[PART_COUNT];
};

static int by_value(const void *left, const void *right)
{
	uint64_t a = *(const uint64_t *)left;
	uint64_t b = *(const uint64_t *)right;
	return (a > b) - (a < b);
}

int expiry_find_oldest(struct catalog *catalog, struct expiry which, int count, uint64_t *ret_ids)
{
	sqlite3_stmt *statement;
	int result = which.group.data != NULL
	                     ? STATEMENT_BIND(catalog, STATEMENT_GROUP_OLDEST, &statement, sql_name(which.group))
	                     : STATEMENT_BIND(catalog, STATEMENT_INSTANCES_EXPIRED, &statement,
	                                      sql_number(which.before));
	if (result != 0)
		return result;
	int found = 0;
	while (found < count && (result = statement_row(catalog, statement)) == 1)
		ret_ids[found++] = column_number(statement, 0);
	statement_end(statement);
	qsort(ret_ids, (size_t)found, sizeof *ret_ids, by_value);
	return result < 0 ? result : found;
}

static int get_for_range(struct catalog *catalog, enum statement_id id, const struct range *range,
                         sqlite3_stmt **ret_statement)
{
	int result = statement_get(catalog, id, ret_statement);
	if (result == 0) {
		bind_number(*ret_statement, 1, range->first);
		bind_number(*ret_statement, 2, range->last);
	}
	return result;
}

/* Subtracts the range's rows from `*rows`. No table is counted beyond that number. */
static int count_rows(struct catalog *catalog, struct range *range, int64_t *rows)
{
	sqlite3_stmt *statement;
	int result = get_for_range(catalog, STATEMENT_RANGE_COUNT, range, &statement);
	if (result != 0)
		return result;
	bind_number(statement, 3, (uint64_t)*rows);
	result = statement_row(catalog, statement);
	for (size_t i = 0; i < PART_COUNT && result == 1; i++) {
		int64_t count = (int64_t)column_number(statement, (int)i);
		range->has[i] = count != 0;
		*rows -= count;
	}
	statement_end(statement);
	return result < 0 ? result : 0;
}

static int delete_range(struct catalog *catalog, enum statement_id id, const struct range *range)
{
	sqlite3_stmt *statement;
	int result = get_for_range(catalog, id, range, &statement);
	return result != 0 ? result : statement_run(catalog, statement);
}

int expire_small_instances(struct catalog *catalog, struct expiry which, int count, int *rows)
{
	uint64_t ids[IDS_MAX] = {0};
	struct range ranges[IDS_MAX];
	size_t range_count = 0;
	int found = expiry_find_oldest(catalog, which, count < IDS_MAX ? count : IDS_MAX, ids);
	for (int i = 0; i < found; i++) {
		if (i == 0 || ids[i] != ids[i - 1] + 1)
			ranges[range_count++] = (struct range){.first = ids[i]};
		ranges[range_count - 1].last = ids[i];
	}
	int result = 0;
	int64_t left = *rows;
	for (size_t i = 0; i < range_count && result == 0 && left > 0; i++)
		result = count_rows(catalog, &ranges[i], &left);
	if (result != 0 || left <= 0)
		return result;
	for (size_t i = 0; i < range_count && result == 0; i++) {
		for (size_t part = 0; part < PART_COUNT && result == 0; part++)
			result = ranges[i].has[part] ? delete_range(catalog, parts[part], &ranges[i]) : 0;
		if (result == 0) /* Servers differ in these rows, so they do not count. */
			result = delete_range(catalog, STATEMENT_RANGE_VALUES, &ranges[i]);
		if (result == 0)
			result = catalog_instance_options_delete(catalog, ranges[i].first, ranges[i].last);
		if (result == 0)
			result = expiry_count(catalog, ranges[i].first, ranges[i].last, -1);
		if (result == 0)
			result = delete_range(catalog, STATEMENT_RANGE_INSTANCES, &ranges[i]);
	}
	*rows = (int)left;
	return result != 0 ? result : found;
}

/* Lists the tables and views of the catalog with their descriptions, and finds the one that a wrong name may have
 * meant. Both come from catalog/table_list.h. */
#include "queries/tables.h"

#include "base/suggest.h"
#include "catalog/table_list.h"

#include <assert.h>
#include <stdlib.h>

#define SYNONYMS_MAX 3
#define WORKFLOW_PREFIX "pi_"
#define TABLE_ROW(name, ...) {name, {__VA_ARGS__}},
#define HASHED_ROW(name, key, ...) TABLE_ROW(name, __VA_ARGS__)

static const struct table {
	const char *name;
	const char *texts[1 + SYNONYMS_MAX]; /* The description is followed by the synonyms. */
} all_tables[] = {CATALOG_TABLES(HASHED_ROW, TABLE_ROW)};

/* Most queries need these tables. They come first in a listing, and are preferred as suggestions. */
static const char *const common[] = {"pi_instance", "pi_call", "pi_event", "process", "job",
                                     "allocation",  "node",    "problem",  "kv",      "audit"};

enum { TABLE_COUNT = sizeof all_tables / sizeof *all_tables, COMMON_TABLES = sizeof common / sizeof *common };

static int rank_of(const struct table *table)
{
	int rank = 0;
	while (rank < COMMON_TABLES && strcmp(common[rank], table->name) != 0)
		rank++;
	return rank;
}

static int compare_tables(const void *left, const void *right)
{
	int order = rank_of(left) - rank_of(right);
	return order != 0 ? order : strcmp(((const struct table *)left)->name, ((const struct table *)right)->name);
}

/* Gives the common tables, and then the others in alphabetical order. */
static void sort_tables(struct table ret_tables[TABLE_COUNT])
{
	memcpy(ret_tables, all_tables, sizeof all_tables);
	qsort(ret_tables, TABLE_COUNT, sizeof *ret_tables, compare_tables);
}

void table_listing_write(bool for_terminal, struct buffer *sql)
{
	struct table tables[TABLE_COUNT];
	sort_tables(tables);
	buffer_append_string(sql, "WITH described(name, description, position) AS (VALUES ");
	for (int i = 0; i < TABLE_COUNT; i++) {
		assert(strchr(tables[i].texts[0], '\'') == NULL);
		buffer_format(sql, "%s('%s', '%s', %d)", i > 0 ? ", " : "", tables[i].name, tables[i].texts[0], i);
	}
	buffer_format(sql,
	              "), listed AS (SELECT s.name, s.type,"
	              " (SELECT group_concat(name, ', ') FROM pragma_table_info(s.name)) AS columns"
	              " FROM (SELECT name, type FROM sqlite_schema"
	              "  UNION SELECT 'file_reference', 'view' FROM pragma_table_info('file_reference')) AS s"
	              " WHERE s.type IN ('table', 'view') AND s.name NOT LIKE 'sqlite%%')"
	              " SELECT name, type, %s FROM listed LEFT JOIN described USING (name)"
	              " ORDER BY iif(position < %d, position, NULL) NULLS LAST, name",
	              for_terminal ? "description, columns" : "columns, description", for_terminal ? COMMON_TABLES : 0);
}

/* Returns whether the word is the nearest so far. Its plural counts as the word itself. */
static bool is_nearer(struct suggestion *suggestion, const char *word)
{
	struct slice wanted = suggestion->wanted;
	uint32_t before = suggestion->distance;
	if (slice_is(wanted, word) ||
	    (wanted.data[wanted.size - 1] == 's' && slice_is((struct slice){wanted.data, wanted.size - 1}, word)))
		suggestion->distance = 0;
	else
		suggestion_try(suggestion, slice_of(word));
	return suggestion->distance < before;
}

const char *table_suggest(struct slice unknown)
{
	char lower[SUGGEST_NAME_SIZE_MAX];
	struct suggestion suggestion;
	const char *nearest = NULL;
	if (unknown.size == 0 || unknown.size > sizeof lower)
		return NULL;
	for (size_t i = 0; i < unknown.size; i++) {
		char letter = unknown.data[i];
		lower[i] = (char)(letter >= 'A' && letter <= 'Z' ? letter - 'A' + 'a' : letter);
	}
	suggestion_init(&suggestion, (struct slice){lower, unknown.size});
	struct table tables[TABLE_COUNT];
	sort_tables(tables);
	for (const struct table *table = tables; table < tables + TABLE_COUNT; table++) {
		if (slice_is(suggestion.wanted, table->name))
			return NULL; /* The name is right, but the node is of the previous release. */
		bool nearer = is_nearer(&suggestion, table->name);
		if (strncmp(table->name, WORKFLOW_PREFIX, strlen(WORKFLOW_PREFIX)) == 0)
			nearer |= is_nearer(&suggestion, table->name + strlen(WORKFLOW_PREFIX));
		for (size_t i = 1; i <= SYNONYMS_MAX && table->texts[i] != NULL; i++)
			nearer |= is_nearer(&suggestion, table->texts[i]);
		if (nearer)
			nearest = table->name;
	}
	return nearest;
}

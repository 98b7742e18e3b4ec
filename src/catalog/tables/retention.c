/* See retention.h. */
#include "catalog/tables/retention.h"

#include "base/memory.h"
#include "catalog/statement.h"
#include "catalog/tables/expire.h"
#include "catalog/tables/pending.h"

#include <assert.h>

static void resize(struct catalog *catalog, struct slice name, int64_t change, struct expiry_place place)
{
	struct expiry_mark *mark = &catalog->expiry_mark;
	struct expiry_group *group;
	if (place.finished_ms != mark->place.finished_ms ? place.finished_ms > mark->place.finished_ms
	                                                 : place.id >= mark->place.id)
		mark->newer += (uint64_t)change;
	HASH_FIND(hh, catalog->expiry_groups, name.data, name.size, group);
	if (group == NULL) {
		group = mem_zero(sizeof *group + name.size);
		group->name = (struct slice){memcpy(group + 1, name.data, name.size), name.size};
		HASH_ADD_KEYPTR(hh, catalog->expiry_groups, group->name.data, name.size, group);
	}
	assert((int64_t)group->size + change >= 0);
	group->size += (uint64_t)change;
}

static int resize_by_rows(struct catalog *catalog, sqlite3_stmt *statement, int sign)
{
	int result;
	while ((result = statement_row(catalog, statement)) == 1)
		resize(catalog, column_text(statement, 0), sign * (int64_t)column_number(statement, 1),
		       (struct expiry_place){(msec)column_number(statement, 2), column_number(statement, 3)});
	statement_end(statement);
	return result;
}

int catalog_expiry_groups(struct catalog *catalog, const struct expiry_group **ret_groups)
{
	if (catalog->expiry_groups == NULL) {
		sqlite3_stmt *statement;
		resize(catalog, SLICE(""), 0, (struct expiry_place){0});
		int result = statement_get(catalog, STATEMENT_GROUP_SIZES, &statement);
		if (result != 0 || (result = resize_by_rows(catalog, statement, 1)) != 0) {
			catalog_forget_expiry_groups(catalog);
			return result;
		}
	}
	*ret_groups = catalog->expiry_groups;
	return 0;
}

void catalog_forget_expiry_groups(struct catalog *catalog)
{
	struct expiry_group *group = catalog->expiry_groups;
	catalog->expiry_mark = (struct expiry_mark){0};
	HASH_CLEAR(hh, catalog->expiry_groups);
	while (group != NULL) {
		struct expiry_group *next = group->hh.next;
		mem_free(group);
		group = next;
	}
}

/* A pending row has no keep_id, held_by or scoped_key, because setting them writes the row. */
int expiry_count(struct catalog *catalog, uint64_t first, uint64_t last, int sign)
{
	sqlite3_stmt *statement;
	if (catalog->expiry_groups == NULL)
		return 0;
	const struct catalog_instance *row = pending_instance(catalog->pending, first);
	if (row != NULL) {
		assert(first == last);
		if (row->finished_ms != 0)
			resize(catalog, row->key.data != NULL ? row->process : SLICE(""), sign,
			       (struct expiry_place){row->finished_ms, first});
		return 0;
	}
	int result = STATEMENT_BIND(catalog, STATEMENT_GROUPS_OF_RANGE, &statement, sql_number(first),
	                            sql_number(last));
	return result != 0 ? result : resize_by_rows(catalog, statement, sign);
}

/* The search starts from its last result, so it visits only as many rows as have finished or been deleted since
 * then. */
int catalog_oldest_of_newest(struct catalog *catalog, uint64_t count, struct expiry_place *ret_place)
{
	struct expiry_mark *mark = &catalog->expiry_mark;
	sqlite3_stmt *statement;
	assert(count > 0 && catalog->expiry_groups != NULL);
	bool is_newer = mark->newer >= count;
	int result = STATEMENT_BIND(catalog, is_newer ? STATEMENT_NTH_NEWER : STATEMENT_NTH_OLDER, &statement,
	                            sql_number(mark->place.finished_ms), sql_number(mark->place.id),
	                            sql_number(is_newer ? mark->newer - count : count - mark->newer - 1));
	if (result != 0)
		return result;
	result = statement_row(catalog, statement);
	assert(result != 0);
	if (result == 1) {
		*ret_place = (struct expiry_place){(msec)column_number(statement, 0), column_number(statement, 1)};
		*mark = (struct expiry_mark){*ret_place, count};
	}
	statement_end(statement);
	return result < 0 ? result : 0;
}

int catalog_group_count_older(struct catalog *catalog, struct slice group, struct expiry_place place, uint64_t limit,
                              uint64_t *ret_count)
{
	return STATEMENT_NUMBER(catalog, STATEMENT_GROUP_OLDER, ret_count, sql_name(group),
	                        sql_number(place.finished_ms), sql_number(place.id), sql_number(limit));
}

int catalog_next_kept(struct catalog *catalog, uint64_t keep_id, uint64_t after, uint64_t *ret_id)
{
	*ret_id = 0;
	return STATEMENT_NUMBER(catalog, STATEMENT_NEXT_KEPT, ret_id, sql_number(keep_id), sql_number(after));
}

int catalog_set_scoped_key(struct catalog *catalog, uint64_t id)
{
	return STATEMENT_RUN(catalog, STATEMENT_SET_SCOPED_KEY, sql_number(id));
}

int catalog_kept_by(struct catalog *catalog, uint64_t id, uint64_t *ret_kept_by)
{
	return STATEMENT_NUMBER(catalog, STATEMENT_KEPT_BY, ret_kept_by, sql_number(id));
}

int catalog_parent_kept_by(struct catalog *catalog, uint64_t id, uint64_t *ret_kept_by)
{
	return STATEMENT_NUMBER(catalog, STATEMENT_PARENT_KEPT_BY, ret_kept_by, sql_number(id));
}

static int set_one(struct catalog *catalog, uint64_t id, uint64_t keep_id)
{
	int result = expiry_count(catalog, id, id, -1);
	if (result == 0)
		result = STATEMENT_RUN(catalog, STATEMENT_SET_KEPT_BY, sql_number(id), sql_optional(keep_id));
	if (result == 0 && keep_id == 0) /* The history before its checkpoint may expire again. */
		result = STATEMENT_RUN(catalog, STATEMENT_CHECKPOINT_ADVANCE, sql_number(id));
	return result != 0 ? result : expiry_count(catalog, id, id, 1);
}

/* The statement sorts, so it has read all of its rows before the first of them is changed. */
int catalog_set_kept_by(struct catalog *catalog, uint64_t id, uint64_t keep_id)
{
	sqlite3_stmt *statement;
	int result = catalog_resume(catalog);
	if (result != 0 || (result = STATEMENT_BIND(catalog, STATEMENT_FAMILY, &statement, sql_number(id))) != 0)
		return result;
	while (result == 0 && (result = statement_row(catalog, statement)) == 1)
		result = set_one(catalog, column_number(statement, 0), keep_id);
	statement_end(statement);
	return result;
}

int catalog_early_expiry_put(struct catalog *catalog, struct slice workflow, msec time)
{
	return STATEMENT_RUN(catalog, STATEMENT_EARLY_EXPIRY_PUT, sql_name(workflow), sql_number(time));
}

int catalog_early_expiries(struct catalog *catalog, msec since, void (*each)(void *context, struct slice workflow),
                           void *context)
{
	sqlite3_stmt *statement;
	int result = STATEMENT_BIND(catalog, STATEMENT_EARLY_EXPIRIES, &statement, sql_number(since));
	if (result != 0)
		return result;
	while ((result = statement_row(catalog, statement)) == 1)
		each(context, column_text(statement, 0));
	statement_end(statement);
	return result;
}

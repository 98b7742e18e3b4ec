/* pi_instance: one row for each PiInstance, and what becomes of it. */
#include "base/memory.h"
#include "catalog/catalog.h"
#include "catalog/tables/control.h"
#include "catalog/tables/expire.h"
#include "catalog/tables/instance_options.h"
#include "catalog/tables/pending.h"
#include "catalog/statement.h"

#include <assert.h>

/* Retention deletes this many rows of calls, history and signals for each instance it may delete, all together: an instance
 * that has more is deleted in several calls. */
#define EXPIRE_ROWS_PER_INSTANCE 64
#define DELETE_ROWS 16384 /* at once, of an instance that a user deletes */

/* Pages go back to the file system when they are many and a good part of the file; otherwise new rows will use them. */
#define FREE_PAGES_KEPT 2048
#define FREE_PAGES_SHARE 4
#define RETURNED_AT_ONCE 4 /* times 64 pages, when the disk is full */

int catalog_instance_insert(struct catalog *catalog, const struct catalog_instance *instance)
{
	if (pending_instance_by_key(catalog->pending, instance->key) != NULL)
		return catalog_refuse(catalog, ERR_EXISTS, "another instance has this key");
	return pending_add_row(catalog, PENDING_INSTANCE, instance->id, instance);
}

/* Returns how many rows it changed, or an ERR_. */
static int update(struct catalog *catalog, enum statement_id id, const struct catalog_instance *instance)
{
	int result = STATEMENT_RUN(catalog, id, sql_number(instance->id), sql_name(instance->state), sql_text(instance->result),
	                           sql_text(instance->error), sql_number(instance->step), sql_number(instance->failing),
	                           sql_optional(instance->finished_ms), sql_text(instance->limits), sql_text(instance->phase));
	return result != 0 ? result : sqlite3_changes(catalog->database);
}

static int update_row(struct catalog *catalog, const struct catalog_instance *instance)
{
	int changed = 0;
	if (pending_update_instance(catalog->pending, instance))
		return catalog->failed;
	if (instance->finished_ms == 0)
		changed = update(catalog, STATEMENT_INSTANCE_SAVE, instance);
	if (changed == 0) /* it finishes, or it had finished and goes on */
		changed = update(catalog, STATEMENT_INSTANCE_UPDATE, instance);
	if (changed == 0)
		return error_set(&catalog->error, ERR_NOT_FOUND, "no instance %llu", (unsigned long long)instance->id);
	return changed < 0 ? changed : 0;
}

int catalog_instance_update(struct catalog *catalog, const struct catalog_instance *instance)
{
	int result = expiry_count(catalog, instance->id, instance->id, -1);
	if (result == 0)
		result = update_row(catalog, instance);
	if (result == 0 && slice_is(instance->state, "completed"))
		result = call_values_return(catalog, instance->id, instance->result);
	return result != 0 || instance->finished_ms == 0 ? result : expiry_count(catalog, instance->id, instance->id, 1);
}

/* Copies the texts to the row buffer, each with a NUL, so that no statement, and no read transaction, has to stay open. */
static struct catalog_instance keep(struct catalog *catalog, struct catalog_instance row)
{
	struct slice *texts[] = {ROW_SLICES(INSTANCE_COLUMNS)};
	size_t size = 0;
	for (size_t i = 0; i < sizeof texts / sizeof *texts; i++)
		size += texts[i] != NULL ? texts[i]->size + 1 : 0;
	char *at = buffer_reserve(&catalog->row, size);
	for (size_t i = 0; i < sizeof texts / sizeof *texts; i++) {
		if (texts[i] == NULL || texts[i]->data == NULL)
			continue;
		texts[i]->data = memcpy(at, texts[i]->data, texts[i]->size);
		at += texts[i]->size;
		*at++ = '\0';
	}
	return row;
}

static struct catalog_instance instance_of(sqlite3_stmt *statement)
{
	ROW_READ(struct catalog_instance, INSTANCE_COLUMNS);
	return row;
}

int catalog_instance_read(struct catalog *catalog, uint64_t id, struct catalog_instance *ret_instance)
{
	sqlite3_stmt *statement;
	int result = statement_get(catalog, STATEMENT_INSTANCE_READ, &statement);
	if (result != 0)
		return result;
	const struct catalog_instance *pending = pending_instance(catalog->pending, id);
	if (pending != NULL) {
		*ret_instance = keep(catalog, *pending);
		return 0;
	}
	bind_number(statement, 1, id);
	result = statement_row(catalog, statement);
	if (result == 1)
		*ret_instance = keep(catalog, instance_of(statement));
	statement_end(statement);
	if (result == 0)
		return error_set(&catalog->error, ERR_NOT_FOUND, "no instance %llu", (unsigned long long)id);
	return result < 0 ? result : 0;
}

int catalog_instance_by_key(struct catalog *catalog, struct slice key, struct slice process, uint64_t *ret_id)
{
	const struct catalog_instance *pending = pending_instance_by_key(catalog->pending, key);
	if (pending == NULL)
		return statement_by_key(catalog, STATEMENT_INSTANCE_BY_KEY, key, process, ret_id);
	*ret_id = pending->id;
	return slice_equal(pending->process, process) ? 0 : ERR_CONFLICT;
}

int catalog_instances_open(struct catalog *catalog, uint64_t after, uint64_t *ret_ids, int count)
{
	assert(count >= 0);
	return STATEMENT_IDS(catalog, STATEMENT_INSTANCES_OPEN, ret_ids, sql_number(after), sql_number(count));
}

/* --- retention ---------------------------------------------------------------------------------------------------- */

/* Deletes an instance's rows of one table, up to *rows of them, and takes them off *rows. */
static int delete_rows(struct catalog *catalog, enum statement_id id, uint64_t instance, int *rows)
{
	int result = STATEMENT_RUN(catalog, id, sql_number(instance), sql_number(*rows));
	if (result == 0)
		*rows -= sqlite3_changes(catalog->database);
	return result;
}

static int change_instance(struct catalog *catalog, enum statement_id id, uint64_t instance)
{
	int result = expiry_count(catalog, instance, instance, -1);
	if (result == 0)
		result = STATEMENT_RUN(catalog, id, sql_number(instance));
	return result != 0 ? result : expiry_count(catalog, instance, instance, 1);
}

static int delete_instance(struct catalog *catalog, uint64_t id, int *rows)
{
	static const enum statement_id parts[] = {
		STATEMENT_STEP_RESULTS_DELETE, STATEMENT_REQUESTS_DELETE, STATEMENT_CALLS_DELETE,
		STATEMENT_HISTORY_DELETE,      STATEMENT_SIGNALS_DELETE,  STATEMENT_STREAMS_DELETE,
		STATEMENT_CHUNKS_DELETE,       STATEMENT_WRITERS_DELETE,  STATEMENT_FILE_OWNERS_DELETE,
		STATEMENT_USAGE_DELETE,        STATEMENT_TYPES_DELETE,    STATEMENT_CHECKPOINT_DELETE,
		STATEMENT_LINKS_DELETE,        STATEMENT_PUBLISHED_DELETE};
	int result = 0;
	for (size_t i = 0; i < sizeof parts / sizeof *parts && result == 0 && *rows > 0; i++)
		result = delete_rows(catalog, parts[i], id, rows);
	if (result == 0)
		result = call_values_trim(catalog, id, UINT32_MAX);
	if (result != 0)
		return result;
	if (*rows <= 0) /* there may be more of it, which goes next time: till then nobody is to go on with what is left */
		return change_instance(catalog, STATEMENT_INSTANCE_PARTIAL, id);
	result = catalog_instance_options_delete(catalog, id, id);
	return result != 0 ? result : change_instance(catalog, STATEMENT_INSTANCE_DELETE, id);
}

int catalog_instance_drop_key(struct catalog *catalog, uint64_t id)
{
	return change_instance(catalog, STATEMENT_INSTANCE_DROP_KEY, id);
}

int catalog_instance_delete(struct catalog *catalog, uint64_t id)
{
	int rows = DELETE_ROWS;
	int result = delete_instance(catalog, id, &rows);
	if (result != 0 || rows > 0)
		return result != 0 ? result : 1;
	return change_instance(catalog, STATEMENT_INSTANCE_DISCARD, id);
}

static int ask(struct catalog *catalog, enum statement_id id, uint64_t *ret_value)
{
	return statement_number(catalog, id, NULL, 0, ret_value);
}

static int vacuum(struct catalog *catalog)
{
	sqlite3_stmt *statement;
	int result = statement_get(catalog, STATEMENT_VACUUM, &statement);
	return result != 0 ? result : statement_run(catalog, statement);
}

static int return_pages(struct catalog *catalog)
{
	uint64_t pages = 0, free_pages = 0;
	int result = ask(catalog, STATEMENT_FREE_PAGES, &free_pages);
	if (result != 0 || free_pages <= FREE_PAGES_KEPT)
		return result;
	result = ask(catalog, STATEMENT_PAGES, &pages);
	if (result != 0 || free_pages <= pages / FREE_PAGES_SHARE)
		return result;
	return vacuum(catalog);
}

int catalog_return_pages(struct catalog *catalog)
{
	uint64_t free_pages = 0;
	int result = ask(catalog, STATEMENT_FREE_PAGES, &free_pages);
	if (result != 0 || free_pages == 0)
		return result;
	for (int i = 0; i < RETURNED_AT_ONCE && result == 0; i++)
		result = vacuum(catalog);
	return result != 0 ? result : 1;
}

static int expire(struct catalog *catalog, struct expiry which, int count)
{
	int rows = count > INT32_MAX / EXPIRE_ROWS_PER_INSTANCE ? INT32_MAX : count * EXPIRE_ROWS_PER_INSTANCE;
	int deleted = expire_small_instances(catalog, which, count, &rows);
	if (deleted < 0)
		return deleted;
	while (deleted < count && rows > 0) {
		uint64_t id = 0;
		int result = expiry_find_oldest(catalog, which, 1, &id);
		if (result < 0)
			return result;
		if (result == 0)
			break;
		result = delete_instance(catalog, id, &rows);
		if (result != 0)
			return result;
		if (rows > 0)
			deleted++;
	}
	int result = return_pages(catalog);
	return result != 0 ? result : deleted;
}

int catalog_instances_expire(struct catalog *catalog, msec before, int count)
{
	return expire(catalog, (struct expiry){.before = before}, count);
}

int catalog_group_expire(struct catalog *catalog, struct slice group, int count)
{
	assert(group.data != NULL);
	return expire(catalog, (struct expiry){.group = group}, count);
}

int catalog_finished_before(struct catalog *catalog, msec before)
{
	uint64_t id;
	return expiry_find_oldest(catalog, (struct expiry){.before = before}, 1, &id);
}

int catalog_finished_count(struct catalog *catalog, uint64_t *ret_count)
{
	return ask(catalog, STATEMENT_INSTANCES_FINISHED, ret_count);
}

/* See builds.h. */
#include "catalog/tables/jobs/builds.h"

#include "catalog/statement.h"

int catalog_build_put(struct catalog *catalog, const struct catalog_build *row)
{
	return STATEMENT_RUN(catalog, STATEMENT_BUILD_PUT, ROW_VALUES(BUILD_COLUMNS));
}

int catalog_builds(struct catalog *catalog, int (*each)(void *context, const struct catalog_build *build),
                   void *context)
{
	sqlite3_stmt *statement;
	int result = statement_get(catalog, STATEMENT_BUILDS, &statement);
	while (statement_next(catalog, statement, &result)) {
		ROW_READ(struct catalog_build, BUILD_COLUMNS);
		result = each(context, &row);
	}
	return result;
}

int catalog_build_is_used(struct catalog *catalog, struct slice job, uint32_t build)
{
	return STATEMENT_HAS_ROW(catalog, STATEMENT_BUILD_IS_USED, sql_name(job), sql_number(build));
}

int catalog_binding_put(struct catalog *catalog, const struct catalog_binding *binding)
{
	return STATEMENT_RUN(catalog, STATEMENT_BINDING_PUT, sql_number(binding->instance), sql_text(binding->job),
	                     sql_optional(binding->build), sql_optional(binding->refused_build),
	                     sql_text(binding->refusal), sql_optional(binding->move_to));
}

int catalog_binding_read(struct catalog *catalog, uint64_t instance, catalog_binding_found *found, void *context)
{
	sqlite3_stmt *statement;
	int result = STATEMENT_BIND(catalog, STATEMENT_BINDING_READ, &statement, sql_number(instance));
	if (result != 0)
		return result;
	result = statement_row(catalog, statement);
	if (result == 1) {
		ROW_READ(struct catalog_binding, BINDING_READ_COLUMNS);
		found(context, &row);
	}
	statement_end(statement);
	return result < 0 ? result : 0;
}

int catalog_task_build_put(struct catalog *catalog, struct slice task, uint32_t version, struct slice job,
                           uint32_t build)
{
	return STATEMENT_RUN(catalog, STATEMENT_TASK_BUILD_PUT, sql_name(task), sql_number(version), sql_name(job),
	                     sql_number(build));
}

int catalog_has_signals(struct catalog *catalog, uint64_t instance, uint64_t after, bool ignores_events)
{
	return STATEMENT_HAS_ROW(catalog, STATEMENT_HAS_SIGNALS, sql_number(instance), sql_number(after),
	                         sql_number(ignores_events));
}

int catalog_bindings_open(struct catalog *catalog, uint64_t after, int limit, catalog_binding_found *found,
                          void *context)
{
	sqlite3_stmt *statement;
	int count = 0;
	int result = STATEMENT_BIND(catalog, STATEMENT_BINDINGS_OPEN, &statement, sql_number(after), sql_number(limit));
	if (result != 0)
		return result;
	for (; (result = statement_row(catalog, statement)) == 1; count++) {
		ROW_READ(struct catalog_binding, BINDING_OPEN_COLUMNS);
		found(context, &row);
	}
	statement_end(statement);
	return result < 0 ? result : count;
}

int catalog_next_open_group(struct catalog *catalog, struct buffer *group, catalog_group_wanted *wanted, void *context)
{
	struct buffer after = BUFFER_EMPTY;
	bool found = false;
	int result = 1;
	while (result == 1 && !found) {
		sqlite3_stmt *statement;
		buffer_clear(&after);
		buffer_append_slice(&after, buffer_slice(group));
		result = STATEMENT_BIND(catalog, STATEMENT_OPEN_GROUP, &statement, sql_name(buffer_slice(&after)));
		if (result != 0)
			break;
		if ((result = statement_row(catalog, statement)) == 1) {
			buffer_clear(group);
			buffer_append_slice(group, column_text(statement, 0));
			found = wanted(context, column_text(statement, 1), (uint32_t)column_number(statement, 2),
			               column_text(statement, 3));
		}
		statement_end(statement);
	}
	buffer_finish(&after);
	return result;
}

int catalog_open_in_group(struct catalog *catalog, struct slice group, uint64_t after, uint64_t *ret_ids, int limit)
{
	return STATEMENT_IDS(catalog, STATEMENT_OPEN_IN_GROUP, ret_ids, sql_name(group), sql_number(after),
	                     sql_number(limit));
}

int catalog_version_release(struct catalog *catalog, struct slice name, uint32_t version)
{
	int result = STATEMENT_RUN(catalog, STATEMENT_VERSION_RELEASE, sql_name(name), sql_number(version));
	return result != 0
	               ? result
	               : STATEMENT_RUN(catalog, STATEMENT_VERSION_FILES_DELETE, sql_name(name), sql_number(version));
}

int catalog_version_set_reverted(struct catalog *catalog, struct slice name, uint32_t version, bool reverted)
{
	return STATEMENT_RUN(catalog, reverted ? STATEMENT_VERSION_REVERT : STATEMENT_VERSION_UNREVERT, sql_name(name),
	                     sql_number(version));
}

int catalog_version_is_reverted(struct catalog *catalog, struct slice name, uint32_t version)
{
	return STATEMENT_HAS_ROW(catalog, STATEMENT_VERSION_IS_REVERTED, sql_name(name), sql_number(version));
}

int catalog_version_is_released(struct catalog *catalog, struct slice name, uint32_t version)
{
	return STATEMENT_HAS_ROW(catalog, STATEMENT_VERSION_IS_RELEASED, sql_name(name), sql_number(version));
}

int catalog_version_restore(struct catalog *catalog, struct slice name, uint32_t version)
{
	return STATEMENT_RUN(catalog, STATEMENT_VERSION_RESTORE, sql_name(name), sql_number(version));
}

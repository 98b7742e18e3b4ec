/* See builds.h. */
#include "catalog/tables/jobs/builds.h"

#include "catalog/statement.h"

/* Returns 1 if the statement has a row, and 0 if not. */
static int run_for_version(struct catalog *catalog, enum statement_id id, struct slice name, uint32_t version)
{
	sqlite3_stmt *statement;
	int result = statement_get(catalog, id, &statement);
	if (result != 0)
		return result;
	bind_name(statement, 1, name);
	bind_number(statement, 2, version);
	if (!sqlite3_stmt_readonly(statement))
		return statement_run(catalog, statement);
	result = statement_row(catalog, statement);
	statement_end(statement);
	return result;
}

int catalog_build_put(struct catalog *catalog, const struct catalog_build *build)
{
	sqlite3_stmt *statement;
	int result = statement_get(catalog, STATEMENT_BUILD_PUT, &statement);
	if (result != 0)
		return result;
	bind_name(statement, 1, build->job);
	bind_number(statement, 2, build->build);
	bind_name(statement, 3, build->state);
	bind_number(statement, 4, (uint64_t)build->created_ms);
	bind_time(statement, 5, build->promoted_ms);
	bind_id(statement, 6, build->promoted);
	bind_id(statement, 7, build->checked);
	bind_text(statement, 8, build->check_state);
	bind_text(statement, 9, build->check_report);
	bind_text(statement, 10, build->declaration);
	bind_text(statement, 11, build->commit);
	bind_text(statement, 12, build->author);
	bind_text(statement, 13, build->move);
	bind_text(statement, 14, build->env);
	bind_number(statement, 15, build->reverted);
	return statement_run(catalog, statement);
}

int catalog_builds(struct catalog *catalog, int (*each)(void *context, const struct catalog_build *build),
                   void *context)
{
	sqlite3_stmt *statement;
	int result = statement_get(catalog, STATEMENT_BUILDS, &statement);
	if (result != 0)
		return result;
	while ((result = statement_row(catalog, statement)) == 1) {
		const struct catalog_build row = {
			.job = column_text(statement, 0),
			.build = (uint32_t)column_number(statement, 1),
			.state = column_text(statement, 2),
			.created_ms = (msec)column_number(statement, 3),
			.promoted_ms = (msec)column_number(statement, 4),
			.promoted = column_number(statement, 5),
			.checked = column_number(statement, 6),
			.check_state = column_text(statement, 7),
			.check_report = column_text(statement, 8),
			.declaration = column_text(statement, 9),
			.commit = column_text(statement, 10),
			.author = column_text(statement, 11),
			.move = column_text(statement, 12),
			.env = column_text(statement, 13),
			.reverted = column_number(statement, 14) != 0,
		};
		result = each(context, &row);
		if (result != 0)
			break;
	}
	statement_end(statement);
	return result;
}

int catalog_build_is_used(struct catalog *catalog, struct slice job, uint32_t build)
{
	return run_for_version(catalog, STATEMENT_BUILD_IS_USED, job, build);
}

int catalog_binding_put(struct catalog *catalog, const struct catalog_binding *binding)
{
	sqlite3_stmt *statement;
	int result = statement_get(catalog, STATEMENT_BINDING_PUT, &statement);
	if (result != 0)
		return result;
	bind_number(statement, 1, binding->instance);
	bind_text(statement, 2, binding->job);
	bind_id(statement, 3, binding->build);
	bind_id(statement, 4, binding->refused_build);
	bind_text(statement, 5, binding->refusal);
	bind_id(statement, 6, binding->move_to);
	return statement_run(catalog, statement);
}

int catalog_binding_read(struct catalog *catalog, uint64_t instance, catalog_binding_found *found, void *context)
{
	sqlite3_stmt *statement;
	int result = statement_get(catalog, STATEMENT_BINDING_READ, &statement);
	if (result != 0)
		return result;
	bind_number(statement, 1, instance);
	result = statement_row(catalog, statement);
	if (result == 1)
		found(context, &(struct catalog_binding){.instance = instance,
		                                         .job = column_text(statement, 0),
		                                         .build = (uint32_t)column_number(statement, 1),
		                                         .refused_build = (uint32_t)column_number(statement, 2),
		                                         .move_to = (uint32_t)column_number(statement, 3)});
	statement_end(statement);
	return result < 0 ? result : 0;
}

int catalog_task_build_put(struct catalog *catalog, struct slice task, uint32_t version, struct slice job,
                           uint32_t build)
{
	sqlite3_stmt *statement;
	int result = statement_get(catalog, STATEMENT_TASK_BUILD_PUT, &statement);
	if (result != 0)
		return result;
	bind_name(statement, 1, task);
	bind_number(statement, 2, version);
	bind_name(statement, 3, job);
	bind_number(statement, 4, build);
	return statement_run(catalog, statement);
}

int catalog_has_signals(struct catalog *catalog, uint64_t instance, uint64_t after)
{
	sqlite3_stmt *statement;
	int result = statement_get(catalog, STATEMENT_HAS_SIGNALS, &statement);
	if (result != 0)
		return result;
	bind_number(statement, 1, instance);
	bind_number(statement, 2, after);
	result = statement_row(catalog, statement);
	statement_end(statement);
	return result;
}

int catalog_bindings_open(struct catalog *catalog, uint64_t after, int limit, catalog_binding_found *found,
                          void *context)
{
	sqlite3_stmt *statement;
	int count = 0;
	int result = statement_get(catalog, STATEMENT_BINDINGS_OPEN, &statement);
	if (result != 0)
		return result;
	bind_number(statement, 1, after);
	bind_number(statement, 2, (uint64_t)limit);
	for (; (result = statement_row(catalog, statement)) == 1; count++)
		found(context, &(struct catalog_binding){.instance = column_number(statement, 0),
		                                         .workflow = column_text(statement, 1),
		                                         .job = column_text(statement, 2)});
	statement_end(statement);
	return result < 0 ? result : count;
}

int catalog_unbound_workflows(struct catalog *catalog, void (*each)(void *context, struct slice name, uint32_t version),
                              void *context)
{
	sqlite3_stmt *statement;
	int result = statement_get(catalog, STATEMENT_UNBOUND_WORKFLOWS, &statement);
	if (result != 0)
		return result;
	while ((result = statement_row(catalog, statement)) == 1)
		each(context, column_text(statement, 0), (uint32_t)column_number(statement, 1));
	statement_end(statement);
	return result;
}

int catalog_version_release(struct catalog *catalog, struct slice name, uint32_t version)
{
	int result = run_for_version(catalog, STATEMENT_VERSION_RELEASE, name, version);
	return result != 0 ? result : run_for_version(catalog, STATEMENT_VERSION_FILES_DELETE, name, version);
}

int catalog_version_is_released(struct catalog *catalog, struct slice name, uint32_t version)
{
	return run_for_version(catalog, STATEMENT_VERSION_IS_RELEASED, name, version);
}

int catalog_version_restore(struct catalog *catalog, struct slice name, uint32_t version)
{
	return run_for_version(catalog, STATEMENT_VERSION_RESTORE, name, version);
}

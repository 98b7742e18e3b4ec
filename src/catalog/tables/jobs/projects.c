/* See projects.h. */
#include "catalog/tables/jobs/projects.h"

#include "base/memory.h"
#include "catalog/statement.h"

static const char *const steps[] = {"keep", "up", "recreate", "start", "restart", "stop", "remove", NULL};
static const char *const states[] = {"done", "waiting", "blocked", "cancelled", NULL};

static unsigned index_of(const char *const *names, struct slice name)
{
	unsigned index = 0;
	while (names[index + 1] != NULL && !slice_is(name, names[index]))
		index++;
	return index;
}

#define sql_step(step) sql_name(slice_of(steps[step]))
#define sql_step_state(state) sql_name(slice_of(states[state]))
#define COLUMN_READ_step(type) (type) COLUMN_STEP
#define COLUMN_READ_step_state(type) (type) COLUMN_STEP_STATE
#define COLUMN_STEP(statement, column) index_of(steps, column_text(statement, column))
#define COLUMN_STEP_STATE(statement, column) index_of(states, column_text(statement, column))

static struct slice keep(struct arena *arena, sqlite3_stmt *statement, int column)
{
	struct slice text = column_text(statement, column);
	return text.data != NULL ? (struct slice){arena_string(arena, text), text.size} : text;
}

static int end(sqlite3_stmt *statement, int result)
{
	statement_end(statement);
	return result < 0 ? result : 0;
}

static struct project_service read_service(struct arena *arena, sqlite3_stmt *statement)
{
	ROW_READ(struct project_service, PROJECT_SERVICE_COLUMNS);
	ROW_KEEP(arena, PROJECT_SERVICE_COLUMNS);
	row.name = keep(arena, statement, column);
	return row;
}

int catalog_project_read(struct catalog *catalog, struct slice name, struct project *ret_project)
{
	struct project *project = ret_project;
	sqlite3_stmt *row;
	*project = (struct project){.name = name};
	int result = STATEMENT_BIND(catalog, STATEMENT_PROJECT_READ, &row, sql_name(name));
	if (result != 0)
		return result;
	if ((result = statement_row(catalog, row)) == 1) {
		project->revision = column_number(row, 0);
		project->entry = column_number(row, 1);
		project->volumes = keep(&project->arena, row, 2);
		project->is_applied = column_number(row, 3) != 0;
		project->is_strict = column_number(row, 4) != 0;
	}
	if ((result = end(row, result)) != 0 ||
	    (result = STATEMENT_BIND(catalog, STATEMENT_PROJECT_SERVICES, &row, sql_name(name))) != 0)
		return result;
	while ((result = statement_row(catalog, row)) == 1) {
		mem_grow(project->services, project->capacity, project->count + 1);
		project->services[project->count++] = read_service(&project->arena, row);
	}
	return end(row, result);
}

void project_finish(struct project *project)
{
	arena_finish(&project->arena);
	mem_free(project->services);
}

int catalog_project_put(struct catalog *catalog, const struct project *project)
{
	int result = STATEMENT_RUN(catalog, STATEMENT_PROJECT_PUT, sql_name(project->name),
	                           sql_number(project->revision), sql_number(project->entry),
	                           sql_text(project->volumes), sql_optional(project->is_strict));
	for (size_t i = 0; i < project->count && result == 0; i++)
		result = catalog_project_service_put(catalog, project->name, &project->services[i]);
	return result;
}

int catalog_project_service_put(struct catalog *catalog, struct slice project, const struct project_service *row)
{
	return STATEMENT_RUN(catalog, STATEMENT_PROJECT_SERVICE_PUT, sql_name(project), sql_name(row->name),
	                     ROW_VALUES(PROJECT_SERVICE_COLUMNS));
}

int catalog_project_service_read(struct catalog *catalog, struct slice job_name, struct project_service *ret_service)
{
	sqlite3_stmt *row;
	*ret_service = (struct project_service){0};
	int result = STATEMENT_BIND(catalog, STATEMENT_PROJECT_SERVICE_READ, &row, sql_name(job_name));
	if (result != 0)
		return result;
	if ((result = statement_row(catalog, row)) == 1) {
		ret_service->job = column_number(row, 0);
		ret_service->version = (uint32_t)column_number(row, 1);
		ret_service->state = column_number(row, 2) != 0 ? STEP_WAITING : STEP_DONE;
		ret_service->workflow_version = (uint32_t)column_number(row, 3);
		ret_service->target = (uint32_t)column_number(row, 4);
	}
	return end(row, result);
}

int catalog_project_batch_state(struct catalog *catalog, struct slice job_name)
{
	uint64_t state = 0;
	int result = STATEMENT_NUMBER(catalog, STATEMENT_PROJECT_BATCH_STATE, &state, sql_name(job_name));
	return result < 0 ? result : (int)state;
}

int catalog_project_service_cancel(struct catalog *catalog, struct slice job_name)
{
	return STATEMENT_RUN(catalog, STATEMENT_PROJECT_SERVICE_CANCEL, sql_name(job_name));
}

int catalog_project_service_exited(struct catalog *catalog, struct slice job_name, uint64_t job)
{
	return STATEMENT_RUN(catalog, STATEMENT_PROJECT_SERVICE_EXITED, sql_name(job_name), sql_number(job));
}

int catalog_project_next_waiting(struct catalog *catalog, struct arena *arena, struct slice *name)
{
	sqlite3_stmt *row;
	int result = STATEMENT_BIND(catalog, STATEMENT_PROJECT_NEXT_WAITING, &row, sql_name(*name));
	if (result != 0)
		return result;
	result = statement_row(catalog, row);
	*name = result == 1 ? keep(arena, row, 0) : (struct slice){0};
	return end(row, result);
}

static int read_of_revision(struct catalog *catalog, enum statement_id id, struct project *project, uint64_t revision,
                            struct slice *ret_text)
{
	sqlite3_stmt *row;
	int result = STATEMENT_BIND(catalog, id, &row, sql_name(project->name), sql_number(revision));
	if (result != 0)
		return result;
	result = statement_row(catalog, row);
	*ret_text = result == 1 ? keep(&project->arena, row, 0) : (struct slice){0};
	return end(row, result);
}

int catalog_project_revision_read(struct catalog *catalog, struct project *project, uint64_t revision,
                                  struct slice *ret_services)
{
	return read_of_revision(catalog, STATEMENT_PROJECT_REVISION_READ, project, revision, ret_services);
}

int catalog_project_mark_rolled_out(struct catalog *catalog, const struct project *project, struct slice crashing)
{
	return STATEMENT_RUN(catalog, STATEMENT_PROJECT_ROLLED_OUT, sql_name(project->name),
	                     sql_number(project->revision), sql_name(crashing));
}

int catalog_project_read_mark(struct catalog *catalog, struct project *project, uint64_t revision,
                              struct slice *ret_crashing)
{
	return read_of_revision(catalog, STATEMENT_PROJECT_REVISION_MARK, project, revision, ret_crashing);
}

int catalog_project_revision_put(struct catalog *catalog, const struct project *project, const char *action, msec now,
                                 struct slice services)
{
	int result = STATEMENT_RUN(catalog, STATEMENT_PROJECT_REVISION_PUT, sql_name(project->name),
	                           sql_number(project->revision), sql_name(slice_of(action)), sql_number(now),
	                           sql_name(services));
	if (result != 0)
		return result;
	return STATEMENT_RUN(catalog, STATEMENT_PROJECT_REVISIONS_PRUNE, sql_name(project->name),
	                     sql_number(project->revision), sql_number(PROJECT_REVISIONS_KEPT));
}

int catalog_project_source_read(struct catalog *catalog, struct project *project, uint64_t revision,
                                struct project_source *ret_source)
{
	sqlite3_stmt *row;
	*ret_source = (struct project_source){0};
	int result = STATEMENT_BIND(catalog, STATEMENT_PROJECT_SOURCE_READ, &row, sql_name(project->name),
	                            sql_number(revision));
	if (result != 0)
		return result;
	if ((result = statement_row(catalog, row)) == 1) {
		ret_source->files = keep(&project->arena, row, 0);
		ret_source->attachments = keep(&project->arena, row, 1);
		ret_source->registrar = (enum registrar)column_number(row, 2);
	}
	return end(row, result);
}

int catalog_project_source_put(struct catalog *catalog, const struct project *project,
                               const struct project_source *source)
{
	int result = STATEMENT_RUN(catalog, STATEMENT_PROJECT_SOURCE_PUT, sql_name(project->name),
	                           sql_number(project->revision), sql_name(source->summary), sql_name(source->files),
	                           sql_name(source->attachments), sql_filled(source->message),
	                           sql_number(source->registrar));
	if (result != 0)
		return result;
	return STATEMENT_RUN(catalog, STATEMENT_PROJECT_SOURCES_PRUNE, sql_name(project->name),
	                     sql_number(project->revision), sql_number(PROJECT_REVISIONS_KEPT));
}

int catalog_project_keep_outcome(struct catalog *catalog, const struct project *project)
{
	return STATEMENT_RUN(catalog, STATEMENT_PROJECT_KEEP_OUTCOME, sql_name(project->name),
	                     sql_number(project->revision));
}

int catalog_project_keep_result(struct catalog *catalog, struct slice project)
{
	return STATEMENT_RUN(catalog, STATEMENT_PROJECT_KEEP_RESULT, sql_name(project));
}

int catalog_project_is_revert(struct catalog *catalog, const struct project *project)
{
	return STATEMENT_HAS_ROW(catalog, STATEMENT_PROJECT_IS_REVERT, sql_name(project->name),
	                         sql_number(project->revision));
}

int catalog_project_revert_failed(struct catalog *catalog, const struct project *project)
{
	uint64_t count = 0;
	int result = STATEMENT_NUMBER(catalog, STATEMENT_PROJECT_REVERT_FAILED, &count, sql_name(project->name),
	                              sql_number(project->revision));
	return result < 0 ? result : (int)count;
}

int catalog_project_definition_put(struct catalog *catalog, const struct project_definition *row)
{
	if (row->project.size == 0)
		return STATEMENT_RUN(catalog, STATEMENT_PROJECT_DEFINITION_DELETE, sql_name(row->name));
	return STATEMENT_RUN(catalog, STATEMENT_PROJECT_DEFINITION_PUT, ROW_VALUES(PROJECT_DEFINITION_COLUMNS));
}

int catalog_project_definitions(struct catalog *catalog,
                                int (*each)(void *context, const struct project_definition *row), void *context)
{
	sqlite3_stmt *statement;
	int result = statement_get(catalog, STATEMENT_PROJECT_DEFINITIONS, &statement);
	while (statement_next(catalog, statement, &result)) {
		ROW_READ(struct project_definition, PROJECT_DEFINITION_COLUMNS);
		result = each(context, &row);
	}
	return result < 0 ? result : 0;
}

int catalog_instances_to_continue(struct catalog *catalog, struct slice workflow, uint32_t limit, struct arena *arena,
                                  struct slice *ret_ids)
{
	sqlite3_stmt *row;
	int result = STATEMENT_BIND(catalog, STATEMENT_INSTANCES_TO_CONTINUE, &row, sql_name(workflow),
	                            sql_number(limit));
	if (result != 0)
		return result;
	result = statement_row(catalog, row);
	*ret_ids = result == 1 ? keep(arena, row, 0) : (struct slice){0};
	return end(row, result);
}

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

static struct slice keep(struct arena *arena, sqlite3_stmt *statement, int column)
{
	struct slice text = column_text(statement, column);
	return text.data != NULL ? (struct slice){arena_string(arena, text), text.size} : text;
}

/* The first parameter of every statement here is a name. */
static int begin(struct catalog *catalog, enum statement_id id, struct slice name, sqlite3_stmt **ret_statement)
{
	int result = statement_get(catalog, id, ret_statement);
	if (result == 0)
		bind_name(*ret_statement, 1, name);
	return result;
}

static int end(sqlite3_stmt *statement, int result)
{
	statement_end(statement);
	return result < 0 ? result : 0;
}

int catalog_project_read(struct catalog *catalog, struct slice name, struct project *ret_project)
{
	struct project *project = ret_project;
	sqlite3_stmt *row;
	*project = (struct project){.name = name};
	int result = begin(catalog, STATEMENT_PROJECT_READ, name, &row);
	if (result != 0)
		return result;
	if ((result = statement_row(catalog, row)) == 1) {
		project->revision = column_number(row, 0);
		project->entry = column_number(row, 1);
		project->volumes = keep(&project->arena, row, 2);
	}
	if ((result = end(row, result)) != 0 || (result = begin(catalog, STATEMENT_PROJECT_SERVICES, name, &row)) != 0)
		return result;
	while ((result = statement_row(catalog, row)) == 1) {
		mem_grow(project->services, project->capacity, project->count + 1);
		project->services[project->count++] = (struct project_service){
			.job_name = keep(&project->arena, row, 0),
			.name = keep(&project->arena, row, 2),
			.target = (uint32_t)column_number(row, 3),
			.version = (uint32_t)column_number(row, 4),
			.count = (uint32_t)column_number(row, 5),
			.job = column_number(row, 6),
			.entry = column_number(row, 7),
			.step = (enum project_step)index_of(steps, column_text(row, 8)),
			.state = (enum step_state)index_of(states, column_text(row, 9)),
			.reason = keep(&project->arena, row, 10),
		};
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
	sqlite3_stmt *row;
	int result = STATEMENT_BIND(catalog, STATEMENT_PROJECT_PUT, &row, sql_name(project->name),
	                            sql_number(project->revision), sql_number(project->entry),
	                            sql_text(project->volumes));
	if (result != 0)
		return result;
	result = statement_run(catalog, row);
	for (size_t i = 0; i < project->count && result == 0; i++)
		result = catalog_project_service_put(catalog, project->name, &project->services[i]);
	return result;
}

int catalog_project_service_put(struct catalog *catalog, struct slice project, const struct project_service *service)
{
	sqlite3_stmt *row;
	int result = begin(catalog, STATEMENT_PROJECT_SERVICE_PUT, service->job_name, &row);
	if (result != 0)
		return result;
	bind_name(row, 2, project);
	bind_name(row, 3, service->name);
	bind_number(row, 4, service->target);
	bind_number(row, 5, service->version);
	bind_number(row, 6, service->count);
	bind_id(row, 7, service->job);
	bind_number(row, 8, service->entry);
	bind_name(row, 9, slice_of(steps[service->step]));
	bind_name(row, 10, slice_of(states[service->state]));
	bind_text(row, 11, service->reason.size != 0 ? service->reason : (struct slice){0});
	return statement_run(catalog, row);
}

int catalog_project_service_read(struct catalog *catalog, struct slice job_name, struct project_service *ret_service)
{
	sqlite3_stmt *row;
	*ret_service = (struct project_service){0};
	int result = begin(catalog, STATEMENT_PROJECT_SERVICE_READ, job_name, &row);
	if (result != 0)
		return result;
	if ((result = statement_row(catalog, row)) == 1) {
		ret_service->job = column_number(row, 0);
		ret_service->version = (uint32_t)column_number(row, 1);
		ret_service->state = column_number(row, 2) != 0 ? STEP_WAITING : STEP_DONE;
	}
	return end(row, result);
}

int catalog_project_service_cancel(struct catalog *catalog, struct slice job_name)
{
	sqlite3_stmt *row;
	int result = begin(catalog, STATEMENT_PROJECT_SERVICE_CANCEL, job_name, &row);
	return result != 0 ? result : statement_run(catalog, row);
}

int catalog_project_next_waiting(struct catalog *catalog, struct arena *arena, struct slice *name)
{
	sqlite3_stmt *row;
	int result = begin(catalog, STATEMENT_PROJECT_NEXT_WAITING, *name, &row);
	if (result != 0)
		return result;
	result = statement_row(catalog, row);
	*name = result == 1 ? keep(arena, row, 0) : (struct slice){0};
	return end(row, result);
}

int catalog_version_crashes(struct catalog *catalog, struct slice job_name, uint32_t version, msec now)
{
	sqlite3_stmt *row;
	int result = STATEMENT_BIND(catalog, STATEMENT_VERSION_CRASHES, &row, sql_name(job_name), sql_number(version),
	                            sql_number(now));
	if (result != 0)
		return result;
	if ((result = statement_row(catalog, row)) == 1)
		result = column_number(row, 0) != 0;
	statement_end(row);
	return result;
}

int catalog_project_revision_read(struct catalog *catalog, struct project *project, uint64_t revision,
                                  struct slice *ret_services)
{
	sqlite3_stmt *row;
	int result = STATEMENT_BIND(catalog, STATEMENT_PROJECT_REVISION_READ, &row, sql_name(project->name),
	                            sql_number(revision));
	if (result != 0)
		return result;
	result = statement_row(catalog, row);
	*ret_services = result == 1 ? keep(&project->arena, row, 0) : (struct slice){0};
	return end(row, result);
}

int catalog_project_mark_rolled_out(struct catalog *catalog, const struct project *project)
{
	return STATEMENT_RUN(catalog, STATEMENT_PROJECT_ROLLED_OUT, sql_name(project->name),
	                     sql_number(project->revision));
}

int catalog_project_last_rolled_out(struct catalog *catalog, const struct project *project, uint64_t *ret_revision)
{
	sqlite3_stmt *row;
	int result = STATEMENT_BIND(catalog, STATEMENT_PROJECT_LAST_ROLLED_OUT, &row, sql_name(project->name),
	                            sql_number(project->revision));
	if (result != 0)
		return result;
	result = statement_row(catalog, row);
	*ret_revision = result == 1 ? column_number(row, 0) : 0;
	return end(row, result);
}

int catalog_project_revision_put(struct catalog *catalog, const struct project *project, const char *action, msec now,
                                 struct slice services)
{
	sqlite3_stmt *row;
	int result = STATEMENT_BIND(catalog, STATEMENT_PROJECT_REVISION_PUT, &row, sql_name(project->name),
	                            sql_number(project->revision), sql_name(slice_of(action)), sql_number(now),
	                            sql_name(services));
	if (result != 0)
		return result;
	if ((result = statement_run(catalog, row)) != 0 ||
	    (result = begin(catalog, STATEMENT_PROJECT_REVISIONS_PRUNE, project->name, &row)) != 0)
		return result;
	bind_number(row, 2, project->revision);
	bind_number(row, 3, PROJECT_REVISIONS_KEPT);
	return statement_run(catalog, row);
}

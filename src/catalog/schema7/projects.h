/* The part of migration 7 for projects. Only schema.c includes this file. */
#ifndef CLUSTERD_CATALOG_SCHEMA7_PROJECTS_H
#define CLUSTERD_CATALOG_SCHEMA7_PROJECTS_H

/* catalog/tables/jobs/projects.h explains the columns. */
/* clang-format off */
#define SCHEMA_7_PROJECTS \
	"CREATE TABLE project (" \
	"  name TEXT PRIMARY KEY, revision INTEGER NOT NULL, entry INTEGER NOT NULL, volumes TEXT" \
	") STRICT, WITHOUT ROWID;" \
	"CREATE TABLE project_revision (" \
	"  project TEXT NOT NULL, revision INTEGER NOT NULL, action TEXT NOT NULL, time_ms INTEGER NOT NULL," \
	"  services TEXT NOT NULL, rolled_out INTEGER NOT NULL, PRIMARY KEY (project, revision)" \
	") STRICT, WITHOUT ROWID;" \
	"CREATE TABLE project_service (" \
	"  job_name TEXT PRIMARY KEY, project TEXT NOT NULL, service TEXT NOT NULL, target INTEGER NOT NULL," \
	"  version INTEGER NOT NULL, count INTEGER NOT NULL, job INTEGER, entry INTEGER NOT NULL," \
	"  step TEXT NOT NULL, state TEXT NOT NULL, reason TEXT" \
	") STRICT, WITHOUT ROWID;" \
	"CREATE INDEX project_service_project ON project_service (project);" \
	"CREATE INDEX project_service_state ON project_service (state, project);"
/* clang-format on */

#endif

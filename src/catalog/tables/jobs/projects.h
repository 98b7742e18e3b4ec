/* The tables project, project_revision, project_service, project_source and project_definition.
 * coordinator/state/projects/projects.h has the design. */
#ifndef CLUSTERD_CATALOG_PROJECTS_H
#define CLUSTERD_CATALOG_PROJECTS_H

#include "base/arena.h"
#include "base/time.h"
#include "catalog/tables/columns.h"
#include "records/registrar.h"

#include <stdint.h>

#define PROJECT_REVISIONS_KEPT 10
/* Among the `services` of an `up`: it only starts what a one-off task needs, and so is no revision. */
#define PROJECT_FOR_RUN "(run)"
#define PROJECT_NEEDS_FAILED "it needs %.*s, which has failed or was stopped" /* the reason of a blocked step */
/* The `reason` of a skipped step in a Compose project, where STEP_KEEP has another meaning. */
#define PROJECT_SKIPPED "it is skipped"

/* clang-format off */
/* The last revision of an applied project that was rolled out stays. Before FEATURE_APPLY_SKIPS, none has an outcome. */
#define OF_PRUNED_REVISIONS \
	" WHERE project = ?1 AND revision <= ?2 - ?3 AND revision IS NOT (SELECT max(revision) FROM project_source" \
	" JOIN project_revision USING (project, revision) WHERE project = ?1 AND rolled_out AND outcome IS NOT NULL)"
#define OF_NEWEST_REVISION " WHERE project = ?1 AND revision = (SELECT revision FROM project WHERE name = ?1)"
#define PROJECT_STATEMENTS(X) \
	X(STATEMENT_PROJECT_READ, "SELECT revision, entry, volumes, EXISTS (SELECT 1 FROM project_source WHERE project = ?1)" \
	  ", strict FROM project WHERE name = ?1") \
	X(STATEMENT_PROJECT_SOURCE_READ, \
	  "SELECT files, attachments, " SQL_REGISTRAR " FROM project_source WHERE project = ?1 AND revision = ?2") \
	X(STATEMENT_PROJECT_SOURCE_PUT, "INSERT INTO project_source VALUES (?1, ?2, ?3, ?4, ?5, ?6, NULL, " SQL_BY_ADMIN_OF("?7") ")") \
	X(STATEMENT_PROJECT_KEEP_OUTCOME, "UPDATE project_source SET outcome = coalesce((SELECT nullif(outcome, 'pending')" \
	  " FROM applied_revision WHERE project = ?1 AND revision = ?2), outcome, 'interrupted') WHERE project = ?1 AND revision = ?2") \
	X(STATEMENT_PROJECT_KEEP_RESULT, "UPDATE project_source SET outcome = coalesce((SELECT outcome FROM applied_revision" \
	  OF_NEWEST_REVISION " AND outcome IN ('succeeded', 'failed')), outcome)" OF_NEWEST_REVISION " AND outcome IS NOT 'succeeded'") \
	X(STATEMENT_PROJECT_REVERT_FAILED, "SELECT count(*) FROM applied_revision JOIN project_revision USING (project, revision)" \
	  " WHERE project = ?1 AND revision = ?2 AND action = 'revert' AND outcome <> 'succeeded'") \
	X(STATEMENT_PROJECT_IS_REVERT, "SELECT 1 FROM project_revision WHERE project = ?1 AND revision = ?2 AND action = 'revert'") \
	X(STATEMENT_PROJECT_BATCH_STATE, "SELECT coalesce((SELECT CASE WHEN reason = '" PROJECT_SKIPPED "' OR step = 'keep'" \
	  " AND EXISTS (SELECT 1 FROM project_source WHERE project = s.project) THEN 1 WHEN state = 'done' AND" \
	  " (SELECT state FROM job WHERE id = s.job) = 'completed' THEN 2 END FROM project_service AS s" \
	  " WHERE job_name = ?1 AND target > 0), 0)") \
	X(STATEMENT_PROJECT_SOURCES_PRUNE, "DELETE FROM project_source" OF_PRUNED_REVISIONS) \
	X(STATEMENT_PROJECT_DEFINITIONS, "SELECT " ROW_NAMES(PROJECT_DEFINITION_COLUMNS) " FROM project_definition") \
	X(STATEMENT_PROJECT_DEFINITION_PUT, "INSERT OR REPLACE INTO project_definition" ROW_INSERT(PROJECT_DEFINITION_COLUMNS)) \
	X(STATEMENT_PROJECT_DEFINITION_DELETE, "DELETE FROM project_definition WHERE name = ?1") \
	X(STATEMENT_INSTANCES_TO_CONTINUE, "SELECT group_concat(id, ', ') FROM (" \
	  "SELECT id" OPEN_WHERE_GROUP " BETWEEN ?1 || ' ' AND ?1 || '!' UNION ALL SELECT id FROM pi_instance" \
	  " INDEXED BY pi_instance_failed WHERE process = ?1 AND (state = 'failed' OR state = 'stuck')" \
	  " AND finished_ms IS NOT NULL LIMIT ?2)") \
	X(STATEMENT_PROJECT_PUT, "INSERT OR REPLACE INTO project VALUES (?1, ?2, ?3, ?4, ?5)") \
	X(STATEMENT_PROJECT_SERVICES, "SELECT " ROW_NAMES(PROJECT_SERVICE_COLUMNS) ", service FROM project_service" \
	  " WHERE project = ?1 ORDER BY job_name") \
	X(STATEMENT_PROJECT_SERVICE_PUT, "INSERT OR REPLACE INTO project_service (project, service, " \
	  ROW_NAMES(PROJECT_SERVICE_COLUMNS) ") VALUES (?, ?, " ROW_MARKS(PROJECT_SERVICE_COLUMNS) ")") \
	X(STATEMENT_PROJECT_SERVICE_EXITED, "UPDATE project_service SET exited_job = ?2 WHERE job_name = ?1") \
	X(STATEMENT_PROJECT_SERVICE_READ, "SELECT job, version, state = 'waiting', workflow_version, target" \
	  " FROM project_service WHERE job_name = ?1") \
	X(STATEMENT_PROJECT_SERVICE_CANCEL, "UPDATE project_service SET state = iif(state = 'done', state, 'cancelled')," \
	  " reason = NULL WHERE job_name = ?1") \
	X(STATEMENT_PROJECT_NEXT_WAITING, "SELECT min(project) FROM project_service WHERE state = 'waiting' AND project > ?1") \
	X(STATEMENT_PROJECT_REVISION_READ, "SELECT services FROM project_revision WHERE project = ?1 AND revision = ?2") \
	X(STATEMENT_PROJECT_REVISION_PUT, "INSERT INTO project_revision VALUES (?1, ?2, ?3, ?4, ?5, ?3 = 'adopt', NULL)") \
	X(STATEMENT_PROJECT_ROLLED_OUT, "UPDATE project_revision SET rolled_out = ?3 = '[]', crashing = nullif(?3, '[]')" \
	  " WHERE project = ?1 AND revision = ?2 AND NOT rolled_out" \
	  " AND NOT EXISTS (SELECT 1 FROM project_service AS s CROSS JOIN job AS j ON j.id = s.job" \
	  "  CROSS JOIN rollout AS r ON r.job = j.id WHERE s.project = ?1 AND s.target > 0 AND j.finished_ms IS NOT NULL" \
	  "  AND j.state <> 'completed' AND r.kind <> 'restart' AND r.state <> 'completed')") \
	X(STATEMENT_PROJECT_REVISION_MARK, \
	  "SELECT iif(rolled_out, '[]', crashing) FROM project_revision WHERE project = ?1 AND revision = ?2") \
	X(STATEMENT_PROJECT_REVISIONS_PRUNE, "DELETE FROM project_revision" OF_PRUNED_REVISIONS)
/* clang-format on */

struct catalog;

/* What a command has asked of a service. */
enum project_step {
	STEP_KEEP, /* nothing, but the services that need it wait for it; in an applied project, see project_skips */
	STEP_UP,   /* run the version `target`, with its count */
	STEP_RECREATE, /* the same with new tasks, even if nothing has changed; a batch job runs again */
	STEP_START,    /* run `version` with `count` tasks */
	STEP_RESTART,
	STEP_STOP,
	STEP_REMOVE, /* stop, and forget `version` */
};

enum step_state {
	STEP_DONE, /* its job has been started, updated or told to stop */
	STEP_WAITING,
	STEP_BLOCKED,   /* for `reason`, until the next command */
	STEP_CANCELLED, /* its job was run or stopped outside the project */
};

/* clang-format off */
#define PROJECT_SERVICE_COLUMNS(FIRST, NEXT) \
	FIRST(struct slice, job_name, name) \
	NEXT(uint32_t, target, number)  /* its version in the newest revision; 0: it is not in that */ \
	NEXT(uint32_t, version, number) /* the last one that was allowed to start; 0: none */ \
	NEXT(uint32_t, count, number)   /* that it had when it was stopped */ \
	NEXT(uint64_t, job, optional)   /* its latest job; 0: none */ \
	NEXT(uint64_t, entry, number)   /* the log index of the command that gave it its step */ \
	NEXT(enum project_step, step, step) \
	NEXT(enum step_state, state, step_state) \
	/* Why it is blocked. Otherwise the warnings of a step that updates, or why an earlier such step is unfinished. */ \
	NEXT(struct slice, reason, filled) \
	/* The version of its workflow that `version` of a schedule starts until its step is taken; 0: the newest. */ \
	NEXT(uint32_t, workflow_version, optional) \
	NEXT(uint64_t, exited_job, optional) /* its last job that has ended because its tasks succeeded; 0: none */
struct project_service {
	ROW_MEMBERS(PROJECT_SERVICE_COLUMNS)
	struct slice name; /* Its column is named `service`. */
};
/* clang-format on */

struct project {
	struct arena arena; /* has everything that is read */
	struct slice name;
	uint64_t revision;    /* 0: it has none yet */
	uint64_t entry;       /* the log index of its last command */
	struct slice volumes; /* a JSON array of the shared volumes that it owns; data NULL: not known */
	bool is_strict;       /* as its last `up` was */
	bool is_applied;      /* It consists of .flow files. Otherwise it is Compose's. */
	struct project_service *services;
	size_t count;
	size_t capacity;
};

/* A project without rows is read as an empty one. Release it with project_finish, also after an error. */
int catalog_project_read(struct catalog *catalog, struct slice name, struct project *ret_project);
void project_finish(struct project *project);
/* Writes its own row, and those of all its services. */
int catalog_project_put(struct catalog *catalog, const struct project *project);
int catalog_project_service_put(struct catalog *catalog, struct slice project, const struct project_service *row);
/* Reads only `job`, `version`, `target`, `workflow_version`, and whether `state` is STEP_WAITING. All are 0 without a row. */
int catalog_project_service_read(struct catalog *catalog, struct slice job_name, struct project_service *ret_service);
/* What has become of the run that a project wants of a batch job. Returns one of these, or an error. It reads
 * the table `job`, whose rows are written late, so it is only for the leader. */
enum { PROJECT_BATCH_INCOMPLETE, PROJECT_BATCH_SKIPPED, PROJECT_BATCH_COMPLETED };
int catalog_project_batch_state(struct catalog *catalog, struct slice job_name);
/* Cancels the step of this job's service, unless it is done, and forgets its `reason`. */
int catalog_project_service_cancel(struct catalog *catalog, struct slice job_name);
int catalog_project_service_exited(struct catalog *catalog, struct slice job_name, uint64_t job);
/* Replaces `name` by that of the next project with a waiting step, in the arena. After the last, its data is NULL. */
int catalog_project_next_waiting(struct catalog *catalog, struct arena *arena, struct slice *name);

/* `services` is a JSON array of {service, job, version}. Its data is NULL if the revision is not kept. */
int catalog_project_revision_read(struct catalog *catalog, struct project *project, uint64_t revision,
                                  struct slice *ret_services);
/* Marks the newest revision as rolled out, except for the jobs in the JSON array `crashing`. It does nothing if one of
 * its stored services has ended without completing its rollout. */
int catalog_project_mark_rolled_out(struct catalog *catalog, const struct project *project, struct slice crashing);
/* Reads that array. Its data is NULL if the revision has no mark. */
int catalog_project_read_mark(struct catalog *catalog, struct project *project, uint64_t revision,
                              struct slice *ret_crashing);
/* Adds the revision `project->revision`, and deletes those that are too old. */
int catalog_project_revision_put(struct catalog *catalog, const struct project *project, const char *action, msec now,
                                 struct slice services);

/* What a revision of an applied project was made of. The first two are as in the table `unit`. */
struct project_source {
	struct slice files, attachments;
	struct slice summary; /* of its changes; only written */
	struct slice message; /* of the user; only written */
	enum registrar registrar;
};

/* The data of `files` is NULL if the revision is not kept. */
int catalog_project_source_read(struct catalog *catalog, struct project *project, uint64_t revision,
                                struct project_source *ret_source);
/* Adds that of `project->revision`, and deletes those that are too old. */
int catalog_project_source_put(struct catalog *catalog, const struct project *project,
                               const struct project_source *source);
/* Stores the outcome of `project->revision`. Call it before the steps of the next revision are written. */
int catalog_project_keep_outcome(struct catalog *catalog, const struct project *project);
/* The same for the newest revision, but only if it is `succeeded` or `failed`. */
int catalog_project_keep_result(struct catalog *catalog, struct slice project);
int catalog_project_is_revert(struct catalog *catalog, const struct project *project); /* its newest revision: 1 or 0 */
/* 1 if its newest revision is a revert that has not succeeded. */
int catalog_project_revert_failed(struct catalog *catalog, const struct project *project);

/* clang-format off */
#define PROJECT_DEFINITION_COLUMNS(FIRST, NEXT) \
	FIRST(struct slice, name, name) NEXT(struct slice, project, name) NEXT(uint32_t, version, number) NEXT(bool, pruned, number)
struct project_definition { ROW_MEMBERS(PROJECT_DEFINITION_COLUMNS) };
/* clang-format on */

/* An empty `project` deletes the row. */
int catalog_project_definition_put(struct catalog *catalog, const struct project_definition *row);
int catalog_project_definitions(struct catalog *catalog,
                                int (*each)(void *context, const struct project_definition *row), void *context);
/* Lists the ids of up to `limit` instances of a workflow that are running or can be retried. */
int catalog_instances_to_continue(struct catalog *catalog, struct slice workflow, uint32_t limit, struct arena *arena,
                                  struct slice *ret_ids);

#endif

/* The part of migration 10 for the revisions of applied projects. Only schema.c includes this file. */
#ifndef CLUSTERD_CATALOG_SCHEMA10_PROJECTS_H
#define CLUSTERD_CATALOG_SCHEMA10_PROJECTS_H

/* The outcome of the newest revision is the worst among its steps and their verdicts. The command that makes the next
 * revision stores it, so this view is part of the state machine. A stored failure gives way to another
 * attempt, but not to a stop or a revert. */
/* clang-format off */
#define SCHEMA_10_PROJECTS \
	"ALTER TABLE project_source ADD COLUMN message TEXT;" \
	"ALTER TABLE project_source ADD COLUMN outcome TEXT;" \
	"ALTER TABLE project_service ADD COLUMN workflow_version INTEGER;" \
	"ALTER TABLE project_service ADD COLUMN exited_job INTEGER;" \
	"CREATE VIEW applied_revision AS SELECT project, revision, message," \
	" iif(outcome IS 'succeeded' OR revision < (SELECT revision FROM project WHERE name = r.project), outcome, (SELECT CASE max(CASE" \
	"  WHEN s.state = 'blocked' THEN 3 WHEN s.state = 'cancelled' THEN 2 WHEN s.state = 'waiting' THEN 1" \
	"  WHEN s.target = 0 OR s.step = 'keep' THEN 0" \
	"  WHEN j.state = 'failed' OR v.verdict = 'failed' THEN 3" \
	"  WHEN j.state = 'completed' THEN 0" \
	"  WHEN j.id IS NULL THEN iif((SELECT completed FROM expired_job WHERE name = s.job_name), 0, 2)" \
	"  WHEN j.state IN ('stopping', 'stopped') OR j.version <> s.target THEN 2" \
	"  WHEN v.cause = 'canaries' THEN 1" \
	"  WHEN v.cause = 'recovering' AND (SELECT state FROM rollout WHERE job = j.id) = 'completed' THEN 3 * EXISTS" \
	"   (SELECT 1 FROM problem_record WHERE kind = 'service_crashing' AND subject = j.name AND ended_ms IS NULL)" \
	"  ELSE j.type <> 'periodic' AND v.verdict IS NOT 'ready' END)" \
	"  WHEN 3 THEN 'failed' WHEN 2 THEN coalesce(r.outcome, 'interrupted') WHEN 1 THEN 'pending' ELSE 'succeeded' END" \
	"  FROM project_service AS s LEFT JOIN job AS j ON j.id = coalesce((SELECT max(id) FROM job" \
	"   WHERE name = s.job_name AND finished_ms IS NULL AND parent IS NULL AND type <> 'batch'), s.job)" \
	"  LEFT JOIN verdict AS v ON v.job = j.id WHERE s.project = r.project)) AS outcome" \
	" FROM project_source AS r;"
/* clang-format on */

#endif

/* The schema is a list of migrations. All remain, because a data directory or a backup may be of any release. */
#include "catalog/schema.h"

#include "catalog/catalog.h"
#include "catalog/schema5/code.h"
#include "catalog/schema5/instances.h"
#include "catalog/schema5/jobs.h"
#include "catalog/schema5/services.h"
#include "catalog/schema6/builds.h"
#include "catalog/schema6/expired_jobs.h"
#include "catalog/schema6/instances.h"
#include "catalog/schema6/networks.h"
#include "catalog/schema6/problems.h"
#include "catalog/schema6/requests.h"
#include "catalog/schema6/routes.h"
#include "catalog/schema6/streams.h"
#include "catalog/schema7/builds.h"
#include "catalog/schema7/files.h"
#include "catalog/schema7/images.h"
#include "catalog/schema7/links.h"
#include "catalog/schema7/problems.h"
#include "catalog/schema7/projects.h"
#include "catalog/schema7/replicas.h"
#include "catalog/schema7/routes.h"
#include "catalog/schema7/streams.h"
#include "catalog/schema8/builds.h"
#include "catalog/schema9/calls.h"
#include "catalog/schema9/verdicts.h"
#include "catalog/schema10/coordination.h"
#include "catalog/schema10/files.h"
#include "catalog/schema10/jobs.h"
#include "catalog/schema10/projects.h"
#include "catalog/schema10/reuse.h"
#include "catalog/schema10/steps.h"
#include "catalog/schema10/waiting.h"
#include "catalog/schema11/events.h"
#include "catalog/schema11/retention.h"
#include "catalog/schema11/reuse.h"
#include "catalog/schema11/workload.h"
#include "catalog/schema12/people.h"
#include "catalog/schema13/host_paths.h"
#include "catalog/schema13/large_rows.h"
#include "catalog/schema13/logins.h"
#include "catalog/schema13/namespaces.h"
#include "catalog/schema13/policy.h"
#include "catalog/schema13/programs.h"
#include "catalog/schema13/retention.h"
#include "catalog/schema13/start_rules.h"
#include "catalog/schema13/step_warnings.h"
#include "catalog/schema13/unpublished.h"
#include "catalog/schema13/registrars.h"
#include "catalog/schema13/value_types.h"
#include "catalog/schema14/call_values.h"
#include "catalog/schema14/event_log.h"
#include "catalog/schema14/namespace_deletion.h"

#include <assert.h>

/* A migration is one string, and can be longer than the least that ISO C guarantees. */
#pragma GCC diagnostic ignored "-Woverlength-strings"

/* A migration that has been released is never edited: what it made is in people's files. The next one is added below
 * it.
 *
 * Why the tables are as they are:
 * - pi_history is clustered by instance, and has no second index to keep. Tables with large values have a rowid; see
 *   schema13/large_rows.h.
 * - pi_instance_finished answers both "which are unfinished" (NULL comes first, then ascending ids) and "which
 *   finished before".
 * - kv has no index on leases. Which keys a lease has is lease_key's, which most puts leave alone.
 * - kv_change is appended to only, and its seq is dense: what is kept is counted, and a version found, without an index.
 *   Only deletions have an index by key, because kv has the last version of every other key.
 * - job_finished and allocation_finished answer which have not ended (NULL comes first) and which ended before, allocation_ended how the
 *   last one of a job ended, also while ten thousand of it have not. job_task has only tasks that wait for another attempt.
 * - topic, publication and subscription are all in memory: they are found there, by name and owner, and have no second index. Their ids are
 *   the log index of what made them. They lose their owner or topic at once when that ends, and go by and by.
 * - Absent is NULL. Times are milliseconds since 1970. Values are JSON text, byte for byte as they came. */
static const char *const migrations[CATALOG_SCHEMA_VERSION] = {
	/* 1 */
	"CREATE TABLE meta ("
	"  key TEXT NOT NULL PRIMARY KEY,"
	"  value ANY NOT NULL"
	") STRICT, WITHOUT ROWID;"

	"CREATE TABLE setting ("
	"  name TEXT NOT NULL PRIMARY KEY,"
	"  value TEXT NOT NULL"
	") STRICT, WITHOUT ROWID;"

	"CREATE TABLE unit ("
	"  id INTEGER PRIMARY KEY,"
	"  files TEXT NOT NULL,"       /* [{path, text}] */
	"  attachments TEXT NOT NULL," /* [{path, hash}] */
	"  registered_ms INTEGER NOT NULL"
	") STRICT;"

	"CREATE TABLE file ("
	"  hash TEXT NOT NULL PRIMARY KEY,"
	"  executable INTEGER NOT NULL,"
	"  content BLOB NOT NULL"
	") STRICT;"

	"CREATE TABLE process ("
	"  name TEXT NOT NULL,"
	"  version INTEGER NOT NULL,"
	"  kind TEXT NOT NULL,"
	"  signature TEXT NOT NULL,"
	"  source TEXT,"
	"  registered_ms INTEGER NOT NULL,"
	"  unit INTEGER NOT NULL,"
	"  PRIMARY KEY (name, version)"
	") STRICT;"

	"CREATE TABLE pi_instance ("
	"  id INTEGER PRIMARY KEY,"
	"  key TEXT,"
	"  process TEXT NOT NULL,"
	"  version INTEGER NOT NULL,"
	"  state TEXT NOT NULL,"
	"  args TEXT,"
	"  result TEXT,"
	"  error TEXT,"
	"  started_ms INTEGER NOT NULL,"
	"  finished_ms INTEGER,"
	"  step INTEGER NOT NULL,"
	"  failing INTEGER NOT NULL,"
	"  limits TEXT"
	") STRICT;"
	"CREATE UNIQUE INDEX pi_instance_key ON pi_instance (key) WHERE key IS NOT NULL;"
	"CREATE INDEX pi_instance_finished ON pi_instance (finished_ms);"

	"CREATE TABLE pi_call ("
	"  instance INTEGER NOT NULL,"
	"  ref INTEGER NOT NULL,"
	"  process TEXT NOT NULL,"
	"  state TEXT NOT NULL,"
	"  args TEXT,"
	"  result TEXT,"
	"  error TEXT,"
	"  attempts INTEGER NOT NULL,"
	"  node TEXT,"
	"  called_ms INTEGER NOT NULL,"
	"  returned_ms INTEGER,"
	"  kind TEXT NOT NULL,"
	"  version INTEGER NOT NULL,"
	"  attempt INTEGER NOT NULL,"
	"  step INTEGER NOT NULL,"
	"  started_ms INTEGER,"
	"  due_ms INTEGER,"
	"  PRIMARY KEY (instance, ref)"
	") STRICT, WITHOUT ROWID;"

	"CREATE TABLE pi_history ("
	"  seq INTEGER NOT NULL,"
	"  instance INTEGER NOT NULL,"
	"  time_ms INTEGER NOT NULL,"
	"  kind TEXT NOT NULL,"
	"  ref INTEGER,"
	"  detail TEXT,"
	"  PRIMARY KEY (instance, seq)"
	") STRICT, WITHOUT ROWID;"

	"CREATE TABLE timer ("
	"  due_ms INTEGER NOT NULL,"
	"  instance INTEGER NOT NULL,"
	"  ref INTEGER NOT NULL,"
	"  PRIMARY KEY (due_ms, instance, ref)"
	") STRICT, WITHOUT ROWID;"

	"CREATE TABLE signal ("
	"  instance INTEGER NOT NULL,"
	"  name TEXT NOT NULL,"
	"  key TEXT NOT NULL,"
	"  seq INTEGER NOT NULL,"
	"  value TEXT NOT NULL,"
	"  PRIMARY KEY (instance, name, key, seq)"
	") STRICT, WITHOUT ROWID;"

	"CREATE TABLE session ("
	"  id INTEGER PRIMARY KEY,"
	"  opened_ms INTEGER NOT NULL,"
	"  answered_below INTEGER NOT NULL,"
	"  answers TEXT NOT NULL"
	") STRICT;"

	"CREATE TABLE node ("
	"  id INTEGER PRIMARY KEY,"
	"  name TEXT NOT NULL,"
	"  role TEXT NOT NULL,"
	"  address TEXT,"
	"  datacenter TEXT,"
	"  state TEXT NOT NULL,"
	"  generation INTEGER NOT NULL,"
	"  tags TEXT"
	") STRICT;"

	/* History says what happened and when; the values are stored once, in pi_call and pi_instance. Here they are side by
	 * side. */
	"CREATE VIEW pi_event AS"
	" SELECT h.seq, h.instance, h.time_ms, h.kind, h.ref, c.process,"
	"  CASE h.kind WHEN 'call' THEN c.args WHEN 'start' THEN i.args END AS args,"
	"  CASE h.kind WHEN 'return' THEN c.result WHEN 'result' THEN i.result END AS result,"
	"  CASE WHEN h.kind NOT IN ('start', 'call', 'idle', 'result') THEN"
	"   CASE WHEN h.ref IS NULL THEN i.error ELSE c.error END END AS error,"
	"  h.detail"
	" FROM pi_history AS h"
	" LEFT JOIN pi_call AS c ON c.instance = h.instance AND c.ref = h.ref"
	" LEFT JOIN pi_instance AS i ON i.id = h.instance AND h.ref IS NULL;",

	/* 2 */
	"CREATE TABLE kv ("
	"  key TEXT NOT NULL PRIMARY KEY,"
	"  value ANY NOT NULL," /* text when it is UTF-8 without NUL, else a blob */
	"  version INTEGER NOT NULL,"
	"  lease INTEGER,"
	"  created INTEGER NOT NULL"
	") STRICT, WITHOUT ROWID;"

	"CREATE TABLE kv_change ("
	"  seq INTEGER PRIMARY KEY,"
	"  version INTEGER NOT NULL,"
	"  key TEXT NOT NULL,"
	"  lease INTEGER,"
	"  created INTEGER NOT NULL,"
	"  bytes INTEGER NOT NULL," /* of all changes up to this one */
	"  value ANY"               /* NULL: deleted. Last: what is before it is read without reading a large one */
	") STRICT;"

	"CREATE TABLE lease ("
	"  id INTEGER PRIMARY KEY,"
	"  ttl_ms INTEGER NOT NULL,"
	"  owner TEXT NOT NULL,"
	"  granted_ms INTEGER NOT NULL,"
	"  state TEXT NOT NULL"
	") STRICT;"

	"CREATE TABLE lease_key ("
	"  lease INTEGER NOT NULL,"
	"  key TEXT NOT NULL,"
	"  PRIMARY KEY (lease, key)"
	") STRICT, WITHOUT ROWID;",

	/* 3 */
	"ALTER TABLE node ADD COLUMN cpu INTEGER;"       /* thousandths of a processor */
	"ALTER TABLE node ADD COLUMN memory INTEGER;"    /* bytes */
	"ALTER TABLE node ADD COLUMN port_low INTEGER;"
	"ALTER TABLE node ADD COLUMN port_high INTEGER;"
	"ALTER TABLE node ADD COLUMN eligible INTEGER NOT NULL DEFAULT 1;"
	"ALTER TABLE node ADD COLUMN drain TEXT;" /* draining, drained */
	"ALTER TABLE node ADD COLUMN drain_until_ms INTEGER;"

	"CREATE TABLE job ("
	"  id INTEGER PRIMARY KEY,"
	"  key TEXT,"
	"  name TEXT NOT NULL,"
	"  version INTEGER NOT NULL,"
	"  type TEXT NOT NULL,"
	"  state TEXT NOT NULL,"
	"  args TEXT,"
	"  error TEXT,"
	"  count INTEGER NOT NULL,"
	"  running INTEGER NOT NULL,"   /* allocations that have not ended */
	"  completed INTEGER NOT NULL," /* tasks */
	"  failed INTEGER NOT NULL,"    /* allocations */
	"  lost INTEGER NOT NULL,"
	"  submitted_ms INTEGER NOT NULL,"
	"  started_ms INTEGER,"
	"  finished_ms INTEGER,"
	"  next_task INTEGER NOT NULL,"
	"  parent INTEGER,"
	"  priority INTEGER,"
	"  next_ms INTEGER,"  /* periodic: when it is due next */
	"  instance INTEGER," /* of the call that it was begun by, with reference and attempt */
	"  ref INTEGER,"
	"  attempt INTEGER,"
	"  output TEXT"       /* how what it prints is read as the call's result: json, text, lines, none */
	") STRICT;"
	"CREATE UNIQUE INDEX job_key ON job (key) WHERE key IS NOT NULL;"
	"CREATE INDEX job_parent ON job (parent) WHERE parent IS NOT NULL;"
	"CREATE INDEX job_finished ON job (finished_ms);"

	"CREATE TABLE allocation ("
	"  id INTEGER PRIMARY KEY,"
	"  job INTEGER NOT NULL,"
	"  task INTEGER NOT NULL,"
	"  version INTEGER NOT NULL,"
	"  node INTEGER NOT NULL,"
	"  state TEXT NOT NULL,"
	"  attempt INTEGER NOT NULL,"
	"  ports TEXT,"       /* a JSON array */
	"  healthy INTEGER,"  /* NULL: nothing checks it, or has so far */
	"  exit_code INTEGER,"
	"  exit_signal INTEGER,"
	"  error TEXT,"
	"  placed_ms INTEGER NOT NULL,"
	"  started_ms INTEGER,"
	"  finished_ms INTEGER,"
	"  registered INTEGER NOT NULL,"
	"  stopping INTEGER NOT NULL,"
	"  failures INTEGER NOT NULL,"
	"  window_ms INTEGER"
	") STRICT;"
	"CREATE INDEX allocation_job ON allocation (job, task);"
	"CREATE INDEX allocation_finished ON allocation (finished_ms);"
	"CREATE INDEX allocation_ended ON allocation (job, finished_ms) WHERE finished_ms IS NOT NULL;"

	"CREATE TABLE job_task ("
	"  job INTEGER NOT NULL,"
	"  task INTEGER NOT NULL,"
	"  attempts INTEGER NOT NULL,"
	"  failures INTEGER NOT NULL,"
	"  window_ms INTEGER,"
	"  due_ms INTEGER,"
	"  PRIMARY KEY (job, task)"
	") STRICT, WITHOUT ROWID;"

	/* A session of its own time to live is a lease; who shows a secret of this proof acts in it. */
	"ALTER TABLE session ADD COLUMN ttl_ms INTEGER;"
	"ALTER TABLE session ADD COLUMN proof TEXT;"

	"CREATE TABLE topic ("
	"  id INTEGER PRIMARY KEY,"
	"  name TEXT NOT NULL,"
	"  kind TEXT NOT NULL,"
	"  schema TEXT NOT NULL,"
	"  partitions INTEGER NOT NULL," /* 0: it is not divided */
	"  version INTEGER NOT NULL,"    /* log index of its last change */
	"  created_ms INTEGER NOT NULL"
	") STRICT;"

	"CREATE TABLE publication ("
	"  id INTEGER PRIMARY KEY,"
	"  topic INTEGER NOT NULL,"
	"  part INTEGER NOT NULL,"
	"  session INTEGER NOT NULL,"
	"  address TEXT NOT NULL,"
	"  job INTEGER,"
	"  allocation INTEGER,"
	"  published_ms INTEGER NOT NULL"
	") STRICT;"

	"CREATE TABLE subscription ("
	"  id INTEGER PRIMARY KEY,"
	"  topic INTEGER NOT NULL,"
	"  part INTEGER," /* NULL: all of it */
	"  session INTEGER NOT NULL,"
	"  subscribed_ms INTEGER NOT NULL"
	") STRICT;"

	/* Nodes as those who run tasks. */
	"CREATE VIEW executor AS"
	" SELECT id, name, address, datacenter, state, eligible, cpu, memory, port_low, port_high FROM node WHERE cpu IS NOT NULL;",

	/* 4. Servers migrate at different log positions, so a new column keeps its default, and a new table stays empty,
	 * until the cluster uses state machine version 3. */
	/* Idempotency keys. */
	"CREATE TABLE idempotency_key ("
	"  id INTEGER PRIMARY KEY,"
	"  key TEXT NOT NULL UNIQUE,"
	"  fingerprint TEXT NOT NULL,"
	"  created_ms INTEGER NOT NULL,"
	"  number INTEGER NOT NULL," /* this and the next two columns are the response */
	"  existed INTEGER NOT NULL,"
	"  text TEXT"
	") STRICT;"

	/* Named tokens, and the audit table. */
	"CREATE TABLE token ("
	"  name TEXT NOT NULL PRIMARY KEY,"
	"  role TEXT NOT NULL,"
	"  created_ms INTEGER NOT NULL,"
	"  expires_ms INTEGER,"
	"  identity BLOB NOT NULL,"
	"  envelope BLOB NOT NULL" /* the token's key, encrypted under the cluster secret */
	") STRICT, WITHOUT ROWID;"

	"CREATE TABLE audit ("
	"  id INTEGER PRIMARY KEY,"
	"  time_ms INTEGER NOT NULL,"
	"  token TEXT NOT NULL,"
	"  action TEXT NOT NULL,"
	"  object TEXT NOT NULL"
	") STRICT;"

	/* Jobs. Rows of rollout and job_port exist only while their job is active. */
	"CREATE TABLE rollout ("
	"  job INTEGER PRIMARY KEY,"
	"  kind TEXT NOT NULL,"  /* start, update, restart, revert */
	"  state TEXT NOT NULL," /* running, paused, completed, failed, reverting, reverted */
	"  version INTEGER NOT NULL,"
	"  previous_version INTEGER,"
	"  reason TEXT,"
	"  started_ms INTEGER NOT NULL,"
	"  finished_ms INTEGER,"
	"  promoted INTEGER NOT NULL,"
	"  restart INTEGER NOT NULL,"          /* allocations before first_allocation are replaced whatever their version */
	"  first_allocation INTEGER NOT NULL,"
	"  revision INTEGER NOT NULL"          /* log index of the last change */
	") STRICT;"

	"CREATE TABLE job_port ("
	"  job INTEGER NOT NULL,"
	"  version INTEGER NOT NULL,"
	"  position INTEGER NOT NULL," /* in allocation.ports */
	"  name TEXT,"                 /* NULL: this version has no ports */
	"  checked INTEGER NOT NULL,"  /* this version has a health check */
	"  PRIMARY KEY (job, version, position)"
	") STRICT, WITHOUT ROWID;"

	"CREATE VIEW endpoint AS"
	" SELECT j.name AS job, n.name AS node, trim(rtrim(rtrim(n.address, '0123456789'), ':'), '[]') AS address,"
	/* SQLite 3.40 refuses JSON functions in a view of an untrusted schema. So the ports are spread 100 characters apart instead. */
	"  p.name AS port_name,"
	"  CAST(substr(replace(trim(a.ports, '[]'), ',', printf('%100s', '')), 100 * p.position + 1, 100) AS INTEGER) AS port,"
	"  a.job AS job_id, a.task, a.id AS allocation, a.version"
	" FROM job_port AS p"
	" CROSS JOIN job AS j ON j.id = p.job"
	" CROSS JOIN allocation AS a ON a.job = p.job AND a.finished_ms IS NULL AND a.version = p.version"
	" CROSS JOIN node AS n ON n.id = a.node"
	" WHERE a.state = 'running' AND NOT a.stopping AND (a.healthy OR NOT p.checked)"
	"  AND j.state <> 'stopping' AND n.state = 'alive';"

	/* Workflow instances. */
	"ALTER TABLE pi_instance ADD COLUMN priority INTEGER NOT NULL DEFAULT 0;"
	"ALTER TABLE pi_call ADD COLUMN lost INTEGER NOT NULL DEFAULT 0;" /* attempts that do not count as retries */
	/* For filtered lists. The usual states are left out, so that most instances never enter the second index. */
	"CREATE INDEX pi_instance_process ON pi_instance (process);"
	"CREATE INDEX pi_instance_state ON pi_instance (state) WHERE state <> 'running' AND state <> 'completed';"

	"CREATE TABLE rate_window (" /* recent starts of processes that have a `rate` */
	"  process TEXT NOT NULL,"
	"  time_ms INTEGER NOT NULL,"
	"  starts INTEGER NOT NULL,"
	"  PRIMARY KEY (process, time_ms)"
	") STRICT, WITHOUT ROWID;"

	/* Calls and files. */
	""

	/* Users' secrets. */
	"CREATE TABLE secret ("
	"  name TEXT PRIMARY KEY,"
	"  version INTEGER NOT NULL,"
	"  created_ms INTEGER NOT NULL,"
	"  updated_ms INTEGER NOT NULL,"
	"  envelope BLOB NOT NULL" /* wire/crypto/user_secret.h */
	") STRICT;"

	"CREATE VIEW encrypted_value AS" /* An envelope has the id of its key in little-endian order. */
	" SELECT kind, name, lower(substr(id, 15, 2) || substr(id, 13, 2) || substr(id, 11, 2) || substr(id, 9, 2) ||"
	"  substr(id, 7, 2) || substr(id, 5, 2) || substr(id, 3, 2) || substr(id, 1, 2)) AS key_id"
	" FROM (SELECT 'secret' AS kind, name, hex(substr(envelope, 2, 8)) AS id FROM secret"
	"  UNION ALL SELECT 'token', name, hex(substr(envelope, 2, 8)) FROM token);"

	/* Checkpoints of instances. */
	"CREATE TABLE pi_checkpoint ("
	"  instance INTEGER PRIMARY KEY,"
	"  step INTEGER NOT NULL,"
	"  last_ref INTEGER NOT NULL," /* recovery needs the later calls, */
	"  open_refs TEXT NOT NULL,"   /* and those in this JSON array */
	"  seq INTEGER NOT NULL,"      /* history up to here may expire */
	"  oldest_ms INTEGER,"         /* the time of the oldest such row; NULL: none is left */
	"  state BLOB NOT NULL"
	") STRICT;"
	"CREATE INDEX pi_checkpoint_oldest ON pi_checkpoint (oldest_ms);",

	/* 5. As with 4, nothing new is written until the cluster uses state machine version 4. */
	SCHEMA_5_INSTANCES SCHEMA_5_CODE SCHEMA_5_JOBS SCHEMA_5_SERVICES,

	/* 6. Nothing new is written until the cluster uses state machine version 5. */
	"ALTER TABLE token ADD COLUMN workflows TEXT;"
	"ALTER TABLE token ADD COLUMN keys TEXT;"
	SCHEMA_6_REQUESTS SCHEMA_6_STREAMS SCHEMA_6_INSTANCES SCHEMA_6_PROBLEMS
	SCHEMA_6_EXPIRED_JOBS SCHEMA_6_BUILDS SCHEMA_6_NETWORKS SCHEMA_6_ROUTES,

	/* 7. Nothing new is written until the cluster uses state machine version 6. */
	SCHEMA_7_PROBLEMS
	SCHEMA_7_STREAMS
	SCHEMA_7_REPLICAS
	SCHEMA_7_ROUTES
	SCHEMA_7_BUILDS SCHEMA_7_FILES SCHEMA_7_IMAGES SCHEMA_7_LINKS SCHEMA_7_PROJECTS,

	/* 8. Nothing new is written until the cluster uses state machine version 7. */
	"ALTER TABLE volume ADD COLUMN stamp TEXT;" /* records/volume_stamp.h */
	SCHEMA_8_BUILDS
	"ALTER TABLE pi_call ADD COLUMN crashes INTEGER NOT NULL DEFAULT 0;"
	"ALTER TABLE job ADD COLUMN start_version INTEGER;" /* see catalog_job_set_start */
	"ALTER TABLE job ADD COLUMN start_paused INTEGER;"
	"DROP VIEW problem;" /* for the second row, see problem_row_alias */
	"CREATE VIEW problem AS SELECT kind, subject, severity, cause, remedy, since_ms, instance, job,"
	" acknowledged_until_ms FROM problem_record WHERE ended_ms IS NULL"
	" UNION ALL SELECT 'job_failed', subject, 'warning', cause, remedy, since_ms, instance, job,"
	" acknowledged_until_ms FROM problem_record WHERE ended_ms IS NULL AND kind = 'service_failed';"
	"CREATE TABLE definition_reference (" /* Like the definitions, the rows are never deleted. */
	"  name TEXT NOT NULL,"
	"  version INTEGER NOT NULL,"
	"  kind TEXT NOT NULL,"
	"  target TEXT NOT NULL,"
	"  target_version INTEGER NOT NULL,"
	"  PRIMARY KEY (name, version, kind, target, target_version)"
	") STRICT, WITHOUT ROWID;",

	/* 9. Nothing new that servers compare is written until the cluster uses state machine version 8. */
	SCHEMA_9_CALLS
	SCHEMA_9_VERDICTS
	"CREATE TABLE route_order (" /* tables/jobs/services.h */
	"  job_name TEXT PRIMARY KEY, job INTEGER NOT NULL, first_job INTEGER NOT NULL"
	") STRICT, WITHOUT ROWID;"
	"CREATE TABLE waiting_part (" /* tables/jobs/parts.h */
	"  seq INTEGER PRIMARY KEY, job INTEGER NOT NULL, version INTEGER NOT NULL, kind INTEGER NOT NULL,"
	"  time INTEGER NOT NULL, name TEXT NOT NULL, value BLOB, author TEXT NOT NULL"
	") STRICT;"
	"ALTER TABLE project ADD COLUMN strict INTEGER;"
	"CREATE TABLE project_source (" /* tables/jobs/projects.h */
	"  project TEXT NOT NULL, revision INTEGER NOT NULL, summary TEXT NOT NULL, files TEXT NOT NULL,"
	"  attachments TEXT NOT NULL, PRIMARY KEY (project, revision)"
	") STRICT;"
	"CREATE TABLE project_definition ("
	"  name TEXT PRIMARY KEY, project TEXT NOT NULL, version INTEGER NOT NULL, pruned INTEGER NOT NULL"
	") STRICT, WITHOUT ROWID;"
	"ALTER TABLE volume ADD COLUMN moving_to TEXT;" /* coordinator/state/jobs/volume_moves.c */
	"ALTER TABLE volume ADD COLUMN move_id INTEGER;",

	/* 10. The same holds for version 9. */
	SCHEMA_10_STEPS
	SCHEMA_10_WAITING
	SCHEMA_10_FILES
	SCHEMA_10_REUSE
	SCHEMA_10_JOBS
	SCHEMA_10_PROJECTS
	SCHEMA_10_COORDINATION,

	/* 11. The same holds for version 10. */
	SCHEMA_11_RETENTION
	SCHEMA_11_REUSE
	"CREATE TABLE reverted_version (" /* coordinator/state/jobs/good_versions.h */
	"  name TEXT NOT NULL, version INTEGER NOT NULL, PRIMARY KEY (name, version)"
	") STRICT, WITHOUT ROWID;"
	SCHEMA_11_WORKLOAD
	SCHEMA_11_EVENTS,

	/* 12. The same holds for version 11. In the view, a step has waited since it last became ready. */
	SCHEMA_12_PEOPLE
	"CREATE TABLE unhandled_signal (" /* tables/requests.h */
	"  process TEXT PRIMARY KEY, instance INTEGER NOT NULL, time_ms INTEGER NOT NULL"
	") STRICT, WITHOUT ROWID;"
	"DROP VIEW workload;"
	WORKLOAD_VIEW(CALL_READY_MS),

	/* 13. The same holds for version 12. */
	"DROP VIEW workload; DROP VIEW node_room;" /* They now find the row of a job in task_request. */
	NODE_ROOM_VIEW WORKLOAD_VIEW(CALL_READY_MS)
	SCHEMA_13_LARGE_ROWS
	SCHEMA_13_PROGRAMS
	SCHEMA_13_NAMESPACES
	SCHEMA_13_POLICY
	SCHEMA_13_HOST_PATHS
	SCHEMA_13_LOGINS
	SCHEMA_13_UNPUBLISHED
	SCHEMA_13_RETENTION
	SCHEMA_13_STEP_WARNINGS
	SCHEMA_13_VALUE_TYPES
	SCHEMA_13_REGISTRARS
	SCHEMA_13_START_RULES
	"CREATE INDEX pi_instance_error ON pi_instance (id) WHERE error IS NOT NULL;"
	"CREATE INDEX kv_change_deletion ON kv_change (key) WHERE value IS NULL;"
	"CREATE INDEX instance_label_long ON instance_label (instance, name, value) WHERE " SQL_LABEL_HAS_ROOM_FOR_HASH ";",

	/* 14. Nothing new that servers compare is written until the cluster uses state machine version 13. */
	SCHEMA_14_CALL_VALUES
	SCHEMA_14_EVENT_LOG
	SCHEMA_14_NAMESPACE_DELETION
	"ALTER TABLE quota ADD COLUMN max_priority INTEGER;"
	"ALTER TABLE session ADD COLUMN session_prefix TEXT;"
	"ALTER TABLE link_revocation ADD COLUMN revoker_prefix TEXT;"
	"CREATE INDEX pi_instance_waiting ON pi_instance (process, phase) WHERE " SQL_INSTANCE_WAITS ";"
};

const char *schema_migration(int version)
{
	assert(version >= 1 && version <= CATALOG_SCHEMA_VERSION);
	return migrations[version - 1];
}

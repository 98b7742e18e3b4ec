/* These statements list the personal jobs of all owners with the state of each task, and the room on the nodes. Any
 * personal token may run them. The lists are ordered, so a caller continues a truncated result after its last row. */
#ifndef CLUSTERD_QUERIES_PERSONAL_LISTING_H
#define CLUSTERD_QUERIES_PERSONAL_LISTING_H

/* clang-format off */
#define IS_IN_LIST(column, list) "(" list " = '[]' OR " column " IN (SELECT value FROM json_each(" list ")))"

/* The jobs after the id ?1. If the JSON array ?2 has ids, it selects the jobs. Otherwise they are those that had not ended
 * before the time ?3. ?4 and ?5 are arrays of owners and of labels, which match all jobs if they are empty.
 * The last two columns have the tasks that wait although `next_task` has passed them, and the ranges of stopped tasks. */
#define PERSONAL_JOBS \
	"SELECT j.id, j.job_owner, j.job_label, s.settings, j.state, j.priority, j.submitted_ms, j.finished_ms, j.next_task," \
	" j.running, EXISTS (SELECT 1 FROM schedule WHERE job = j.id AND paused)," \
	" (SELECT group_concat(task) FROM job_task WHERE job = j.id)," \
	" (SELECT group_concat(first_task || ',' || last_task) FROM incomplete_task WHERE job = j.id AND error IS NULL)" \
	" FROM job AS j CROSS JOIN personal_settings AS s ON s.name = j.name AND s.version = j.version" \
	" WHERE j.id IN (SELECT value FROM json_each(?2) UNION ALL SELECT id FROM job WHERE ?2 = '[]' AND finished_ms IS NULL" \
	"  UNION ALL SELECT id FROM job WHERE ?2 = '[]' AND finished_ms >= CAST(?3 AS INTEGER))" \
	" AND j.id > CAST(?1 AS INTEGER) AND j.job_owner IS NOT NULL AND " IS_IN_LIST("j.job_owner", "?4") \
	" AND " IS_IN_LIST("j.job_label", "?5") " ORDER BY j.id"

/* The newest attempt of each task of the jobs ?1, after the task ?3 of the job ?2, unless it ended before the time ?4.
 * An error can quote private text, so the fourth column has only `end_cause` in place of the state `failed`. */
#define PERSONAL_ATTEMPTS \
	"SELECT a.job, a.task, max(a.id), CASE WHEN EXISTS (SELECT 1 FROM job_task WHERE job = a.job AND task = a.task)" \
	"  AND a.finished_ms IS NOT NULL THEN 'waiting' WHEN a.finished_ms IS NULL THEN iif(a.stopping, 'stopping', 'running')" \
	"  WHEN a.state <> 'failed' THEN a.state WHEN a.end_cause = 'client_gone' THEN 'stopped'" \
	"  ELSE coalesce(a.end_cause, 'failed') END," \
	" a.node, (SELECT name FROM node WHERE id = a.node), coalesce(a.started_ms, a.placed_ms), a.finished_ms, a.exit_code," \
	" a.exit_signal, a.attempt, a.cpu_ms, a.peak_memory, a.end_cause FROM allocation AS a INDEXED BY allocation_job" \
	" WHERE a.job IN (SELECT id FROM job WHERE id IN (SELECT value FROM json_each(?1)) AND job_owner IS NOT NULL)" \
	" AND (a.job > CAST(?2 AS INTEGER) OR (a.job = CAST(?2 AS INTEGER) AND a.task > CAST(?3 AS INTEGER)))" \
	" AND (a.finished_ms IS NULL OR a.finished_ms >= CAST(?4 AS INTEGER)) GROUP BY a.job, a.task ORDER BY a.job, a.task"

/* For each number in the JSON array ?1, this has the largest id of a job below it. The ids are separated by commas. */
#define JOBS_BEFORE_IDS "SELECT group_concat((SELECT id FROM job WHERE id < value ORDER BY id DESC LIMIT 1)) FROM json_each(?1)"

/* This has those of the ids in the JSON array ?1 whose jobs have not ended. */
#define UNFINISHED_JOBS \
	"SELECT json_group_array(id) FROM job WHERE id IN (SELECT value FROM json_each(?1)) AND finished_ms IS NULL"

/* Selects each job in the JSON array of ids ?1 that has an earlier unfinished job with its owner and label. */
#define JOBS_BEHIND_NAMESAKES \
	"SELECT json_group_array(id) FROM job AS j WHERE id IN (SELECT value FROM json_each(?1)) AND job_owner IS NOT NULL" \
	" AND EXISTS (SELECT 1 FROM job WHERE name = j.name AND job_label IS j.job_label AND finished_ms IS NULL" \
	"  AND type = 'batch' AND id < j.id)"

/* A value that is not set is -1, which is POLICY_NONE. The default time is the ceiling unless it is set. */
#define DECLARED_PARTITIONS \
	"SELECT name, tag, is_default, coalesce(default_time_ms, max_time_ms, -1), coalesce(max_time_ms, -1)," \
	" coalesce(memory_per_cpu, -1), coalesce(max_memory, -1) FROM partition ORDER BY name"

#define JOBS_HELD_BY_ADMINS "SELECT json_group_array(job) FROM schedule WHERE paused AND held_by_admin"

/* The nodes that take tasks, with what they offer and what is reserved of it. */
#define NODES_WITH_ROOM \
	"SELECT n.name, n.state IN ('alive', 'suspect'), n.eligible AND coalesce(n.drain, '') = '', n.cpu, n.memory," \
	" r.reserved_cpu, r.reserved_memory, n.tags, n.resources, r.free_resources FROM node AS n" \
	" JOIN node_room AS r ON r.node = n.id WHERE n.cpu > 0 ORDER BY n.name"
/* clang-format on */

#endif

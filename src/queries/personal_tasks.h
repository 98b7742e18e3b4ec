/* The statements with which `clusterctl` finds the tasks of a job that it signals, and describes those of a personal job.
 * In the first two, ?1 is the job's id, and ?2 is the number of one task, or empty for all tasks. */
#ifndef CLUSTERD_QUERIES_PERSONAL_TASKS_H
#define CLUSTERD_QUERIES_PERSONAL_TASKS_H

#include "queries/jobs.h"

#define TASKS_TO_SIGNAL                                                                             \
	"SELECT id, node, task FROM allocation WHERE job IN " JOB_AND_RUNS " AND state = 'running'" \
	" AND finished_ms IS NULL AND (?2 = '' OR task = CAST(?2 AS INTEGER)) ORDER BY job, task"

/* A personal job has one row for each task that has been placed, or else one row without a task. Other jobs have none. */
#define PERSONAL_TASKS                                                                                        \
	"SELECT j.job_owner, j.job_label, a.task, (SELECT name FROM node WHERE id = a.node), max(a.id),"      \
	" (SELECT settings FROM personal_settings WHERE name = j.name AND version = j.version) FROM job AS j" \
	" LEFT JOIN allocation AS a ON a.job = j.id AND (?2 = '' OR a.task = CAST(?2 AS INTEGER))"            \
	" WHERE j.id = CAST(?1 AS INTEGER) AND j.job_owner IS NOT NULL GROUP BY a.task ORDER BY a.task"

/* This has the ended attempts of the job ?1 that have needed the most memory. */
#define HEAVIEST_ATTEMPTS                                                                                    \
	"SELECT task, attempt, (finished_ms - started_ms) / 1000 AS seconds, cpu_ms / 1000 AS cpu_seconds, " \
	"peak_memory"                                                                                        \
	" FROM allocation WHERE job = CAST(?1 AS INTEGER) AND finished_ms IS NOT NULL AND coalesce(cpu_ms, " \
	"peak_memory) IS NOT NULL"                                                                           \
	" ORDER BY peak_memory DESC, cpu_ms DESC LIMIT 10"

/* If the job ?1 is the retry of a personal job, this has an absent node on which that job has lost a task. */
#define NODE_OF_LOST_COPY                                                                                           \
	"SELECT n.name FROM allocation AS a JOIN node AS n ON n.id = a.node WHERE a.state = 'lost' AND n.state <> " \
	"'alive'"                                                                                                   \
	" AND a.job = (SELECT (SELECT id FROM job WHERE id < j.id AND retried_by = j.id ORDER BY id DESC LIMIT 1)"  \
	"  FROM job AS j WHERE j.id = CAST(?1 AS INTEGER) AND j.job_owner IS NOT NULL) LIMIT 1"

#endif

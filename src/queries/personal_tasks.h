/* The statements with which `clusterctl` finds the tasks of a job that it signals, and those of a personal job whose output
 * files it names. In both, ?1 is the job's id, and ?2 is the number of one task, or empty for all tasks. */
#ifndef CLUSTERD_QUERIES_PERSONAL_TASKS_H
#define CLUSTERD_QUERIES_PERSONAL_TASKS_H

#include "queries/jobs.h"

#define TASKS_TO_SIGNAL                                                                             \
	"SELECT id, node, task FROM allocation WHERE job IN " JOB_AND_RUNS " AND state = 'running'" \
	" AND finished_ms IS NULL AND (?2 = '' OR task = CAST(?2 AS INTEGER)) ORDER BY job, task"

/* A personal job has one row for each task that has been placed, or else one row without a task. Other jobs have none. */
#define PERSONAL_TASKS                                                                                                \
	"SELECT j.job_owner, j.job_label, a.task, (SELECT name FROM node WHERE id = a.node), max(a.id) FROM job AS j" \
	" LEFT JOIN allocation AS a ON a.job = j.id AND (?2 = '' OR a.task = CAST(?2 AS INTEGER))"                    \
	" WHERE j.id = CAST(?1 AS INTEGER) AND j.job_owner IS NOT NULL GROUP BY a.task ORDER BY a.task"

#endif

/* See person_statements.h. A public statement may give the nodes, and the id, name, label, owner, resources, times and
 * state of any work, and the settings and exit codes of personal jobs. It must give no errors, arguments, inputs,
 * definitions, keys or values of workflows. */
#include "queries/person_statements.h"

#include "queries/cluster.h"
#include "queries/instance_statements.h"
#include "queries/people.h"
#include "queries/personal_listing.h"
#include "queries/personal_tasks.h"
#include "queries/task_listing.h"
#include "queries/workload.h"

#include <string.h>

/* NOLINTBEGIN(bugprone-suspicious-missing-comma): the statements are concatenated on purpose */
static const char *const public_statements[] = {
	WHO_ASKS,
	SQL_MACHINE_VERSION,
	JOB_OF_OWN_NAME,
	JOB_EXISTS,
	USER_OF_JOB,
	REQUEST_OF_JOB,
	PRIORITY_OF_JOB,
	TASK_COUNTS,
	ALLOCATION_NODE,
	"SELECT 1 FROM sqlite_master WHERE name = 'node_room'", /* The clusterctl of release 0.10 sends it. */
	NODE_ROOM,
	NODE_TABLE,
	NODE_NAME_OF,
	WORK_IS_KNOWN,
	WORKLOAD_TABLE,
	WORKLOAD_JSON,
	PERSONAL_JOBS,
	PERSONAL_ATTEMPTS,
	UNFINISHED_JOBS,
	JOBS_BEHIND_NAMESAKES,
	NODES_WITH_ROOM,
	WITH_LISTED_JOBS PUBLIC_JOBS JOBS_FOR_PEOPLE,
	WITH_LISTED_JOBS PUBLIC_JOBS JOBS_AS_JSON,
	WITH_LISTED_JOBS PUBLIC_JOBS JOBS_AS_TABLE(""),
	WITH_LISTED_JOBS PUBLIC_JOBS JOBS_AS_TABLE(", health"),
	WITH_LISTED_JOBS PUBLIC_JOBS PAUSED_JOBS,
	WITH_LISTED_JOBS PUBLIC_JOBS JOBS_TO_STOP,
	WITH_LISTED_JOBS PUBLIC_JOBS JOB_RECORD("NULL", ""),
	WITH_LISTED_JOBS PUBLIC_JOBS JOB_RECORD("NULL", ", " VERDICT_OF_LISTED_JOB),
};

static const char *const own_job_statements[] = {
	WITH_LISTED_JOBS SHOWN_JOBS JOB_RECORD(EXIT_OF_JOB, ""),
	WITH_LISTED_JOBS SHOWN_JOBS JOB_RECORD(EXIT_OF_JOB, ", " VERDICT_OF_LISTED_JOB),
	INCOMPLETE_TASKS,
	NEWEST_ATTEMPTS,
	NEWEST_EVENTS,
	JOB_HISTORY,
	JOB_HAS_ACTIVE_RUN,
	TASKS_BEGUN,
	SHOWN_RUN,
	NEWEST_ATTEMPT,
	RUNNING_TASK,
	FIRST_RUNNING_TASKS,
	TASKS_TO_SIGNAL,
	PERSONAL_TASKS,
	HEAVIEST_ATTEMPTS,
	NODE_OF_LOST_COPY,
};
/* NOLINTEND(bugprone-suspicious-missing-comma) */

static bool is_listed(const char *sql, const char *const *statements, size_t count)
{
	for (size_t i = 0; i < count; i++) {
		if (strcmp(sql, statements[i]) == 0)
			return true;
	}
	return false;
}

enum person_statement person_statement_of(const char *sql)
{
	if (is_listed(sql, public_statements, sizeof public_statements / sizeof *public_statements))
		return PERSON_STATEMENT_PUBLIC;
	if (is_listed(sql, own_job_statements, sizeof own_job_statements / sizeof *own_job_statements))
		return PERSON_STATEMENT_OWN_JOB;
	return PERSON_STATEMENT_UNKNOWN;
}

/* Tells the jobs of backups, notices and the ingress from those of users. */
#ifndef CLUSTERD_WORKFLOW_JOBS_OWN_JOBS_H
#define CLUSTERD_WORKFLOW_JOBS_OWN_JOBS_H

#include "base/slice.h"
#include "workflow/jobs/backup_jobs.h"

static inline bool job_name_is_own(struct slice name)
{
	const struct slice prefixes[] = {SLICE("clusterd_"), SLICE(BACKUP_JOB)};
	for (size_t i = 0; i < sizeof prefixes / sizeof *prefixes; i++) {
		if (name.size >= prefixes[i].size && memcmp(name.data, prefixes[i].data, prefixes[i].size) == 0)
			return true;
	}
	return false;
}

#endif

/* Deletes the finished instances, jobs and history that the retention settings no longer cover. */
#include "catalog/tables/jobs/job_history.h"
#include "catalog/tables/replay.h"
#include "coordinator/state/cluster/access.h"
#include "coordinator/state/instances/internal.h"
#include "coordinator/state/jobs/internal.h"

#include <assert.h>

#define EXPIRE_AT_ONCE 256
#define EXPIRE_HISTORY_AT_ONCE 4096 /* rows that a checkpoint covers */

static msec retained_from(const struct machine *machine, msec now)
{
	return machine_time_before(machine, now, machine->settings.retention);
}

uint64_t machine_finished_count(const struct machine *machine)
{
	return machine->finished_count;
}

static uint64_t count_beyond(const struct machine *machine)
{
	uint64_t kept = machine->settings.retention_count;
	if (machine->version < FEATURE_RETENTION_COUNT || machine->finished_count <= kept)
		return 0;
	return machine->finished_count - kept;
}

/* The oldest of those that are too many, else those that are too old. */
static int expire_instances(struct machine *machine)
{
	uint64_t beyond = count_beyond(machine);
	msec before = beyond > 0 ? MSEC_NEVER : retained_from(machine, machine->now);
	int count = beyond > 0 && beyond < EXPIRE_AT_ONCE ? (int)beyond : EXPIRE_AT_ONCE;
	int deleted = catalog_instances_expire(machine->catalog, before, count);
	assert(deleted < 0 || (uint64_t)deleted <= machine->finished_count);
	if (deleted > 0)
		machine->finished_count -= (uint64_t)deleted;
	return deleted;
}

int machine_has_expired(struct machine *machine, msec now)
{
	msec before = retained_from(machine, now);
	if (count_beyond(machine) > 0)
		return 1;
	int found = catalog_finished_before(machine->catalog, before);
	if (found == 0)
		found = catalog_has_old_history(machine->catalog, before);
	if (found == 0)
		found = audit_has_expired(machine, now);
	return found != 0 ? found : catalog_jobs_finished_before(machine->catalog, before);
}

/* What has changed is written first: a row written after its instance was deleted would stay for ever. */
int apply_expire(struct machine *machine)
{
	msec before = retained_from(machine, machine->now);
	int code = machine_flush(machine);
	if (code == 0)
		code = catalog_expire_old_history(machine->catalog, before, EXPIRE_HISTORY_AT_ONCE);
	if (code == 0)
		code = expire_instances(machine);
	if (code >= 0)
		code = jobs_flush(machine);
	if (code == 0 && machine->version >= FEATURE_EXPIRED_JOBS)
		code = catalog_jobs_remember(machine->catalog, before, EXPIRE_AT_ONCE);
	if (code == 0)
		code = catalog_jobs_expire(machine->catalog, before, EXPIRE_AT_ONCE);
	return code >= 0 ? audit_expire(machine) : code;
}

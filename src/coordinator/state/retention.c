/* Deletes the finished instances, jobs and history that the retention settings no longer cover. */
#include "base/memory.h"
#include "catalog/tables/jobs/job_history.h"
#include "catalog/tables/replay.h"
#include "catalog/tables/retention.h"
#include "catalog/tables/step_results.h"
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

static int at_once(uint64_t present, uint64_t allowed)
{
	uint64_t beyond = present > allowed ? present - allowed : 0;
	return beyond < EXPIRE_AT_ONCE ? (int)beyond : EXPIRE_AT_ONCE;
}

/* How many instances the next command deletes because there are too many. */
struct excess {
	int without_key, with_key;
	const struct expiry_group *groups;
};

static int find_excess(const struct machine *machine, uint64_t allowed, struct excess *ret_excess)
{
	const struct expiry_group *groups = NULL;
	uint64_t without_key = 0;
	uint64_t with_key = 0;
	int code = machine->finished_count > allowed ? catalog_expiry_groups(machine->catalog, &groups) : 0;
	for (const struct expiry_group *group = groups; group != NULL; group = group->hh.next)
		*(group->name.size == 0 ? &without_key : &with_key) += group->size;
	assert(without_key + with_key <= machine->finished_count);
	*ret_excess = (struct excess){at_once(without_key, allowed), at_once(with_key, allowed), groups};
	return code;
}

int machine_exceeds_count(const struct machine *machine, uint64_t count)
{
	struct excess excess;
	if (machine->version < FEATURE_KEPT_INSTANCES)
		return machine->version >= FEATURE_RETENTION_COUNT && machine->finished_count > count;
	int code = find_excess(machine, count, &excess);
	return code != 0 ? code : excess.without_key + excess.with_key > 0;
}

/* Takes the result of a deletion, and returns 0 or its error. */
static int note_deleted(struct machine *machine, int deleted)
{
	if (deleted < 0)
		return deleted;
	assert((uint64_t)deleted <= machine->finished_count);
	machine->finished_count -= (uint64_t)deleted;
	return 0;
}

struct share {
	struct slice workflow;
	uint64_t left;
	int taken;
};

/* Names break a tie, so that all servers choose the same. */
static struct share *largest_share(struct share *shares, size_t count)
{
	struct share *largest = shares;
	for (struct share *one = shares; one < shares + count; one++) {
		if (one->left > largest->left ||
		    (one->left == largest->left && slice_compare(one->workflow, largest->workflow) < 0))
			largest = one;
	}
	assert(largest->left > 0);
	return largest;
}

/* Each instance is taken from the workflow that then has the most, so bulk work erases only its own keys. */
static int expire_with_key(struct machine *machine, const struct excess *excess)
{
	struct share *shares = mem_zero(HASH_COUNT(excess->groups) * sizeof *shares);
	size_t count = 0;
	int code = 0;
	for (const struct expiry_group *group = excess->groups; group != NULL; group = group->hh.next) {
		if (group->name.size != 0)
			shares[count++] = (struct share){group->name, group->size, 0};
	}
	for (int i = 0; i < excess->with_key; i++) {
		struct share *largest = largest_share(shares, count);
		largest->left--;
		largest->taken++;
	}
	for (const struct share *one = shares; one < shares + count && code == 0; one++) {
		if (one->taken == 0)
			continue;
		code = note_deleted(machine, catalog_group_expire(machine->catalog, one->workflow, one->taken));
		code = code != 0 ? code : catalog_early_expiry_put(machine->catalog, one->workflow, machine->now);
	}
	mem_free(shares);
	return code;
}

static int expire_excess(struct machine *machine)
{
	struct excess excess;
	int code = find_excess(machine, machine->settings.retention_count, &excess);
	if (code == 0 && excess.without_key > 0)
		code = note_deleted(machine, catalog_group_expire(machine->catalog, SLICE(""), excess.without_key));
	return code == 0 && excess.with_key > 0 ? expire_with_key(machine, &excess) : code;
}

/* The count waits until no instance is too old, so it deletes no more keys than it must. Before
 * FEATURE_KEPT_INSTANCES it came first, and took the oldest of all. */
static int expire_instances(struct machine *machine, msec before)
{
	uint64_t allowed = machine->settings.retention_count;
	bool has_groups = machine->version >= FEATURE_KEPT_INSTANCES;
	if (!has_groups && machine_exceeds_count(machine, allowed))
		return note_deleted(machine, catalog_instances_expire(machine->catalog, MSEC_NEVER,
		                                                      at_once(machine->finished_count, allowed)));
	int code = note_deleted(machine, catalog_instances_expire(machine->catalog, before, EXPIRE_AT_ONCE));
	if (code != 0 || !has_groups)
		return code;
	int has_old = catalog_finished_before(machine->catalog, before);
	return has_old != 0 ? has_old : expire_excess(machine);
}

int machine_has_expired(struct machine *machine, msec now)
{
	msec before = retained_from(machine, now);
	int found = machine_exceeds_count(machine, machine->settings.retention_count);
	if (found == 0)
		found = catalog_finished_before(machine->catalog, before);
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
		code = expire_instances(machine, before);
	if (code >= 0)
		code = catalog_outdated_expire(machine->catalog);
	if (code >= 0)
		code = jobs_flush(machine);
	if (code == 0 && machine->version >= FEATURE_EXPIRED_JOBS)
		code = catalog_jobs_remember(machine->catalog, before, EXPIRE_AT_ONCE);
	if (code == 0)
		code = catalog_jobs_expire(machine->catalog, before, EXPIRE_AT_ONCE);
	return code >= 0 ? audit_expire(machine) : code;
}

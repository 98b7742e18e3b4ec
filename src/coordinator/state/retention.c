/* Deletes the finished instances, jobs and history that the retention settings no longer cover. */
#include "base/memory.h"
#include "catalog/tables/control.h"
#include "catalog/tables/held.h"
#include "catalog/tables/idempotency.h"
#include "catalog/tables/jobs/job_history.h"
#include "catalog/tables/remembered_keys.h"
#include "catalog/tables/replay.h"
#include "catalog/tables/retention.h"
#include "catalog/tables/step_results.h"
#include "catalog/tables/unpublished.h"
#include "coordinator/state/cluster/access.h"
#include "coordinator/state/functions/code_events.h"
#include "coordinator/state/idempotency.h"
#include "coordinator/state/instances/control.h"
#include "coordinator/state/instances/internal.h"
#include "coordinator/state/instances/unhandled.h"
#include "coordinator/state/jobs/internal.h"

#include <assert.h>
#include <stdlib.h>

#define EXPIRE_AT_ONCE 256
#define PURGE_AT_ONCE 16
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

/* A share counts the finished instances of one workflow that have a key. */
struct share {
	struct slice workflow;
	uint64_t size;
	int taken;
};

/* How many instances the next command deletes because there are too many. */
struct excess {
	int without_key, with_key;
	/* The shares are sorted by workflow, so that all servers choose the same instances. The caller frees the
	 * array. */
	struct share *shares;
	size_t share_count;
};

static int by_workflow(const void *left, const void *right)
{
	return slice_compare(((const struct share *)left)->workflow, ((const struct share *)right)->workflow);
}

/* Each instance is taken from the workflow that then has the most, so bulk work erases only its own keys. */
static void take_from_largest(struct excess *excess, int count)
{
	for (; excess->with_key < count; excess->with_key++) {
		struct share *largest = excess->shares;
		for (struct share *one = largest; one < excess->shares + excess->share_count; one++) {
			if (one->size - (uint64_t)one->taken > largest->size - (uint64_t)largest->taken)
				largest = one;
		}
		assert(largest->size > (uint64_t)largest->taken);
		largest->taken++;
	}
}

/* Returns how many instances remain if no workflow keeps more than `level`. */
static uint64_t size_at_level(const struct excess *excess, uint64_t level)
{
	uint64_t size = 0;
	for (const struct share *one = excess->shares; one < excess->shares + excess->share_count; one++)
		size += one->size < level ? one->size : level;
	return size;
}

/* Returns the highest limit for each workflow under which at most `allowed` instances remain. */
static uint64_t find_level(const struct excess *excess, uint64_t allowed)
{
	uint64_t low = 0, high = allowed;
	while (low < high) {
		uint64_t middle = high - (high - low) / 2;
		if (size_at_level(excess, middle) <= allowed)
			low = middle;
		else
			high = middle - 1;
	}
	return low;
}

/* Takes the instances that take_from_largest would take in the end, except for the `allowed` newest of all.
 * No other workflow loses one in their place. So a key lasts while it is recent, and also while its workflow has few. */
static int take_all_but_newest(const struct machine *machine, struct excess *excess, uint64_t allowed)
{
	struct expiry_place newest;
	uint64_t level = find_level(excess, allowed);
	/* This many workflows, the last by name, keep one instance more than the level. */
	uint64_t spare = allowed - size_at_level(excess, level);
	int code = catalog_oldest_of_newest(machine->catalog, allowed, &newest);
	for (size_t i = excess->share_count; i-- > 0 && code == 0;) {
		struct share *one = &excess->shares[i];
		bool gets_spare = one->size > level && spare > 0;
		int limit = at_once(one->size, level + gets_spare), room = EXPIRE_AT_ONCE - excess->with_key;
		uint64_t older = 0;
		spare -= gets_spare;
		if (limit > 0 && room > 0)
			code = catalog_group_count_older(machine->catalog, one->workflow, newest,
			                                 (uint64_t)(limit < room ? limit : room), &older);
		one->taken = (int)older;
		excess->with_key += one->taken;
	}
	return code;
}

/* An instance without a key is deleted only if `allowed` newer ones without a key exist, so it is never among the
 * newest of all. */
static int find_excess(const struct machine *machine, uint64_t allowed, struct excess *excess)
{
	const struct expiry_group *groups = NULL;
	uint64_t without_key = 0;
	uint64_t with_key = 0;
	int code = machine->finished_count > allowed ? catalog_expiry_groups(machine->catalog, &groups) : 0;
	for (const struct expiry_group *group = groups; group != NULL; group = group->hh.next)
		*(group->name.size == 0 ? &without_key : &with_key) += group->size;
	assert(without_key + with_key <= machine->finished_count);
	*excess = (struct excess){.without_key = at_once(without_key, allowed)};
	if (with_key <= allowed)
		return code;
	excess->shares = mem_array(HASH_COUNT(groups), sizeof *excess->shares);
	for (const struct expiry_group *group = groups; group != NULL; group = group->hh.next) {
		if (group->name.size != 0)
			excess->shares[excess->share_count++] = (struct share){group->name, group->size, 0};
	}
	qsort(excess->shares, excess->share_count, sizeof *excess->shares, by_workflow);
	if (machine->version >= FEATURE_NEWEST_KEPT)
		return take_all_but_newest(machine, excess, allowed);
	take_from_largest(excess, at_once(with_key, allowed));
	return 0;
}

int machine_exceeds_count(const struct machine *machine, uint64_t count)
{
	struct excess excess;
	if (machine->version < FEATURE_KEPT_INSTANCES)
		return machine->version >= FEATURE_RETENTION_COUNT && machine->finished_count > count;
	int code = find_excess(machine, count, &excess);
	mem_free(excess.shares);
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

static int expire_group(struct machine *machine, struct slice group, int count)
{
	int code = 0;
	if (machine->version >= FEATURE_KAFKA_BRIDGE)
		code = catalog_unpublished_keep_oldest(machine->catalog, machine->version, group, count);
	return code != 0 ? code : note_deleted(machine, catalog_group_expire(machine->catalog, group, count));
}

static int expire_excess(struct machine *machine)
{
	struct excess excess;
	int code = find_excess(machine, machine->settings.retention_count, &excess);
	if (code == 0 && excess.without_key > 0)
		code = expire_group(machine, SLICE(""), excess.without_key);
	for (size_t i = 0; i < excess.share_count && code == 0; i++) {
		const struct share *one = &excess.shares[i];
		if (one->taken == 0)
			continue;
		code = machine->version >= FEATURE_LASTING_KEYS
		               ? catalog_keys_remember(machine->catalog, one->workflow, one->taken, value_hash)
		               : catalog_early_expiry_put(machine->catalog, one->workflow, machine->now);
		code = code != 0 ? code : expire_group(machine, one->workflow, one->taken);
	}
	mem_free(excess.shares);
	return code;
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

static int release(struct machine *machine, uint64_t id)
{
	int code = catalog_unhold(machine->catalog, id);
	return code != 0 ? code : catalog_release_descendants(machine->catalog, id);
}

/* A failed instance whose fork is old enough is itself older, so the same command deletes it. */
static int release_forked(struct machine *machine, msec before)
{
	uint64_t id = 0;
	int code = 0;
	for (int i = 0; i < EXPIRE_AT_ONCE && code == 0; i++) {
		if ((code = catalog_forked_before(machine->catalog, before, &id)) != 0 || id == 0)
			break;
		code = release(machine, id);
	}
	return code;
}

int retention_note_end(struct machine *machine, uint64_t id, bool has_failed)
{
	if (machine->version < FEATURE_HELD_FAILURES)
		return 0;
	if (has_failed) {
		/* The size of what is held includes its calls, and servers flush those at different moments. */
		int code = machine_write_calls(machine, machine->code.links != LINKS_NONE ? 0 : id);
		return code != 0 ? code : catalog_hold_failed(machine->catalog, id);
	}
	return machine->code.links != LINKS_NONE ? catalog_release_descendants(machine->catalog, id) : 0;
}

int retention_delete(struct machine *machine, uint64_t id)
{
	int code = machine->version >= FEATURE_KAFKA_BRIDGE
	                   ? catalog_unpublished_keep(machine->catalog, machine->version, id)
	                   : 0;
	if (code == 0 && (code = unhandled_delete(machine, id)) == 0 && (code = release(machine, id)) == 0)
		code = catalog_key_forget(machine->catalog, id);
	return code < 0 ? code : note_deleted(machine, catalog_instance_delete(machine->catalog, id));
}

/* Each command deletes little, because the disk may be full. The response counts what it has deleted. */
int apply_purge(struct machine *machine, struct answer *ret_answer)
{
	uint64_t id = 0, deleted = 0;
	int code = machine_flush(machine);
	while (code == 0 && deleted < PURGE_AT_ONCE && (code = catalog_next_to_purge(machine->catalog, &id)) == 0 &&
	       id != 0) {
		code = retention_delete(machine, id);
		deleted++;
	}
	if (code == 0 && deleted == 0)
		code = catalog_remembered_expire(machine->catalog, MSEC_NEVER);
	if (code == 0 && deleted == 0)
		code = catalog_idempotency_purge(machine->catalog, IDEMPOTENCY_KEPT_COUNT);
	if (code < 0)
		return code;
	ret_answer->number = deleted + (uint64_t)code;
	return 0;
}

int machine_has_expired(struct machine *machine, msec now)
{
	msec before = retained_from(machine, now);
	uint64_t forked = 0;
	int found = machine_exceeds_count(machine, machine->settings.retention_count);
	if (found == 0)
		found = catalog_finished_before(machine->catalog, before);
	if (found == 0)
		found = catalog_has_old_history(machine->catalog, before);
	if (found == 0)
		found = catalog_unpublished_has_expired(machine->catalog, before);
	if (found == 0)
		found = catalog_remembered_has_expired(machine->catalog, before);
	if (found == 0 && (found = catalog_forked_before(machine->catalog, before, &forked)) == 0)
		found = forked != 0;
	if (found == 0)
		found = audit_has_expired(machine, now);
	if (found == 0)
		found = events_are_due(machine, now);
	return found != 0 ? found
	                  : catalog_jobs_finished_before(machine->catalog, before,
	                                                 machine->version >= FEATURE_JOB_RESULTS);
}

/* What has changed is written first: a row written after its instance was deleted would stay for ever. */
int apply_expire(struct machine *machine)
{
	msec before = retained_from(machine, machine->now);
	int code = machine_flush(machine);
	if (code == 0)
		code = release_forked(machine, before);
	if (code == 0)
		code = catalog_expire_old_history(machine->catalog, before, EXPIRE_HISTORY_AT_ONCE);
	if (code == 0)
		code = expire_instances(machine, before);
	if (code >= 0 && machine->version >= FEATURE_KAFKA_BRIDGE)
		code = catalog_unpublished_expire(machine->catalog, before);
	if (code >= 0)
		code = catalog_remembered_expire(machine->catalog, before);
	if (code >= 0)
		code = catalog_outdated_expire(machine->catalog);
	if (code >= 0)
		code = events_expire(machine);
	if (code >= 0)
		code = jobs_flush(machine);
	if (code == 0 && machine->version >= FEATURE_EXPIRED_JOBS)
		code = catalog_jobs_remember(machine->catalog, before, EXPIRE_AT_ONCE);
	if (code == 0)
		code = catalog_jobs_expire(machine->catalog, before, EXPIRE_AT_ONCE,
		                           machine->version >= FEATURE_JOB_RESULTS);
	return code >= 0 ? audit_expire(machine) : code;
}

/* The directories of volumes on a simulated machine, with their stamps. A disk is sometimes rolled back for a while.
 * No task may start on such a disk, the catalog is never ahead of the true one, and in the end it has caught up. */
#include "sim/sim_bugs.h"
#include "sim/sim_jobs.h"

#include "base/json_writer.h"
#include "base/memory.h"
#include "catalog/tables/jobs/job_volumes.h"
#include "coordinator/state/jobs/internal.h"
#include "wire/task_order.h"

#include <inttypes.h>
#include <stdio.h>
#include <utlist.h>

#define NAME "data" /* of every volume */

struct sim_volume {
	struct server *server;
	char job[24];
	uint32_t task;
	struct volume_copy copy;
	uint64_t recorded;        /* the highest counter that a catalog has stored */
	uint64_t first_aware;     /* this allocation and all later ones were placed after that */
	uint64_t rolled_back_for; /* the allocation that finds `old_counter` until `repaired_at`; 0: none */
	uint64_t old_counter;
	msec repaired_at;
	struct sim_volume *next;
};

static struct sim_volume *volumes;
static uint64_t next_allocation; /* of the state machine that is recording stamps */

static struct sim_volume *volume_of(struct server *server, struct slice job, uint32_t task)
{
	struct sim_volume *volume;
	LL_FOREACH(volumes, volume)
	{
		if (volume->server == server && volume->task == task && slice_is(job, volume->job))
			return volume;
	}
	volume = mem_zero(sizeof *volume);
	*volume = (struct sim_volume){.server = server, .task = task};
	snprintf(volume->job, sizeof volume->job, "%.*s", SLICE_ARGS(job));
	LL_PREPEND(volumes, volume);
	return volume;
}

static bool is_in_use(const struct sim_volume *volume)
{
	for (const struct sim_task *task = volume->server->tasks; task != NULL; task = task->hh.next) {
		if (task->volume == volume && task->alive)
			return true;
	}
	return false;
}

static void announce(void *subject, uint64_t unused1, uint64_t unused2)
{
	(void)unused1;
	(void)unused2;
	node_volumes_changed(((struct server *)subject)->node);
}

static void renew(struct sim_volume *volume, struct volume_version replaced)
{
	const struct volume_stamp catalog = {.versions = {replaced}};
	uint64_t id = random_next(sim_random(volume->server->sim)) | 1;
	volume->copy = (struct volume_copy){true, false, volume_stamp_renew(&volume->copy.stamp, &catalog, id)};
	volume->recorded = volume->rolled_back_for = 0;
}

void sim_volumes_expect(struct server *server, struct sim_task *task, const Clusterd__Wire__TaskOrder *order)
{
	if (order->n_volumes == 0)
		return;
	const struct job_volume own = task_volume(order, 0);
	bool is_first_order = task->volume == NULL;
	struct sim_volume *volume = volume_of(server, volume_job_name(&own, to_slice(order->job_name)),
	                                      volume_task(&own, order->task));
	task->volume = volume;
	task->volume_is_new = order->created_volumes == 0;
	task->expected = (struct volume_version){0};
	if (order->n_volume_versions >= 2)
		task->expected = (struct volume_version){order->volume_versions[0], order->volume_versions[1]};
	if (sim_planted == PLANT_STAMP_UNCOUNTED)
		task->expected.counter = 0;
	if (is_first_order && task->expected.id == volume->copy.stamp.versions[0].id && volume->recorded > 0 &&
	    order->id >= volume->first_aware && !server->sim->calm && sim_chance(server->sim, 50)) {
		server_trace(server, "the volume %s.%u is rolled back", volume->job, volume->task);
		volume->rolled_back_for = order->id;
		volume->old_counter = volume->recorded - 1;
		volume->repaired_at = server->sim->now + (msec)sim_below(server->sim, 1000);
	}
}

bool sim_volumes_wait(struct server *server, const struct sim_task *task)
{
	struct sim_volume *volume = task->volume;
	if (volume == NULL || task->volume_is_new)
		return false;
	if (!volume->copy.exists) /* The cluster was restored on new machines, and now the volume is. */
		renew(volume, task->expected);
	struct volume_copy found = volume->copy;
	bool rolled_back = volume->rolled_back_for == task->id && server->sim->now < volume->repaired_at;
	if (rolled_back)
		found.stamp.versions[0].counter = volume->old_counter;
	bool waits = volume_judge(task->expected, &found) != VOLUME_CURRENT;
	if (rolled_back && !waits && task->expected.id == found.stamp.versions[0].id)
		server_fail(server, "allocation %" PRIu64 " begins on an earlier state of its volume", task->id);
	return waits;
}

void sim_volumes_use(struct server *server, const struct sim_task *task, bool starts)
{
	struct sim_volume *volume = task->volume;
	if (volume == NULL)
		return;
	if (starts && task->volume_is_new && !is_in_use(volume))
		renew(volume, (struct volume_version){0});
	volume->copy.outdated = volume->copy.outdated && !starts;
	volume->copy.stamp.versions[0].counter += !volume->copy.outdated;
	if (server_is_up(server))
		server_after(server, (msec)sim_below(server->sim, 30), announce, 0, 0);
}

void sim_volumes_list(void *context, struct buffer *inherited, struct buffer *used, struct buffer *all)
{
	struct json_writer json = {.out = all};
	char text[VOLUME_STAMP_SIZE];
	json_begin_array(&json, NULL);
	for (const struct sim_volume *volume = volumes; volume != NULL; volume = volume->next) {
		if (volume->server != context || !volume->copy.exists)
			continue;
		if (inherited != NULL && !volume->copy.outdated)
			buffer_format(used, "%s " NAME " %u\n", volume->job, volume->task);
		json_begin_object(&json, NULL);
		json_write_string(&json, "job", volume->job);
		json_write_string(&json, "name", NAME);
		json_write_uint(&json, "task", volume->task);
		json_write_bool(&json, "outdated", volume->copy.outdated);
		json_write_string(&json, "stamp", volume_stamp_print(&volume->copy.stamp, text));
		json_end_object(&json);
	}
	json_end_array(&json);
}

void sim_volumes_retire(void *context, struct slice job, struct slice name, uint32_t task)
{
	(void)name;
	volume_of(context, job, task)->copy.outdated = true;
	server_after(context, 0, announce, 0, 0);
}

bool sim_volumes_copy(struct server *from, struct server *to, struct slice job, char ret_stamp[VOLUME_STAMP_SIZE])
{
	if (from == NULL || to == NULL)
		return false;
	struct sim_volume *source = volume_of(from, job, 0), *target = volume_of(to, job, 0);
	if (!source->copy.exists || is_in_use(source) || is_in_use(target))
		return false;
	renew(target, source->copy.stamp.versions[0]);
	volume_stamp_print(&target->copy.stamp, ret_stamp);
	return true;
}

void sim_volumes_gone(const struct server *server)
{
	for (struct sim_volume **link = &volumes, *volume; (volume = *link) != NULL;) {
		if (volume->server == server) {
			*link = volume->next;
			mem_free(volume);
		} else {
			link = &volume->next;
		}
	}
}

bool sim_volumes_recorded(struct sim *sim)
{
	const struct machine *machine = newest_machine(sim);
	if (machine == NULL || machine_version(machine) < FEATURE_VOLUME_STAMPS)
		return machine != NULL;
	for (const struct sim_volume *volume = volumes; volume != NULL; volume = volume->next) {
		if (!volume->server->gone && is_in_use(volume) &&
		    volume->recorded != volume->copy.stamp.versions[0].counter)
			return false;
	}
	return true;
}

/* NOLINTBEGIN(bugprone-reserved-identifier): the linker chooses these names */
__typeof__(volumes_stamp) __real_volumes_stamp, __wrap_volumes_stamp;
__typeof__(catalog_volume_set_stamp) __real_catalog_volume_set_stamp, __wrap_catalog_volume_set_stamp;

int __wrap_volumes_stamp(struct machine *machine, const Log__JobControl *control)
{
	next_allocation = machine->next_allocation;
	return sim_planted == PLANT_STAMP_UNRECORDED ? 0 : __real_volumes_stamp(machine, control);
}

int __wrap_catalog_volume_set_stamp(struct catalog *catalog, const struct catalog_volume *key,
                                    const struct volume_stamp *stamp)
{
	const struct volume_version stored = stamp->versions[0];
	for (struct sim_volume *volume = volumes; volume != NULL; volume = volume->next) {
		const struct volume_version own = volume->copy.stamp.versions[0];
		if (own.id != stored.id || stored.counter <= volume->recorded)
			continue;
		if (stored.counter > own.counter)
			server_fail(volume->server, "the catalog is ahead of the volume %s.%u", volume->job,
			            volume->task);
		volume->recorded = stored.counter;
		volume->first_aware = next_allocation;
	}
	return __real_catalog_volume_set_stamp(catalog, key, stamp);
}
/* NOLINTEND(bugprone-reserved-identifier) */

/* The replicated state of volumes. The first placement of a task binds its volumes to that node, by the node's name,
 * which outlasts a rebuild and a restore. From then on the task is placed only there, and only while no other
 * allocation on that node has the same job name and task number. A lost allocation may still run, but its node ends it
 * before it starts anything new. So a volume has one writer.
 *
 * A shared volume is bound in the same way, by the first task of any job. It has many writers, all on its node.
 *
 * A volume counts as created once a task has run with it. After that, its node does not create it again, and
 * uses only a directory whose stamp agrees with the catalog's (records/volume_stamp.h). */
#include "coordinator/state/jobs/internal.h"

#include "catalog/tables/jobs/host_paths.h"
#include "coordinator/state/cluster/former_nodes.h"
#include "base/json_reader.h"
#include "catalog/tables/jobs/job_volumes.h"

#include <inttypes.h>
#include <stdio.h>

struct catalog_volume definition_volume(const struct definition *definition, uint32_t index, uint32_t task)
{
	const struct job_volume *volume = &definition->job->volumes[index];
	return (struct catalog_volume){volume_job_name(volume, definition->name), volume->name,
	                               volume_task(volume, task)};
}

int machine_volume_home(const struct machine *machine, const struct definition *definition, uint32_t task,
                        struct volume_home *ret_home)
{
	struct catalog_volume_row row;
	int code = 0;
	*ret_home = (struct volume_home){0};
	for (uint32_t i = 0; i < definition->job->volume_count && (code == 0 || code == ERR_NOT_FOUND); i++) {
		const struct catalog_volume volume = definition_volume(definition, i, task);
		code = catalog_volume_read(machine->catalog, &volume, &row);
		if (code != 0)
			continue;
		ret_home->split = ret_home->split || (ret_home->bound != 0 && strcmp(row.node, ret_home->node) != 0);
		ret_home->bound |= 1U << i;
		ret_home->moving |= (uint32_t)(row.move_id != 0) << i;
		if (row.move_id != 0)
			snprintf(ret_home->moving_to, sizeof ret_home->moving_to, "%s", row.moving_to);
		ret_home->created |= (uint32_t)row.created << i;
		ret_home->versions[i] = row.stamp.versions[0];
		snprintf(ret_home->node, sizeof ret_home->node, "%s", row.node);
	}
	return code == ERR_NOT_FOUND ? 0 : code;
}

struct allocation *machine_volume_writer(const struct machine *machine, struct slice job, uint32_t task,
                                         const char *node)
{
	struct allocation *one;
	for (const struct node_use *use = machine->nodes; use != NULL; use = use->hh.next) {
		if (node[0] != '\0' && strcmp(use->name, node) != 0)
			continue;
		TAILQ_FOREACH (one, &use->allocations, of_node) {
			if (one->task == task && one->definition->job->volume_count > 0 &&
			    slice_equal(one->definition->name, job))
				return one;
		}
	}
	return NULL;
}

int volumes_bind(struct machine *machine, const struct definition *definition, uint32_t task,
                 const struct node_use *use, bool *ret_bound)
{
	struct volume_home home;
	int code = machine_volume_home(machine, definition, task, &home);
	*ret_bound = code == 0 &&
	             (definition->job->volume_count == 0 ||
	              (!home.split && home.moving == 0 && (home.bound == 0 || strcmp(home.node, use->name) == 0) &&
	               machine_volume_writer(machine, definition->name, task, home.node) == NULL));
	for (uint32_t i = 0; i < definition->job->volume_count && *ret_bound && code == 0; i++) {
		const struct catalog_volume volume = definition_volume(definition, i, task);
		if ((home.bound >> i & 1) == 0)
			code = catalog_volume_put(machine->catalog, &volume, slice_of(use->name), false);
	}
	return code;
}

static int put_created(struct machine *machine, const struct catalog_volume *volume, struct slice node,
                       struct slice stamp_text, uint64_t creator)
{
	const struct volume_stamp stamp = volume_stamp_parse(stamp_text);
	int code = catalog_volume_put(machine->catalog, volume, node, true);
	if (code != 0 || machine->version < FEATURE_VOLUME_STAMPS)
		return code;
	effect_add(machine, EFFECT_VOLUME_CHOSEN, 0)->node = creator;
	return stamp.versions[0].id != 0 ? catalog_volume_set_stamp(machine->catalog, volume, &stamp) : 0;
}

/* The leader has judged these copies, but earlier entries may have changed their volumes since. */
int volumes_stamp(struct machine *machine, const Log__JobControl *control)
{
	struct arena arena = {0};
	struct catalog_volume_row row;
	int code = 0;
	JSON_EACH (entry, json_check(to_slice(control->text), NULL) == 0 ? to_slice(control->text) : SLICE("")) {
		const struct catalog_volume volume = catalog_volume_of_entry(&arena, entry);
		const struct volume_copy copy = volume_copy_parse(entry);
		code = catalog_volume_read(machine->catalog, &volume, &row);
		if (row.created && volume_stamp_advances(row.stamp.versions[0], &copy,
		                                         slice_is(to_slice(control->node_name), row.node))) {
			if (row.stamp.versions[0].id != 0 && row.stamp.versions[0].id != copy.stamp.versions[0].id)
				effect_add(machine, EFFECT_VOLUME_CHOSEN, 0);
			code = catalog_volume_set_stamp(machine->catalog, &volume, &copy.stamp);
		}
		if (code != 0 && code != ERR_NOT_FOUND)
			break;
	}
	arena_finish(&arena);
	return code == ERR_NOT_FOUND ? 0 : code;
}

int volumes_used(struct machine *machine, const struct allocation *allocation)
{
	const struct definition *definition = allocation->definition;
	struct volume_home home;
	int code = machine_volume_home(machine, definition, allocation->task, &home);
	if (home.split || strcmp(home.node, allocation->use->name) != 0)
		return code;
	for (uint32_t i = 0; i < definition->job->volume_count && code == 0; i++) {
		const struct catalog_volume volume = definition_volume(definition, i, allocation->task);
		if (((home.bound & ~home.created) >> i & 1) != 0)
			code = put_created(machine, &volume, slice_of(home.node), SLICE(""), allocation->node);
	}
	return code;
}

int volumes_follow_name(struct machine *machine, uint64_t node, struct slice name)
{
	const struct node_use *use = node_use_find(machine, node);
	if (machine->version < FEATURE_RENAMED_NODES || use == NULL || slice_is(name, use->name) ||
	    machine_node_successor(machine, node, use->name) != 0)
		return 0;
	for (const struct node_use *other = machine->nodes; other != NULL; other = other->hh.next) {
		if (other != use && other->alive && strcmp(other->name, use->name) == 0)
			return 0; /* it has taken over the name, and may have the volumes by now */
	}
	for (struct job *job = machine->jobs; job != NULL; job = job->hh.next) {
		const struct job_settings *settings = job_placed_definition(job)->job;
		if (machine->version >= FEATURE_HOST_PATHS ? job_may_have_data(settings) : settings->volume_count > 0)
			job_changed(machine, job);
	}
	int code = catalog_host_paths_rename_node(machine->catalog, slice_of(use->name), name);
	return code != 0 ? code : catalog_volumes_rename_node(machine->catalog, slice_of(use->name), name);
}

static bool is_shared(const struct catalog_volume *volume)
{
	return slice_is(volume->job, SHARED_VOLUME_JOB);
}

static bool declares(const struct definition *definition, const struct catalog_volume *volume)
{
	for (uint32_t i = 0; i < definition->job->volume_count; i++) {
		const struct catalog_volume own = definition_volume(definition, i, volume->task);
		if (slice_equal(own.job, volume->job) && slice_equal(own.name, volume->name) &&
		    own.task == volume->task)
			return true;
	}
	return false;
}

bool task_has_volume(const struct definition *definition, uint32_t task, const struct catalog_volume *volume)
{
	return (is_shared(volume) || task == volume->task) && declares(definition, volume);
}

static bool job_declares(const struct job *job, const struct catalog_volume *volume)
{
	return declares(job->definition, volume) || declares(job_placed_definition(job), volume);
}

/* An active job that would start a task with this volume. */
static const struct job *user_of(const struct machine *machine, const struct catalog_volume *volume)
{
	for (const struct job *job = machine->jobs; job != NULL; job = job->hh.next) {
		uint32_t count = job_kind(job) == JOB_PERIODIC ? job->definition->job->count : job->count;
		if (job->state != JOB_STOPPING && volume->task < count && job_declares(job, volume))
			return job;
	}
	return NULL;
}

/* The next allocation after `previous`, which may be NULL, that has the volume and is affected by the command. */
static struct allocation *next_writer(const struct machine *machine, const Log__JobControl *control,
                                      const struct catalog_volume *volume, const char *node,
                                      const struct allocation *previous)
{
	struct allocation *one = NULL;
	if (is_shared(volume))
		one = previous != NULL ? previous->hh.next : machine->allocations;
	else if (previous == NULL)
		one = machine_volume_writer(machine, volume->job, volume->task, node);
	for (; one != NULL; one = is_shared(volume) ? one->hh.next : NULL) {
		if (declares(one->definition, volume) && (node[0] == '\0' || strcmp(one->use->name, node) == 0) &&
		    (control->action != JOB_ACTION_ASSIGN_VOLUME ||
		     !slice_is(to_slice(control->node_name), one->use->name)))
			return one;
	}
	return NULL;
}

static void leave_copy(struct machine *machine, const struct catalog_volume *volume, const char *node)
{
	struct buffer line = BUFFER_EMPTY;
	buffer_format(&line, "%.*s %.*s %u", SLICE_ARGS(volume->job), SLICE_ARGS(volume->name), volume->task);
	for (const struct node_use *use = machine->nodes; use != NULL; use = use->hh.next) {
		if (strcmp(use->name, node) != 0)
			continue;
		struct effect *effect = effect_add(machine, EFFECT_VOLUME_LEFT, 0);
		effect->node = use->id;
		effect->key = text_create(buffer_slice(&line));
	}
	buffer_finish(&line);
}

void volume_wake_jobs(struct machine *machine, const struct catalog_volume *volume)
{
	for (struct job *job = machine->jobs; job != NULL; job = job->hh.next) {
		if (is_shared(volume) ? job_declares(job, volume) : slice_equal(job->definition->name, volume->job))
			job_changed(machine, job);
	}
}

int volume_switch(struct machine *machine, const struct catalog_volume *volume, const char *from, struct slice to,
                  struct slice stamp)
{
	leave_copy(machine, volume, from);
	return stamp.size != 0 ? put_created(machine, volume, to, stamp, 0)
	                       : catalog_volume_put(machine->catalog, volume, to, false);
}

/* A task that waits for the volume, or whose node is away, is stopped so that it is placed again. */
static int change(struct machine *machine, const Log__JobControl *control, const struct catalog_volume *volume,
                  const char *node, struct answer *ret_answer)
{
	struct allocation *writer = NULL;
	bool deletes = control->action == JOB_ACTION_DELETE_VOLUME;
	bool assigns = control->action == JOB_ACTION_ASSIGN_VOLUME;
	const struct job *user = deletes ? user_of(machine, volume) : NULL;
	while ((writer = next_writer(machine, control, volume, node, writer)) != NULL) {
		if (deletes || (writer->phase == ALLOCATION_RUNS && writer->use->alive))
			user = writer->job;
	}
	if (user != NULL) {
		*ret_answer = answer_error(
			ERR_CONFLICT, "the volume is in use by job %" PRIu64 "; stop the job and wait for it first",
			user->id);
		return 0;
	}
	while ((writer = next_writer(machine, control, volume, node, writer)) != NULL)
		allocation_stop(machine, writer);
	if (!assigns || !slice_is(to_slice(control->node_name), node))
		leave_copy(machine, volume, node);
	volume_wake_jobs(machine, volume);
	return assigns ? put_created(machine, volume, to_slice(control->node_name), to_slice(control->text), 0)
	               : catalog_volume_delete(machine->catalog, volume);
}

/* The directory is made by the first task. Until then, another command may choose another node. */
static int create(struct machine *machine, const Log__JobControl *control, const struct catalog_volume *volume,
                  const char *node, bool created, struct answer *ret_answer)
{
	if (node[0] == '\0' || (!created && user_of(machine, volume) == NULL))
		return catalog_volume_put(machine->catalog, volume, to_slice(control->node_name), false);
	if (!slice_is(to_slice(control->node_name), node))
		*ret_answer = answer_error(ERR_CONFLICT, "the volume %.*s already exists on %s",
		                           SLICE_ARGS(volume->name), node);
	return 0;
}

int volume_control(struct machine *machine, const Log__JobControl *control, struct answer *ret_answer)
{
	const struct catalog_volume volume = {to_slice(control->job_name), to_slice(control->volume), control->task};
	struct catalog_volume_row row;
	int code = catalog_volume_read(machine->catalog, &volume, &row);
	if ((code == 0 || code == ERR_NOT_FOUND) && control->action == JOB_ACTION_CREATE_VOLUME) {
		code = create(machine, control, &volume, row.node, row.created, ret_answer);
	} else if (code == ERR_NOT_FOUND && control->action != JOB_ACTION_ASSIGN_VOLUME) {
		*ret_answer = answer_error(ERR_NOT_FOUND,
		                           "task %u of job %.*s has no volume %.*s; see `clusterctl volume list`",
		                           volume.task, SLICE_ARGS(volume.job), SLICE_ARGS(volume.name));
		code = 0;
	} else if (code == 0 || code == ERR_NOT_FOUND) {
		code = change(machine, control, &volume, row.node, ret_answer);
	}
	return code;
}

/* See host_paths.h. */
#include "coordinator/state/jobs/host_paths.h"

#include "base/json_reader.h"
#include "catalog/tables/jobs/host_paths.h"
#include "coordinator/state/jobs/internal.h"

#include <stdio.h>

static bool is_device(struct slice path)
{
	return path.size > 5 && memcmp(path.data, "/dev/", 5) == 0;
}

void isolation_each_host_path(const struct isolation_settings *isolation,
                              void (*visit)(void *context, struct slice path), void *context)
{
	for (uint32_t i = 0; i < isolation->writable_count; i++) {
		if (!is_device(isolation->writable[i]))
			visit(context, isolation->writable[i]);
	}
	for (uint32_t i = 0; i < isolation->container.mount_count; i++) {
		const struct container_mount *mount = &isolation->container.mounts[i];
		if (mount->from == MOUNT_FROM_HOST && !mount->read_only && !is_device(mount->source))
			visit(context, mount->source);
	}
}

void job_each_host_path(const struct job_settings *settings, void (*visit)(void *context, struct slice path),
                        void *context)
{
	isolation_each_host_path(&settings->isolation, visit, context);
}

struct sought_path {
	struct slice path;
	bool is_found;
};

static void compare_path(void *context, struct slice path)
{
	struct sought_path *sought = context;
	sought->is_found |= slice_equal(sought->path, path);
}

bool job_mounts_host_path(const struct job_settings *settings, struct slice path)
{
	struct sought_path sought = {.path = path};
	job_each_host_path(settings, compare_path, &sought);
	return sought.is_found;
}

bool job_skips_host_path(const struct job_settings *settings, struct slice path)
{
	struct arena arena = {0};
	bool skips = json_is(json_get(json_get(settings->backup, arena_string(&arena, path)), "method"), "skip");
	arena_finish(&arena);
	return skips;
}

struct slice job_host_path_user(const struct definition *definition, struct slice path)
{
	struct arena arena = {0};
	bool has_method = json_kind(json_get(definition->job->backup, arena_string(&arena, path))) == JSON_OBJECT;
	arena_finish(&arena);
	return definition->job->type == JOB_BATCH && !has_method ? SLICE("") : definition->name;
}

bool machine_skips_host_path(const struct machine *machine, struct slice user, struct slice path)
{
	const struct definition *definition = registry_find(machine->registry, user, 0);
	return definition != NULL && definition->kind == DEFINITION_JOB && definition->job != NULL &&
	       job_skips_host_path(definition->job, path);
}

struct home_search {
	const struct job_settings *settings;
	struct path_home *home;
};

static void note_home(void *context, const struct catalog_host_path *row)
{
	struct home_search *search = context;
	if (search->home->node[0] != '\0' || !job_mounts_host_path(search->settings, row->path) ||
	    job_skips_host_path(search->settings, row->path))
		return;
	snprintf(search->home->node, sizeof search->home->node, "%s", row->node.data);
	snprintf(search->home->path, sizeof search->home->path, "%s", row->path.data);
}

int machine_path_home(const struct machine *machine, const struct definition *definition, uint32_t task,
                      struct path_home *ret_home)
{
	*ret_home = (struct path_home){0};
	if (!job_stays_with_paths(definition->job))
		return 0;
	return catalog_host_paths_of_task(machine->catalog, definition->name, task, note_home,
	                                  &(struct home_search){definition->job, ret_home});
}

/* A directory that only batch jobs have used is often deleted and created again between them. */
static void note_stamp(void *stamp, const struct catalog_host_path *row)
{
	if (row->job.size != 0)
		snprintf(stamp, HOST_PATH_STAMP_SIZE, "%s", row->stamp.data);
}

int machine_path_stamp(const struct machine *machine, const char *node, struct slice path,
                       char ret_stamp[HOST_PATH_STAMP_SIZE])
{
	ret_stamp[0] = '\0';
	return catalog_host_path_users(machine->catalog, slice_of(node), path, note_stamp, ret_stamp);
}

struct row_counts {
	size_t all, forgotten;
};

static void count_row(void *context, const struct catalog_host_path *row)
{
	struct row_counts *counts = context;
	counts->all++;
	counts->forgotten += slice_is(row->stamp, HOST_PATH_FORGOTTEN);
}

/* Tasks that wait for a path, or for its node, get another chance. */
static void wake_users(struct machine *machine)
{
	effect_add(machine, EFFECT_VOLUME_CHOSEN, 0);
	for (struct job *job = machine->jobs; job != NULL; job = job->hh.next) {
		if (job_stays_with_paths(job_placed_definition(job)->job))
			job_changed(machine, job);
	}
}

static int forget_path(struct machine *machine, struct slice node, struct slice path)
{
	const struct catalog_host_path row = {node, path, SLICE(""), SLICE(HOST_PATH_FORGOTTEN), HOST_PATH_NO_TASK};
	int code = catalog_host_path_delete(machine->catalog, node, path);
	return code != 0 ? code : catalog_host_path_put(machine->catalog, &row);
}

int host_path_control(struct machine *machine, const Log__JobControl *control, struct answer *ret_answer)
{
	const struct catalog_host_path row = {to_slice(control->node_name), to_slice(control->volume),
	                                      to_slice(control->job_name), to_slice(control->text), control->task};
	struct row_counts counts = {0};
	int code = catalog_host_path_users(machine->catalog, row.node, row.path, count_row, &counts);
	if (code != 0)
		return code;
	if (control->action == JOB_ACTION_STAMP_PATH && row.path.size != 0) {
		if (row.task == HOST_PATH_NO_TASK && counts.forgotten != 0)
			return 0; /* The path was forgotten while its node looked at it. */
		return slice_is(row.stamp, HOST_PATH_NOT_LOCAL)
		               ? catalog_host_path_delete(machine->catalog, row.node, row.path)
		               : catalog_host_path_put(machine->catalog, &row);
	}
	if (counts.all == 0) {
		*ret_answer = answer_error(ERR_NOT_FOUND,
		                           "the node %.*s has no host path %.*s; see `clusterctl copies`",
		                           SLICE_ARGS(row.node), SLICE_ARGS(row.path));
		return 0;
	}
	wake_users(machine);
	return control->action == JOB_ACTION_ADOPT_PATH
	               ? catalog_host_path_set_stamp(machine->catalog, row.node, row.path, SLICE(""))
	               : forget_path(machine, row.node, row.path);
}

/* A member can leave with host paths only by force, which gives them up. A new leader repeats its row, when the name may have
 * a new owner, so only the first one counts. */
int host_paths_note_node(struct machine *machine, const struct catalog_node *row)
{
	const struct node_use *use = machine_node(machine, row->id);
	if (machine->version < FEATURE_HOST_PATHS || use == NULL || use->left || !slice_is(row->state, "left"))
		return 0;
	struct row_counts counts = {0};
	int code = catalog_host_paths_each(machine->catalog, count_row, &counts);
	if (code != 0)
		return code;
	if (counts.all != 0)
		wake_users(machine);
	return catalog_host_path_delete(machine->catalog, slice_of(use->name), SLICE(""));
}

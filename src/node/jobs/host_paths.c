/* Lists the paths of a node that jobs write to. Their files stay behind when a task goes elsewhere. */
#include "node/jobs/placing_internal.h"

#include "base/json_writer.h"
#include "base/name_map.h"

struct listing {
	struct json_writer *json;
	struct name_map written;
	const struct node *node;
	const char *name;
};

static void add_path(struct listing *listing, struct slice path)
{
	bool is_device = path.size > 5 && memcmp(path.data, "/dev/", 5) == 0;
	if (!is_device && name_map_add(&listing->written, path, listing))
		json_write_slice(listing->json, NULL, path);
}

static void add_job(struct listing *listing, const struct definition *definition)
{
	const struct isolation_settings *isolation = &definition->job->isolation;
	for (uint32_t i = 0; i < isolation->writable_count; i++)
		add_path(listing, isolation->writable[i]);
	for (uint32_t i = 0; i < isolation->container.mount_count; i++) {
		const struct container_mount *mount = &isolation->container.mounts[i];
		if (mount->from == MOUNT_FROM_HOST && !mount->read_only)
			add_path(listing, mount->source);
	}
}

void host_paths_write_of_job(const struct definition *definition, struct json_writer *json)
{
	struct listing listing = {.json = json};
	json_begin_array(json, "host_paths");
	add_job(&listing, definition);
	json_end_array(json);
	name_map_finish(&listing.written);
}

/* A job that is stopped or drained has run where its volumes are. */
static void add_if_volume_is_here(void *context, const struct definition *definition)
{
	struct listing *listing = context;
	struct volume_home home;
	if (definition->kind != DEFINITION_JOB || definition->job == NULL || definition->job->volume_count == 0)
		return;
	for (uint32_t task = 0; task < definition->job->count; task++) {
		if (machine_volume_home(listing->node->machine, definition, task, &home) == 0 &&
		    strcmp(home.node, listing->name) == 0)
			add_job(listing, definition);
	}
}

void host_paths_write_of_node(const struct node *node, const struct node_use *use, struct json_writer *json)
{
	struct listing listing = {.json = json, .node = node, .name = use->name};
	const struct allocation *one;
	json_begin_array(json, "host_paths");
	TAILQ_FOREACH (one, &use->allocations, of_node)
		add_job(&listing, one->definition);
	registry_each_newest(machine_registry(node->machine), add_if_volume_is_here, &listing);
	json_end_array(json);
	name_map_finish(&listing.written);
}

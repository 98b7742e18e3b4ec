/* Lists the host paths that no task has reported, so that the nodes can look for files there. A step reports no path, and a job
 * may not have started yet, or may have ended before release 0.11. The leader records what the nodes find (host_paths.c).
 *
 * The paths of a process are sought on every node that may run one of its versions. Those of a job are sought on every node that
 * may run its newest version, but only until a task has reported the path from one of them. */
#include "node/jobs/placing_internal.h"

#include "base/memory.h"
#include "base/name_map.h"
#include "catalog/tables/jobs/host_paths.h"
#include "coordinator/dispatcher/dispatch.h"
#include "coordinator/state/jobs/host_paths.h"

#define WITH_MAX (UINT32_MAX >> DEFINITION_VERSION_BITS)

struct search {
	const struct node *node;
	struct copy_inventory *inventory;
	struct name_map seen; /* The keys are "PATH NODE". */
	const struct definition *definition;
	struct slice user; /* The rows of the present path get this name. */
	bool has_row;
	int code;
};

static void note_record(void *context, const struct catalog_host_path *row)
{
	struct search *search = context;
	search->has_row |= !machine_skips_host_path(search->node->machine, row->job, row->path);
}

static void seek_on(struct search *search, const struct node_use *use, struct slice path)
{
	const struct member_facts *member = inventory_find_member(search->inventory, use->id);
	/* A silent node may have what steps have written, but no task has written a path that is sought. */
	bool is_step = search->definition->kind == DEFINITION_PROCESS;
	if (member == NULL || member->presence == MEMBER_GONE || (member->presence == MEMBER_DOWN && !is_step))
		return;
	char *key = mem_format("%.*s %s", SLICE_ARGS(path), use->name);
	bool is_new = name_map_add(&search->seen, slice_of(key), search);
	mem_free(key);
	search->has_row = false;
	if (is_new && search->code == 0)
		search->code = catalog_host_path_users(search->node->catalog, slice_of(use->name), path, note_record,
		                                       search);
	if (!is_new || search->has_row)
		return;
	struct data_set *data = inventory_add_path(search->inventory, DATA_HOST_PATH, path, use->name);
	data->is_sought = true;
	data->unstamped_user = arena_string(&search->inventory->arena, search->user);
}

static bool may_run_step(const struct node_use *use, const struct definition *process)
{
	struct place_site site = {.machine_version = MACHINE_VERSION};
	struct slice *tags;
	char *words;
	site.tag_count = tags_of(slice_of(use->tags), &words, &tags);
	site.tags = tags;
	bool matches = dispatch_site_matches(&site, process);
	mem_free(words);
	mem_free(tags);
	return matches;
}

static void seek_for_process(void *context, struct slice path)
{
	struct search *search = context;
	search->user = search->definition->name;
	for (const struct node_use *use = machine_nodes(search->node->machine); use != NULL; use = use->hh.next) {
		if (!use->left && may_run_step(use, search->definition))
			seek_on(search, use, path);
	}
}

static void note_report(void *context, const struct catalog_host_path *row)
{
	struct search *search = context;
	search->has_row = search->has_row || (row->task != HOST_PATH_NO_TASK && slice_equal(row->job, search->user) &&
	                                      homes_may_use(search->node, search->definition->job, row->node));
}

static void seek_for_job(void *context, struct slice path)
{
	struct search *search = context;
	const struct node *node = search->node;
	const struct job_settings *settings = search->definition->job;
	if (job_skips_host_path(settings, path) || search->code != 0)
		return;
	search->user = job_host_path_user(search->definition, path);
	search->has_row = false;
	search->code = catalog_host_paths_named(node->catalog, path, note_report, search);
	if (search->has_row)
		return;
	for (const struct node_use *use = machine_nodes(node->machine); use != NULL; use = use->hh.next) {
		if (!use->left && scheduler_node_matches(node->placing->scheduler, use->id, settings))
			seek_on(search, use, path);
	}
}

/* A call can choose other nodes than its process does, so each `with` counts too. */
static void seek_for_version(struct search *search, const struct definition *process)
{
	const struct registry *registry = machine_registry(search->node->machine);
	if (process->kind != DEFINITION_PROCESS || process->settings.isolation.writable_count == 0)
		return;
	search->definition = process;
	for (uint32_t with = 1; search->definition != NULL && with <= WITH_MAX + 1; with++) {
		isolation_each_host_path(&process->settings.isolation, seek_for_process, search);
		search->definition = registry_find_for_call(registry, process->name,
		                                            with << DEFINITION_VERSION_BITS | process->version);
	}
}

static void seek_for_name(void *context, const struct definition *newest)
{
	struct search *search = context;
	search->definition = newest;
	if (newest->kind == DEFINITION_JOB && newest->job != NULL)
		job_each_host_path(newest->job, seek_for_job, search);
	for (uint32_t version = 1; version <= newest->version; version++)
		seek_for_version(search, registry_find(machine_registry(search->node->machine), newest->name, version));
}

int declared_paths_add_to_inventory(struct node *node, struct copy_inventory *inventory)
{
	struct search search = {.node = node, .inventory = inventory};
	registry_each_newest(machine_registry(node->machine), seek_for_name, &search);
	name_map_finish(&search.seen);
	return search.code;
}

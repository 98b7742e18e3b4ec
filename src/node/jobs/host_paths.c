/* The leader's part in host paths (coordinator/state/jobs/host_paths.h). It tells each task which stamps its paths must have,
 * records the stamps that the nodes report, and lists the paths for the inventory and for a node's holdings. */
#include "node/jobs/placing_internal.h"

#include "base/json_reader.h"
#include "base/json_writer.h"
#include "base/memory.h"
#include "base/name_map.h"
#include "catalog/tables/jobs/host_paths.h"
#include "coordinator/state/jobs/host_paths.h"
#include "workflow/jobs/backup_jobs.h"

struct reported_path {
	struct catalog_host_path row;
	struct reported_path *next;
};

struct host_paths_state {
	/* During an upgrade, the reports wait here until the cluster has the table. The map has their keys, and owns them. */
	struct reported_path *reports;
	struct name_map reported;
	bool has_changed;
};

static inline struct host_paths_state *state_of(const struct placing *placing)
{
	return placing->states[PART_HOST_PATHS];
}

/* ---- Orders and reports ---- */

struct packing {
	const struct allocation *allocation;
	const struct machine *machine;
	struct json_writer json;
	struct name_map written;
};

static void pack_path(void *context, struct slice path)
{
	struct packing *packing = context;
	const struct allocation *allocation = packing->allocation;
	char stamp[HOST_PATH_STAMP_SIZE];
	if (job_skips_host_path(allocation->job->definition->job, path) ||
	    !name_map_add(&packing->written, path, packing))
		return;
	if (packing->json.out->size == 0)
		json_begin_object(&packing->json, NULL);
	bool is_known = machine_path_stamp(packing->machine, allocation->use->name, path, stamp) == 0;
	json_write_key(&packing->json, path);
	json_write_string(&packing->json, NULL, is_known ? stamp : "unknown");
}

struct slice host_paths_pack(const struct allocation *allocation, const struct machine *machine, struct arena *arena)
{
	struct buffer text = BUFFER_EMPTY;
	struct packing packing = {allocation, machine, .json = {.out = &text}};
	job_each_host_path(allocation->definition->job, pack_path, &packing);
	if (text.size == 0)
		return SLICE("");
	json_end_object(&packing.json);
	struct slice packed = slice_of(arena_string(arena, buffer_slice(&text)));
	name_map_finish(&packing.written);
	buffer_finish(&text);
	return packed;
}

struct reporting {
	struct host_paths_state *state;
	const struct allocation *allocation;
	struct slice stamps;
};

static struct slice keep(struct arena *arena, struct slice text)
{
	return slice_of(arena_string(arena, text));
}

static void take_stamp(void *context, struct slice path)
{
	struct reporting *reporting = context;
	struct host_paths_state *state = reporting->state;
	const struct allocation *allocation = reporting->allocation;
	struct arena *arena = &state->reported.arena;
	struct buffer key = BUFFER_EMPTY;
	struct buffer stamp = BUFFER_EMPTY;
	struct slice job = job_host_path_user(allocation->definition, path);
	uint32_t task = job_kind(allocation->job) == JOB_SERVICE ? allocation->task : 0;
	buffer_append_slice(&key, path);
	json_get_text(reporting->stamps, buffer_string(&key), &stamp);
	buffer_format(&key, " %s %.*s %u %s", allocation->use->name, SLICE_ARGS(job), task, buffer_string(&stamp));
	if (stamp.size != 0 && stamp.size < HOST_PATH_STAMP_SIZE &&
	    name_map_add(&state->reported, buffer_slice(&key), state)) {
		struct reported_path *report = arena_alloc(arena, sizeof *report);
		report->row = (struct catalog_host_path){keep(arena, slice_of(allocation->use->name)),
		                                         keep(arena, path), keep(arena, job),
		                                         keep(arena, buffer_slice(&stamp)), task};
		report->next = state->reports;
		state->reports = report;
	}
	buffer_finish(&stamp);
	buffer_finish(&key);
}

static void propose_reports(struct node *node);

/* The stamps are logged before the start of their task, so a drain never finds a running task without them. */
void host_paths_take_report(struct node *node, const struct allocation *allocation, struct slice stamps)
{
	if (stamps.size == 0 || json_check(stamps, NULL) != 0)
		return;
	job_each_host_path(allocation->definition->job, take_stamp,
	                   &(struct reporting){state_of(node->placing), allocation, stamps});
	propose_reports(node);
}

struct comparison {
	const struct catalog_host_path *reported;
	bool has_any, has_equal;
};

static void compare_row(void *context, const struct catalog_host_path *row)
{
	struct comparison *comparison = context;
	const struct catalog_host_path *reported = comparison->reported;
	comparison->has_any = true;
	/* A batch task starts in a directory that has been replaced, but only `host-path adopt` lets backups take that. */
	comparison->has_equal |= slice_equal(row->job, reported->job) && row->task == reported->task &&
	                         (slice_equal(row->stamp, reported->stamp) ||
	                          (row->job.size == 0 && row->stamp.size != 0));
}

static bool is_news(const struct node *node, const struct catalog_host_path *row)
{
	struct comparison comparison = {.reported = row};
	catalog_host_path_users(node->catalog, row->node, row->path, compare_row, &comparison);
	return slice_is(row->stamp, HOST_PATH_NOT_LOCAL) ? comparison.has_any : !comparison.has_equal;
}

static bool has_due_reports(const struct node *node)
{
	return state_of(node->placing)->reports != NULL;
}

static void propose_stamp(struct node *node, const struct catalog_host_path *row)
{
	node_propose(node,
	             &ENTRY_JOB_CONTROL(.action = JOB_ACTION_STAMP_PATH, .node_name = to_bytes(row->node),
	                                .volume = to_bytes(row->path), .job_name = to_bytes(row->job),
	                                .task = row->task, .text = to_bytes(row->stamp)),
	             true);
}

static void propose_reports(struct node *node)
{
	if (!has_due_reports(node))
		return;
	for (const struct reported_path *one = state_of(node->placing)->reports; one != NULL; one = one->next) {
		if (!node->failed && is_news(node, &one->row))
			propose_stamp(node, &one->row);
	}
	host_paths_clear(node->placing);
}

void node_record_host_paths(struct node *node, const struct copy_inventory *inventory)
{
	for (const struct data_set *data = inventory->first; data != NULL; data = data->next) {
		if (data->unstamped_user == NULL || data->stamp[0] == '\0' || !node->leader || node->failed)
			continue;
		const char *name = data->copies[0].member->name;
		if (homes_live_node(node, name) != NULL)
			propose_stamp(node, &(struct catalog_host_path){slice_of(name), slice_of(data->name),
			                                                slice_of(data->unstamped_user),
			                                                slice_of(data->stamp), HOST_PATH_NO_TASK});
	}
}

static void note_any_path(void *has_any, struct slice path)
{
	(void)path;
	*(bool *)has_any = true;
}

/* A task that waits for a path has the former stamp in its order, and one that runs reports the present stamp. */
static void order_again(struct node *node)
{
	for (const struct node_use *use = machine_nodes(node->machine); use != NULL; use = use->hh.next) {
		const struct allocation *one;
		TAILQ_FOREACH (one, &use->allocations, of_node) {
			bool has_any = false;
			job_each_host_path(one->definition->job, note_any_path, &has_any);
			if (has_any && group_is_placed(one->job))
				ids_add(&tenant_of(node->placing, use->id)->orders, one->id);
		}
	}
}

void host_paths_turn(struct node *node)
{
	propose_reports(node);
	if (state_of(node->placing)->has_changed)
		order_again(node);
	state_of(node->placing)->has_changed = false;
}

msec host_paths_deadline(const struct node *node)
{
	return has_due_reports(node) || state_of(node->placing)->has_changed ? 0 : MSEC_NEVER;
}

void host_paths_changed(struct placing *placing)
{
	state_of(placing)->has_changed = true;
}

void *host_paths_create(void)
{
	return mem_zero(sizeof(struct host_paths_state));
}

void host_paths_clear(struct placing *placing)
{
	name_map_finish(&state_of(placing)->reported);
	state_of(placing)->reported = (struct name_map){0};
	state_of(placing)->reports = NULL;
}

bool host_paths_is_in_use(const struct node *node, const char *name, struct slice path)
{
	const struct node_use *use = homes_live_node(node, name);
	const struct allocation *one = use != NULL ? TAILQ_FIRST(&use->allocations) : NULL;
	for (; one != NULL; one = TAILQ_NEXT(one, of_node)) {
		if (one->phase == ALLOCATION_RUNS && job_mounts_host_path(one->definition->job, path) &&
		    !job_skips_host_path(one->job->definition->job, path))
			return true;
	}
	return false;
}

/* ---- Lists ---- */

struct listing {
	struct json_writer *json;
	struct name_map written;
	const struct node *node;
	const char *name;
};

static void write_path(void *context, struct slice path)
{
	struct listing *listing = context;
	if (name_map_add(&listing->written, path, listing))
		json_write_slice(listing->json, NULL, path);
}

void host_paths_write_of_job(const struct definition *definition, struct json_writer *json)
{
	struct listing listing = {.json = json};
	json_begin_array(json, "host_paths");
	job_each_host_path(definition->job, write_path, &listing);
	json_end_array(json);
	name_map_finish(&listing.written);
}

static void write_row(void *context, const struct catalog_host_path *row)
{
	struct listing *listing = context;
	if (slice_is(row->node, listing->name) && !machine_skips_host_path(listing->node->machine, row->job, row->path))
		write_path(listing, row->path);
}

int host_paths_write_of_node(const struct node *node, const struct node_use *use, struct json_writer *json)
{
	struct listing listing = {.json = json, .node = node, .name = use->name};
	const struct allocation *one;
	json_begin_array(json, "host_paths");
	int code = catalog_host_paths_each(node->catalog, write_row, &listing);
	TAILQ_FOREACH (one, &use->allocations, of_node)
		job_each_host_path(one->definition->job, write_path, &listing);
	json_end_array(json);
	name_map_finish(&listing.written);
	return code;
}

struct counting {
	const struct node *node;
	struct copy_inventory *inventory;
};

/* The rows of one path follow each other. */
static void count_row(void *context, const struct catalog_host_path *row)
{
	const struct counting *counting = context;
	struct data_set *data = counting->inventory->last;
	if (machine_skips_host_path(counting->node->machine, row->job, row->path))
		return;
	if (data->kind != DATA_HOST_PATH || !slice_is(row->path, data->name) ||
	    !slice_is(row->node, data->copies[0].member->name)) {
		data = inventory_add_path(counting->inventory, DATA_HOST_PATH, row->path, row->node.data);
		data->is_optional = true;
	}
	if (row->job.size != 0 || data->is_optional)
		data->stamp = arena_string(&counting->inventory->arena, row->stamp);
	if (row->stamp.size == 0)
		data->unstamped_user = arena_string(&counting->inventory->arena, row->job);
	data->is_optional &= row->job.size == 0;
}

/* Returns the directory of the repository, or an empty slice if restic reaches it over a network or its name is secret. */
static struct slice local_repository(const struct job_settings *settings)
{
	for (const struct process_variable *one = settings->env; one < settings->env + settings->env_count; one++) {
		size_t scheme = one->value.size > 6 && memcmp(one->value.data, "local:", 6) == 0 ? 6 : 0;
		if (slice_is(one->name, "RESTIC_REPOSITORY") && one->value.size > scheme &&
		    one->value.data[scheme] == '/')
			return (struct slice){one->value.data + scheme, one->value.size - scheme};
	}
	return SLICE("");
}

static void count_repository(const struct node *node, struct copy_inventory *inventory)
{
	const struct job *job = machine_jobs_named(node->machine);
	while (job != NULL && !slice_is(job->definition->name, BACKUP_JOB))
		job = job->by_name.next;
	/* The repository outlasts a stop of the backups. */
	const struct definition *definition = job != NULL ? job->definition
	                                                  : registry_find(machine_registry(node->machine),
	                                                                  SLICE(BACKUP_JOB), 0);
	if (definition == NULL || definition->kind != DEFINITION_JOB || definition->job == NULL)
		return;
	const struct job_settings *settings = definition->job;
	const struct slice path = local_repository(settings);
	for (uint32_t i = 0; i < settings->node_count && path.size != 0; i++) {
		long long id = 0;
		json_integer(settings->nodes[i], 1, GOSSIP_ID_MAX, &id);
		const struct member_facts *member = inventory_find_member(inventory, (uint64_t)id);
		inventory_add_path(inventory, DATA_REPOSITORY, path,
		                   member != NULL ? member->name : arena_string(&inventory->arena, settings->nodes[i]));
	}
}

int host_paths_add_to_inventory(struct node *node, struct copy_inventory *inventory)
{
	int code = catalog_host_paths_each(node->catalog, count_row, &(struct counting){node, inventory});
	count_repository(node, inventory);
	return code;
}

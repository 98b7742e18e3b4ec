/* Says what a node still holds, for every command and page that takes a node out of service. The leader answers from the
 * catalog, its dispatcher and gossip, so the node itself may be down. */
#include "node/api/handlers.h"

#include "base/json_writer.h"
#include "base/table.h"
#include "catalog/tables/jobs/job_volumes.h"
#include "coordinator/state/jobs/jobs.h"
#include "node/calls/calls.h"
#include "node/jobs/jobs.h"
#include "records/node_faults.h"

struct listing {
	const char *name;
	struct json_writer json;
	struct catalog *catalog;
};

static void write_volume(void *context, const struct catalog_volume *volume, const char *node,
                         const struct volume_stamp *stamp)
{
	struct listing *listing = context;
	(void)stamp;
	if (strcmp(node, listing->name) != 0)
		return;
	json_begin_object(&listing->json, NULL);
	catalog_volume_write(&listing->json, volume);
	json_end_object(&listing->json);
}

static void write_incoming(void *context, const struct catalog_volume *volume, const char *node,
                           const struct volume_stamp *stamp)
{
	struct listing *listing = context;
	struct catalog_volume_row row;
	(void)node;
	(void)stamp;
	if (catalog_volume_read(listing->catalog, volume, &row) != 0 || strcmp(row.moving_to, listing->name) != 0)
		return;
	json_begin_object(&listing->json, NULL);
	catalog_volume_write(&listing->json, volume);
	json_write_string(&listing->json, "state", "incoming");
	json_end_object(&listing->json);
}

/* If several nodes have the name, this returns the one that is alive. */
static const struct node_use *find_node(const struct node *node, const char *name_or_id)
{
	const struct node_use *found = NULL;
	long long id = 0;
	json_integer(slice_of(name_or_id), 1, GOSSIP_ID_MAX, &id);
	for (const struct node_use *use = machine_nodes(node->machine); use != NULL; use = use->hh.next) {
		if ((use->id == (uint64_t)id || strcmp(use->name, name_or_id) == 0) && (found == NULL || use->alive))
			found = use;
	}
	return found;
}

static bool gossips(const struct node *node, uint64_t id, const char *key)
{
	struct gossip_member member;
	struct slice value;
	return gossip_find(node->gossip, id, &member) && member.state != GOSSIP_LEFT &&
	       gossip_value(&member, key, &value);
}

/* A process with resources is named once, however many jobs it has. */
static void write_bound_jobs(const struct node *node, uint64_t member, struct json_writer *json)
{
	struct table named = {0};
	json_begin_array(json, "bound_jobs");
	for (const struct job *job = machine_jobs(node->machine); job != NULL; job = job->hh.next) {
		const struct definition *process = job->definition->job->step_of;
		if (drains_job_needs(node, job, member) &&
		    (process == NULL || table_add(&named, (uintptr_t)process, 1) == 1))
			json_write_slice(json, NULL, job->definition->name);
	}
	json_end_array(json);
	table_finish(&named);
}

void request_list_holdings(const struct request *request)
{
	const struct node *node = request->node;
	const struct node_use *use = find_node(node, request->message->list_holdings->member);
	const struct allocation *one;
	if (use == NULL)
		request_refuse(request, ERR_NOT_FOUND, "there is no member %.*s", GOSSIP_NAME_MAX,
		               request->message->list_holdings->member);
	if (use == NULL || !request_catalog_free(request))
		return;
	struct buffer text = BUFFER_EMPTY;
	struct listing listing = {use->name, {.out = &text}, node->catalog};
	struct json_writer *json = &listing.json;
	json_begin_object(json, NULL);
	json_write_string(json, "name", use->name);
	json_write_bool(json, "alive", use->alive);
	json_write_string(json, "drain", drain_state_names[use->drain]);
	json_write_bool(json, "vote", cluster_has_vote(node, use->id));
	json_write_bool(json, "stored_files", gossips(node, use->id, KEY_HAS_FILES));
	json_write_bool(json, "store", gossips(node, use->id, KEY_HAS_STORE));
	json_begin_array(json, "tasks");
	TAILQ_FOREACH (one, &use->allocations, of_node) {
		json_begin_object(json, NULL);
		json_write_slice(json, "job", one->definition->name);
		json_write_uint(json, "task", job_task_index(one->job, one->task));
		json_end_object(json);
	}
	json_end_array(json);
	sites_write_steps(node, use->id, json);
	write_bound_jobs(node, use->id, json);
	int code = host_paths_write_of_node(node, use, json);
	json_begin_array(json, "volumes");
	bool replaced = !use->alive && find_node(node, use->name)->alive; /* volumes go with the name */
	if (code == 0 && !replaced)
		code = catalog_volumes_each(node->catalog, write_volume, &listing);
	json_end_array(json);
	json_begin_array(json, "copies");
	if (code == 0 && !replaced)
		code = catalog_volumes_each(node->catalog, write_incoming, &listing);
	bool known = volume_stamps_write_copies(node, use, json);
	json_end_array(json);
	json_write_bool(json, "copies_known", known);
	json_end_object(json);
	if (code != 0)
		request_catalog_fails(request);
	else
		respond_text(request, buffer_slice(&text));
	buffer_finish(&text);
}

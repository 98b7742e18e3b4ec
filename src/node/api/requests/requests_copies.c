/* The requests about the copies of the cluster's data (coordinator/copies/inventory.h). The leader serves them. */
#include "node/api/forward.h"
#include "node/api/handlers.h"

#include "base/json_reader.h"
#include "catalog/tables/backups.h"
#include "catalog/tables/jobs/host_paths.h"
#include "node/cluster/cluster.h"
#include "node/jobs/jobs.h"
#include "node/replication/replication.h"

#include <limits.h>
#include <stdio.h>

static int add_secrets(struct node *node, struct copy_inventory *inventory)
{
	struct buffer ids = BUFFER_EMPTY;
	int code = catalog_backup_secrets(node->catalog, &ids);
	JSON_EACH (id, buffer_slice(&ids))
		inventory_add_secret(inventory, slice_of(json_keep(&inventory->arena, id)));
	buffer_finish(&ids);
	return code;
}

static int add_job_files(struct node *node, struct copy_inventory *inventory)
{
	struct buffer rows = BUFFER_EMPTY;
	int code = catalog_submitted_jobs(node->catalog, &rows);
	JSON_EACH (row, buffer_slice(&rows)) {
		const struct member_facts *member = inventory_find_member(inventory,
		                                                          (uint64_t)json_number(json_at(row, 0)));
		if (member != NULL && member->presence != MEMBER_GONE)
			inventory_add_path(inventory, DATA_JOB_FILES,
			                   slice_of(json_keep(&inventory->arena, json_at(row, 1))), member->name);
	}
	buffer_finish(&rows);
	return code;
}

int node_take_inventory(struct node *node, struct copy_inventory *inventory)
{
	copies_take_inventory(node, inventory);
	int code = volume_stamps_add_to_inventory(node, inventory);
	if (code == 0)
		code = host_paths_add_to_inventory(node, inventory);
	if (code == 0)
		code = declared_paths_add_to_inventory(node, inventory);
	if (code == 0)
		code = add_job_files(node, inventory);
	return code != 0 ? code : add_secrets(node, inventory);
}

/* The daemon asks the nodes. A host without disks, such as the simulator, leaves the response to the node. */
void request_list_copies(const struct request *request)
{
	struct copy_inventory inventory = {0};
	struct buffer text = BUFFER_EMPTY;
	if (request->node->host->clients.local[HOST_COPIES] != NULL) {
		request_local(request);
	} else if (node_take_inventory(request->node, &inventory) != 0) {
		request_catalog_fails(request);
	} else {
		inventory_print(&inventory, &text);
		respond_text(request, buffer_slice(&text));
	}
	buffer_finish(&text);
	inventory_finish(&inventory);
}

/* A name selects the former members that had it. A running replica is not forgotten, because it would be recorded again
 * at once, but its lost data can be. */
void request_forget_replica(const struct request *request)
{
	struct node *node = request->node;
	const char *who = request->message->forget_replica->member;
	struct copy_inventory inventory = {0};
	uint64_t before = raft_last_index(node->raft);
	long long id = 0;
	json_integer(slice_of(who), 1, GOSSIP_ID_MAX, &id);
	copies_take_inventory(node, &inventory);
	for (size_t i = 0; i < inventory.member_count && !node->failed; i++) {
		const struct member_facts *member = &inventory.members[i];
		bool runs = member->presence == MEMBER_LIVE && member->store >= REPLICA_DAMAGED &&
		            !replica_is_lost(&inventory, member);
		if (member->record != RECORD_NONE && !runs &&
		    (member->id == (uint64_t)id || strcmp(member->name, who) == 0))
			copies_propose_record(node, member, RECORD_NONE);
	}
	inventory_finish(&inventory);
	if (raft_last_index(node->raft) > before)
		request_wait(request, WAIT_CONFIGURATION, raft_last_index(node->raft), 0, 0);
	else
		request_refuse(request, ERR_NOT_FOUND, "the store has no absent replica %.*s; see `clusterctl copies`",
		               GOSSIP_NAME_MAX, who);
}

/* A path belongs to the namespace of the jobs that write to it, or to `default` if they are in several. */
struct path_owner {
	bool has_user;
	char name[NAMESPACE_MAX + 1];
};

static void add_user(void *context, const struct catalog_host_path *row)
{
	struct path_owner *owner = context;
	struct slice name = name_namespace(row->job);
	if (row->job.size == 0) /* This row says that the path has been forgotten. */
		return;
	if (name.size == 0 || (owner->has_user && !slice_is(name, owner->name)))
		name = SLICE(NAMESPACE_DEFAULT);
	snprintf(owner->name, sizeof owner->name, "%.*s", SLICE_ARGS(name));
	owner->has_user = true;
}

void request_change_host_path(const struct request *request)
{
	const Clusterd__Wire__ChangeHostPath *body = request->message->forget_host_path; /* The two share a union. */
	bool forgets = request->message->body_case == CLUSTERD__WIRE__REQUEST__BODY_FORGET_HOST_PATH;
	const char *chosen = request->message->namespace_name;
	struct path_owner owner = {.name = NAMESPACE_DEFAULT};
	if (body->path[0] != '/' || strlen(body->path) >= PATH_MAX || strlen(body->member) > GOSSIP_NAME_MAX)
		request_refuse(request, ERR_INVALID,
		               "name a node and an absolute path, as `clusterctl copies` shows them");
	else if (catalog_host_path_users(request->node->catalog, slice_of(body->member), slice_of(body->path), add_user,
	                                 &owner) != 0)
		request_catalog_fails(request);
	else if (chosen[0] != '\0' && strcmp(chosen, owner.name) != 0)
		request_refuse(request, ERR_CONFLICT,
		               "the path does not belong to the namespace %s; repeat it with `--namespace %s`", chosen,
		               owner.name);
	else if (forgets && host_paths_is_in_use(request->node, body->member, slice_of(body->path)))
		request_refuse(request, ERR_CONFLICT,
		               "a running task uses the path; stop its job or drain %s first, or give the path the "
		               "`backup` method `skip`",
		               body->member);
	else
		request_propose(request,
		                &ENTRY_JOB_CONTROL(.action = forgets ? JOB_ACTION_FORGET_PATH : JOB_ACTION_ADOPT_PATH,
		                                   .node_name = bytes_of(body->member),
		                                   .volume = bytes_of(body->path)));
}

/* An agent has no catalog, so it does not know the members that gossip has forgotten. */
bool request_secret_keys_forwarded(const struct request *request)
{
	if (!request->node->agent || node_leader(request->node) == 0)
		return false;
	forward_request(request);
	return true;
}

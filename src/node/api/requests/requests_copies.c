/* The requests about the copies of the cluster's data (coordinator/copies/inventory.h). The leader serves both. */
#include "node/api/handlers.h"

#include "base/json.h"
#include "node/cluster/cluster.h"
#include "node/jobs/jobs.h"
#include "node/replication/replication.h"

void request_list_copies(const struct request *request)
{
	struct copy_inventory inventory = {0};
	struct buffer text = BUFFER_EMPTY;
	copies_take_inventory(request->node, &inventory);
	if (volume_stamps_add_to_inventory(request->node, &inventory) != 0) {
		request_catalog_fails(request);
	} else {
		inventory_print(&inventory, &text);
		respond_text(request, buffer_slice(&text));
	}
	buffer_finish(&text);
	inventory_finish(&inventory);
}

/* A name selects the former members that had it. A running replica is not forgotten, because it would be recorded again
 * at once. */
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
		bool runs = member->presence == MEMBER_LIVE && member->store >= REPLICA_DAMAGED;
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

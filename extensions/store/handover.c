/* Before a node leaves the cluster, it stops serving writes and other replicas, and pushes its records to every replica that it can reach.
 * One replica is enough to keep them; the others keep a quorum of the smaller roster from missing them. */
#include "store.h"

#include <stdlib.h>

#define FROZEN_MS 60000 /* after a handover, unless the client says that the node stays */

struct handover {
	struct store *store;
	uint64_t call;
	struct bytes peers; /* node ids; the last is the current one */
	struct offer offer;
	size_t reached;
	struct clusterd_error failure;
};

bool store_is_frozen(const struct store *store)
{
	return store->handover != NULL || clusterd_extension_now_ms(store->extension) < store->frozen_until_ms;
}

static uint64_t current_peer(const struct handover *handover)
{
	const uint64_t *ids = (const void *)handover->peers.data;
	return ids[handover->peers.size / sizeof *ids - 1];
}

static void finish(struct handover *handover)
{
	struct store *store = handover->store;
	struct clusterd_error error;
	bool empty = store->stats.id != 0 && store->stats.keys + store->stats.tombstones == 0;
	if (handover->reached == 0 && !empty) {
		clusterd_error_set(&error, CLUSTERD_ERR_CONFLICT, "no other node took the store's records: %s",
		                   handover->failure.code != 0 ? handover->failure.text : "none is alive and runs it");
		clusterd_rpc_fail(store->extension, handover->call, error.code, error.text);
	} else if (clusterd_rpc_reply(store->extension, handover->call, NULL, 0) == 0) {
		store->frozen_until_ms = clusterd_extension_now_ms(store->extension) + FROZEN_MS;
	}
	store->handover = NULL;
	bytes_finish(&handover->peers);
	free(handover);
}

static int step(struct work *work)
{
	struct handover *handover = work->context;
	return offer_step(&handover->offer, work->store->replica, bytes_span(&work->input), &work->output,
	                  &work->error);
}

static void stepped(struct work *work);

static void start_peer(struct handover *handover)
{
	if (handover->peers.size == 0)
		finish(handover);
	else
		work_submit(work_create(handover->store, NULL, 0, handover), step, stepped);
}

static void end_peer(struct handover *handover, const struct clusterd_error *error)
{
	const struct member *member = roster_find(&handover->store->roster, current_peer(handover));
	handover->reached += error->code == 0;
	if (error->code != 0 && !means_no_store(error->code))
		clusterd_error_set(&handover->failure, error->code, "sending to %s: %s",
		                   member != NULL ? member->name : "a node", error->text);
	offer_finish(&handover->offer);
	handover->peers.size -= sizeof(uint64_t);
	start_peer(handover);
}

static void replied(void *context, const struct clusterd_rpc_message *reply, const struct clusterd_error *error)
{
	struct handover *handover = context;
	if (reply == NULL)
		end_peer(handover, error);
	else
		work_submit(work_create(handover->store, reply->data, reply->size, handover), step, stepped);
}

static void stepped(struct work *work)
{
	struct handover *handover = work->context;
	struct store *store = work->store;
	/* A peer that has answered the comparison is alive, so its pages get the time that a slow link needs. */
	int timeout_ms = handover->offer.phase == OFFER_PUSHING ? store_slow_timeout(store) : (int)store->timeout_ms;
	if (work->error.code != 0 || work->output.size == 0) {
		end_peer(handover, &work->error);
	} else if (clusterd_rpc_call(store->extension, current_peer(handover), REPLICA_SERVICE, REPLICA_METHOD,
	                             work->output.data, work->output.size, timeout_ms, replied, handover) == 0) {
		clusterd_error_set(&work->error, CLUSTERD_ERR_CLOSED, "the store is stopping");
		end_peer(handover, &work->error);
	}
	work_destroy(work);
}

static int open_replica(struct work *work)
{
	replica_begin(work->store->replica);
	return replica_end(work->store->replica, &work->error);
}

static void opened(struct work *work)
{
	struct handover *handover = work->context;
	handover->failure = work->error;
	work_destroy(work);
	start_peer(handover);
}

void store_handle_handover(struct store *store, const struct clusterd_rpc_message *message)
{
	if (store->handover != NULL) {
		clusterd_rpc_fail(store->extension, message->call, CLUSTERD_ERR_BUSY,
		                  "the store is still sending its records for an earlier request; try again later");
		return;
	}
	size_t count;
	struct handover *handover = allocate(sizeof *handover);
	*handover = (struct handover){.store = store, .call = message->call};
	roster_refresh(&store->roster);
	const struct member *members = roster_members(&store->roster, &count);
	for (size_t i = 0; i < count; i++)
		if (members[i].live && members[i].id != store->roster.self &&
		    roster_counts(&store->roster, &members[i]))
			bytes_append(&handover->peers, &members[i].id, sizeof members[i].id);
	store->handover = handover;
	/* The counts are current only after the writes that are queued. */
	work_submit(work_create(store, NULL, 0, handover), open_replica, opened);
}

void store_handle_resume(struct store *store, const struct clusterd_rpc_message *message)
{
	store->frozen_until_ms = 0;
	clusterd_rpc_reply(store->extension, message->call, NULL, 0);
}

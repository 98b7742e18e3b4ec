/* Pushes this replica's records to other replicas, because a write may be on this one alone. All peers are asked at once
 * whether they are filled, and those that respond get the records one after another. So a peer that is down delays nothing.
 *
 * Before its node leaves the cluster or stops, the replica also stops serving writes and other replicas. One replica is enough
 * to keep the records. After a leave, the others keep a quorum of the smaller roster from missing them. */
#include "store.h"

#include <stdlib.h>

#define FROZEN_MS 60000  /* after a handover, unless the client says that the node stays */
#define STOP_ASK_MS 2000 /* The peers of a stopping node have this long to respond. They may have stopped already. */

enum purpose {
	FOR_LEAVE, /* Every peer that responds gets the records. */
	FOR_STOP,  /* The same, but once a peer has them, no further response is awaited. */
	FOR_CHECK, /* One filled peer gets them. */
};

struct recipient {
	struct handover *handover;
	uint64_t node;
	uint64_t question; /* 0: it has been answered */
	bool is_due;
};

struct handover {
	struct store *store;
	enum purpose purpose;
	uint64_t call;
	size_t request_size;
	struct recipient *current; /* NULL between two offers */
	struct offer offer;
	size_t reached;
	bool was_refused; /* A peer that runs has failed to take the records. */
	struct clusterd_error failure;
	size_t count;
	struct recipient peers[];
};

bool store_is_frozen(const struct store *store)
{
	return store->handovers > 0 || clusterd_extension_now_ms(store->extension) < store->frozen_until_ms;
}

/* The reply to a stop is "1" if the records had to stay here, although the store has other replicas. */
static void finish(struct handover *handover)
{
	struct store *store = handover->store;
	struct clusterd_error error;
	bool is_empty = store->stats.id != 0 && store->stats.keys + store->stats.tombstones == 0;
	bool is_safe = handover->reached > 0 || is_empty;
	bool freezes = handover->purpose == FOR_STOP;
	for (size_t i = 0; i < handover->count; i++)
		clusterd_rpc_cancel(store->extension, handover->peers[i].question);
	if (!is_safe && (handover->purpose != FOR_STOP || handover->was_refused)) {
		clusterd_error_set(&error, CLUSTERD_ERR_CONFLICT, "no other node took the store's records: %s",
		                   handover->failure.code != 0 ? handover->failure.text : "none is alive and runs it");
		clusterd_rpc_fail(store->extension, handover->call, error.code, error.text);
	} else if (clusterd_rpc_reply(store->extension, handover->call, "1", !is_safe && handover->failure.code != 0) ==
	           0) {
		freezes = handover->purpose != FOR_CHECK;
	}
	if (freezes)
		store->frozen_until_ms = clusterd_extension_now_ms(store->extension) + FROZEN_MS;
	store->handovers -= handover->purpose != FOR_CHECK;
	store->requests--;
	store->request_bytes -= handover->request_size;
	free(handover);
}

static int step(struct work *work)
{
	struct handover *handover = work->context;
	return offer_step(&handover->offer, work->store->replica, bytes_span(&work->input), &work->output,
	                  &work->error);
}

static void stepped(struct work *work);

static void advance(struct handover *handover)
{
	bool is_asking = false;
	if (handover->current != NULL)
		return;
	for (struct recipient *peer = handover->peers; peer < handover->peers + handover->count; peer++) {
		is_asking |= peer->question != 0;
		if (peer->is_due && (handover->purpose != FOR_CHECK || handover->reached == 0)) {
			peer->is_due = false;
			handover->current = peer;
			work_submit(work_create(handover->store, NULL, 0, handover), step, stepped);
			return;
		}
	}
	if (!is_asking || (handover->purpose != FOR_LEAVE && handover->reached > 0))
		finish(handover);
}

static void note_failure(struct recipient *peer, const struct clusterd_error *error)
{
	const struct member *member = roster_find(&peer->handover->store->roster, peer->node);
	if (!means_no_store(error->code))
		clusterd_error_set(&peer->handover->failure, error->code, "sending to %s: %s",
		                   member != NULL ? member->name : "a node", error->text);
}

/* A peer that stops at the same time is frozen, or closes the connection. */
static void end_offer(struct handover *handover, const struct clusterd_error *error)
{
	handover->reached += error->code == 0;
	if (error->code != 0) {
		note_failure(handover->current, error);
		handover->was_refused |= error->code != CLUSTERD_ERR_BUSY && error->code != CLUSTERD_ERR_CLOSED &&
		                         !means_no_store(error->code);
	}
	offer_finish(&handover->offer);
	handover->current = NULL;
	advance(handover);
}

static void replied(void *context, const struct clusterd_rpc_message *reply, const struct clusterd_error *error)
{
	struct handover *handover = context;
	if (reply == NULL)
		end_offer(handover, error);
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
		end_offer(handover, &work->error);
	} else if (clusterd_rpc_call(store->extension, handover->current->node, REPLICA_SERVICE, REPLICA_METHOD,
	                             work->output.data, work->output.size, timeout_ms, replied, handover) == 0) {
		clusterd_error_set(&work->error, CLUSTERD_ERR_CLOSED, "the store is stopping");
		end_offer(handover, &work->error);
	}
	work_destroy(work);
}

/* A check skips a peer without its first copy, which is pulling the same records already. */
static void peer_answered(void *context, const struct clusterd_rpc_message *reply, const struct clusterd_error *error)
{
	struct recipient *peer = context;
	peer->question = 0;
	peer->is_due = reply != NULL && (peer->handover->purpose != FOR_CHECK || copy_state_is_yes(reply));
	if (reply == NULL)
		note_failure(peer, error);
	advance(peer->handover);
}

static int open_replica(struct work *work)
{
	return replica_keep_file(work->store->replica, &work->error);
}

static void opened(struct work *work)
{
	struct handover *handover = work->context;
	struct store *store = work->store;
	int timeout_ms = handover->purpose == FOR_STOP ? STOP_ASK_MS : (int)store->timeout_ms;
	handover->failure = work->error;
	work_destroy(work);
	for (struct recipient *peer = handover->peers; peer < handover->peers + handover->count; peer++) {
		/* The peer must know the other replicas before it stops counting this one. */
		if (handover->purpose == FOR_LEAVE)
			settling_ask(store, peer->node, NULL, NULL);
		peer->question = clusterd_rpc_call(store->extension, peer->node, REPLICA_SERVICE, FILLED_METHOD, "", 0,
		                                   timeout_ms, peer_answered, peer);
	}
	advance(handover);
}

static void begin(struct store *store, const struct clusterd_rpc_message *message, enum purpose purpose)
{
	size_t count;
	if (!store_admit(store, message))
		return;
	roster_refresh(&store->roster);
	const struct member *members = roster_members(&store->roster, &count);
	struct handover *handover = allocate(sizeof *handover + count * sizeof *handover->peers);
	*handover = (struct handover){store, purpose, message->call, .request_size = message->size};
	for (const struct member *member = members; member < members + count; member++) {
		if (member->live && member->id != store->roster.self && roster_counts(&store->roster, member))
			handover->peers[handover->count++] = (struct recipient){handover, .node = member->id};
	}
	store->handovers += purpose != FOR_CHECK;
	/* The counts are current only after the writes that are queued. */
	work_submit(work_create(store, NULL, 0, handover), open_replica, opened);
}

void store_handle_handover(struct store *store, const struct clusterd_rpc_message *message)
{
	if (store->handovers > 0)
		clusterd_rpc_fail(store->extension, message->call, CLUSTERD_ERR_BUSY,
		                  "the store is still sending its records for an earlier request; try again later");
	else
		begin(store, message, FOR_LEAVE);
}

/* `member leave` has asked before the daemon does, and nothing has been written since. */
void store_handle_stop(struct store *store, const struct clusterd_rpc_message *message)
{
	if (store->handovers == 0 && store_is_frozen(store)) {
		store->frozen_until_ms = clusterd_extension_now_ms(store->extension) + FROZEN_MS;
		clusterd_rpc_reply(store->extension, message->call, NULL, 0);
	} else {
		begin(store, message, FOR_STOP);
	}
}

void store_handle_share(struct store *store, const struct clusterd_rpc_message *message)
{
	begin(store, message, FOR_CHECK);
}

void store_handle_resume(struct store *store, const struct clusterd_rpc_message *message)
{
	store->frozen_until_ms = 0;
	clusterd_rpc_reply(store->extension, message->call, NULL, 0);
}

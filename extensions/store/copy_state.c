/* This file finds out how complete this replica is. The node reads that from the metrics `copy_state` and
 * `copy_missing`. The replica serves requests in every state.
 *
 * A write may be on any one replica, so this replica is whole only if it has pulled from every running peer since either of
 * them started or returned, or since a round between them broke off, and if its rounds keep up. Otherwise it is behind.
 *
 * A replica that begins empty has the file store.db.incomplete beside it until it is filled. It is filled when it has pulled from
 * every running peer, of which one was filled, or when the catalog says that it is the first replica of the cluster. */
#include "store.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define MARK_FILE "store.db.incomplete"
#define ASK_MIN_MS 50
#define ASK_MAX_MS 1000
#define ALL_MISSING 1000000
#define LAG_MS 10000 /* A replica is behind if its rounds are later than this. */
#define RECORD_QUERY                                                       \
	"SELECT e.value ->> 'state' FROM meta, json_each(meta.value) AS e" \
	" WHERE meta.key = 'store_replicas' AND e.value ->> 'id' = CAST(?1 AS INTEGER)"

/* The values of the metric copy_state. */
enum { STATE_WHOLE, STATE_COPYING, STATE_NEW, STATE_BEHIND, STATE_DAMAGED };

static int set_mark(struct work *work)
{
	return store_write_file(work, MARK_FILE);
}

static void mark_changed(struct work *work)
{
	store_warn(work->store, "noting whether the replica is filled", &work->error);
	work_destroy(work);
}

static size_t count_peers(const struct store *store, bool only_unpulled)
{
	size_t count;
	size_t peers = 0;
	const struct member *members = roster_members(&store->roster, &count);
	for (const struct member *member = members; member < members + count; member++)
		peers += roster_is_peer(&store->roster, member) && !(only_unpulled && member->pulled);
	return peers;
}

static size_t count_unpulled(const struct store *store)
{
	return count_peers(store, true);
}

/* After its start, a node knows no peers until gossip has found the cluster. */
static bool knows_members(const struct store *store)
{
	size_t count;
	const struct member *members = roster_members(&store->roster, &count);
	for (const struct member *member = members; member < members + count; member++) {
		if (member->live && member->id != store->roster.self)
			return true;
	}
	return clusterd_extension_is_leader(store->extension);
}

static int state_of(const struct store *store)
{
	const struct copy_state *copy = &store->copy;
	if (store->stats.unreadable)
		return STATE_DAMAGED;
	if (copy->fill != FILL_DONE)
		return copy->fill == FILL_UNDECIDED ? STATE_NEW : STATE_COPYING;
	int64_t age_ms = clusterd_extension_now_ms(store->extension) - copy->current_as_of_ms;
	bool lags = count_peers(store, false) > 0 && age_ms > store->sync_interval_ms + LAG_MS;
	return lags || count_unpulled(store) > 0 || !knows_members(store) ? STATE_BEHIND : STATE_WHOLE;
}

/* Estimates how much of the first copy is missing, in millionths. Each peer counts for an equal share. */
static int64_t millionths_missing(const struct store *store)
{
	const struct member *peer = roster_find(&store->roster, store->peer);
	int64_t left = (int64_t)count_unpulled(store) * BUCKETS;
	int64_t all = (int64_t)count_peers(store, false) * BUCKETS;
	if (left == 0 || all == 0)
		return store->copy.fill == FILL_DONE ? 0 : ALL_MISSING;
	if (peer != NULL && peer->pulling && !peer->pulled && roster_is_peer(&store->roster, peer))
		left -= BUCKETS - store->copy.buckets_left;
	return left * ALL_MISSING / all;
}

static void become_filled(struct store *store)
{
	store->copy.fill = FILL_DONE;
	store->copy.knows_replicas = true;
	clusterd_timer_set(store->copy.timer, -1);
	work_submit(work_create(store, NULL, 0, NULL), set_mark, mark_changed);
}

void copy_state_report(struct store *store)
{
	if (store->copy.fill != FILL_DONE && store->copy.has_source && count_unpulled(store) == 0)
		become_filled(store);
	settling_review(store);
	clusterd_extension_metric(store->extension, "copy_state", state_of(store));
	clusterd_extension_metric(store->extension, "copy_missing", millionths_missing(store));
}

/* ---- The catalog's record ---- */

/* The catalog's record of this replica can change later, when an operator forgets the last whole replica. */
static void record_read(void *context, struct clusterd_reply *reply, const struct clusterd_error *error)
{
	struct store *store = context;
	struct copy_state *copy = &store->copy;
	const char *rows = error == NULL ? clusterd_reply_value(reply, NULL) : "";
	copy->query = NULL;
	if (copy->fill == FILL_DONE)
		return;
	if (strstr(rows, "\"first\"") != NULL) {
		become_filled(store);
	} else {
		if (strstr(rows, "\"copying\"") != NULL || strstr(rows, "\"filled\"") != NULL)
			copy->fill = FILL_COPYING;
		copy->pause_ms = 2 * copy->pause_ms < ASK_MAX_MS ? 2 * copy->pause_ms : ASK_MAX_MS;
		clusterd_timer_set(copy->timer, copy->pause_ms);
	}
	copy_state_report(store);
}

static void read_record(void *context)
{
	struct store *store = context;
	struct clusterd_client *client = clusterd_extension_client(store->extension);
	char id[24];
	snprintf(id, sizeof id, "%" PRIu64, store->roster.self);
	if (client == NULL)
		clusterd_timer_set(store->copy.timer, ASK_MAX_MS);
	else if (store->copy.query == NULL)
		store->copy.query = clusterd_query_begin(client, RECORD_QUERY, (const char *[]){id}, 1,
		                                         (int)store->timeout_ms, record_read, store);
}

void copy_state_begin(struct store *store)
{
	size_t count;
	struct member *members = roster_members(&store->roster, &count);
	struct copy_state *copy = &store->copy;
	copy->fill = FILL_UNDECIDED;
	copy->has_source = false;
	copy->pause_ms = ASK_MIN_MS;
	for (size_t i = 0; i < count; i++)
		members[i].pulling = members[i].pulled = false;
	settling_reset(store);
	clusterd_timer_set(copy->timer, ASK_MIN_MS);
	work_submit(work_create(store, "\n", 1, NULL), set_mark, mark_changed);
}

void copy_state_start(struct store *store)
{
	char *mark = store_path(store, MARK_FILE);
	store->copy = (struct copy_state){.timer = clusterd_timer_create(store->extension, read_record, store),
	                                  .buckets_left = BUCKETS};
	if (access(store->path, F_OK) != 0 || access(mark, F_OK) == 0)
		copy_state_begin(store);
	store->copy.knows_replicas = store->copy.fill == FILL_DONE;
	copy_state_report(store);
	free(mark);
}

/* ---- Rounds ---- */

void copy_state_handle_question(struct store *store, const struct clusterd_rpc_message *message)
{
	clusterd_rpc_reply(store->extension, message->call, store->copy.fill == FILL_DONE ? "1" : "0", 1);
}

bool copy_state_is_yes(const struct clusterd_rpc_message *reply)
{
	return reply != NULL && reply->size == 1 && *(const char *)reply->data == '1';
}

static void greeter_answered(void *context, const struct clusterd_rpc_message *reply,
                             const struct clusterd_error *error)
{
	(void)error;
	((struct store *)context)->copy.knows_replicas |= copy_state_is_yes(reply);
}

void copy_state_greeted(struct store *store, uint64_t node)
{
	if (!store->copy.knows_replicas)
		clusterd_rpc_call(store->extension, node, REPLICA_SERVICE, FILLED_METHOD, "", 0, (int)store->timeout_ms,
		                  greeter_answered, store);
}

static void peer_answered(void *context, const struct clusterd_rpc_message *reply, const struct clusterd_error *error)
{
	struct copy_state *copy = &((struct store *)context)->copy;
	(void)error;
	copy->question = 0;
	copy->peer_is_filled = copy_state_is_yes(reply);
}

/* The peer is asked whether it is filled before the round's first request, so a yes holds for the whole round. */
void copy_state_round_begins(struct store *store)
{
	roster_find(&store->roster, store->peer)->pulling = true;
	store->copy.round_began_ms = clusterd_extension_now_ms(store->extension);
	if (store->copy.fill != FILL_DONE)
		store->copy.question = clusterd_rpc_call(store->extension, store->peer, REPLICA_SERVICE, FILLED_METHOD,
		                                         "", 0, (int)store->timeout_ms, peer_answered, store);
}

/* A round takes the buckets in order, and the hash spreads the records evenly over them. */
void copy_state_round_advances(struct store *store)
{
	struct reader wanted = {.rest = bytes_span(&store->round.wanted)};
	struct span next = reader_has_more(&wanted) ? read_string(&wanted) : bytes_span(&store->round.cursor);
	if (next.size != 0)
		store->copy.buckets_left = BUCKETS - bucket_of(next);
	copy_state_report(store);
}

void copy_state_round_ends(struct store *store, bool complete, const struct clusterd_error *error)
{
	struct copy_state *copy = &store->copy;
	struct member *peer = roster_find(&store->roster, store->peer);
	if (complete && peer != NULL) {
		peer->pulled = peer->pulling;
		copy->has_source |= copy->peer_is_filled;
		copy->current_as_of_ms = copy->round_began_ms;
	} else if (peer != NULL && (error->code == CLUSTERD_ERR_TIMEOUT || store->round.phase > ROUND_COMPARING)) {
		/* Rounds with the other peers may succeed, although none of them has this peer's writes. */
		peer->pulled = false;
	}
	clusterd_rpc_cancel(store->extension, copy->question);
	copy->question = 0;
	copy->peer_is_filled = false;
	copy->buckets_left = BUCKETS;
	copy_state_report(store);
}

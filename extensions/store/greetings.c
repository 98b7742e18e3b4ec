/* Replicas greet each new member once, and a random member every second. A greeting and its reply carry the sender's
 * wall clock, the id of its replica and its roster. This file also saves the roster, and starts the repairs that
 * greetings show to be necessary. A node that does not know greetings refuses them, which shows that it is a replica. */
#include "store.h"

#include <stdlib.h>

#define TICK_MS 1000
#define ROSTER_FILE "replicas"
#define PLAUSIBLE_TIME_MS INT64_C(1735689600000) /* 2025; a clock before this was never set */

struct greeting {
	struct store *store;
	uint64_t node;
};

/* The roster's file */

static int write_file(struct work *work)
{
	store_write_file(work, ROSTER_FILE);
	work->store->roster_failure = work->error;
	return work->error.code;
}

int store_confirm_roster(struct work *work)
{
	work->error = work->store->roster_failure;
	return work->error.code;
}

static void file_written(struct work *work)
{
	if (work->error.code != 0) {
		work->store->roster.unsaved = true;
		store_warn(work->store, "saving the list of replicas", &work->error);
	}
	work_destroy(work);
}

void store_save_roster(struct store *store)
{
	if (!store->roster.unsaved || store->roster.damaged)
		return;
	struct work *work = work_create(store, NULL, 0, NULL);
	roster_write(&store->roster, &work->input);
	store->roster.unsaved = false;
	work_submit(work, write_file, file_written);
}

static void load_roster(struct store *store)
{
	struct bytes contents = {0};
	store->roster.damaged = store_read_file(store, ROSTER_FILE, &contents) &&
	                        !roster_merge(&store->roster, bytes_span(&contents));
	if (store->roster.damaged)
		clusterd_extension_log(store->extension, CLUSTERD_LOG_WARNING,
		                       "%s/" ROSTER_FILE " is damaged; it will be copied from another replica",
		                       store->directory);
	bytes_finish(&contents);
}

/* Repairs */

static int rewind_replica(struct work *work)
{
	replica_begin(work->store->replica);
	int64_t count = replica_rewind(work->store->replica);
	if (replica_end(work->store->replica, &work->error) == 0 && count >= 0)
		clusterd_extension_log(work->store->extension, CLUSTERD_LOG_WARNING,
		                       "a clock was ahead; gave new timestamps to %lld records from the future",
		                       (long long)count);
	return work->error.code;
}

static int renew_id(struct work *work)
{
	replica_begin(work->store->replica);
	replica_renew_id(work->store->replica);
	return replica_end(work->store->replica, &work->error);
}

static void repaired(struct work *work)
{
	work->store->repairing = false;
	store_warn(work->store, "repairing the replica", &work->error);
	work_destroy(work);
}

static void repair(struct store *store, int (*run)(struct work *work))
{
	if (store->repairing)
		return;
	store->repairing = true;
	work_submit(work_create(store, NULL, 0, NULL), run, repaired);
}

static bool is_ahead(const struct store *store)
{
	return (int64_t)(store->stats.highest >> 16) > wall_clock_ms() + CLUSTERD_CLOCK_DRIFT_MS;
}

/* Timestamps also look like the future to a clock that is behind, so the other replicas must confirm the time. */
void store_check_clock(struct store *store)
{
	if (is_ahead(store) && wall_clock_ms() > PLAUSIBLE_TIME_MS && roster_confirms_clock(&store->roster))
		repair(store, rewind_replica);
}

/* Greetings */

void store_write_greeting(const struct store *store, struct bytes *out)
{
	write_number(out, (uint64_t)wall_clock_ms());
	write_number(out, store->stats.id);
	roster_write(&store->roster, out);
}

bool store_take_greeting(struct store *store, uint64_t node, struct span greeting)
{
	struct reader reader = {.rest = greeting};
	int64_t wall_ms = (int64_t)(read_number(&reader) & (UINT64_MAX >> 16));
	uint64_t replica = read_number(&reader);
	if (reader.bad || node == store->roster.self || !roster_merge(&store->roster, reader.rest))
		return false;
	store->roster.informed = true;
	store->roster.damaged = false;
	roster_heard(&store->roster, node, true);
	roster_note_clock(&store->roster, node, wall_ms);
	copy_state_greeted(store, node);
	struct member *member = roster_find(&store->roster, node);
	if (member != NULL)
		member->tells_clock = member->greeted = true;
	/* One of the two files is a copy of the other, made before it recorded its owner. */
	if (replica != 0 && replica == store->stats.id && node < store->roster.self)
		repair(store, renew_id);
	store_check_clock(store);
	store_save_roster(store);
	return true;
}

void store_handle_greeting(struct store *store, const struct clusterd_rpc_message *message)
{
	if (!store_take_greeting(store, message->node, (struct span){message->data, message->size})) {
		clusterd_rpc_fail(store->extension, message->call, CLUSTERD_ERR_INVALID, MALFORMED_TEXT);
		return;
	}
	struct bytes reply = {0};
	copy_state_report(store);
	store_write_greeting(store, &reply);
	clusterd_rpc_reply(store->extension, message->call, reply.data, reply.size);
	bytes_finish(&reply);
}

static void greeted(void *context, const struct clusterd_rpc_message *reply, const struct clusterd_error *error)
{
	struct greeting *greeting = context;
	struct store *store = greeting->store;
	bool answered = reply != NULL || error->code == CLUSTERD_ERR_VERSION || means_no_store(error->code);
	if (reply != NULL)
		store_take_greeting(store, greeting->node, (struct span){reply->data, reply->size});
	else if (answered)
		roster_heard(&store->roster, greeting->node, error->code == CLUSTERD_ERR_VERSION);
	struct member *member = roster_find(&store->roster, greeting->node);
	if (member != NULL) {
		member->greeting = false;
		member->greeted |= answered;
	}
	if (answered)
		store_save_roster(store);
	copy_state_report(store);
	free(greeting);
}

static void greet(struct store *store, struct member *member, const struct bytes *message)
{
	struct greeting *greeting = allocate(sizeof *greeting);
	*greeting = (struct greeting){store, member->id};
	member->greeting = clusterd_rpc_call(store->extension, member->id, REPLICA_SERVICE, GREETING_METHOD,
	                                     message->data, message->size, (int)store->timeout_ms, greeted,
	                                     greeting) != 0;
	if (!member->greeting)
		free(greeting);
}

void store_greet(struct store *store, bool all_replicas)
{
	size_t count;
	struct bytes message = {0};
	roster_refresh(&store->roster);
	store_write_greeting(store, &message);
	struct member *members = roster_members(&store->roster, &count);
	size_t chosen = count != 0 ? store_random(store) % count : 0;
	for (size_t i = 0; i < count; i++) {
		struct member *member = &members[i];
		if (member->live && !member->greeting && member->id != store->roster.self &&
		    (!member->greeted || i == chosen || (all_replicas && member_is_replica(member))))
			greet(store, member, &message);
	}
	bytes_finish(&message);
	store_save_roster(store);
}

static void tick(void *context)
{
	struct store *store = context;
	clusterd_timer_set(store->greeting_timer, TICK_MS);
	store_greet(store, is_ahead(store));
	store_check_clock(store);
	copy_state_report(store);
}

static void member_changed(void *context, const struct clusterd_member *member, const struct clusterd_error *error)
{
	struct store *store = context;
	roster_member_changed(&store->roster, member, error);
	roster_refresh(&store->roster);
	copy_state_report(store);
}

void store_start_greetings(struct store *store)
{
	struct clusterd_client *client = clusterd_extension_client(store->extension);
	load_roster(store);
	if (client != NULL)
		store->member_watch = clusterd_member_watch_create(client, member_changed, store);
	store->greeting_timer = clusterd_timer_create(store->extension, tick, store);
	clusterd_timer_set(store->greeting_timer, 0);
}

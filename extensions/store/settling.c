/* This file keeps track of the roster that the replica is settled for, and tells other replicas. levels.h has the rules.
 * The file store.db.settled has that roster's epochs and their hash. A restore removes it together with store.db.
 *
 * The question about it is a greeting. The answer is a netstring with those epochs, followed by a greeting. */
#include "store.h"

#include <stdlib.h>

#define SETTLED_FILE "store.db.settled"

static int write_file(struct work *work)
{
	return work->input.size != 0 && store_confirm_roster(work) != 0 ? work->error.code
	                                                                : store_write_file(work, SETTLED_FILE);
}

static void file_written(struct work *work)
{
	store_warn(work->store, "noting whether the replica counts for a quorum", &work->error);
	work_destroy(work);
}

static void save(struct store *store)
{
	struct span epochs = bytes_span(&store->settling.settled_for);
	struct work *work = work_create(store, NULL, 0, NULL);
	if (epochs.size != 0) {
		write_string(&work->input, epochs);
		write_number(&work->input, span_hash(epochs));
	}
	work_submit(work, write_file, file_written);
}

void settling_start(struct store *store)
{
	struct bytes contents = {0};
	store_read_file(store, SETTLED_FILE, &contents);
	struct reader reader = {.rest = bytes_span(&contents)};
	struct span epochs = read_string(&reader);
	if (read_number(&reader) == span_hash(epochs) && !reader.bad)
		bytes_assign(&store->settling.settled_for, epochs);
	store->settling.sources.kind = LEVEL_QUORUM;
	bytes_finish(&contents);
}

/* Requests in progress have counted this replica, and must begin again. */
void settling_reset(struct store *store)
{
	store->settling.settled_for.size = 0;
	store->roster.changes++;
	save(store);
}

void settling_finish(struct settling *settling)
{
	level_finish(&settling->sources);
	bytes_finish(&settling->settled_for);
	bytes_finish(&settling->answer);
}

static bool is_settled(const struct store *store)
{
	struct bytes epochs = {0};
	roster_epochs(&store->roster, &epochs);
	bool is_equal = span_compare(bytes_span(&epochs), bytes_span(&store->settling.settled_for)) == 0;
	bytes_finish(&epochs);
	return is_equal && store->settling.settled_for.size != 0;
}

/* Members that were not yet known to be without the store are candidates, and others may have appeared since. */
static void update_sources(struct store *store)
{
	struct level *sources = &store->settling.sources;
	struct level fresh = {.kind = LEVEL_QUORUM};
	level_begin(&fresh, &store->roster, bytes_span(&store->settling.settled_for), 0);
	if (level_is_outdated(sources, &store->roster)) {
		clusterd_rpc_cancel(store->extension, store->settling.question);
		store->settling.question = 0;
		store->settling.has_answer = false;
	} else {
		level_take_answers(&fresh, sources);
	}
	level_finish(sources);
	*sources = fresh;
}

void settling_review(struct store *store)
{
	/* The roster has this node once it has been loaded and refreshed. */
	if (roster_find(&store->roster, store->roster.self) != NULL && !is_settled(store)) {
		update_sources(store);
		if (store->copy.fill == FILL_DONE && level_may_settle(&store->settling.sources, &store->roster)) {
			roster_epochs(&store->roster, &store->settling.settled_for);
			store_save_roster(store);
			save(store);
		}
	}
	clusterd_extension_metric(store->extension, "settled", is_settled(store));
}

bool settling_wants(const struct store *store, const struct member *member)
{
	const struct candidate *source = level_find(&store->settling.sources, member->id);
	return source != NULL && source->state == CANDIDATE_IDLE && !is_settled(store);
}

/* ---- The question ---- */

uint64_t settling_ask(struct store *store, uint64_t node, clusterd_rpc_done *callback, void *context)
{
	struct bytes greeting = {0};
	store_write_greeting(store, &greeting);
	uint64_t call = clusterd_rpc_call(store->extension, node, REPLICA_SERVICE, FILLED_METHOD, greeting.data,
	                                  greeting.size, (int)store->timeout_ms, callback, context);
	bytes_finish(&greeting);
	return call;
}

static void answer(struct work *work)
{
	uint64_t *call = work->context;
	store_write_greeting(work->store, &work->output);
	if (work->error.code != 0)
		clusterd_rpc_fail(work->store->extension, *call, work->error.code, work->error.text);
	else
		clusterd_rpc_reply(work->store->extension, *call, work->output.data, work->output.size);
	free(call);
	work_destroy(work);
}

void settling_handle_question(struct store *store, const struct clusterd_rpc_message *message)
{
	if (!store_take_greeting(store, message->node, (struct span){message->data, message->size})) {
		clusterd_rpc_fail(store->extension, message->call, CLUSTERD_ERR_INVALID, MALFORMED_TEXT);
	} else {
		uint64_t *call = allocate(sizeof *call);
		struct work *work = work_create(store, NULL, 0, call);
		*call = message->call;
		write_string(&work->output, bytes_span(&store->settling.settled_for));
		work_submit(work, store_confirm_roster, answer);
	}
}

bool settling_take_answer(struct store *store, uint64_t node, const struct clusterd_rpc_message *reply,
                          struct bytes *ret_settled_for)
{
	struct reader reader = {.rest = {reply->data, reply->size}};
	bytes_assign(ret_settled_for, read_string(&reader));
	return !reader.bad && store_take_greeting(store, node, reader.rest);
}

/* ---- Rounds ---- */

static void peer_answered(void *context, const struct clusterd_rpc_message *reply, const struct clusterd_error *error)
{
	struct store *store = context;
	store->settling.question = 0;
	store->settling.was_refused = error != NULL;
	store->settling.has_answer = reply != NULL &&
	                             settling_take_answer(store, store->peer, reply, &store->settling.answer);
}

/* The peer is asked before the round's first request, so its answer holds for the whole round. */
void settling_round_begins(struct store *store)
{
	if (!is_settled(store))
		store->settling.question = settling_ask(store, store->peer, peer_answered, store);
}

bool settling_round_ends(struct store *store, bool complete)
{
	struct settling *settling = &store->settling;
	struct candidate *source = level_find(&settling->sources, store->peer);
	if (complete && settling->has_answer && source != NULL) {
		source->state = CANDIDATE_DONE;
		bytes_assign(&source->settled_for, bytes_span(&settling->answer));
	}
	clusterd_rpc_cancel(store->extension, settling->question);
	settling->question = 0;
	bool was_refused = settling->was_refused;
	settling->has_answer = settling->was_refused = false;
	return !was_refused;
}

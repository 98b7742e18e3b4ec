/* Serves put, get, list and delete. A request is a series of netstrings: the level, the keyspace, and then keys, each followed
 * by its value in a put. The reply to a get has the key and the value of each key that exists.
 * A list has a prefix, the key to follow and a limit instead of keys. Unless its reply is the last page, that ends with
 * the key to follow next. A page stops where the shortest answer of a replica stops, so each key is read at the level.
 *
 * A write is stored locally and then pushed to the nodes of its level. A read merges the records of those nodes into
 * the local replica and then reads that. If a node fails or is slow, others are asked.
 *
 * A node whose clock is ahead may hold an earlier write with a higher timestamp. It says so in its reply, and the write
 * is then made once more, above that timestamp. Whatever still supersedes it after that was concurrent with it. */
#include "store.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>

#define REQUEST_MAX (768u << 10) /* leaves room for the keyspace and version of each record in a push */
#define ATTEMPTS_MAX 16          /* A request is repeated at most this often because the roster has changed. */
#define LOOK_AGAIN_MS 20
#define PATIENCE_DIVISOR 5 /* after this part of the timeout, all remaining nodes are asked */

enum method { METHOD_PUT, METHOD_GET, METHOD_DELETE, METHOD_LIST, METHOD_COUNT };

static const char *const method_names[METHOD_COUNT] = {"put", "get", "delete", "list"};

struct request {
	struct work *work; /* its input is the request */
	uint64_t call;
	enum method method;
	char level_name[32];
	struct span keyspace;
	struct reader items;
	struct range range; /* A list reads this range, whose names are in the next two members. */
	struct bytes from;
	struct bytes last;

	struct level level;
	struct bytes message; /* for the other nodes */
	struct bytes replies; /* This has a netstring for each reply to a read at a quorum. */
	struct clusterd_timer *timer;
	struct clusterd_timer *wait;
	bool eager;
	size_t merging;                /* replies on the worker thread */
	struct clusterd_error failure; /* the first of another node */
	uint64_t superseded_at;        /* the highest timestamp that beat the write */
	bool repeated;
	int64_t waits_until_ms; /* for the list of replicas */
	unsigned attempts;
};

static bool is_read(const struct request *request)
{
	return request->method == METHOD_GET || request->method == METHOD_LIST;
}

static int check_name(struct span name, const char *what, size_t limit, struct clusterd_error *error)
{
	if (name.size > limit)
		return clusterd_error_set(error, CLUSTERD_ERR_LIMIT, "the %s has %zu bytes; the limit is %zu", what,
		                          name.size, limit);
	if (name.size == 0 || memchr(name.data, '\0', name.size) != NULL)
		return clusterd_error_set(error, CLUSTERD_ERR_INVALID, "the %s is empty or contains a NUL byte", what);
	return 0;
}

static void append_name(struct bytes *name, struct span keyspace, struct span key)
{
	bytes_append(name, keyspace.data, keyspace.size);
	bytes_append(name, "", 1);
	bytes_append(name, key.data, key.size);
}

static int parse_range(struct request *request, struct reader *reader, struct clusterd_error *error)
{
	struct span prefix = read_string(reader);
	struct span after = read_string(reader);
	struct span digits = read_string(reader);
	uint64_t limit = 0;
	for (size_t i = 0; i < digits.size; i++) {
		reader->bad |= !isdigit((unsigned char)digits.data[i]);
		limit = limit > BATCH_MAX ? limit : limit * 10 + (uint64_t)(digits.data[i] - '0');
	}
	if (reader->bad || reader->rest.size != 0)
		return clusterd_error_set(
			error, CLUSTERD_ERR_INVALID,
			"malformed request: expected netstrings for the level, the keyspace, the prefix, "
			"the key to follow, and the limit");
	if ((prefix.size != 0 && check_name(prefix, "prefix", KEY_MAX, error) != 0) ||
	    (after.size != 0 && check_name(after, "key", KEY_MAX, error) != 0))
		return error->code;
	/* One buffer has the prefix and then the first possible name. The successor of a key is that key with a NUL byte. */
	struct bytes *names = &request->from;
	bool follows = after.size != 0 && span_compare(after, prefix) >= 0;
	append_name(names, request->keyspace, prefix);
	size_t size = names->size;
	append_name(names, request->keyspace, follows ? after : prefix);
	bytes_append(names, "", follows);
	request->range = (struct range){.prefix = {names->data, size},
	                                .from = {names->data + size, names->size - size},
	                                .limit = limit != 0 && limit < BATCH_MAX ? limit : BATCH_MAX};
	return 0;
}

static int parse(struct request *request, struct clusterd_error *error)
{
	struct reader reader = {.rest = bytes_span(&request->work->input)};
	struct span level = read_string(&reader);
	for (size_t i = 0; i < level.size && i < sizeof request->level_name - 1; i++)
		request->level_name[i] = (char)(isalnum((unsigned char)level.data[i]) ? tolower(level.data[i]) : '_');
	request->keyspace = read_string(&reader);
	request->items = reader;
	int code = check_name(request->keyspace, "keyspace", KEYSPACE_MAX, error);
	if (code == 0 && request->method == METHOD_LIST)
		return parse_range(request, &reader, error);
	for (size_t count = 1; code == 0 && (count == 1 || reader_has_more(&reader)); count++) {
		code = check_name(read_string(&reader), "key", KEY_MAX, error);
		size_t value_size = request->method == METHOD_PUT ? read_string(&reader).size : 0;
		if (value_size > VALUE_MAX)
			code = clusterd_error_set(error, CLUSTERD_ERR_LIMIT, "the value has %zu bytes; the limit is %u",
			                          value_size, VALUE_MAX);
		if (count > BATCH_MAX)
			code = clusterd_error_set(error, CLUSTERD_ERR_LIMIT, "a request may have at most %d keys",
			                          BATCH_MAX);
	}
	if (reader.bad)
		return clusterd_error_set(error, CLUSTERD_ERR_INVALID,
		                          "malformed request: expected netstrings for the level, the keyspace, and %s",
		                          request->method == METHOD_PUT ? "at least one key and its value"
		                                                        : "at least one key");
	if (code == 0 && request->work->input.size > REQUEST_MAX)
		code = clusterd_error_set(error, CLUSTERD_ERR_LIMIT, "the request has %zu bytes; the limit is %u",
		                          request->work->input.size, REQUEST_MAX);
	return code;
}

/* Reads the next key, and sets `name` to the name of its record. */
static struct span read_key(const struct request *request, struct reader *items, struct bytes *name)
{
	struct span key = read_string(items);
	name->size = 0;
	append_name(name, request->keyspace, key);
	return key;
}

/* The output is the push for the targets. */
static int write_locally(struct work *work)
{
	const struct request *request = work->context;
	struct replica *replica = work->store->replica;
	struct bytes name = {0};
	replica_begin(replica);
	replica_pass(replica, request->superseded_at);
	for (struct reader items = request->items; reader_has_more(&items);) {
		read_key(request, &items, &name);
		struct record record = {.name = bytes_span(&name), .deleted = request->method == METHOD_DELETE};
		if (!record.deleted)
			record.value = read_string(&items);
		replica_write(replica, &record);
		sync_add_push(&work->output, &record);
	}
	bytes_finish(&name);
	return replica_end(replica, &work->error);
}

/* A restored replica can have a value whose deletion the others have purged, so their replies do not override it. */
static void check_not_deleted(const struct request *request, struct replica *replica, const struct record *record)
{
	for (struct reader replies = {.rest = bytes_span(&request->replies)}; reader_has_more(&replies);) {
		if (sync_may_be_deleted(replica, read_string(&replies), record)) {
			replica_fail(
				replica, CLUSTERD_ERR_BUSY,
				"this replica has a value that the others may have deleted long ago; try again when "
				"it has synchronized, or use another node");
			return;
		}
	}
}

static int read_locally(struct work *work)
{
	const struct request *request = work->context;
	struct replica *replica = work->store->replica;
	struct bytes name = {0};
	replica_begin(replica);
	for (struct reader items = request->items; reader_has_more(&items);) {
		struct span key = read_key(request, &items, &name);
		struct record record;
		if (replica_find(replica, bytes_span(&name), true, &record) && !record.deleted) {
			write_string(&work->output, key);
			write_string(&work->output, record.value);
			check_not_deleted(request, replica, &record);
		}
		if (work->output.size > CLUSTERD_RPC_MESSAGE_MAX)
			replica_fail(replica, CLUSTERD_ERR_LIMIT,
			             "the values do not fit into one reply; request fewer keys");
	}
	bytes_finish(&name);
	return replica_end(replica, &work->error);
}

static struct span key_of(const struct request *request, struct span name)
{
	return (struct span){name.data + request->keyspace.size + 1, name.size - request->keyspace.size - 1};
}

struct page {
	struct request *request;
	struct bytes last;
};

static bool add_to_page(void *context, const struct record *record)
{
	struct page *page = context;
	struct work *work = page->request->work;
	bytes_assign(&page->last, record->name);
	if (!record->deleted) {
		write_string(&work->output, key_of(page->request, record->name));
		write_string(&work->output, record->value);
		check_not_deleted(page->request, work->store->replica, record);
	}
	return true;
}

static int list_locally(struct work *work)
{
	struct request *request = work->context;
	struct page page = {.request = request};
	request->range.last = bytes_span(&request->last);
	replica_begin(work->store->replica);
	bool has_more = sync_read_range(work->store->replica, &request->range, add_to_page, &page);
	/* This replica may have purged all the tombstones that another one has sent. */
	struct span next = has_more && page.last.size != 0 ? bytes_span(&page.last) : request->range.last;
	if (next.size > request->keyspace.size)
		write_string(&work->output, key_of(request, next));
	bytes_finish(&page.last);
	return replica_end(work->store->replica, &work->error);
}

static void respond(struct work *work)
{
	struct request *request = work->context;
	store_respond(work, request->call, work->input.size);
	level_finish(&request->level);
	bytes_finish(&request->message);
	bytes_finish(&request->replies);
	bytes_finish(&request->from);
	bytes_finish(&request->last);
	clusterd_timer_destroy(request->timer);
	clusterd_timer_destroy(request->wait);
	free(request);
	work_destroy(work);
}

static void ask_others(struct work *work);

static bool needs_quorum(const struct request *request)
{
	return request->level.kind >= LEVEL_QUORUM;
}

static void cancel_calls(struct request *request)
{
	for (size_t i = 0; i < request->level.count; i++) {
		clusterd_rpc_cancel(request->work->store->extension, request->level.candidates[i].call);
		clusterd_rpc_cancel(request->work->store->extension, request->level.candidates[i].question);
	}
}

static void conclude(struct request *request, const struct clusterd_error *missed)
{
	struct work *work = request->work;
	bool reading = is_read(request);
	cancel_calls(request);
	if (request->timer != NULL)
		clusterd_timer_set(request->timer, -1);
	if (missed != NULL) {
		clusterd_error_set(&work->error, missed->code, "%s%s", missed->text,
		                   reading ? "" : "; the write is stored on this node and will still be replicated");
		respond(work);
	} else if (reading) {
		work_submit(work, request->method == METHOD_LIST ? list_locally : read_locally, respond);
	} else if (request->superseded_at == 0 || request->repeated) {
		/* This replica is part of the quorum, so it must remember the roster as the others do. */
		if (needs_quorum(request))
			work_submit(work, store_confirm_roster, respond);
		else
			respond(work);
	} else if (store_is_frozen(work->store)) {
		clusterd_error_set(&work->error, CLUSTERD_ERR_BUSY, FROZEN_TEXT);
		respond(work);
	} else {
		request->repeated = true;
		work_submit(work, write_locally, ask_others);
	}
}

static void node_replied(void *context, const struct clusterd_rpc_message *reply, const struct clusterd_error *error);

static void node_told_roster(void *context, const struct clusterd_rpc_message *reply,
                             const struct clusterd_error *error);

/* What a replica is settled for must hold before it is read. Its roster must be as new as the write that it has stored,
 * because another replica that settles by pulling from it gets either the write or a place in that roster. */
static void ask(struct request *request, struct candidate *candidate)
{
	struct store *store = request->work->store;
	bool reading = is_read(request);
	candidate->context = request;
	if (needs_quorum(request) && reading)
		candidate->question = settling_ask(store, candidate->id, node_told_roster, candidate);
	candidate->call = clusterd_rpc_call(store->extension, candidate->id, REPLICA_SERVICE, REPLICA_METHOD,
	                                    request->message.data, request->message.size, (int)store->timeout_ms,
	                                    node_replied, candidate);
	if (needs_quorum(request) && !reading)
		candidate->question = settling_ask(store, candidate->id, node_told_roster, candidate);
	candidate->pending = 1 + needs_quorum(request);
	candidate->state = candidate->call != 0 ? CANDIDATE_ASKED : CANDIDATE_FAILED;
	if (candidate->call == 0)
		clusterd_error_set(&request->failure, CLUSTERD_ERR_CLOSED, "the store is stopping");
}

static void list_candidates(struct request *request)
{
	struct store *store = request->work->store;
	cancel_calls(request);
	roster_refresh(&store->roster);
	store_save_roster(store);
	level_begin(&request->level, &store->roster, bytes_span(&store->settling.settled_for), store_random(store));
	request->failure.code = 0;
}

/* Asks the nodes that the level still needs, or ends this part of the request. */
static void advance(struct request *request)
{
	struct store *store = request->work->store;
	struct clusterd_error missed;
	bool waiting = false;
	if (needs_quorum(request) && level_is_outdated(&request->level, &store->roster)) {
		if (request->merging != 0)
			return;
		if (request->attempts++ < ATTEMPTS_MAX)
			list_candidates(request);
	}
	level_choose(&request->level, request->eager);
	for (size_t i = 0; i < request->level.count; i++) {
		if (request->level.candidates[i].state == CANDIDATE_CHOSEN)
			ask(request, &request->level.candidates[i]);
		waiting |= request->level.candidates[i].state == CANDIDATE_ASKED;
	}
	if (request->merging != 0)
		return;
	if (level_check(&request->level, &store->roster, &missed) == 0)
		conclude(request, NULL);
	else if (!waiting)
		conclude(request, request->failure.code != 0 && level_lacks_answers(&request->level) ? &request->failure
		                                                                                     : &missed);
}

static void node_failed(struct candidate *candidate, const struct clusterd_error *error)
{
	struct request *request = candidate->context;
	const struct roster *roster = &request->work->store->roster;
	const struct member *member = roster_find(roster, candidate->id);
	candidate->state = CANDIDATE_FAILED;
	if (member != NULL && !roster_counts(roster, member) && member->without_store) {
		candidate->state = CANDIDATE_EXCLUDED;
	} else if (request->failure.code == 0) {
		/* To the client, these two would mean that the store or the node that it called is missing. */
		bool absent = error->code == CLUSTERD_ERR_NOT_FOUND || error->code == CLUSTERD_ERR_CLOSED;
		clusterd_error_set(&request->failure, absent ? CLUSTERD_ERR_BUSY : error->code,
		                   "level %s was not reached: node %s: %s", request->level_name,
		                   member != NULL ? member->name : "(unknown)", error->text);
	}
}

/* One of the candidate's calls has ended. */
static void node_finished(struct candidate *candidate, const struct clusterd_error *error)
{
	if (candidate->state == CANDIDATE_ASKED && error != NULL)
		node_failed(candidate, error);
	else if (candidate->state == CANDIDATE_ASKED && --candidate->pending == 0)
		candidate->state = CANDIDATE_DONE;
	advance(candidate->context);
}

static void note_presence(struct candidate *candidate, const struct clusterd_error *error)
{
	struct store *store = ((struct request *)candidate->context)->work->store;
	if (error == NULL || means_no_store(error->code))
		roster_heard(&store->roster, candidate->id, error == NULL);
	store_save_roster(store);
}

static void node_told_roster(void *context, const struct clusterd_rpc_message *reply,
                             const struct clusterd_error *error)
{
	static const struct clusterd_error malformed = {CLUSTERD_ERR_CORRUPT, MALFORMED_TEXT};
	struct candidate *candidate = context;
	struct request *request = candidate->context;
	candidate->question = 0;
	note_presence(candidate, error);
	if (reply != NULL && !settling_take_answer(request->work->store, candidate->id, reply, &candidate->settled_for))
		error = &malformed;
	node_finished(candidate, error);
}

static int merge_fetched(struct work *work)
{
	struct request *request = ((struct candidate *)work->context)->context;
	if (request->method == METHOD_LIST)
		return sync_merge_range(work->store->replica, bytes_span(&work->input), &request->last, &work->error);
	return sync_merge_fetched(work->store->replica, bytes_span(&work->input), &work->error);
}

static void fetched_merged(struct work *work)
{
	struct candidate *candidate = work->context;
	struct request *request = candidate->context;
	request->merging--;
	node_finished(candidate, work->error.code != 0 ? &work->error : NULL);
	work_destroy(work);
}

/* A node that sends an empty reply does not say whether the write won, but its clock is past all that it has stored. */
static void note_push_reply(struct request *request, const struct clusterd_rpc_message *reply)
{
	uint64_t timestamp = read_number(&(struct reader){.rest = {reply->data, reply->size}});
	if (reply->size == 0 && (int64_t)(reply->timestamp >> 16) <= wall_clock_ms() + CLUSTERD_CLOCK_DRIFT_MS)
		timestamp = reply->timestamp;
	if (timestamp > request->superseded_at)
		request->superseded_at = timestamp;
}

static void node_replied(void *context, const struct clusterd_rpc_message *reply, const struct clusterd_error *error)
{
	struct candidate *candidate = context;
	struct request *request = candidate->context;
	struct store *store = request->work->store;
	candidate->call = 0;
	note_presence(candidate, error);
	if (reply == NULL) {
		node_finished(candidate, error);
	} else if (is_read(request)) {
		request->merging++;
		if (needs_quorum(request))
			write_string(&request->replies, (struct span){reply->data, reply->size});
		work_submit(work_create(store, reply->data, reply->size, candidate), merge_fetched, fetched_merged);
	} else {
		note_push_reply(request, reply);
		node_finished(candidate, NULL);
	}
}

static void lose_patience(void *context)
{
	struct request *request = context;
	request->eager = true;
	advance(request);
}

/* Sends the work's output to the nodes of the level. */
static void ask_others(struct work *work)
{
	struct request *request = work->context;
	struct store *store = work->store;
	if (work->error.code != 0) {
		respond(work);
		return;
	}
	bytes_finish(&request->message);
	request->message = work->output;
	work->output = (struct bytes){0};
	level_finish(&request->level);
	if (request->level.kind != LEVEL_NONE) {
		list_candidates(request);
		if (request->timer == NULL)
			request->timer = clusterd_timer_create(store->extension, lose_patience, request);
		clusterd_timer_set(request->timer, store->timeout_ms / PATIENCE_DIVISOR);
	}
	advance(request);
}

static void start_reading(struct request *request)
{
	struct bytes name = {0};
	if (request->method == METHOD_LIST)
		sync_ask_range(&request->work->output, &request->range);
	for (struct reader items = request->items; request->method == METHOD_GET && reader_has_more(&items);) {
		read_key(request, &items, &name);
		sync_add_fetch(&request->work->output, bytes_span(&name));
	}
	bytes_finish(&name);
	ask_others(request->work);
}

static void start(void *context)
{
	struct request *request = context;
	struct work *work = request->work;
	struct store *store = work->store;
	bool must_wait = needs_quorum(request) && !store->copy.knows_replicas;
	/* A new replica would otherwise take the few that it has met for all of them. */
	if (must_wait && clusterd_extension_now_ms(store->extension) < request->waits_until_ms) {
		if (request->wait == NULL)
			request->wait = clusterd_timer_create(store->extension, start, request);
		clusterd_timer_set(request->wait, LOOK_AGAIN_MS);
		return;
	}
	if (must_wait)
		clusterd_error_set(&work->error, CLUSTERD_ERR_BUSY,
		                   "level %s was not reached, because this replica is new and has not met one that has "
		                   "the data; nothing was read or written",
		                   request->level_name);
	else if (!is_read(request) && store_is_frozen(store))
		clusterd_error_set(&work->error, CLUSTERD_ERR_BUSY, FROZEN_TEXT);
	if (work->error.code != 0)
		respond(work);
	else if (is_read(request))
		start_reading(request);
	else
		work_submit(work, write_locally, ask_others);
}

void store_handle_keys(struct store *store, const struct clusterd_rpc_message *message)
{
	if (!store_admit(store, message))
		return;
	struct request *request = allocate(sizeof *request);
	struct work *work = work_create(store, message->data, message->size, request);
	request->work = work;
	request->call = message->call;
	while (request->method < METHOD_COUNT && strcmp(message->method, method_names[request->method]) != 0)
		request->method++;
	if (request->method == METHOD_COUNT)
		clusterd_error_set(&work->error, CLUSTERD_ERR_INVALID,
		                   "the store has the methods list, put, get and delete");
	else if (is_read(request) && store->rebuilding)
		clusterd_error_set(
			&work->error, CLUSTERD_ERR_BUSY,
			"this node is rebuilding its damaged copy of the store; try again or use another node");
	else if (parse(request, &work->error) == 0)
		level_parse(&request->level, request->level_name, &work->error);

	store_check_clock(store);
	request->waits_until_ms = clusterd_extension_now_ms(store->extension) + store->timeout_ms;
	if (work->error.code != 0)
		respond(work);
	else
		start(request);
}

/* The store extension: an eventually consistent key-value store that every node can write, with or without a Raft
 * quorum. This file starts and stops it, moves disk work to the worker thread, and runs anti-entropy on a timer. */
#include "store.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <unistd.h>

#define SLOW_FACTOR 16 /* With the default timeout, a page of 1 MB then needs 100 kbit/s. */
#define REQUESTS_MAX 1024
#define REQUEST_BYTES_MAX (64u << 20)
#define LOG_INTERVAL_MS 60000
#define DAY_MS INT64_C(86400000)

char *store_path(const struct store *store, const char *name)
{
	char *path;
	if (asprintf(&path, "%s/%s", store->directory, name) < 0)
		abort();
	return path;
}

int store_write_file(struct work *work, const char *name)
{
	char temporary[NAME_MAX];
	snprintf(temporary, sizeof temporary, "%s.new", name);
	int directory = open(work->store->directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	int file = -1;
	bool done;
	if (work->input.size == 0) {
		done = unlinkat(directory, name, 0) == 0 || errno == ENOENT;
	} else {
		file = openat(directory, temporary, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
		if (file >= 0)
			errno = ENOSPC; /* A short write sets no errno. */
		done = file >= 0 && write(file, work->input.data, work->input.size) == (ssize_t)work->input.size &&
		       fsync(file) == 0 && renameat(directory, temporary, directory, name) == 0;
	}
	if (!done || fsync(directory) != 0)
		clusterd_error_set(&work->error, CLUSTERD_ERR_IO, "cannot %s %s/%s: %s",
		                   work->input.size != 0 ? "write" : "remove", work->store->directory, name,
		                   strerror(errno));
	if (file >= 0)
		close(file);
	if (directory >= 0)
		close(directory);
	return work->error.code;
}

bool store_read_file(const struct store *store, const char *name, struct bytes *contents)
{
	char block[4096];
	char *path = store_path(store, name);
	FILE *file = fopen(path, "re");
	bool exists = file != NULL || errno != ENOENT;
	while (file != NULL && !feof(file) && !ferror(file) && contents->size <= CLUSTERD_RPC_MESSAGE_MAX)
		bytes_append(contents, block, fread(block, 1, sizeof block, file));
	if (file != NULL)
		fclose(file);
	free(path);
	return exists;
}

uint32_t store_random(const struct store *store)
{
	uint32_t draw = 0;
	if (getrandom(&draw, sizeof draw, GRND_NONBLOCK) != sizeof draw)
		draw = (uint32_t)clusterd_extension_now_ms(store->extension);
	return draw;
}

bool means_no_store(int code)
{
	return code == CLUSTERD_ERR_NOT_FOUND || code == CLUSTERD_ERR_UNSUPPORTED;
}

void store_warn(struct store *store, const char *activity, const struct clusterd_error *error)
{
	int64_t now = clusterd_extension_now_ms(store->extension);
	/* Nodes that are down or do not run the store are not the store's problem. */
	if (error->code == 0 || error->code == CLUSTERD_ERR_CLOSED || means_no_store(error->code) ||
	    (error->code == store->logged_code && now - store->logged_ms < LOG_INTERVAL_MS))
		return;
	clusterd_extension_log(store->extension, CLUSTERD_LOG_WARNING, "%s failed: %s", activity, error->text);
	store->logged_code = error->code;
	store->logged_ms = now;
}

struct work *work_create(struct store *store, const void *input, size_t size, void *context)
{
	struct work *work = allocate(sizeof *work);
	work->store = store;
	work->context = context;
	bytes_append(&work->input, input, size);
	return work;
}

void work_destroy(struct work *work)
{
	bytes_finish(&work->input);
	bytes_finish(&work->output);
	free(work);
}

static void run_work(void *context)
{
	struct work *work = context;
	work->run(work);
	work->stats = replica_stats(work->store->replica);
}

static void finish_work(void *context)
{
	struct work *work = context;
	struct store *store = work->store;
	store->stats = work->stats;
	clusterd_extension_metric(store->extension, "keys", work->stats.keys);
	clusterd_extension_metric(store->extension, "tombstones", work->stats.tombstones);
	clusterd_extension_metric(store->extension, "merged", work->stats.merged);
	clusterd_extension_metric(store->extension, "damaged", work->stats.damaged + work->stats.unreadable);
	clusterd_extension_metric(store->extension, "rebuilds", store->rebuilds);
	clusterd_extension_metric(store->extension, "sync_rounds", store->rounds);
	clusterd_extension_metric(store->extension, "sync_bytes", store->sync_bytes);
	copy_state_report(store);
	work->done(work);
}

void work_submit(struct work *work, int (*run)(struct work *work), void (*done)(struct work *work))
{
	work->run = run;
	work->done = done;
	int code = clusterd_extension_work(work->store->extension, run_work, finish_work, work);
	if (code != 0) {
		clusterd_error_set(&work->error, code, "the store is stopping or cannot start its thread");
		done(work);
	}
}

bool store_admit(struct store *store, const struct clusterd_rpc_message *message)
{
	if (store->requests == REQUESTS_MAX || store->request_bytes + message->size > REQUEST_BYTES_MAX) {
		clusterd_rpc_fail(store->extension, message->call, CLUSTERD_ERR_BUSY,
		                  "the store has too many requests in progress; try again later");
		return false;
	}
	store->requests++;
	store->request_bytes += message->size;
	return true;
}

void store_respond(const struct work *work, uint64_t call, size_t size)
{
	struct store *store = work->store;
	store->requests--;
	store->request_bytes -= size;
	if (work->error.code != 0)
		clusterd_rpc_fail(store->extension, call, work->error.code, work->error.text);
	else
		clusterd_rpc_reply(store->extension, call, bytes_span(&work->output).data, work->output.size);
}

static void served(struct work *work)
{
	uint64_t *call = work->context;
	store_respond(work, *call, work->input.size);
	free(call);
	work_destroy(work);
}

void store_serve(struct store *store, const struct clusterd_rpc_message *message, int (*run)(struct work *work))
{
	if (!store_admit(store, message))
		return;
	uint64_t *call = allocate(sizeof *call);
	*call = message->call;
	work_submit(work_create(store, message->data, message->size, call), run, served);
}

/* `status --wait` and backups ask for a round, because sync_interval may be longer than they would wait. */
static void handle_sync(struct store *store, const struct clusterd_rpc_message *message)
{
	if (store->is_pausing)
		clusterd_timer_set(store->timer, 0);
	clusterd_rpc_reply(store->extension, message->call, NULL, 0);
}

static void handle_client(void *context, const struct clusterd_rpc_message *message)
{
	static const struct {
		const char *name;
		void (*handle)(struct store *store, const struct clusterd_rpc_message *message);
	} methods[] = {{"replicas", store_handle_replicas},
	               {"forget", store_handle_forget},
	               {"backup", store_handle_backup},
	               {"sync", handle_sync},
	               {"handover", store_handle_handover},
	               {"resume", store_handle_resume},
	               {"stop", store_handle_stop},
	               {"share", store_handle_share},
	               {FORCED_FORGET_METHOD, store_handle_forget}};
	for (size_t i = 0; i < sizeof methods / sizeof methods[0]; i++) {
		if (strcmp(message->method, methods[i].name) == 0) {
			methods[i].handle(context, message);
			return;
		}
	}
	store_handle_keys(context, message);
}

/* Requests of other replicas */

static int serve_peer(struct work *work)
{
	return sync_serve(work->store->replica, bytes_span(&work->input), &work->output, &work->error);
}

static void handle_peer(void *context, const struct clusterd_rpc_message *message)
{
	struct store *store = context;
	if (strcmp(message->method, GREETING_METHOD) == 0) {
		store_handle_greeting(store, message);
	} else if (strcmp(message->method, FILLED_METHOD) == 0 && message->size != 0) {
		settling_handle_question(store, message);
	} else if (strcmp(message->method, FILLED_METHOD) == 0) {
		copy_state_handle_question(store, message);
	} else if (strcmp(message->method, REPLICA_METHOD) != 0) {
		clusterd_rpc_fail(store->extension, message->call, CLUSTERD_ERR_VERSION,
		                  "the store on this node speaks only protocol " REPLICA_METHOD);
	} else if (store_is_frozen(store)) {
		clusterd_rpc_fail(store->extension, message->call, CLUSTERD_ERR_BUSY, FROZEN_TEXT);
	} else {
		store_serve(store, message, serve_peer);
	}
}

/* Anti-entropy: after each interval, purge tombstones and pull from a live node. */

int store_slow_timeout(const struct store *store)
{
	return store->timeout_ms < INT_MAX / SLOW_FACTOR ? (int)store->timeout_ms * SLOW_FACTOR : INT_MAX;
}

/* Smaller pages would not help on a slow link, because one value can be half a page. The longer wait is only for a peer
 * that answered in its last round, since no other peer is pulled meanwhile. */
static int round_timeout(struct store *store)
{
	const struct member *peer = roster_find(&store->roster, store->peer);
	return peer != NULL && peer->is_slow ? store_slow_timeout(store) : (int)store->timeout_ms;
}

/* A peer is due if it has started or returned, or if this replica needs its records to settle. */
static bool is_due(const struct store *store, const struct member *member)
{
	return roster_is_peer(&store->roster, member) && (!member->pulled || settling_wants(store, member));
}

static bool has_due_peer(const struct store *store)
{
	size_t count;
	const struct member *members = roster_members(&store->roster, &count);
	for (const struct member *member = members; member < members + count; member++)
		if (is_due(store, member))
			return true;
	return false;
}

static void end_round(struct store *store, const struct clusterd_error *error)
{
	struct member *peer = roster_find(&store->roster, store->peer);
	if (peer != NULL)
		peer->is_slow = error->code == CLUSTERD_ERR_TIMEOUT && store->round.phase > ROUND_COMPARING;
	store_warn(store, "anti-entropy", error);
	bool complete = error->code == 0 && store->round.phase == ROUND_COMPLETE;
	if (complete) {
		store->rounds++;
		store->rebuilding = false;
	}
	bool answered = settling_round_ends(store, complete);
	copy_state_round_ends(store, complete, error);
	round_finish(&store->round);
	store->is_pausing = true;
	store->round_failed = error->code != 0 || !answered;
	clusterd_timer_set(store->timer, complete && answered && has_due_peer(store) ? 0 : store->sync_interval_ms);
}

static int step_round(struct work *work)
{
	struct store *store = work->store;
	return round_step(&store->round, store->replica, bytes_span(&work->input), &work->output, &work->error);
}

static void round_stepped(struct work *work);

static void peer_replied(void *context, const struct clusterd_rpc_message *reply, const struct clusterd_error *error)
{
	struct store *store = context;
	if (reply == NULL) {
		end_round(store, error);
		return;
	}
	store->sync_bytes += (int64_t)reply->size;
	roster_heard(&store->roster, store->peer, true);
	const struct member *member = roster_find(&store->roster, store->peer);
	if (member != NULL && !member->tells_clock)
		roster_note_clock(&store->roster, store->peer, (int64_t)(reply->timestamp >> 16));
	work_submit(work_create(store, reply->data, reply->size, NULL), step_round, round_stepped);
}

static void round_stepped(struct work *work)
{
	struct store *store = work->store;
	copy_state_round_advances(store);
	if (work->error.code != 0 || store->round.phase == ROUND_COMPLETE)
		end_round(store, &work->error);
	else
		clusterd_rpc_call(store->extension, store->peer, REPLICA_SERVICE, REPLICA_METHOD, work->output.data,
		                  work->output.size, round_timeout(store), peer_replied, store);
	work_destroy(work);
}

/* A random peer spreads a write to all nodes in a logarithmic number of rounds. Peers that are due go first,
 * but not after a failure, so that a broken one cannot stop the rounds with the others. */
static bool choose_peer(struct store *store)
{
	size_t count;
	size_t live = 0;
	roster_refresh(&store->roster);
	settling_review(store);
	bool only_due = !store->round_failed && has_due_peer(store);
	const struct member *members = roster_members(&store->roster, &count);
	for (const struct member *member = members; member < members + count; member++)
		if (member->live && member->id != store->roster.self && roster_counts(&store->roster, member) &&
		    (!only_due || is_due(store, member)) && store_random(store) % ++live == 0)
			store->peer = member->id;
	return live != 0;
}

static int purge(struct work *work)
{
	backup_expire(&work->store->backup);
	if (replica_keep_file(work->store->replica, &work->error) != 0)
		return work->error.code;
	replica_begin(work->store->replica);
	replica_purge(work->store->replica);
	replica_scrub(work->store->replica);
	return replica_end(work->store->replica, &work->error);
}

static void skip_round(struct work *work)
{
	end_round(work->store, &work->error);
	work_destroy(work);
}

static void purged(struct work *work)
{
	if (work->error.code != 0 || !choose_peer(work->store)) {
		skip_round(work);
		return;
	}
	settling_round_begins(work->store);
	copy_state_round_begins(work->store);
	work_submit(work, step_round, round_stepped);
}

static int set_aside(struct work *work)
{
	return replica_set_aside(work->store->replica, &work->error);
}

static bool can_rebuild(struct store *store)
{
	size_t count;
	roster_refresh(&store->roster);
	const struct member *members = roster_members(&store->roster, &count);
	for (const struct member *member = members; member < members + count; member++)
		if (member->live && member->id != store->roster.self && member_is_replica(member) && member->greeted &&
		    !member->without_store)
			return !store_is_frozen(store);
	return false;
}

static void start_round(void *context)
{
	struct store *store = context;
	bool rebuild = store->stats.unreadable && can_rebuild(store);
	store->is_pausing = false;
	if (rebuild) {
		clusterd_extension_log(store->extension, CLUSTERD_LOG_WARNING,
		                       "%s is damaged; keeping it as store.db.damaged and copying the other replicas",
		                       store->path);
		store->rebuilding = true;
		store->rebuilds++;
		copy_state_begin(store);
	}
	work_submit(work_create(store, NULL, 0, NULL), rebuild ? set_aside : purge, purged);
}

/* Starting and stopping */

static bool parse_duration(const char *text, int64_t limit_ms, int64_t *ret_ms)
{
	static const struct {
		const char *name;
		int64_t ms;
	} units[] = {{"ms", 1}, {"s", 1000}, {"m", 60000}, {"h", 3600000}, {"d", DAY_MS}};
	char *unit;
	double number = strtod(text, &unit);
	for (size_t i = 0; i < sizeof units / sizeof units[0]; i++) {
		double ms = number * (double)units[i].ms;
		if (strcmp(unit, units[i].name) == 0 && ms >= 1 && ms <= (double)limit_ms) {
			*ret_ms = (int64_t)ms;
			return true;
		}
	}
	return false;
}

static int read_options(struct store *store, struct replica_config *config, struct clusterd_error *error)
{
	const struct {
		const char *key;
		int64_t *value;
		int limit_days;
	} options[] = {{"sync_interval", &store->sync_interval_ms, 1},
	               {"timeout", &store->timeout_ms, 1},
	               {"retention", &config->retention_ms, 3650},
	               {"max_retention", &config->max_retention_ms, 3650}};
	const size_t count = sizeof options / sizeof options[0];
	const char *key;
	for (size_t i = 0; (key = clusterd_extension_option_key(store->extension, i)) != NULL; i++) {
		size_t at = 0;
		while (at < count && strcmp(key, options[at].key) != 0)
			at++;
		if (at == count)
			return clusterd_error_set(
				error, CLUSTERD_ERR_INVALID,
				"unknown option %s; use sync_interval, timeout, retention or max_retention", key);
		const char *text = clusterd_extension_option(store->extension, key);
		if (!parse_duration(text, options[at].limit_days * DAY_MS, options[at].value))
			return clusterd_error_set(error, CLUSTERD_ERR_INVALID,
			                          "%s must be a duration from 1ms to %dd, such as 30s, not \"%s\"", key,
			                          options[at].limit_days, text);
		clusterd_extension_show_option(store->extension, key);
	}
	if (config->max_retention_ms != 0 && config->max_retention_ms < config->retention_ms)
		return clusterd_error_set(error, CLUSTERD_ERR_INVALID, "max_retention must not be less than retention");
	return 0;
}

/* The node's clock never goes back, so after a correction it stays ahead until the node restarts. */
static uint64_t clock_now(void *context)
{
	uint64_t now = clusterd_clock_now(context);
	int64_t wall_ms = wall_clock_ms();
	return (int64_t)(now >> 16) <= wall_ms + CLUSTERD_CLOCK_DRIFT_MS || wall_ms < 0 ? now : (uint64_t)wall_ms << 16;
}

static int clock_observe(void *context, uint64_t timestamp)
{
	return clusterd_clock_observe(context, timestamp);
}

static void stop(void *state)
{
	struct store *store = state;
	if (store->replica != NULL)
		replica_destroy(store->replica);
	round_finish(&store->round);
	clusterd_request_cancel(store->copy.query);
	if (store->member_watch != NULL)
		clusterd_member_watch_destroy(store->member_watch);
	backup_close(&store->backup);
	settling_finish(&store->settling);
	bytes_finish(&store->roster.members);
	free(store->path);
	free(store);
}

static int add_service(struct store *store, const char *name, clusterd_rpc_handler *handler,
                       struct clusterd_error *error)
{
	int code = clusterd_rpc_add_service(store->extension, name, handler, store);
	return code == 0 ? 0 : clusterd_error_set(error, code, "another extension provides the service %s", name);
}

static int start(struct clusterd_extension *extension, void **ret_state, struct clusterd_error *error)
{
	struct clusterd_node self;
	clusterd_extension_self(extension, &self);
	struct store *store = allocate(sizeof *store);
	*store = (struct store){.extension = extension, .sync_interval_ms = 1000, .timeout_ms = 5000};
	store->roster = (struct roster){.extension = extension, .self = self.id};
	store->directory = clusterd_extension_directory(extension);
	store->path = store_path(store, "store.db");
	struct replica_config config = {.path = store->path,
	                                .node = self.id,
	                                .retention_ms = DAY_MS,
	                                .now = clock_now,
	                                .observe = clock_observe,
	                                .context = extension};
	int code = read_options(store, &config, error);
	if (code == 0 && getrandom(&config.new_id, sizeof config.new_id, 0) != sizeof config.new_id)
		code = clusterd_error_set(error, CLUSTERD_ERR_IO, "cannot get random bytes for the replica's id");
	if (code == 0)
		code = add_service(store, CLIENT_SERVICE, handle_client, error);
	if (code == 0)
		code = add_service(store, REPLICA_SERVICE, handle_peer, error);
	if (code != 0) {
		stop(store);
		return code;
	}
	store->replica = replica_create(&config);
	store->timer = clusterd_timer_create(extension, start_round, store);
	settling_start(store);
	copy_state_start(store);
	/* This opens the file and then starts the timer. */
	work_submit(work_create(store, NULL, 0, NULL), purge, skip_round);
	store_start_greetings(store);
	*ret_state = store;
	return 0;
}

CLUSTERD_EXTENSION("1", start, stop);

/* Knows whether this replica is whole, which the node reads from the metrics `copy_state` and `copy_missing`.
 *
 * A replica that begins empty has the file store.db.incomplete beside it. It is whole once it has completed a round of
 * anti-entropy with a whole replica, or once the catalog says that it is the first of the cluster. An incomplete replica serves
 * requests like any other. */
#include "store.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define MARK_FILE "store.db.incomplete"
#define ASK_MIN_MS 50
#define ASK_MAX_MS 1000
#define ALL_MISSING 1000000
#define RECORD_QUERY                                                       \
	"SELECT e.value ->> 'state' FROM meta, json_each(meta.value) AS e" \
	" WHERE meta.key = 'store_replicas' AND e.value ->> 'id' = CAST(?1 AS INTEGER)"

static int set_mark(struct work *work, bool present)
{
	int directory = open(work->store->directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	int file = present ? openat(directory, MARK_FILE, O_WRONLY | O_CREAT | O_CLOEXEC, 0600) : -1;
	bool done = present ? file >= 0 : unlinkat(directory, MARK_FILE, 0) == 0 || errno == ENOENT;
	if (!done || fsync(directory) != 0)
		clusterd_error_set(&work->error, CLUSTERD_ERR_IO, "cannot %s %s/" MARK_FILE ": %s",
		                   present ? "create" : "remove", work->store->directory, strerror(errno));
	if (file >= 0)
		close(file);
	if (directory >= 0)
		close(directory);
	return work->error.code;
}

static int create_mark(struct work *work)
{
	return set_mark(work, true);
}

static int remove_mark(struct work *work)
{
	return set_mark(work, false);
}

static void mark_changed(struct work *work)
{
	store_warn(work->store, "noting whether the replica is whole", &work->error);
	work_destroy(work);
}

static bool is_whole(const struct store *store)
{
	return store->first_copy.state == FIRST_COPY_WHOLE && !store->stats.unreadable;
}

void first_copy_report(struct store *store)
{
	const struct first_copy *copy = &store->first_copy;
	clusterd_extension_metric(store->extension, "copy_state",
	                          store->stats.unreadable ? FIRST_COPY_COPYING : copy->state);
	clusterd_extension_metric(store->extension, "copy_missing", is_whole(store) ? 0 : copy->missing);
}

static void become_whole(struct store *store)
{
	store->first_copy.state = FIRST_COPY_WHOLE;
	clusterd_timer_set(store->first_copy.timer, -1);
	work_submit(work_create(store, NULL, 0, NULL), remove_mark, mark_changed);
}

/* ---- The catalog's record ---- */

/* The record can change later, when an operator forgets the last whole replica. */
static void record_read(void *context, struct clusterd_reply *reply, const struct clusterd_error *error)
{
	struct store *store = context;
	struct first_copy *copy = &store->first_copy;
	const char *rows = error == NULL ? clusterd_reply_value(reply, NULL) : "";
	copy->query = NULL;
	if (copy->state == FIRST_COPY_WHOLE)
		return;
	if (strstr(rows, "\"first\"") != NULL) {
		become_whole(store);
	} else {
		if (strstr(rows, "\"copying\"") != NULL)
			copy->state = FIRST_COPY_COPYING;
		copy->pause_ms = 2 * copy->pause_ms < ASK_MAX_MS ? 2 * copy->pause_ms : ASK_MAX_MS;
		clusterd_timer_set(copy->timer, copy->pause_ms);
	}
	first_copy_report(store);
}

static void read_record(void *context)
{
	struct store *store = context;
	struct clusterd_client *client = clusterd_extension_client(store->extension);
	char id[24];
	snprintf(id, sizeof id, "%" PRIu64, store->roster.self);
	if (client == NULL)
		clusterd_timer_set(store->first_copy.timer, ASK_MAX_MS);
	else if (store->first_copy.query == NULL)
		store->first_copy.query = clusterd_query_begin(client, RECORD_QUERY, (const char *[]){id}, 1,
		                                               (int)store->timeout_ms, record_read, store);
}

void first_copy_begin(struct store *store)
{
	struct first_copy *copy = &store->first_copy;
	copy->state = FIRST_COPY_NEW;
	copy->missing = ALL_MISSING;
	copy->pause_ms = ASK_MIN_MS;
	clusterd_timer_set(copy->timer, ASK_MIN_MS);
	work_submit(work_create(store, NULL, 0, NULL), create_mark, mark_changed);
}

void first_copy_start(struct store *store)
{
	char *mark = store_path(store, MARK_FILE);
	store->first_copy = (struct first_copy){.timer = clusterd_timer_create(store->extension, read_record, store),
	                                        .missing = ALL_MISSING};
	if (access(store->path, F_OK) != 0 || access(mark, F_OK) == 0)
		first_copy_begin(store);
	first_copy_report(store);
	free(mark);
}

/* ---- Rounds ---- */

void first_copy_handle_question(struct store *store, const struct clusterd_rpc_message *message)
{
	clusterd_rpc_reply(store->extension, message->call, is_whole(store) ? "1" : "0", 1);
}

/* A replica of a release before 0.10 does not know the question, and counts as whole. */
static void source_answered(void *context, const struct clusterd_rpc_message *reply, const struct clusterd_error *error)
{
	struct first_copy *copy = &((struct store *)context)->first_copy;
	copy->question = 0;
	copy->source_is_whole = reply != NULL ? reply->size == 1 && *(const char *)reply->data == '1'
	                                      : error->code == CLUSTERD_ERR_VERSION;
}

/* The question precedes the round's first request, so the peer was whole for all of the round. */
void first_copy_round_begins(struct store *store)
{
	if (store->first_copy.state != FIRST_COPY_WHOLE)
		store->first_copy.question = clusterd_rpc_call(store->extension, store->peer, REPLICA_SERVICE,
		                                               WHOLE_METHOD, "", 0, (int)store->timeout_ms,
		                                               source_answered, store);
}

/* A round takes the buckets in order, and the hash spreads the records evenly over them. */
void first_copy_round_advances(struct store *store)
{
	struct reader wanted = {.rest = bytes_span(&store->round.wanted)};
	struct span next = reader_has_more(&wanted) ? read_string(&wanted) : bytes_span(&store->round.cursor);
	if (!store->first_copy.source_is_whole || next.size == 0)
		return;
	store->first_copy.missing = (int64_t)(BUCKETS - bucket_of(next)) * ALL_MISSING / BUCKETS;
	first_copy_report(store);
}

void first_copy_round_ends(struct store *store, bool complete)
{
	struct first_copy *copy = &store->first_copy;
	if (complete && copy->source_is_whole && copy->state != FIRST_COPY_WHOLE)
		become_whole(store);
	clusterd_rpc_cancel(store->extension, copy->question);
	copy->question = 0;
	copy->source_is_whole = false;
	copy->missing = ALL_MISSING;
	first_copy_report(store);
}

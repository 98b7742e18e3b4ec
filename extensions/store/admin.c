/* The store's methods for operators: listing and forgetting replicas, and backups. A backup is a consistent copy of the
 * replica's file. It is unlinked as soon as it is made, and the client reads it in pieces. */
#include "store.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define PIECE_BYTES (512u << 10)
#define BACKUP_IDLE_MS 60000

static void write_text(struct bytes *out, const char *text)
{
	write_string(out, (struct span){text, strlen(text)});
}

/* The reply has four netstrings for each replica: name, id, data centre and state. */
void store_handle_replicas(struct store *store, const struct clusterd_rpc_message *message)
{
	size_t count;
	char id[24];
	struct bytes reply = {0};
	roster_refresh(&store->roster);
	const struct member *members = roster_members(&store->roster, &count);
	for (const struct member *member = members; member < members + count; member++) {
		if (!roster_counts(&store->roster, member))
			continue;
		snprintf(id, sizeof id, "%" PRIu64, member->id);
		write_text(&reply, member->name);
		write_text(&reply, id);
		write_text(&reply, member->datacenter);
		write_text(&reply, !member->live ? "down" : member->without_store ? "unloaded" : "alive");
	}
	clusterd_rpc_reply(store->extension, message->call, reply.data, reply.size);
	bytes_finish(&reply);
}

/* All running members are asked first, because the replica may have been unloaded since it last answered, and because
 * their answers show whether they have its writes. */
struct forgetting {
	struct store *store;
	uint64_t call;
	struct bytes who;
	bool is_forced;
	struct level answers;
	size_t pending;
};

/* The answers may have changed the roster, and then count for the new one. */
static int check_writes_remain(const struct forgetting *forgetting, struct clusterd_error *error)
{
	struct store *store = forgetting->store;
	struct level level = {.kind = LEVEL_QUORUM};
	level_begin(&level, &store->roster, bytes_span(&store->settling.settled_for), 0);
	level_take_answers(&level, &forgetting->answers);
	int code = level_may_forget(&level, &store->roster, error);
	level_finish(&level);
	return code;
}

static void forget(struct forgetting *forgetting)
{
	struct store *store = forgetting->store;
	struct clusterd_error error;
	struct member *member;
	roster_refresh(&store->roster);
	if (roster_find_absent(&store->roster, bytes_span(&forgetting->who), &member, &error) != 0 ||
	    (!forgetting->is_forced && check_writes_remain(forgetting, &error) != 0)) {
		clusterd_rpc_fail(store->extension, forgetting->call, error.code, error.text);
	} else {
		roster_forget(&store->roster, member);
		store_greet(store, true);
		store_serve(store, &(struct clusterd_rpc_message){.call = forgetting->call}, store_confirm_roster);
	}
	level_finish(&forgetting->answers);
	bytes_finish(&forgetting->who);
	free(forgetting);
}

static void member_answered(void *context, const struct clusterd_rpc_message *reply, const struct clusterd_error *error)
{
	struct candidate *candidate = context;
	struct forgetting *forgetting = candidate->context;
	if (reply != NULL || means_no_store(error->code))
		roster_heard(&forgetting->store->roster, candidate->id, reply != NULL);
	if (reply != NULL && settling_take_answer(forgetting->store, candidate->id, reply, &candidate->settled_for))
		candidate->state = CANDIDATE_DONE;
	if (--forgetting->pending == 0)
		forget(forgetting);
}

void store_handle_forget(struct store *store, const struct clusterd_rpc_message *message)
{
	struct forgetting *forgetting = allocate(sizeof *forgetting);
	struct level *answers = &forgetting->answers;
	*forgetting = (struct forgetting){store, message->call,
	                                  .is_forced = strcmp(message->method, FORCED_FORGET_METHOD) == 0};
	bytes_append(&forgetting->who, message->data, message->size);
	roster_refresh(&store->roster);
	level_begin(answers, &store->roster, bytes_span(&store->settling.settled_for), 0);
	for (struct candidate *other = answers->candidates; other < answers->candidates + answers->count; other++) {
		other->context = forgetting;
		if (other->state == CANDIDATE_IDLE)
			forgetting->pending += settling_ask(store, other->id, member_answered, other) != 0;
	}
	if (forgetting->pending == 0)
		forget(forgetting);
}

void backup_close(struct backup *backup)
{
	if (backup->number != 0)
		close(backup->file);
	backup->number = 0;
}

static int begin_backup(struct work *work)
{
	struct backup *backup = &work->store->backup;
	char *path = store_path(work->store, "backup.db");
	backup_close(backup);
	unlink(path);
	if (replica_copy(work->store->replica, path, &work->error) == 0) {
		backup->file = open(path, O_RDONLY | O_CLOEXEC);
		if (backup->file >= 0)
			backup->number = clusterd_clock_now(work->store->extension);
		else
			clusterd_error_set(&work->error, CLUSTERD_ERR_IO, "cannot open %s: %s", path, strerror(errno));
	}
	unlink(path);
	free(path);
	return work->error.code;
}

/* The first request is empty. A reply has a netstring to send as the next request, and one with a piece of the file.
 * The last piece is empty. */
static int read_backup(struct work *work)
{
	struct backup *backup = &work->store->backup;
	struct reader reader = {.rest = bytes_span(&work->input)};
	if (work->input.size == 0 && begin_backup(work) != 0)
		return work->error.code;
	if (work->input.size != 0 && (backup->number == 0 || read_number(&reader) != backup->number))
		return clusterd_error_set(&work->error, CLUSTERD_ERR_CONFLICT,
		                          "the backup expired, or another one was started on this node; try again");
	uint64_t offset = read_number(&reader);
	char *piece = allocate(PIECE_BYTES);
	ssize_t size = pread(backup->file, piece, PIECE_BYTES, (off_t)offset);
	if (size >= 0) {
		struct bytes next = {0};
		write_number(&next, backup->number);
		write_number(&next, offset + (uint64_t)size);
		write_string(&work->output, bytes_span(&next));
		write_string(&work->output, (struct span){piece, (size_t)size});
		bytes_finish(&next);
	} else {
		clusterd_error_set(&work->error, CLUSTERD_ERR_IO, "cannot read the backup: %s", strerror(errno));
	}
	if (size <= 0)
		backup_close(backup);
	backup->used_ms = wall_clock_ms();
	free(piece);
	return work->error.code;
}

void backup_expire(struct backup *backup)
{
	if (llabs(wall_clock_ms() - backup->used_ms) > BACKUP_IDLE_MS)
		backup_close(backup);
}

/* A restore would take a replica without its first copy for the whole store. */
void store_handle_backup(struct store *store, const struct clusterd_rpc_message *message)
{
	if (store->copy.fill == FILL_DONE)
		store_serve(store, message, read_backup);
	else
		clusterd_rpc_fail(store->extension, message->call,
		                  store->copy.fill == FILL_UNDECIDED ? CLUSTERD_ERR_BUSY : CLUSTERD_ERR_CONFLICT,
		                  "this replica does not have its first copy of the store yet; save another one, which "
		                  "`clusterctl copies` shows as whole");
}

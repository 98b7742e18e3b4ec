/* Fetches a file from other nodes, piece by piece.
 *
 * A round tries each node that may have the file, in the order of enum rank. All copies have the same bytes, so the next
 * source continues where the last one stopped. If the hash is wrong in the end, the fetch starts again from the first
 * byte. */
#include "stored_files/internal.h"

#include "records/lost_file.h"

#define ROUNDS 3        /* without a piece, until a fetch fails */
#define ROUND_MS 500    /* before the second round; each further pause is this much longer */
#define FAILED_MS 30000 /* a failure is remembered for a node that polls, and so that spare copies are not retried */
#define SLOW_PIECE_MS 1000
#define FETCHES_MAX 4096u
#define NAMES_MAX 16
#define URGENT (FETCH_FOR_STEP | FETCH_FOR_TASK | FETCH_FOR_PEER)

enum rank {
	NAMED_SERVER,
	ONLY_NAMED_AGENT, /* no server is said to have the file */
	OTHER_SERVER,
	SLOW_SERVER,
	NAMED_AGENT,
	OTHER_AGENT,
	SLOW_AGENT,
};

enum fetch_state {
	RESTING, /* until the next round */
	PROBING, /* it asks a slow source whether waiting for it is of any use */
	QUEUED,
	RECEIVING,
	FAILED,
};

struct candidate {
	struct file_peer peer;
	bool probed, failed;
};

struct fetch {
	struct file_id file;
	unsigned purposes;
	enum fetch_state state;
	struct slice names[NAMES_MAX];
	size_t name_count;
	struct candidate *candidates; /* of this round */
	size_t candidate_count;
	size_t source; /* an index of those */
	bool server_is_named;
	unsigned round;
	struct claim claim;
	struct question question;
	msec began, asked_at;
	struct alarm alarm;
	uint64_t received;
	struct buffer piece; /* received, and not yet given to the host */
	bool writing;
	bool has_part;       /* the host has a partial copy */
	bool changes_source; /* once the received pieces are written */
	bool saw_corruption;
	struct error error;
	UT_hash_handle hh;
};

static struct fetch *find(const struct replicator *replicator, const struct file_id *file)
{
	struct fetch *fetch;
	struct file_id key;
	file_key_set(&key, file->hash, file->size);
	HASH_FIND(hh, replicator->fetches, &key, sizeof key, fetch);
	return fetch;
}

static void stop(struct replicator *replicator, struct fetch *fetch)
{
	question_cancel(replicator, &fetch->question);
	budget_release(replicator, &fetch->claim);
	alarm_set(replicator, &fetch->alarm, MSEC_NEVER);
	buffer_finish(&fetch->piece);
}

static void destroy(struct replicator *replicator, struct fetch *fetch)
{
	stop(replicator, fetch);
	HASH_DELETE(hh, replicator->fetches, fetch);
	for (size_t i = 0; i < fetch->name_count; i++)
		mem_free((void *)(uintptr_t)fetch->names[i].data);
	mem_free(fetch->candidates);
	mem_free(fetch);
}

static void end(struct replicator *replicator, struct fetch *fetch, const struct error *failure)
{
	assert(!fetch->writing && fetch->state != FAILED);
	assert(failure != NULL ? failure->code < 0 : local_files_has(replicator, &fetch->file));
	if (fetch->has_part)
		action_add(replicator, FILE_DISCARD, NULL)->file = fetch->file;
	if (fetch->purposes & (FETCH_FOR_STEP | FETCH_FOR_TASK)) {
		struct file_action *action = action_add(replicator, FILE_FETCHED, failure);
		action->file = fetch->file;
		action->node_count = fetch->candidate_count;
	}
	if (failure != NULL && (fetch->purposes & FETCH_MISSING))
		missing_fetch_failed(replicator, &fetch->file, failure);
	if (failure == NULL || !(fetch->purposes & (FETCH_FOR_PEER | FETCH_SPARE))) {
		destroy(replicator, fetch);
		return;
	}
	stop(replicator, fetch);
	fetch->state = FAILED;
	fetch->received = 0;
	alarm_set(replicator, &fetch->alarm, replicator->now + FAILED_MS);
}

/* ---- Choosing a source ---- */

static enum rank rank_of(const struct replicator *replicator, const struct fetch *fetch, size_t candidate)
{
	const struct file_peer *peer = &fetch->candidates[candidate].peer;
	if (!peer->is_server && peer->is_named)
		return fetch->server_is_named ? NAMED_AGENT : ONLY_NAMED_AGENT;
	if (budget_is_slow(replicator, peer->id))
		return peer->is_server ? SLOW_SERVER : SLOW_AGENT;
	if (!peer->is_server)
		return OTHER_AGENT;
	return peer->is_named ? NAMED_SERVER : OTHER_SERVER;
}

/* The least busy candidate of the best rank, or SIZE_MAX if all have failed. */
static size_t best_candidate(const struct replicator *replicator, const struct fetch *fetch)
{
	size_t best = SIZE_MAX;
	enum rank best_rank = SLOW_AGENT;
	uint64_t best_load = UINT64_MAX;
	for (size_t i = 0; i < fetch->candidate_count; i++) {
		if (fetch->candidates[i].failed)
			continue;
		enum rank rank = rank_of(replicator, fetch, i);
		uint64_t load = budget_load(replicator, fetch->candidates[i].peer.id);
		if (rank < best_rank || (rank == best_rank && load < best_load)) {
			best = i;
			best_rank = rank;
			best_load = load;
		}
	}
	return best;
}

/* Adds to the candidates of this round. One that has been named since it failed gets another chance. */
static void list_candidates(struct replicator *replicator, struct fetch *fetch)
{
	struct file_peer peers[FILE_PEERS_MAX];
	size_t count = replicator->cluster.sources(replicator->cluster.context, fetch->names, fetch->name_count, peers);
	size_t known = fetch->candidate_count;
	struct candidate *all = mem_zero((known + count + 1) * sizeof *all);
	for (size_t i = 0; i < known; i++)
		all[i] = fetch->candidates[i];
	mem_free(fetch->candidates);
	fetch->candidates = all;
	for (const struct file_peer *peer = peers; peer < peers + count; peer++) {
		size_t at = 0;
		while (at < known && all[at].peer.id != peer->id)
			at++;
		if (at == known)
			all[fetch->candidate_count++].peer = *peer;
		else if (peer->is_named && !all[at].peer.is_named)
			all[at] = (struct candidate){.peer = *peer};
		fetch->server_is_named |= peer->is_named && peer->is_server;
	}
}

/* missing.c retries its files by itself, so those get further rounds only to save what has arrived. */
static void end_round(struct replicator *replicator, struct fetch *fetch)
{
	const struct disk_view *disk = &replicator->options.disk;
	if (++fetch->round < ROUNDS && (fetch->purposes != FETCH_MISSING || fetch->has_part)) {
		fetch->state = RESTING;
		alarm_set(replicator, &fetch->alarm, replicator->now + (msec)ROUND_MS * fetch->round);
		return;
	}
	if (fetch->error.code == ERR_NOT_FOUND &&
	    (fetch->saw_corruption || disk->has_damaged_copy(disk->context, fetch->file.hash)))
		error_set(&fetch->error, ERR_CORRUPT,
		          "the stored copy is damaged, and no reachable node has an intact one; " LOST_FILE_ADVICE);
	end(replicator, fetch, &fetch->error);
}

void fetch_choose_source(struct replicator *replicator, struct fetch *fetch)
{
	assert(!fetch->writing && fetch->piece.size == 0);
	stop(replicator, fetch);
	fetch->changes_source = false;
	fetch->source = best_candidate(replicator, fetch);
	if (fetch->source == SIZE_MAX) {
		end_round(replicator, fetch);
		return;
	}
	const struct candidate *source = &fetch->candidates[fetch->source];
	fetch->question.node = source->peer.id;
	if (!source->probed && budget_is_slow(replicator, source->peer.id) &&
	    budget_load(replicator, source->peer.id) > 0) {
		fetch->state = PROBING;
		question_read(replicator, &fetch->question, fetch->file.hash, 0, READ_TO_PROBE, RESPONSE_MS);
	} else {
		fetch->state = QUEUED;
		budget_claim(replicator, &fetch->claim, &source->peer, fetch->file.size,
		             (fetch->purposes & URGENT) != 0);
	}
}

/* ---- Receiving ---- */

uint64_t fetch_remaining(const struct fetch *fetch)
{
	assert(fetch->received <= fetch->file.size);
	return fetch->file.size - fetch->received;
}

static bool fits(const struct replicator *replicator, const struct fetch *fetch, uint64_t others, struct error *error)
{
	const struct disk_view *disk = &replicator->options.disk;
	return disk->check_room(disk->context, fetch_remaining(fetch) + others, error) == 0;
}

/* Large files that fit only one at a time would together fill the disk, and all fail. */
bool fetch_awaits_room(const struct replicator *replicator, const struct fetch *fetch)
{
	uint64_t others = fetch->file.size > replicator->options.piece_size ? budget_unwritten(replicator) : 0;
	return others > 0 && !fits(replicator, fetch, others, NULL) && fits(replicator, fetch, 0, NULL);
}

static void write_piece(struct replicator *replicator, struct fetch *fetch)
{
	struct file_action *action = action_add(replicator, FILE_WRITE, NULL);
	action->file = fetch->file;
	action->bytes = fetch->piece;
	fetch->piece = (struct buffer){0};
	fetch->writing = fetch->has_part = true;
}

static void proceed(struct replicator *replicator, struct fetch *fetch)
{
	assert(fetch->state == RECEIVING && fetch->claim.granted);
	if (!fetch->writing && fetch->piece.size > 0)
		write_piece(replicator, fetch);
	if (fetch->question.stream != 0 || fetch->piece.size > 0 || fetch_remaining(fetch) == 0)
		return;
	if (!fetch->changes_source) {
		uint64_t most = replicator->options.piece_size;
		fetch->asked_at = replicator->now;
		question_read(replicator, &fetch->question, fetch->file.hash, fetch->received,
		              (uint32_t)(fetch_remaining(fetch) < most ? fetch_remaining(fetch) : most), RESPONSE_MS);
	} else if (!fetch->writing) {
		fetch_choose_source(replicator, fetch);
	}
}

void fetch_start(struct replicator *replicator, struct fetch *fetch)
{
	assert(fetch->state == QUEUED);
	fetch->state = RECEIVING;
	if (fits(replicator, fetch, 0, &fetch->error))
		proceed(replicator, fetch);
	else
		end(replicator, fetch, &fetch->error);
}

static void note_refusal(struct fetch *fetch, const struct peer_reply *reply)
{
	fetch->candidates[fetch->source].failed = fetch->changes_source = true;
	if (fetch->error.code == ERR_TIMEOUT)
		return; /* A node that has not answered may have the file, so that remains the round's error. */
	if (reply->program != NULL && reply->program->size != fetch->file.size)
		error_set(&fetch->error, ERR_NOT_FOUND, "a node has this hash with another size");
	else if (reply->code != 0)
		error_set(&fetch->error, reply->code, "%s", reply->text);
	else
		error_set(&fetch->error, ERR_INVALID, "unexpected response from a node (expected a chunk of the file)");
}

static void take_piece(struct replicator *replicator, struct fetch *fetch, struct slice bytes)
{
	buffer_append_slice(&fetch->piece, bytes);
	fetch->received += bytes.size;
	fetch->candidates[fetch->source].probed = true;
	if (fetch->saw_corruption)
		return; /* Only a copy from a single source shows which source is damaged. */
	fetch->round = 0;
	fetch->changes_source = rank_of(replicator, fetch, best_candidate(replicator, fetch)) <
	                        rank_of(replicator, fetch, fetch->source);
}

static void on_reply(struct replicator *replicator, struct question *question, const struct peer_reply *reply)
{
	struct fetch *fetch = question->owner;
	bool has_file = reply->program != NULL && reply->program->size == fetch->file.size;
	if (fetch->state == PROBING) {
		fetch->candidates[fetch->source].probed = true;
		if (!has_file && reply->code != ERR_BUSY)
			note_refusal(fetch, reply);
		fetch_choose_source(replicator, fetch);
		return;
	}
	if (replicator->now - fetch->asked_at >= SLOW_PIECE_MS)
		budget_note_slow(replicator, &fetch->claim);
	if (has_file && reply->program->offset == fetch->received && reply->payload.size > 0 &&
	    reply->payload.size <= fetch_remaining(fetch))
		take_piece(replicator, fetch, reply->payload);
	else
		note_refusal(fetch, reply);
	proceed(replicator, fetch);
}

/* The last source is asked to verify its copy. Its response is not needed. */
static void start_again(struct replicator *replicator, struct fetch *fetch)
{
	assert(fetch_remaining(fetch) == 0);
	fetch->received = 0;
	fetch->saw_corruption = fetch->candidates[fetch->source].failed = true;
	question_read(replicator, &fetch->question, fetch->file.hash, 0, READ_TO_VERIFY, RESPONSE_MS);
	fetch_choose_source(replicator, fetch);
}

void replicator_written(struct replicator *replicator, msec now, const struct file_id *file,
                        const struct error *failure)
{
	struct fetch *fetch = find(replicator, file);
	assert(fetch != NULL && fetch->writing);
	bool was_last = fetch_remaining(fetch) == 0 && fetch->piece.size == 0;
	replicator->now = now;
	fetch->writing = false;
	fetch->has_part = failure == NULL && !was_last;
	if (failure != NULL)
		fetch->error = *failure;
	if (local_files_has(replicator, file)) { /* possibly from an upload */
		if (was_last && failure == NULL && replicator->options.agent && fetch->purposes == FETCH_FOR_STEP)
			local_files_find(replicator, file->hash)->cached = true;
		end(replicator, fetch, NULL);
	} else if (failure == NULL) {
		assert(!was_last);
		proceed(replicator, fetch);
	} else if (failure->code == ERR_CORRUPT && file->size > 0) {
		start_again(replicator, fetch);
	} else {
		if (failure->code == ERR_CORRUPT)
			error_set(&fetch->error, ERR_NOT_FOUND, "an empty file has another hash");
		end(replicator, fetch, &fetch->error);
	}
}

static void on_alarm(struct replicator *replicator, void *owner)
{
	struct fetch *fetch = owner;
	const struct disk_view *disk = &replicator->options.disk;
	assert(fetch->state == RESTING || fetch->state == FAILED);
	if (fetch->state == FAILED) {
		destroy(replicator, fetch);
	} else if (local_files_has(replicator, &fetch->file)) {
		end(replicator, fetch, NULL);
	} else if (fetch->purposes == FETCH_MISSING &&
	           disk->check_size(disk->context, fetch->file.size, &fetch->error) != 0) {
		end(replicator, fetch, &fetch->error);
	} else if (fetch->file.size == 0) {
		fetch->state = RECEIVING;
		write_piece(replicator, fetch);
	} else {
		error_set(&fetch->error, ERR_NOT_FOUND, "no other node is available");
		fetch->candidate_count = 0;
		fetch->server_is_named = false;
		list_candidates(replicator, fetch);
		fetch_choose_source(replicator, fetch);
	}
}

/* ---- Requests ---- */

/* Returns whether any of them is new. */
static bool add_names(struct fetch *fetch, const struct slice *names, size_t count)
{
	size_t before = fetch->name_count;
	for (size_t i = 0; i < count && fetch->name_count < NAMES_MAX; i++) {
		size_t at = 0;
		while (at < fetch->name_count && !slice_equal(fetch->names[at], names[i]))
			at++;
		if (at == fetch->name_count)
			fetch->names[fetch->name_count++] = slice_of(mem_format("%.*s", SLICE_ARGS(names[i])));
	}
	return fetch->name_count > before;
}

void replicator_fetch(struct replicator *replicator, const struct file_id *file, enum fetch_purpose purpose,
                      const struct slice *names, size_t name_count)
{
	struct fetch *fetch = find(replicator, file);
	if (purpose == FETCH_SPARE && (fetch != NULL || HASH_COUNT(replicator->fetches) >= FETCHES_MAX / 2))
		return;
	if (fetch != NULL && fetch->state == FAILED) {
		destroy(replicator, fetch);
		fetch = NULL;
	}
	if (fetch == NULL) {
		fetch = mem_zero(sizeof *fetch);
		file_key_set(&fetch->file, file->hash, file->size);
		fetch->began = replicator->now;
		fetch->claim.fetch = fetch;
		fetch->question = (struct question){.answered = on_reply, .owner = fetch};
		fetch->alarm = (struct alarm){.ring = on_alarm, .owner = fetch};
		HASH_ADD(hh, replicator->fetches, file, sizeof fetch->file, fetch);
		alarm_set(replicator, &fetch->alarm, replicator->now);
	}
	bool becomes_urgent = (purpose & URGENT) && !(fetch->purposes & URGENT);
	bool has_new_names = add_names(fetch, names, name_count);
	fetch->purposes |= purpose;
	if (has_new_names && fetch->state != RESTING)
		list_candidates(replicator, fetch);
	if ((has_new_names || becomes_urgent) && (fetch->state == QUEUED || fetch->state == PROBING))
		fetch_choose_source(replicator, fetch);
}

void replicator_serve_keep(struct replicator *replicator, msec now, uint64_t connection, uint32_t stream,
                           const Clusterd__Wire__KeepProgram *body)
{
	Clusterd__Wire__Program progress = CLUSTERD__WIRE__PROGRAM__INIT;
	struct slice names[NAMES_MAX];
	struct error error = {0};
	struct file_id file;
	file_key_set(&file, body->hash, body->size);
	replicator_use(replicator, now, file.hash);
	struct fetch *fetch = find(replicator, &file);
	progress.size = file.size;
	if (local_files_has(replicator, &file)) {
		progress.stored = true;
		releases_note_kept(local_files_find(replicator, file.hash));
		progress.offset = file.size;
	} else if (fetch != NULL && fetch->state == FAILED && (fetch->purposes & FETCH_FOR_PEER)) {
		error_set(&error, fetch->error.code, "cannot fetch the file: %s", fetch->error.text);
		destroy(replicator, fetch);
	} else if (fetch == NULL && HASH_COUNT(replicator->fetches) >= FETCHES_MAX) {
		error_set(&error, ERR_BUSY, "too many concurrent program downloads on this node (limit %u)",
		          FETCHES_MAX);
	} else {
		size_t count = body->n_at < NAMES_MAX ? body->n_at : NAMES_MAX;
		for (size_t i = 0; i < count; i++)
			names[i] = slice_of(body->at[i]);
		replicator_fetch(replicator, &file, FETCH_FOR_PEER, names, count);
		local_files_watch_fetches(replicator);
		progress.offset = fetches_received(replicator, &file);
	}
	if (error.code != 0)
		action_refuse(replicator, connection, stream, &error);
	else
		action_respond(replicator, connection, stream, &progress);
}

msec fetches_oldest_for_peer(const struct replicator *replicator)
{
	for (const struct fetch *fetch = replicator->fetches; fetch != NULL; fetch = fetch->hh.next) {
		if (fetch->purposes & FETCH_FOR_PEER)
			return fetch->began;
	}
	return MSEC_NEVER;
}

uint64_t fetches_received(const struct replicator *replicator, const struct file_id *file)
{
	const struct fetch *fetch = find(replicator, file);
	return fetch != NULL ? fetch->received : 0;
}

void fetches_file_added(struct replicator *replicator, const struct file_id *file)
{
	struct fetch *fetch = find(replicator, file);
	if (fetch != NULL && fetch->state == FAILED)
		destroy(replicator, fetch);
	else if (fetch != NULL && !fetch->writing)
		end(replicator, fetch, NULL);
}

void fetches_destroy(struct replicator *replicator)
{
	while (replicator->fetches != NULL)
		destroy(replicator, replicator->fetches);
}

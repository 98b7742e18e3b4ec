/* Knows which files are on this node, and decides when they are deleted.
 *
 * An agent deletes a file that has not been used for the grace period. A server searches its catalog periodically, and
 * keeps what that refers to. For a server, time counts only up to the start of the last search, so nothing expires while
 * searches fail or the server is behind. */
#include "coordinator/file_inventory.h"
#include "stored_files/internal.h"

#define PERIOD_MS 30000
#define IDLE_PERIOD_MS 150000  /* while the catalog refers to no file */
#define BACKLOG_PERIOD_MS 2000 /* while `status --wait` may wait for a file that is no longer referenced */
#define FULL_PERIOD_MS 1000    /* while the disk is full, and releasing files could help */
#define SLOW_FETCH_MS 2000     /* A server whose copy takes longer may be left out of the majority. */
#define REST_FACTOR 20         /* the pause after a search is at least this many times as long as the search */

struct local_files {
	struct local_file *files; /* by hash */
	msec counted_until;
	msec search_due;
	msec rested_at;   /* The pause that the last search has earned ends at this time. */
	bool is_outdated; /* Files have turned out to be missing since the present search began. */
	struct alarm slow_fetches;
	bool was_behind;  /* when a search was due */
	bool was_cut_off; /* in the last turn */
	bool searching;
	msec search_began;
	struct log_position search_position;
	uint64_t settled_index; /* the last search was at this index and left nothing to do; 0: no */
	bool searched, searched_as_voter, search_failed;
};

static void look_at_fetches(struct replicator *replicator, void *owner);

void local_files_create(struct replicator *replicator)
{
	replicator->store = mem_zero(sizeof *replicator->store);
	replicator->store->counted_until = replicator->options.agent ? MSEC_NEVER : 0;
	replicator->store->was_behind = true;
	replicator->store->slow_fetches.ring = look_at_fetches;
}

void local_files_destroy(struct replicator *replicator)
{
	while (replicator->store->files != NULL)
		replicator_remove(replicator, replicator->store->files->id.hash);
	alarm_set(replicator, &replicator->store->slow_fetches, MSEC_NEVER);
	mem_free(replicator->store);
}

/* ---- The files that are here ---- */

struct local_file *local_files_find(const struct replicator *replicator, const char *hash)
{
	struct local_file *file;
	HASH_FIND_STR(replicator->store->files, hash, file);
	return file;
}

struct local_file *local_files_first(const struct replicator *replicator)
{
	return replicator->store->files;
}

bool local_files_has(const struct replicator *replicator, const struct file_id *file)
{
	const struct local_file *local = local_files_find(replicator, file->hash);
	return local != NULL && local->id.size == file->size;
}

static void use(struct local_file *file, msec now)
{
	file->used = now;
	file->release = RELEASE_NONE;
}

void replicator_add(struct replicator *replicator, msec now, const struct file_id *file)
{
	struct local_file *local = local_files_find(replicator, file->hash);
	replicator->now = now;
	if (local == NULL) {
		local = mem_zero(sizeof *local);
		local->id = *file;
		HASH_ADD_STR(replicator->store->files, id.hash, local);
		replicator->store->settled_index = 0; /* The catalog may mention it without a size. */
	}
	local->id.size = file->size;
	use(local, now);
	local->cached = false;
	local->referenced |= missing_file_added(replicator, file);
	fetches_file_added(replicator, file);
}

void replicator_use(struct replicator *replicator, msec now, const char *hash)
{
	struct local_file *file = local_files_find(replicator, hash);
	replicator->now = now;
	if (file != NULL)
		use(file, now);
}

void replicator_remove(struct replicator *replicator, const char *hash)
{
	struct local_file *file = local_files_find(replicator, hash);
	if (file == NULL)
		return;
	if (file->referenced)
		replicator->store->settled_index = 0;
	HASH_DELETE(hh, replicator->store->files, file);
	mem_free(file);
}

bool replicator_is_empty(const struct replicator *replicator)
{
	return replicator->store->files == NULL;
}

void local_files_list(const struct replicator *replicator, bool cached, struct file_ids *files)
{
	for (const struct local_file *file = replicator->store->files; file != NULL; file = file->hh.next) {
		assert(!file->cached || replicator->options.agent);
		if (file->cached == cached)
			file_ids_add(files, &file->id);
	}
}

void replicator_list_cached(const struct replicator *replicator, struct file_ids *files)
{
	local_files_list(replicator, true, files);
}

void replicator_list_expired(const struct replicator *replicator, msec now, struct file_ids *files)
{
	msec until = msec_earlier(now, replicator->store->counted_until);
	for (const struct local_file *file = replicator->store->files; file != NULL; file = file->hh.next) {
		if (!file->referenced && until - file->used >= replicator->options.kept)
			file_ids_add(files, &file->id);
	}
}

/* ---- Searches ---- */

static msec period(const struct replicator *replicator, msec longest)
{
	bool hurries = replicator->full && !replicator_is_empty(replicator);
	return msec_earlier(replicator->options.kept / 4 + 1, hurries ? FULL_PERIOD_MS : longest);
}

void replicator_set_full(struct replicator *replicator, bool full)
{
	if (full && !replicator->full)
		replicator->store->search_due = 0;
	replicator->full = full;
}

/* The pause after the last search is kept, so that searches take a bounded share of the time. */
void replicator_search_soon(struct replicator *replicator)
{
	struct local_files *store = replicator->store;
	store->settled_index = 0;
	store->search_due = msec_earlier(store->search_due, store->rested_at);
	store->is_outdated = store->searching;
}

/* The leader commits a reference as soon as a majority has the file. A server that is still fetching it must learn of that,
 * because it tells the others only of files that a search has found missing. */
static void look_at_fetches(struct replicator *replicator, void *owner)
{
	msec oldest = fetches_oldest_for_peer(replicator);
	(void)owner;
	if (oldest == MSEC_NEVER)
		return;
	if (replicator->now - oldest >= SLOW_FETCH_MS)
		replicator_search_soon(replicator);
	local_files_watch_fetches(replicator);
}

void local_files_watch_fetches(struct replicator *replicator)
{
	if (!replicator->options.agent)
		alarm_advance(replicator, &replicator->store->slow_fetches, replicator->now + SLOW_FETCH_MS);
}

/* Up to the entry that gives a server its vote, a majority may have included its predecessor, whose copies are gone. So
 * the backlog is listed again once that entry is applied. */
static bool has_new_vote(const struct local_files *store, struct log_position position)
{
	return position.votes && !store->searched_as_voter && position.applied >= position.configuration;
}

bool replicator_begin_search(struct replicator *replicator, msec now, struct log_position position)
{
	struct local_files *store = replicator->store;
	assert(!replicator->options.agent);
	store->searched_as_voter &= position.votes;
	store->search_position.votes &= position.votes;
	if (store->was_cut_off && position.caught_up) /* Files may have been stored without this server. */
		replicator_search_soon(replicator);
	store->was_cut_off = !position.caught_up && store->searched;
	bool lists_backlog = !store->searched || has_new_vote(store, position);
	/* A file that was on a majority of the former voters may now be on one server, and the leader must learn of that. */
	bool has_other_voters = position.configuration != store->search_position.configuration &&
	                        position.applied >= position.configuration;
	bool is_urgent = (lists_backlog || has_other_voters) && !store->search_failed;
	if (store->searching || (now < store->search_due && !is_urgent))
		return false;
	if (!position.caught_up) {
		store->was_behind = true;
		return false;
	}
	/* Entries that the server had not seen may have referred to its files, so their grace period starts again. */
	for (struct local_file *file = store->files; store->was_behind && file != NULL; file = file->hh.next)
		use(file, now);
	store->was_behind = false;
	if (!lists_backlog && !has_other_voters && position.applied == store->settled_index) {
		store->counted_until = now;
		store->search_due = now + period(replicator, PERIOD_MS);
		return false;
	}
	store->searching = true;
	store->search_began = now;
	store->search_position = position;
	return true;
}

msec replicator_search_deadline(const struct replicator *replicator)
{
	const struct local_files *store = replicator->store;
	return store->searching || store->was_behind ? MSEC_NEVER : store->search_due;
}

static void mark_referenced(struct replicator *replicator, const struct file_inventory *inventory)
{
	const struct file_ids *mentioned = &inventory->mentioned;
	for (struct local_file *file = replicator->store->files; file != NULL; file = file->hh.next) {
		file->used = file->referenced ? replicator->now : file->used;
		file->referenced = file->released = false;
	}
	for (size_t i = 0; i < mentioned->count; i++) {
		struct local_file *file = local_files_find(replicator, mentioned->all[i].hash);
		if (file != NULL)
			file->referenced = true;
	}
	for (size_t i = 0; i < inventory->released.count; i++) {
		struct local_file *file = local_files_find(replicator, inventory->released.all[i].hash);
		if (file != NULL)
			file->released = !file->referenced;
	}
}

/* Returns the longest pause before the next search. */
static msec take_inventory(struct replicator *replicator, const struct file_inventory *inventory)
{
	struct local_files *store = replicator->store;
	bool new_vote = has_new_vote(store, store->search_position);
	mark_referenced(replicator, inventory);
	releases_searched(replicator, store->search_position.applied);
	size_t missing = missing_update(replicator, inventory, !store->searched || new_vote);
	reports_add(replicator, &inventory->unrecorded);
	store->searched = true;
	store->searched_as_voter |= new_vote;
	store->counted_until = store->search_began;
	if (missing == 0 && !inventory->has_unused)
		store->settled_index = store->search_position.applied;
	if (missing_backlog(replicator).files > 0)
		return BACKLOG_PERIOD_MS;
	return inventory->mentioned.count > 0 || inventory->has_unused ? PERIOD_MS : IDLE_PERIOD_MS;
}

void replicator_searched(struct replicator *replicator, msec now, const struct file_inventory *inventory)
{
	struct local_files *store = replicator->store;
	assert(store->searching);
	replicator->now = now;
	store->searching = false;
	store->search_failed = inventory == NULL;
	store->settled_index = 0;
	msec pause = period(replicator, inventory != NULL ? take_inventory(replicator, inventory) : BACKLOG_PERIOD_MS);
	msec rest = (now - store->search_began) * REST_FACTOR;
	store->rested_at = now + (rest > FULL_PERIOD_MS ? rest : FULL_PERIOD_MS);
	store->search_due = now + (rest > pause ? rest : pause);
	if (store->is_outdated)
		replicator_search_soon(replicator);
}

struct file_backlog replicator_backlog(const struct replicator *replicator)
{
	struct file_backlog backlog = missing_backlog(replicator);
	backlog.known = replicator->store->searched;
	backlog.known_as_voter = replicator->store->searched_as_voter;
	backlog.search_failed = replicator->store->search_failed;
	return backlog;
}

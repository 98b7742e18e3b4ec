/* The leader's use of the table stored_file: it decides which mentions of hashes are files, and proposes the changes.
 *
 * A node acknowledges an upload only when the table has it, or else after it has told the other members that it has
 * unrecorded files (stored_files/reports.c). As long as no member says so, a hash without a row is text, and
 * its write asks no other node. If the file comes later, its upload waits instead (coordinator/mentioned_hashes.h). */
#include "coordinator/file_inventory.h"
#include "coordinator/state/cluster/stored_files.h"
#include "node/calls/internal.h"
#include "records/node_faults.h"

#define REVIEWED_FILES_MAX 32768 /* of each kind after one search, so that the loop is not blocked */

static bool records_files(const struct node *node)
{
	return node->ready && node->leader && !node->failed;
}

static bool may_lack_uploads(const struct node *node)
{
	struct gossip_member member;
	struct slice value;
	for (uint64_t id = 0; gossip_next(node->gossip, id, &member); id = member.id) {
		if (gossip_is_live(&member) && gossip_value(&member, KEY_HAS_UNRECORDED_FILES, &value))
			return true;
	}
	return !records_files(node) || node_applied_index(node) < node->uploads_proposed;
}

static struct stored_file read_row(struct node *node, const struct file_id *file)
{
	struct stored_file row;
	struct error error;
	if (catalog_stored_file_read(node->catalog, slice_of(file->hash), &row) != 0 && !node->failed) {
		error_set(&error, ERR_IO, "cannot read the catalog: %s", catalog_error(node->catalog));
		node_fail(node, &error);
	}
	return row;
}

/* An event that keeps a row is proposed even if it seems to change nothing, unless the row is referenced: the entries that
 * are not applied yet cannot delete such a row. */
static bool is_worth_proposing(struct node *node, enum stored_file_event event, const struct file_id *file, msec kept)
{
	struct stored_file row = read_row(node, file);
	if (event == FILE_UNUSED)
		return stored_file_change(&row, event, node_time(node), kept);
	return file->size != FILE_SIZE_UNKNOWN && (!slice_is(row.state, STORED_REFERENCED) || row.size != file->size);
}

bool file_records_propose(struct node *node, enum stored_file_event event, const struct file_ids *files, msec kept)
{
	char prefixes[STORED_FILES_MAX * STORED_FILE_PREFIX_DIGITS];
	uint64_t sizes[STORED_FILES_MAX];
	size_t count = 0;
	bool proposed = false;
	for (size_t i = 0; i < files->count && records_files(node); i++) {
		if (is_worth_proposing(node, event, &files->all[i], kept)) {
			memcpy(prefixes + count * STORED_FILE_PREFIX_DIGITS, files->all[i].hash,
			       STORED_FILE_PREFIX_DIGITS);
			sizes[count++] = files->all[i].size;
		}
		if (count == 0 || (count < STORED_FILES_MAX && i + 1 < files->count))
			continue;
		Log__Entry command = ENTRY_STORED_FILES(.event = event,
		                                        .prefixes = to_bytes((struct slice){
								prefixes, count * STORED_FILE_PREFIX_DIGITS}),
		                                        .sizes = sizes, .n_sizes = count,
		                                        .kept_ms = msec_earlier(kept, STORED_FILE_KEPT_MAX_MS));
		node_propose(node, &command, true);
		proposed = true;
		count = 0;
	}
	return proposed;
}

/* Returns false if the mention is text. */
static bool resolve_mention(struct node *node, struct file_id *mention, struct file_ids *expired,
                            struct file_ids *wanted)
{
	struct stored_file row = read_row(node, mention);
	/* An upload can be recorded before the write is applied. */
	mentioned_hashes_add(&node->mentioned, mention->hash, raft_last_index(node->raft) + 1);
	if (stored_file_has_expired(&row, node_time(node))) {
		/* The nodes may have deleted the file, and its row would then make it count as lost. */
		file_ids_add(expired, mention);
		return true;
	}
	if (row.state.size == 0 || slice_is(row.state, STORED_FORGOTTEN))
		return may_lack_uploads(node);
	mention->size = row.size;
	file_ids_add(wanted, mention);
	return true;
}

void file_records_resolve(struct node *node, struct file_ids *files)
{
	struct file_ids expired = {0}, wanted = {0};
	size_t kept = 0;
	for (size_t i = 0; i < files->count; i++) {
		if (files->all[i].size != FILE_SIZE_UNKNOWN || resolve_mention(node, &files->all[i], &expired, &wanted))
			files->all[kept++] = files->all[i];
	}
	files->count = kept;
	file_records_propose(node, FILE_UNUSED, &expired, 0);
	/* If the copying fails, the row must not expire while the client retries, or the write would pass as text. */
	file_records_propose(node, FILE_REFERENCED, &wanted, 0);
	file_ids_finish(&wanted);
	file_ids_finish(&expired);
}

static void propose_some(struct node *node, enum stored_file_event event, struct file_ids files, msec kept)
{
	files.count = files.count < REVIEWED_FILES_MAX ? files.count : REVIEWED_FILES_MAX;
	file_records_propose(node, event, &files, kept);
}

/* A file is in use while a write waits for it. Otherwise its row could expire meanwhile, and the retry would pass as text. */
static void propose_unused(struct node *node, const struct file_ids *unreferenced, msec kept)
{
	struct file_ids awaited = {0}, used = {0}, unused = {0};
	files_list_awaited(node, &awaited);
	for (size_t i = 0; i < awaited.count; i++) {
		struct stored_file row = read_row(node, &awaited.all[i]);
		if (row.state.size > 0 && !slice_is(row.state, STORED_FORGOTTEN) &&
		    !stored_file_has_expired(&row, node_time(node)))
			file_ids_add_hash(&used, row.hash_prefix, row.size);
	}
	file_ids_unique(&used);
	for (size_t i = 0; i < unreferenced->count && unused.count < REVIEWED_FILES_MAX; i++) {
		if (!file_ids_contain(&used, &unreferenced->all[i]))
			file_ids_add(&unused, &unreferenced->all[i]);
	}
	propose_some(node, FILE_REFERENCED, used, kept);
	file_records_propose(node, FILE_UNUSED, &unused, kept);
	file_ids_finish(&unused);
	file_ids_finish(&used);
	file_ids_finish(&awaited);
}

void node_files_reviewed(struct node *node, const struct file_inventory *inventory, msec kept)
{
	Log__Entry command = ENTRY_STORED_FILES(.instances = (uint64_t *)inventory->ended_releases,
	                                        .n_instances = inventory->ended_release_count);
	mentioned_hashes_reset(&node->mentioned, &inventory->mentioned, inventory->index);
	if (node->room == NODE_ROOM_EXHAUSTED)
		return;
	propose_some(node, FILE_REFERENCED, inventory->used, kept);
	propose_unused(node, &inventory->unused, kept);
	if (records_files(node) && inventory->ended_release_count > 0)
		node_propose(node, &command, true);
}

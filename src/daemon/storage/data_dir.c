#include "daemon/storage/data_dir.h"

#include "base/hex.h"
#include "base/memory.h"
#include "catalog/file/copy.h"
#include "daemon/storage/catalog_name.h"
#include "daemon/storage/damage.h"
#include "daemon/storage/repair.h"
#include "daemon/storage/servers.h"
#include "os/log.h"
#include "records/cluster_id.h"
#include "store/lock.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <pwd.h>
#include <stdio.h>
#include <string.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <unistd.h>

#define NODE_ID_LIMIT ((uint64_t)1 << 53)

static_assert(VOTE_FOUNDERS_MAX == RAFT_VOTERS_MAX, "each voter may be a founder");
static_assert(VOTE_CLUSTER_ID_SIZE >= NODE_CLUSTER_ID_SIZE, "the file has room for an id");

/* --- identity ------------------------------------------------------------------------------------------------------ */

static void copy_id(char *to, const char *from)
{
	memcpy(to, from, NODE_CLUSTER_ID_SIZE - 1);
	to[NODE_CLUSTER_ID_SIZE - 1] = '\0';
}

void data_dir_identity(const struct vote_state *vote, struct node_identity *ret_identity)
{
	struct node_identity identity = {.founder_count = vote->founder_count};
	copy_id(identity.cluster_id, vote->cluster_id);
	copy_id(identity.pledged_id, vote->pledged_id);
	memcpy(identity.founders, vote->founders, sizeof identity.founders);
	*ret_identity = identity;
}

void data_dir_set_identity(struct vote_state *vote, const struct node_identity *identity)
{
	memset(vote->cluster_id, 0, sizeof vote->cluster_id);
	memset(vote->pledged_id, 0, sizeof vote->pledged_id);
	copy_id(vote->cluster_id, identity->cluster_id);
	copy_id(vote->pledged_id, identity->pledged_id);
	vote->founder_count = identity->founder_count;
	memcpy(vote->founders, identity->founders, sizeof vote->founders);
}

static int random_bytes(void *bytes, size_t size, struct error *error)
{
	if (getrandom(bytes, size, 0) != (ssize_t)size)
		return error_set(error, ERR_IO, "cannot generate random numbers: %s", strerror(errno));
	return 0;
}

int data_dir_draw_node_id(uint64_t *ret_id, struct error *error)
{
	uint64_t number;
	int code = random_bytes(&number, sizeof number, error);
	if (code == 0)
		*ret_id = number % (NODE_ID_LIMIT - 1) + 1;
	return code;
}

/* A node without an identity gets one. Without a cluster, also a promised one, it begins a cluster of one, unless it is to join others
 * or begin one with them. */
static int need_identity(const struct config *config, struct vote_state *vote, struct error *error)
{
	unsigned char bytes[16];
	bool alone = config->expect == 0 && config->join_count == 0 && !config->agent && config->cluster == NULL;
	bool unbound = vote->cluster_id[0] == '\0' && vote->pledged_id[0] == '\0';
	int code = random_bytes(bytes, sizeof bytes, error);
	if (code == 0 && vote->node_id == 0)
		code = data_dir_draw_node_id(&vote->node_id, error);
	if (code != 0 || !alone || !unbound)
		return code;
	hex_encode(bytes, 16, vote->cluster_id);
	vote->founder_count = 1;
	vote->founders[0] = vote->node_id;
	return 0;
}

/* --- opening ------------------------------------------------------------------------------------------------------- */

static int open_empty_catalog(struct data_dir *data, const char *path, struct error *error)
{
	static const char *const suffixes[] = {"-wal", "-shm", ""};
	catalog_close(data->catalog);
	data->catalog = NULL;
	for (size_t i = 0; i < sizeof suffixes / sizeof suffixes[0]; i++) {
		char *name = mem_format("%s%s", path, suffixes[i]);
		int code = 0;
		if (unlink(name) != 0 && errno != ENOENT)
			code = error_set(error, ERR_IO, "cannot remove %s: %s", name, strerror(errno));
		mem_free(name);
		if (code != 0)
			return code;
	}
	return catalog_open(path, NULL, &data->catalog, error);
}

/* Appends the name of a table that another program has changed. Such a change can also be why the catalog does not open. */
static int open_and_check(struct data_dir *data, const char *path, struct buffer *change, struct error *error)
{
	struct error ignored;
	int code = catalog_open(path, NULL, &data->catalog, error);
	if (code == 0)
		return catalog_find_change(path, change, error);
	if (code == ERR_CORRUPT)
		catalog_find_change(path, change, &ignored);
	return code;
}

static int undo_change(const struct config *config, struct data_dir *data, const char *path, const char *change,
                       struct error *error)
{
	char *cause = mem_format(CATALOG_CHANGED, change);
	int code = repair_catalog(config, data, path, cause, false, error);
	if (code == ERR_NOT_FOUND)
		code = error_set(error, ERR_CONFLICT,
		                 "%s, and no other server is known to repair %s from. To undo the change, %s. "
		                 "To keep it, run clusterd --salvage FILE and restore FILE. See docs/operations/recovery.md",
		                 cause, path,
		                 data->recovery.first_index <= 1 ? "delete catalog.db, catalog.db-wal and catalog.db-shm and start "
		                                                   "again, which rebuilds them from the Raft log"
		                                                 : "restore a backup");
	mem_free(cause);
	return code;
}

static int open_catalog(const struct config *config, struct data_dir *data, const char *path, struct error *error)
{
	struct buffer change = BUFFER_EMPTY;
	int code = open_and_check(data, path, &change, error);
	bool served = data->recovery.last_index > 0 || data->vote.founder_count > 0;
	if (change.size > 0 && !served) {
		/* An agent, or a server with no entry yet: it fetches everything again. */
		log_write(LOG_WARNING, "catalog", CATALOG_CHANGED "; discarding this node's copy", buffer_string(&change));
		code = open_empty_catalog(data, path, error);
	} else if (change.size > 0) {
		catalog_close(data->catalog);
		data->catalog = NULL;
		code = undo_change(config, data, path, buffer_string(&change), error);
		buffer_clear(&change);
		if (code == 0)
			code = open_and_check(data, path, &change, error);
		if (change.size > 0)
			code = error_set(error, ERR_BUSY, CATALOG_CHANGED " again", buffer_string(&change));
	}
	buffer_finish(&change);
	return code;
}

static void note_any(void *context, const struct catalog_node *row)
{
	(void)row;
	*(bool *)context = true;
}

/* The node may have had the other role. A server's vote counts as long as it has a seat: it does not become an agent. What an agent
 * has fetched is in no log: a server that began with it would give what is registered other versions than all others. */
static int fit_role(const struct config *config, struct data_dir *data, const char *path, struct error *error)
{
	struct buffer files = BUFFER_EMPTY;
	struct buffer attachments = BUFFER_EMPTY;
	uint64_t applied = 0;
	int code = catalog_meta_number(data->catalog, "applied_index", &applied);
	if (code != 0)
		return error_set(error, code, "%s: %s", path, catalog_error(data->catalog));
	bool served = applied > 0 || data->recovery.last_index > 0 || data->vote.founder_count > 0;
	if (config->agent && served)
		return error_set(error, ERR_CONFLICT,
		                 "%s is a server's data directory and cannot be used by an agent; remove the server "
		                 "from the cluster, then delete the directory",
		                 config->data_dir);
	bool fetched = !served && catalog_unit_read(data->catalog, 1, &files, &attachments, NULL) == 0;
	if (!served && catalog_nodes(data->catalog, note_any, &fetched) != 0)
		code = error_set(error, ERR_IO, "%s: %s", path, catalog_error(data->catalog));
	buffer_finish(&files);
	buffer_finish(&attachments);
	return code == 0 && fetched && !config->agent ? open_empty_catalog(data, path, error) : code;
}

static int check_cluster_id(struct data_dir *data, const char *path, struct error *error)
{
	struct buffer known = BUFFER_EMPTY;
	struct slice own = slice_of(data->vote.cluster_id);
	int code = catalog_meta_text(data->catalog, "cluster_id", &known);
	if (code == 0 && known.size == 0 && own.size != 0) {
		code = catalog_begin(data->catalog);
		if (code == 0)
			code = catalog_meta_set_text(data->catalog, "cluster_id", own);
		if (code == 0)
			code = catalog_commit(data->catalog);
	} else if (code == 0 && !slice_equal(buffer_slice(&known), own)) {
		code = error_set(error, ERR_CORRUPT,
		                 "%s is the catalog of cluster %.*s, but the Raft log belongs to %s%.*s: the data "
		                 "directory mixes files from two nodes. Put this node's own files back, or restore a backup",
		                 path, SLICE_ARGS(buffer_slice(&known)), own.size != 0 ? "cluster " : "no cluster",
		                 SLICE_ARGS(own));
		buffer_finish(&known);
		return code;
	}
	buffer_finish(&known);
	if (code != 0)
		return error_set(error, code, "%s: %s", path, catalog_error(data->catalog));
	return 0;
}

static int note_facts(void *context, const struct wal_record *record, struct error *error)
{
	return log_facts_add(context, record, error);
}

struct entry_term {
	uint64_t term;
	bool seen;
};

static int note_term(void *context, const struct wal_record *record, struct error *error)
{
	struct entry_term *entry = context;
	(void)error;
	entry->term = record->term;
	entry->seen = true;
	return 1; /* the others do not matter */
}

/* Whether the log goes on where the catalog ends. A catalog that was restored or taken from another node may be ahead of its log; or
 * be of another history than what the log has at its place and after it, which then came to nothing. */
static int log_fits(struct data_dir *data, uint64_t applied, uint64_t applied_term, bool *ret_fits, struct error *error)
{
	struct entry_term entry = {0};
	*ret_fits = true;
	if (applied == 0)
		return 0;
	if (data->recovery.last_index < applied) {
		*ret_fits = false;
		return 0;
	}
	if (data->recovery.first_index > applied)
		return 0;
	int code = disk_scan(data->disk, applied - 1, note_term, &entry, error);
	*ret_fits = !entry.seen || entry.term == applied_term;
	return code < 0 ? code : 0;
}

/* What the catalog has is on the disk before the log lets go of it. */
static int empty_log(struct data_dir *data, const char *path, uint64_t applied, struct error *error)
{
	uint64_t settled = 0;
	bool complete = false;
	int code = catalog_checkpoint(path, &settled, &complete, error);
	if (code == 0)
		code = disk_reset(data->disk, applied + 1, error);
	data->recovery.first_index = applied + 1;
	data->recovery.last_index = applied;
	return code;
}

static int scan_log(struct data_dir *data, const char *path, struct error *error)
{
	uint64_t applied = 0;
	uint64_t applied_term = 0;
	bool fits;
	int code = catalog_meta_number(data->catalog, "applied_index", &applied);
	if (code == 0)
		code = catalog_meta_number(data->catalog, "applied_term", &applied_term);
	if (code != 0)
		return error_set(error, code, "%s: %s", path, catalog_error(data->catalog));
	code = log_fits(data, applied, applied_term, &fits, error);
	if (code != 0)
		return code;
	return fits ? disk_scan(data->disk, applied, note_facts, &data->facts, error) : empty_log(data, path, applied, error);
}

/* Who was started without join and expect first, and gets them now, may mean to join another cluster. */
static void tell_alone(const struct config *config, const struct vote_state *vote)
{
	if (config->cluster != NULL && vote->cluster_id[0] != '\0' && !cluster_id_continues(vote->cluster_id, config->cluster))
		log_write(LOG_WARNING, "node", "the option cluster is %s, but the node stays in cluster %s, to which %s belongs",
		          config->cluster, vote->cluster_id, config->data_dir);
	if (vote->founder_count == 1 && (config->expect > 1 || config->join_count > 0))
		log_write(LOG_INFO, "node",
		          "this node bootstrapped cluster %s on its own and will not join another unless %s is removed "
		          "first",
		          vote->cluster_id, config->data_dir);
}

int data_dir_check(const struct config *config, struct error *error)
{
	struct stat vote;
	char *path = mem_format("%s/vote", config->data_dir);
	bool foreign = stat(path, &vote) == 0 && vote.st_uid != geteuid();
	const struct passwd *owner = foreign ? getpwuid(vote.st_uid) : NULL;
	mem_free(path);
	if (!foreign)
		return 0;
	return error_set(error, ERR_DENIED,
	                 "data directory %s belongs to %s (uid %u); start the node as that user, so that new files stay writable for it",
	                 config->data_dir, owner != NULL ? owner->pw_name : "another user", (unsigned)vote.st_uid);
}

/* It holds everything: who may enter the directory, which may have been there before, is not to read it for that. */
static void create_catalog(const char *path)
{
	int file = open(path, O_CREAT | O_RDWR | O_CLOEXEC, DATA_DIR_CATALOG_MODE);
	if (file >= 0)
		close(file); /* or SQLite says why not */
}

/* The catalog and the log must leave no gap between them. */
static int open_whole_catalog(const struct config *config, struct data_dir *data, const char *path, struct error *error)
{
	uint64_t applied = 0;
	create_catalog(path);
	int code = open_catalog(config, data, path, error);
	if (code == 0 && (code = catalog_meta_number(data->catalog, "applied_index", &applied)) != 0)
		error_set(error, code, "%s: %s", path, catalog_error(data->catalog));
	if (code == 0 && applied + 1 < data->recovery.first_index)
		return error_set(error, ERR_CORRUPT, "catalog.db ends at entry %" PRIu64 ", but the Raft log begins at entry %" PRIu64,
		                 applied, data->recovery.first_index);
	return code;
}

/* What the witness says of the catalog ends with the first write to it. */
static int forget_stop(struct witness *witness, struct error *error)
{
	bool hashed = witness->catalog_hash != 0;
	witness->catalog_hash = 0;
	witness->suspect = false;
	return witness_save(witness, hashed, error);
}

static int open_repaired_catalog(const struct config *config, struct data_dir *data, const char *path, struct error *error)
{
	struct witness *witness = disk_witness(data->disk);
	int code = damage_check_catalog(witness, path, error);
	if (code == 0)
		code = forget_stop(witness, error);
	if (code == 0)
		code = open_whole_catalog(config, data, path, error);
	if (code != ERR_CORRUPT)
		return code;
	catalog_close(data->catalog);
	data->catalog = NULL;
	create_catalog(path);
	code = damage_mend_catalog(config, data, path, error);
	if (code == 0)
		code = forget_stop(witness, error);
	return code == 0 ? open_whole_catalog(config, data, path, error) : code;
}

static bool has_applied_entries(const char *path)
{
	struct catalog_facts facts = CATALOG_FACTS_EMPTY;
	struct error ignored;
	bool applied = access(path, F_OK) == 0 && catalog_facts_read(path, &facts, &ignored) == 0 && facts.applied_index > 0;
	catalog_facts_finish(&facts);
	return applied;
}

static int open_disk(const struct disk_options *options, struct data_dir *data, struct error *error)
{
	int code = disk_open(options, &data->disk, &data->vote, &data->recovery, error);
	if (code != 0)
		return code;
	*options->ret_loss = data->vote.node_id == 0 ? LOSS_VOTE : LOSS_LOG;
	if (data->vote.node_id == 0 && (data->recovery.last_index > 0 || has_applied_entries(options->catalog_path)))
		return error_set(error, ERR_CORRUPT, "the file vote is missing");
	return disk_witness(data->disk)->suspect ? damage_check_log(data, error) : 0;
}

/* Once the vote is repaired, the log may turn out to be damaged too. */
static int open_repaired_disk(const struct config *config, struct data_dir *data, const char *path, struct error *error)
{
	enum store_loss loss = LOSS_NONE;
	struct disk_options options = {
		.directory = config->data_dir, .catalog_path = path, .log_tail = (uint64_t)config->log_tail, .ret_loss = &loss,
	};
	int code = open_disk(&options, data, error);
	for (int attempt = 0; attempt < 2 && code == ERR_CORRUPT; attempt++) {
		disk_close(data->disk);
		data->disk = NULL;
		code = damage_mend_store(config, loss, error);
		if (code == 0)
			code = open_disk(&options, data, error);
	}
	return code;
}

int data_dir_open(const struct config *config, struct data_dir *data, struct error *error)
{
	char *path = mem_format("%s/catalog.db", config->data_dir);
	*data = (struct data_dir){0};
	int code = lock_take_directory(config->data_dir, &data->lock, error);
	data->locked = code == 0;
	if (code == 0) /* A server's catalog keeps its name, and fit_role refuses it to an agent. */
		code = catalog_name_fit(config->data_dir, config->agent && !has_applied_entries(path), error);
	mem_free(path);
	path = catalog_name_path(config->data_dir);
	if (code == 0)
		code = open_repaired_disk(config, data, path, error);
	if (code == 0)
		code = need_identity(config, &data->vote, error);
	if (code == 0) {
		data->vote.starts++;
		code = disk_keep(data->disk, &data->vote, error);
	}
	if (code == 0)
		code = open_repaired_catalog(config, data, path, error);
	if (code == 0)
		code = fit_role(config, data, path, error);
	if (code == 0)
		code = check_cluster_id(data, path, error);
	if (code == 0)
		code = scan_log(data, path, error);
	if (code == 0 && data->recovery.first_index > 1)
		servers_update_file(path);
	mem_free(path);
	if (code == 0)
		tell_alone(config, &data->vote);
	if (code == 0 && data->recovery.torn_bytes > 0)
		log_write(LOG_WARNING, "store", "%s: truncated an incomplete write of %" PRIu64 " bytes at the end",
		          data->recovery.torn_file, data->recovery.torn_bytes);
	return code;
}

/* Reads and writes the witness, and opens the vote and the log with its help. witness.h explains the design.
 *
 * The file is written in place and fits into one sector. Little-endian:
 *   0 a copy of the vote file · 216 end of the log · 224 hash of the catalog · 232 flags · 240 checksum of all before */
#include "store/witness.h"

#include "store/wal_private.h"

#include <endian.h>
#include <errno.h>
#include <inttypes.h>
#include <xxhash.h>

#define FLAG_SUSPECT 1u

struct witness_bytes {
	char vote[VOTE_SIZE];
	uint64_t log_end, catalog_hash, flags, checksum;
	uint64_t
		rows_hash; /* The files of releases before 0.11 end before this. If it is damaged, it matches nothing. */
};

static uint64_t checksum_of(const struct witness_bytes *bytes)
{
	return htole64(XXH3_64bits(bytes, offsetof(struct witness_bytes, checksum)));
}

void witness_load(struct witness *witness, struct fs *fs)
{
	struct witness_bytes bytes = {0};
	struct fs_file *file;
	*witness = (struct witness){.fs = fs};
	if (fs->operations->open(fs, WITNESS_FILE, false, &file) != 0)
		return;
	int64_t size = fs->operations->read(file, 0, &bytes, sizeof bytes);
	fs->operations->close(file);
	if (size < (int64_t)offsetof(struct witness_bytes, rows_hash) || bytes.checksum != checksum_of(&bytes) ||
	    vote_decode(bytes.vote, sizeof bytes.vote, &witness->vote, NULL) != 0)
		return;
	witness->valid = true;
	witness->log_end = le64toh(bytes.log_end);
	witness->catalog_hash = le64toh(bytes.catalog_hash);
	witness->rows_hash = le64toh(bytes.rows_hash);
	witness->suspect = (le64toh(bytes.flags) & FLAG_SUSPECT) != 0;
}

int witness_save(struct witness *witness, bool sync, struct error *error)
{
	const struct fs_operations *operations = witness->fs->operations;
	struct witness_bytes bytes = {
		.log_end = htole64(witness->log_end),
		.catalog_hash = htole64(witness->catalog_hash),
		.rows_hash = htole64(witness->rows_hash),
		.flags = htole64(witness->suspect ? FLAG_SUSPECT : 0),
	};
	vote_encode(&witness->vote, bytes.vote);
	bytes.checksum = checksum_of(&bytes);
	witness->valid = true;
	int result = witness->file == NULL ? operations->open(witness->fs, WITNESS_FILE, true, &witness->file) : 0;
	if (result == 0)
		result = operations->write(witness->file, 0, &bytes, sizeof bytes);
	if (result == 0 && sync)
		result = operations->sync(witness->file);
	if (result == 0)
		return 0;
	int code = result == -ENOSPC || result == -EDQUOT ? ERR_NO_SPACE : ERR_IO;
	return error_caused(error, error_set(error, code, "cannot write " WITNESS_FILE ": %s", strerror(-result)),
	                    -result);
}

void witness_close(struct witness *witness)
{
	if (witness->file != NULL)
		witness->fs->operations->close(witness->file);
	witness->file = NULL;
}

void witness_raise(struct witness *witness, uint64_t log_end)
{
	struct error ignored; /* a witness that is behind only proves less */
	if (witness == NULL || witness->file == NULL || log_end <= witness->log_end)
		return;
	witness->log_end = log_end;
	witness_save(witness, false, &ignored);
}

int witness_lower(struct witness *witness, uint64_t log_end, struct error *error)
{
	if (witness == NULL || witness->file == NULL || log_end >= witness->log_end)
		return 0;
	uint64_t before = witness->log_end;
	witness->log_end = log_end;
	int code = witness_save(witness, true, error);
	if (code != 0)
		witness->log_end = before;
	return code;
}

/* --- the store ----------------------------------------------------------------------------------------------------- */

bool store_has_log(struct fs *log_fs)
{
	struct buffer names = BUFFER_EMPTY;
	bool found = log_fs->operations->list(log_fs, &names) != 0;
	for (size_t at = 0; at < names.size && !found; at += strlen(names.data + at) + 1) {
		bool is_segment = false;
		found = segment_parse_name(names.data + at, &is_segment) != 0 && is_segment;
	}
	buffer_finish(&names);
	return found;
}

static bool is_older(const struct vote_state *vote, const struct vote_state *seen)
{
	bool forgot_vote = vote->term == seen->term && seen->voted_for != 0 && vote->voted_for != seen->voted_for;
	bool forgot_cluster = seen->cluster_id[0] != '\0' && vote->cluster_id[0] == '\0';
	return vote->starts < seen->starts || vote->term < seen->term || forgot_vote || forgot_cluster;
}

static int open_vote(struct store *store, struct fs *fs, struct error *error)
{
	struct witness *witness = &store->witness;
	witness_load(witness, fs);
	int code = vote_load(fs, &store->vote, error);
	if (code == ERR_NOT_FOUND)
		return witness->valid ? error_set(error, ERR_CORRUPT, "the file vote is missing") : 0;
	if (code != 0 || !witness->valid)
		return code;
	if (store->vote.node_id != witness->vote.node_id)
		return error_set(error, ERR_CORRUPT, "the file vote belongs to another node");
	if (is_older(&store->vote, &witness->vote))
		return error_set(error, ERR_CORRUPT, "the file vote is an older copy");
	/* The node has run since without keeping the witness, as earlier releases do. */
	if (store->vote.starts != witness->vote.starts)
		*witness = (struct witness){.fs = fs};
	return 0;
}

/* The log is created before the first start is counted. */
static int open_log(struct store *store, struct fs *log_fs, const struct wal_options *options, struct error *error)
{
	struct wal_options witnessed = *options;
	witnessed.witness = &store->witness;
	if (store->vote.starts > 0 && !store_has_log(log_fs))
		return error_set(error, ERR_CORRUPT, "the Raft log is missing from log/");
	int code = wal_open(log_fs, &witnessed, &store->wal, &store->recovery, error);
	if (code == 0 && store->recovery.last_index < store->witness.log_end)
		return error_set(error, ERR_CORRUPT,
		                 "the Raft log in log/ ends at entry %" PRIu64 ", but entries up to %" PRIu64
		                 " were synced",
		                 store->recovery.last_index, store->witness.log_end);
	return code;
}

int store_open(struct store *store, struct fs *fs, struct fs *log_fs, const struct wal_options *options,
               struct error *error)
{
	*store = (struct store){.loss = LOSS_VOTE};
	int code = open_vote(store, fs, error);
	if (code != 0)
		return code;
	store->loss = LOSS_LOG;
	code = open_log(store, log_fs, options, error);
	if (code != 0)
		return code;
	store->loss = LOSS_NONE;
	store->witness.log_end = store->recovery.last_index;
	return 0;
}

int store_save_vote(struct store *store, const struct vote_state *vote, struct error *error)
{
	int code = vote_save(store->witness.fs, vote, error);
	if (code != 0)
		return code;
	store->witness.vote = *vote;
	return witness_save(&store->witness, false, error);
}

void store_close(struct store *store)
{
	wal_close(store->wal);
	store->wal = NULL;
	witness_close(&store->witness);
}

/* Decides what to do about a damaged vote, log or catalog, and does it. damage.h has the rules. */
#include "daemon/storage/damage.h"

#include "base/memory.h"
#include "catalog/file/page_sums.h"
#include "daemon/storage/catalog_name.h"
#include "daemon/storage/remains.h"
#include "daemon/storage/repair.h"
#include "os/log.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

/* Larger catalogs would delay every start or stop noticeably. */
#define HASHED_BYTES_MAX (256 << 20)
#define CHECKED_BYTES_MAX (32 << 20)

#define MANUAL "See docs/reference/recovery.md"

static off_t size_of(const char *path, const char *suffix)
{
	struct stat status;
	char *name = mem_format("%s%s", path, suffix);
	off_t size = stat(name, &status) == 0 ? status.st_size : 0;
	mem_free(name);
	return size;
}

/* --- moving files aside -------------------------------------------------------------------------------------------- */

static void remove_files_in(const char *path)
{
	struct buffer names = BUFFER_EMPTY;
	struct fs *fs;
	if (fs_posix_create(path, &fs) != 0)
		return;
	fs->operations->list(fs, &names);
	for (size_t at = 0; at < names.size; at += strlen(names.data + at) + 1)
		fs->operations->remove(fs, names.data + at);
	fs->operations->destroy(fs);
	buffer_finish(&names);
}

/* It replaces what an earlier repair has left under the same name. */
static int set_aside(const char *directory, const char *name, struct error *error)
{
	char *aside = mem_format("%s/damaged", directory);
	char *from = mem_format("%s/%s", directory, name);
	char *to = mem_format("%s/%s", aside, name);
	int code = 0;
	if (access(from, F_OK) == 0) {
		mkdir(aside, 0700);
		remove_files_in(to);
		if (rename(from, to) != 0)
			code = error_set(error, errno == ENOSPC ? ERR_NO_SPACE : ERR_IO, "cannot move %s to %s: %s",
			                 from, to, strerror(errno));
	}
	mem_free(to);
	mem_free(from);
	mem_free(aside);
	return code;
}

int damage_set_catalog_aside(const char *directory, struct error *error)
{
	static const char *const names[] = {"catalog.db", "catalog.db-wal", "catalog.db-shm", "catalog.db-sums",
	                                    "agent.db",   "agent.db-wal",   "agent.db-shm",   "agent.db-sums"};
	int code = 0;
	for (size_t i = 0; i < sizeof names / sizeof names[0] && code == 0; i++)
		code = set_aside(directory, names[i], error);
	return code;
}

/* --- the vote and the log ------------------------------------------------------------------------------------------ */

static bool has_other_voters(const struct config *config, const struct remains *remains)
{
	const struct vote_state *vote = &remains->vote;
	if (config->agent)
		return true;
	if (remains->voter_count == 0)
		return config->join_count > 0 || (vote->node_id != 0 && vote->founder_count != 1);
	return remains->voter_count > 1 || (vote->node_id != 0 && remains->voter != vote->node_id);
}

/* The log and the catalog stay if they can be read: what they hold is as valid for a new member as for the old one. */
static int take_new_identity(const struct config *config, struct remains *remains, const char *cause,
                             struct error *error)
{
	struct witness *witness = &remains->witness;
	struct vote_state vote = {.term = remains->vote.term};
	if (vote.term < remains->catalog.applied_term)
		vote.term = remains->catalog.applied_term;
	memcpy(vote.cluster_id, remains->vote.cluster_id, sizeof vote.cluster_id);
	int code = data_dir_draw_node_id(&vote.node_id, error);
	/* The witness comes first: if the rest is interrupted, the old vote file contradicts it. */
	witness->vote = vote;
	witness->log_end = 0;
	if (code == 0)
		code = witness_save(witness, true, error);
	if (code == 0 && remains->wal == NULL)
		code = set_aside(config->data_dir, "log", error);
	if (code == 0)
		code = vote_save(remains->fs, &vote, error);
	if (code == 0)
		log_write(LOG_WARNING, "store", "%s; this node joins its cluster again as a new member", cause);
	return code;
}

/* The witness may lack the last vote. That is harmless where no other member counts votes. */
static int restore_vote(struct remains *remains, const char *cause, struct error *error)
{
	int code = vote_save(remains->fs, &remains->witness.vote, error);
	if (code == 0)
		log_write(LOG_WARNING, "store", "%s; restored it from the file " WITNESS_FILE, cause);
	return code;
}

static int mend_store(const struct config *config, struct remains *remains, enum store_loss loss, const char *cause,
                      struct error *error)
{
	const char *cluster = remains->catalog.cluster_id;
	bool one_cluster = cluster[0] == '\0' || strcmp(cluster, remains->vote.cluster_id) == 0;
	bool has_entries = remains->wal != NULL && wal_last_index(remains->wal) > 0;
	bool knows_cluster = remains->vote.cluster_id[0] != '\0' || !has_entries;
	bool others = has_other_voters(config, remains);
	if (one_cluster && knows_cluster && others)
		return take_new_identity(config, remains, cause, error);
	if (one_cluster && !others && loss == LOSS_VOTE && remains->witness.valid)
		return restore_vote(remains, cause, error);
	return error_set(error, ERR_CONFLICT,
	                 "%s. If other servers have the data, remove this data directory and rejoin with an empty one; "
	                 "otherwise %srestore a backup. " MANUAL,
	                 cause,
	                 remains->catalog.applied_index > 0 ? "run clusterd --salvage FILE and restore FILE, or " : "");
}

int damage_mend_store(const struct config *config, enum store_loss loss, struct error *error)
{
	struct error cause = *error;
	struct remains remains;
	int code = remains_open(config->data_dir, &remains, error);
	if (code == 0)
		code = remains_find_voters(&remains, error);
	if (code == 0)
		code = mend_store(config, &remains, loss, cause.text, error);
	remains_close(&remains);
	return code;
}

static int ignore_entry(void *context, const struct wal_record *record, struct error *error)
{
	(void)context;
	(void)record;
	(void)error;
	return 0;
}

int damage_check_log(struct data_dir *data, struct error *error)
{
	return disk_scan(data->disk, data->recovery.first_index - 1, ignore_entry, NULL, error);
}

/* --- the catalog --------------------------------------------------------------------------------------------------- */

/* SQLite has no checksums in its main file. This one is 0 if the file is too large, or is incomplete without its WAL. */
static uint64_t hash_catalog(const char *path)
{
	struct error ignored;
	uint64_t size = 0;
	uint64_t hash = 0;
	if (size_of(path, "-wal") == 0 && size_of(path, "") <= HASHED_BYTES_MAX)
		catalog_file_hash(path, &size, &hash, &ignored);
	return hash;
}

/* What another program has written through SQLite, or a later release, is not damage, and has a remedy of its own. */
static bool is_deliberate(const char *path)
{
	struct catalog_facts facts = CATALOG_FACTS_EMPTY;
	struct buffer change = BUFFER_EMPTY;
	struct error ignored;
	bool newer = catalog_facts_read(path, &facts, &ignored) == ERR_VERSION;
	catalog_find_change(path, &change, &ignored);
	bool changed = change.size > 0 && facts.schema_version == CATALOG_SCHEMA_VERSION;
	catalog_facts_finish(&facts);
	buffer_finish(&change);
	return newer || changed;
}

int damage_check_catalog(const struct witness *witness, const char *path, struct error *error)
{
	off_t size = size_of(path, "");
	if (witness->catalog_hash != 0 && hash_catalog(path) != witness->catalog_hash && !is_deliberate(path)) {
		/* ANALYZE, VACUUM and CREATE INDEX change the pages, but no row. */
		if (witness->rows_hash != 0 && catalog_rows_hash(path, true) == witness->rows_hash)
			return 0;
		return error_set(error, ERR_CORRUPT,
		                 "%s differs from what the node left when it stopped, so it is damaged",
		                 strrchr(path, '/') + 1);
	}
	if (page_sums_check(path, witness->suspect || size <= HASHED_BYTES_MAX, error) != 0)
		return ERR_CORRUPT;
	bool unverified = witness->catalog_hash == 0 && size + size_of(path, "-wal") <= CHECKED_BYTES_MAX;
	if (size > 0 && (witness->suspect || unverified) && catalog_check(path, error) == ERR_CORRUPT)
		return ERR_CORRUPT;
	return 0;
}

int damage_mend_catalog(const struct config *config, struct data_dir *data, const char *path, struct error *error)
{
	struct error cause = *error;
	if (data->recovery.first_index <= 1 && damage_check_log(data, error) == 0) {
		log_write(LOG_WARNING, "catalog", "%s; rebuilding the catalog", cause.text);
		return damage_set_catalog_aside(config->data_dir, error);
	}
	int code = repair_catalog(config, data, path, cause.text, true, error);
	if (code != ERR_NOT_FOUND)
		return code;
	return error_set(error, ERR_CONFLICT,
	                 "%s, and the Raft log cannot rebuild it. If other servers have the data, start with --join. "
	                 "Otherwise restore a backup, or run clusterd --salvage FILE to save all that can be read, and "
	                 "restore FILE. " MANUAL,
	                 cause.text);
}

static bool sync_file(const char *path)
{
	int file = open(path, O_RDONLY | O_CLOEXEC);
	bool synced = file >= 0 && fsync(file) == 0;
	if (file >= 0)
		close(file);
	return synced;
}

void damage_note_stop(const char *directory, int code)
{
	struct witness witness;
	struct error ignored; /* without the note, the next start makes its usual checks */
	struct fs *fs;
	if ((code != 0 && code != ERR_CORRUPT) || fs_posix_create(directory, &fs) != 0)
		return;
	char *path = catalog_name_path(directory);
	witness_load(&witness, fs);
	witness.suspect = code == ERR_CORRUPT;
	/* The directory is synced so that the WAL, which SQLite has just removed, cannot return. */
	if (code == 0 && sync_file(path) && sync_file(directory))
		witness.catalog_hash = hash_catalog(path);
	witness.rows_hash = witness.catalog_hash != 0 ? catalog_rows_hash(path, false) : 0;
	if (witness.valid && witness_save(&witness, false, &ignored) == 0 && witness.suspect)
		log_write(LOG_WARNING, "store",
		          "the next start checks the catalog and the Raft log in full, and repairs them or says what "
		          "to do");
	witness_close(&witness);
	fs->operations->destroy(fs);
	mem_free(path);
}

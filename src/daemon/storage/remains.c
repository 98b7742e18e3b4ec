/* Opens the parts of a data directory one by one, and does without those that are damaged. */
#include "daemon/storage/remains.h"

#include "base/memory.h"
#include "daemon/storage/catalog_name.h"
#include "coordinator/state/machine.h"
#include "node/node.h"

#include <errno.h>
#include <string.h>

static int read_catalog(const char *directory, struct remains *remains, struct error *error)
{
	char *path = catalog_name_path(directory);
	int code = catalog_facts_read(path, &remains->catalog, error);
	mem_free(path);
	if (code != 0)
		catalog_facts_finish(&remains->catalog);
	return code == ERR_VERSION ? code : 0;
}

static int read_vote(struct remains *remains, struct error *error)
{
	int code = vote_load(remains->fs, &remains->vote, error);
	witness_load(&remains->witness, remains->fs);
	if (remains->witness.valid)
		remains->vote = remains->witness.vote;
	if (remains->vote.cluster_id[0] == '\0')
		memcpy(remains->vote.cluster_id, remains->catalog.cluster_id, sizeof remains->vote.cluster_id);
	return code == ERR_CORRUPT || code == ERR_NOT_FOUND ? 0 : code;
}

/* Opening an empty directory would create a log, and hide that one was lost. */
static int open_log(const char *directory, struct remains *remains, struct error *error)
{
	struct wal_recovery recovery;
	char *path = mem_format("%s/log", directory);
	int result = fs_posix_create(path, &remains->log_fs);
	mem_free(path);
	if (result != 0 && result != -ENOENT)
		return error_set(error, ERR_IO, "cannot open %s/log: %s", directory, strerror(-result));
	if (result != 0 || !store_has_log(remains->log_fs)) {
		error_set(&remains->log_damage, ERR_CORRUPT, "the Raft log is missing from log/");
		return 0;
	}
	int code = wal_open(remains->log_fs, NULL, &remains->wal, &recovery, error);
	if (code == ERR_CORRUPT)
		remains->log_damage = *error;
	return code == ERR_CORRUPT ? 0 : code;
}

int remains_open(const char *directory, struct remains *remains, struct error *error)
{
	*remains = (struct remains){.catalog = CATALOG_FACTS_EMPTY};
	int result = fs_posix_create(directory, &remains->fs);
	if (result != 0)
		return error_set(error, ERR_IO, "cannot open the directory %s: %s", directory, strerror(-result));
	int code = read_catalog(directory, remains, error);
	if (code == 0)
		code = read_vote(remains, error);
	return code == 0 ? open_log(directory, remains, error) : code;
}

static void count_voter(struct remains *remains, uint64_t id, bool voter)
{
	remains->voter_count += voter;
	remains->voter = voter ? id : remains->voter;
}

static int note_facts(void *context, const struct wal_record *record, struct error *error)
{
	return log_facts_add(context, record, error);
}

int remains_find_voters(struct remains *remains, struct error *error)
{
	struct machine_configuration applied = {0};
	struct log_facts facts = LOG_FACTS_EMPTY;
	struct wal *wal = remains->wal;
	int code = wal != NULL ? wal_scan(wal, wal_first_index(wal) - 1, note_facts, &facts, error) : 0;
	if (code == ERR_CORRUPT) {
		wal_close(wal);
		remains->wal = NULL;
		code = 0;
	}
	if (!machine_configuration_parse(buffer_slice(&remains->catalog.configuration), &applied))
		applied = (struct machine_configuration){0};
	const struct raft_configuration *logged = facts.configuration_count > 0
	                                                  ? &facts.configurations[facts.configuration_count - 1]
	                                                  : NULL;
	if (logged != NULL && logged->index > applied.index) {
		for (uint32_t i = 0; i < logged->count; i++)
			count_voter(remains, logged->members[i].id, logged->members[i].voter);
	} else {
		for (size_t i = 0; i < applied.count; i++)
			count_voter(remains, applied.members[i].id, applied.members[i].voter);
	}
	log_facts_finish(&facts);
	return code;
}

void remains_close(struct remains *remains)
{
	wal_close(remains->wal);
	witness_close(&remains->witness);
	catalog_facts_finish(&remains->catalog);
	if (remains->log_fs != NULL)
		remains->log_fs->operations->destroy(remains->log_fs);
	if (remains->fs != NULL)
		remains->fs->operations->destroy(remains->fs);
}

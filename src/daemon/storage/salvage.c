#include "daemon/storage/salvage.h"

#include "base/memory.h"
#include "catalog/catalog.h"
#include "catalog/file/copy.h"
#include "coordinator/state/machine.h"
#include "daemon/storage/damage.h"
#include "daemon/storage/remains.h"
#include "os/log.h"
#include "store/lock.h"
#include "wire/commands/command.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <string.h>
#include <sys/sendfile.h>
#include <sys/stat.h>
#include <unistd.h>

#define HASH_DIGITS 64
#define BATCH_ENTRIES 1000u /* in one transaction */

struct salvaging {
	struct machine *machine;
	struct arena arena;
	struct salvaged salvaged;
	bool failed;      /* an entry could be read, but not applied */
	unsigned pending; /* applied in the transaction that is open */
};

static int commit(struct salvaging *salvaging, struct error *error)
{
	if (salvaging->pending == 0)
		return 0;
	int code = machine_commit(salvaging->machine, error);
	machine_effects_done(salvaging->machine);
	machine_trim(salvaging->machine);
	salvaging->pending = 0;
	return code;
}

static int apply(void *context, const struct wal_record *record, struct error *error)
{
	struct salvaging *salvaging = context;
	Log__Entry *command;
	int code = command_decode(record->body, &salvaging->arena, &command, error);
	if (code == 0 && salvaging->pending++ == 0)
		code = machine_begin(salvaging->machine, error);
	if (code == 0)
		code = machine_apply(salvaging->machine, record->index, record->term, command, error);
	arena_reset(&salvaging->arena);
	if (code != 0) {
		salvaging->failed = true;
		error_prefix(error, "Raft log entry %" PRIu64, record->index);
		return code;
	}
	code = salvaging->pending < BATCH_ENTRIES ? 0 : commit(salvaging, error);
	salvaging->failed = code != 0;
	return code;
}

/* The catalog is new: it begins as the node's did. */
static int found(struct machine *machine, const struct vote_state *vote, struct error *error)
{
	struct command_member members[VOTE_FOUNDERS_MAX];
	if (machine_applied_index(machine) > 0 || machine_configuration(machine)->count > 0 || vote->founder_count == 0)
		return 0;
	for (uint32_t i = 0; i < vote->founder_count; i++)
		members[i] = (struct command_member){vote->founders[i], true};
	return machine_found(machine, slice_of(vote->cluster_id), members, vote->founder_count, error);
}

/* Damage in the log ends the salvage early, and is noted in `remains`. */
static int apply_readable(struct remains *remains, struct salvaging *salvaging, struct error *error)
{
	if (remains->wal == NULL)
		return 0;
	int code = wal_scan(remains->wal, machine_applied_index(salvaging->machine), apply, salvaging, error);
	if (salvaging->failed || (code != ERR_CORRUPT && code != ERR_NOT_FOUND))
		return code;
	remains->log_damage = *error;
	return 0;
}

static int apply_log(struct remains *remains, struct catalog *catalog, struct salvaged *ret_salvaged, struct error *error)
{
	struct salvaging salvaging = {0};
	int code = machine_create(catalog, &salvaging.machine, error);
	if (code != 0)
		return code;
	code = found(salvaging.machine, &remains->vote, error);
	if (code == 0)
		code = apply_readable(remains, &salvaging, error);
	if (code == 0)
		code = commit(&salvaging, error);
	*ret_salvaged = (struct salvaged){machine_applied_index(salvaging.machine), machine_applied_term(salvaging.machine)};
	machine_destroy(salvaging.machine);
	arena_finish(&salvaging.arena);
	return code;
}

/* A catalog that is lost or damaged is made again from the log, when that is whole. */
static int copy_catalog(const struct remains *remains, const char *data_dir, const char *work, struct error *error)
{
	char *path = mem_format("%s/catalog.db", data_dir);
	struct witness thorough = remains->witness;
	thorough.suspect = true;
	bool whole_log = remains->wal != NULL && wal_first_index(remains->wal) <= 1;
	bool damaged = damage_check_catalog(&thorough, path, error) != 0;
	int code = 0;
	if (damaged)
		log_write(LOG_WARNING, "catalog", "%s; %s", error->text,
		          whole_log ? "using only the Raft log" : "the salvaged data may be wrong");
	if (!(damaged && whole_log) && access(path, F_OK) == 0) {
		code = catalog_copy(path, work, error);
		if (code == 0 && damaged)
			code = catalog_check(work, error);
	}
	if (code == ERR_CORRUPT)
		error_prefix(error, "nothing can be salvaged, so restore a backup");
	mem_free(path);
	return code;
}

static int complete_copy(struct remains *remains, const char *work, struct salvaged *ret_salvaged, struct error *error)
{
	struct catalog *catalog;
	int code = catalog_open(work, NULL, &catalog, error);
	if (code != 0)
		return code;
	code = apply_log(remains, catalog, ret_salvaged, error);
	catalog_close(catalog);
	return code;
}

static int report_losses(const struct remains *remains, uint64_t last, struct error *error)
{
	const char *damage = remains->log_damage.text;
	if (last == 0 && damage[0] != '\0')
		return error_set(error, ERR_NOT_FOUND, "nothing can be salvaged, so restore a backup: the catalog is empty, and %s",
		                 damage);
	if (last < remains->witness.log_end)
		log_write(LOG_WARNING, "store", "entries %" PRIu64 " to %" PRIu64 " of the Raft log are lost%s%s", last + 1,
		          remains->witness.log_end, damage[0] != '\0' ? ": " : "", damage);
	else if (damage[0] != '\0')
		log_write(LOG_WARNING, "store", "%s; any entries after %" PRIu64 " are lost", damage, last);
	return 0;
}

static bool has_file(const char *directory, const char *name)
{
	char *path = mem_format("%s/%s", directory, name);
	bool exists = access(path, F_OK) == 0;
	mem_free(path);
	return exists;
}

static void remove_work(const char *work)
{
	static const char *const suffixes[] = {"", "-journal", "-wal", "-shm", ".partial"};
	for (size_t i = 0; i < sizeof suffixes / sizeof suffixes[0]; i++) {
		char *path = mem_format("%s%s", work, suffixes[i]);
		unlink(path);
		mem_free(path);
	}
}

static bool link_or_copy(int from, int to, const char *name)
{
	if (linkat(from, name, to, name, 0) == 0)
		return true;
	int source = openat(from, name, O_RDONLY | O_NOFOLLOW | O_CLOEXEC);
	int target = source >= 0 ? openat(to, name, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600) : -1;
	ssize_t sent = target >= 0 ? 1 : -1;
	while (sent > 0)
		sent = sendfile(target, source, NULL, 1u << 30);
	bool done = sent == 0 && fsync(target) == 0;
	if (target >= 0)
		close(target);
	if (source >= 0)
		close(source);
	return done;
}

/* Fills FILE.files, as `snapshot save --with-files` does. A restore checks the hashes. */
static int save_files(const char *data_dir, const char *file, struct error *error)
{
	char *programs = mem_format("%s/programs", data_dir);
	char *path = mem_format("%s.files", file);
	DIR *from = opendir(programs);
	int to = -1;
	int code = 0;
	for (const struct dirent *entry; code == 0 && from != NULL && (entry = readdir(from)) != NULL;) {
		const char *name = entry->d_name;
		if (strlen(name) != HASH_DIGITS)
			continue;
		if (to < 0 && ((mkdir(path, 0700) != 0 && errno != EEXIST) || (to = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC)) < 0))
			code = error_set(error, ERR_IO, "cannot create %s: %s", path, strerror(errno));
		else if ((unlinkat(to, name, 0) != 0 && errno != ENOENT) || !link_or_copy(dirfd(from), to, name))
			log_write(LOG_WARNING, "store", "cannot copy %s/%s to %s: %s", programs, name, path, strerror(errno));
	}
	if (to >= 0) {
		fsync(to);
		close(to);
	}
	if (from != NULL)
		closedir(from);
	mem_free(programs);
	mem_free(path);
	return code;
}

int salvage(const char *data_dir, const char *file, struct salvaged *ret_salvaged, struct error *error)
{
	struct remains remains;
	struct salvaged salvaged = {0};
	int lock;
	if (!has_file(data_dir, "vote") && !has_file(data_dir, "catalog.db") && !has_file(data_dir, WITNESS_FILE))
		return error_set(error, ERR_NOT_FOUND, "%s is not a clusterd data directory", data_dir);
	if (access(file, F_OK) == 0)
		return error_set(error, ERR_EXISTS, "%s already exists", file);
	int code = lock_take(data_dir, &lock, error);
	if (code != 0)
		return code;
	char *work = mem_format("%s.salvaging", file);
	remove_work(work);
	code = remains_open(data_dir, &remains, error);
	if (code == 0)
		code = copy_catalog(&remains, data_dir, work, error);
	if (code == 0)
		code = complete_copy(&remains, work, &salvaged, error);
	if (code == 0)
		code = report_losses(&remains, salvaged.index, error);
	if (code == 0)
		code = save_files(data_dir, file, error);
	if (code == 0)
		code = catalog_copy(work, file, error);
	remove_work(work);
	remains_close(&remains);
	lock_release(lock);
	mem_free(work);
	if (code == 0)
		*ret_salvaged = salvaged;
	return code;
}

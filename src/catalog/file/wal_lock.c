/* Implements the two rules of wal_lock.h with the locks and counters of SQLite's WAL index. Their positions are part
 * of the file format (https://sqlite.org/walformat.html), since all processes that open a database share them. */
#include "catalog/file/wal_lock.h"

#include <assert.h>
#include <stddef.h>
#include <stdint.h>

#define WRITE_LOCK 0
#define CHECKPOINT_LOCK 1
#define RESET_LOCK_FIRST 4 /* a reset takes the read locks 1 to 4 in one request */
#define RESET_LOCK_COUNT 4

#define INDEX_REGION_SIZE 32768
#define INDEX_LAST_FRAME 4     /* mxFrame, as an offset in 32-bit words */
#define INDEX_COPIED_FRAMES 24 /* nBackfill */

#define TAKE (SQLITE_SHM_LOCK | SQLITE_SHM_EXCLUSIVE)
#define RELEASE (SQLITE_SHM_UNLOCK | SQLITE_SHM_EXCLUSIVE)

static int forward(const struct wal_lock *lock, int offset, int count, int flags)
{
	return lock->file->pMethods->xShmLock(lock->file, offset, count, flags);
}

/* With the checkpoint lock held, the number of copied frames cannot rise, so a WAL with frames left keeps them. */
static int is_fully_copied(const struct wal_lock *lock, bool *ret_copied)
{
	void volatile *region = NULL;
	int code = lock->file->pMethods->xShmMap(lock->file, 0, INDEX_REGION_SIZE, 0, &region);
	if (code != SQLITE_OK || region == NULL)
		return code != SQLITE_OK ? code : SQLITE_IOERR_SHMMAP;
	const volatile uint32_t *words = region;
	uint32_t copied = words[INDEX_COPIED_FRAMES];
	lock->file->pMethods->xShmBarrier(lock->file);
	*ret_copied = copied > 0 && copied >= words[INDEX_LAST_FRAME];
	return SQLITE_OK;
}

static int request_reset_lock(struct wal_lock *lock, int flags)
{
	if (flags == TAKE && !lock->checkpointing) {
		int code = forward(lock, CHECKPOINT_LOCK, 1, TAKE);
		if (code != SQLITE_OK)
			return code;
		lock->resetting = true;
	}
	assert(lock->resetting || lock->checkpointing);
	int code = forward(lock, RESET_LOCK_FIRST, RESET_LOCK_COUNT, flags);
	if (lock->resetting && (flags == RELEASE || code != SQLITE_OK)) {
		forward(lock, CHECKPOINT_LOCK, 1, RELEASE);
		lock->resetting = false;
	}
	return code;
}

/* SQLite is about to run a checkpoint, for which wal_lock_checkpoint already holds the lock. */
static int confirm_checkpoint_lock(const struct wal_lock *lock)
{
	bool copied = false;
	assert(lock->checkpointing);
	int code = is_fully_copied(lock, &copied);
	assert(!copied || lock->truncating);
	return code;
}

int wal_lock_request(struct wal_lock *lock, int offset, int count, int flags)
{
	if (offset == RESET_LOCK_FIRST && count == RESET_LOCK_COUNT)
		return request_reset_lock(lock, flags);
	if (offset == CHECKPOINT_LOCK && count == 1)
		return flags == TAKE ? confirm_checkpoint_lock(lock) : SQLITE_OK;
	int code = offset == WRITE_LOCK && lock->keep_writing ? SQLITE_OK : forward(lock, offset, count, flags);
	if (offset == WRITE_LOCK && code == SQLITE_OK)
		lock->writing = flags == TAKE;
	/* After a plain SQLITE_BUSY, SQLite would go on with the checkpoint without the write lock. */
	if (offset == WRITE_LOCK && code == SQLITE_BUSY && lock->truncating)
		return SQLITE_BUSY_RECOVERY;
	return code;
}

void wal_lock_keep(struct wal_lock *lock, bool keep)
{
	assert(!keep || lock->writing);
	if (lock->keep_writing && !lock->writing)
		forward(lock, WRITE_LOCK, 1, RELEASE);
	lock->keep_writing = keep;
}

static int run_checkpoint(struct wal_lock *lock, sqlite3 *database, int mode, bool *ret_complete)
{
	bool copied = false;
	int code = is_fully_copied(lock, &copied);
	if (code != SQLITE_OK)
		return code;
	if (copied && !lock->truncating) {
		/* The program that copied the frames may not have synced the file. */
		code = lock->file->pMethods->xSync(lock->file, SQLITE_SYNC_NORMAL);
		*ret_complete = code == SQLITE_OK;
		return code;
	}
	int frames = -1;
	int moved = -1;
	code = sqlite3_wal_checkpoint_v2(database, "main", mode, &frames, &moved);
	*ret_complete = code == SQLITE_OK && frames >= 0 && moved == frames;
	return code;
}

int wal_lock_checkpoint(struct wal_lock *lock, sqlite3 *database, int mode, bool *ret_complete)
{
	assert(mode == SQLITE_CHECKPOINT_PASSIVE || mode == SQLITE_CHECKPOINT_TRUNCATE);
	*ret_complete = false;
	int code = forward(lock, CHECKPOINT_LOCK, 1, TAKE);
	if (code == SQLITE_OK) {
		lock->checkpointing = true;
		lock->truncating = mode == SQLITE_CHECKPOINT_TRUNCATE;
		code = run_checkpoint(lock, database, mode, ret_complete);
		lock->checkpointing = false;
		lock->truncating = false;
		forward(lock, CHECKPOINT_LOCK, 1, RELEASE);
	}
	return (code & 0xFF) == SQLITE_BUSY ? SQLITE_OK : code;
}

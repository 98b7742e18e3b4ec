#include "daemon/storage/upkeep.h"

#include "os/log.h"
#include "records/node_faults.h"
#include "store/room.h"
#include "store/wal.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#define CHECKPOINT_WAL_BYTES (64u << 20) /* growth of the catalog's WAL from one checkpoint to the next, … */
#define CHECKPOINT_LOG_BYTES (32u << 20) /* … or of the log: behind a checkpoint it can let go of what the catalog has */
#define WAL_HOLD_BYTES (96u << 20)       /* above this, commits would outrun a checkpoint that runs beside them */
#define EXTRA_PASSES 3                   /* A checkpoint that runs beside commits is repeated at most this often. */
#define SHORT_PASS_BYTES (1u << 20)      /* Transactions may wait while a checkpoint moves this much of the WAL. */
#define WAL_WARNING_BYTES (256u << 20)
#define WAL_BUSY_BYTES (1024u << 20)
#define DISK_RETURN_BYTES (3u << 19) /* to give room back takes some first */
#define SHRINK_FROM_BYTES (8u << 20) /* of free pages, which must also be a quarter of the file */
#define SHRINK_SHARE 4
#define SHRINK_TO_BYTES (1u << 20)
/* A checkpoint needs as much space again as the WAL has. With less than this free, the usual sizes could take the whole reserve
 * at once, so the WAL may grow only by a share of what is free. */
#define TIGHT_BYTES (512u << 20)
#define TIGHT_WAL_SHARE 16
#define SCARCE_BYTES (ROOM_RESERVE_BYTES / 2)
#define CANCEL_BYTES (1u << 20)      /* results leave this much, so that a backlog can still be cancelled */
#define EXHAUSTED_BYTES (512u << 10) /* kept for the transactions that delete data */
#define MEASURE_BYTES (1u << 20)
#define LOCK_PATIENCE_MS 1000

static bool has_grown(uint64_t size, uint64_t *from, uint64_t by)
{
	if (size < *from)
		*from = size;
	return size >= *from + by;
}

static bool is_locked(const struct upkeep *upkeep)
{
	return node_locked_ms(upkeep->node) >= LOCK_PATIENCE_MS || disk_install_locked(upkeep->disk);
}

/* All zero during a commit, while a snapshot is being installed, and after a failure, which the node's next access reports. */
static struct catalog_space find_space(const struct upkeep *upkeep)
{
	struct catalog_space space = {0};
	if (!disk_installing(upkeep->disk) && !catalog_committing(upkeep->catalog))
		catalog_space(upkeep->catalog, &space);
	return space;
}

/* Another program can fill the disk at once. An early checkpoint that does not fit would then stop the node. */
static bool checkpoint_fits(const struct upkeep *upkeep)
{
	int64_t room = disk_free_space(upkeep->disk);
	if (room < 0 || catalog_wal_size(upkeep->catalog) <= (uint64_t)room)
		return true;
	struct catalog_space space = find_space(upkeep);
	return space.total != 0 && space.growth <= (uint64_t)room;
}

/* One bounded step for each checkpoint, which truncates the file. Entries are applied in between. */
static void shrink(struct upkeep *upkeep)
{
	if (!upkeep->shrinking || upkeep->holding || disk_checkpointing(upkeep->disk) || catalog_committing(upkeep->catalog))
		return;
	bool wanted = find_space(upkeep).unused > SHRINK_TO_BYTES;
	upkeep->shrinking = wanted && !upkeep->held_back && node_return_pages(upkeep->node);
	upkeep->shrink_paused = wanted && !upkeep->shrinking;
	if (upkeep->shrinking || upkeep->held_back)
		disk_checkpoint(upkeep->disk);
}

/* Another checkpoint beside the commits is useful if much is left, but less than the previous one had to move. */
static bool takes_extra_pass(struct upkeep *upkeep)
{
	uint64_t wal = catalog_wal_size(upkeep->catalog);
	uint64_t left = wal > upkeep->pass_end ? wal - upkeep->pass_end : 0;
	bool is_useful = upkeep->passes_left > 0 && left > SHORT_PASS_BYTES && left < upkeep->pass_size;
	upkeep->passes_left = is_useful ? upkeep->passes_left - 1 : 0;
	upkeep->pass_end = wal;
	upkeep->pass_size = left;
	return is_useful;
}

static void start_second_checkpoint(struct upkeep *upkeep)
{
	if (!upkeep->second_due || catalog_writing(upkeep->catalog) || disk_checkpointing(upkeep->disk))
		return;
	upkeep->second_due = false;
	if (takes_extra_pass(upkeep)) {
		upkeep->holding = false;
		node_hold(upkeep->node, false);
	}
	disk_checkpoint(upkeep->disk);
}

static void hold(struct upkeep *upkeep, bool holding)
{
	upkeep->holding = upkeep->second_due = holding;
	node_hold(upkeep->node, holding);
	start_second_checkpoint(upkeep);
}

/* The catalog's WAL grows with each transaction. A first checkpoint moves it into the file while transactions go on; SQLite begins
 * the WAL anew with the next transaction after everything was moved, so a second one, over the little that has come
 * meanwhile, is made while none begins. */
void upkeep_turn(struct upkeep *upkeep)
{
	if (has_grown(catalog_wal_size(upkeep->catalog), &upkeep->wal_measured, MEASURE_BYTES) || upkeep->room_due ||
	    is_locked(upkeep) != upkeep->locked)
		upkeep_room(upkeep);
	start_second_checkpoint(upkeep);
	shrink(upkeep);
	uint64_t wal = catalog_wal_size(upkeep->catalog);
	uint64_t log = disk_log_size(upkeep->disk);
	bool is_tight = upkeep->wal_allowed != 0;
	bool wal_has_grown = has_grown(wal, &upkeep->wal_from, is_tight ? upkeep->wal_allowed : CHECKPOINT_WAL_BYTES);
	bool log_has_grown = has_grown(log, &upkeep->log_from, CHECKPOINT_LOG_BYTES);
	if (upkeep->holding || !(wal_has_grown || log_has_grown))
		return;
	/* On a disk with little room, the WAL's limit also holds beside a running checkpoint, which may be slow. */
	if (disk_checkpointing(upkeep->disk) && !(is_tight && wal_has_grown))
		return;
	if (!log_has_grown && wal < upkeep->wal_from + CHECKPOINT_WAL_BYTES && !checkpoint_fits(upkeep))
		return;
	upkeep->wal_from = wal;
	upkeep->log_from = log;
	if (wal > WAL_HOLD_BYTES || is_tight) {
		upkeep->passes_left = 0;
		hold(upkeep, true);
		return;
	}
	upkeep->passes_left = EXTRA_PASSES;
	upkeep->pass_end = upkeep->pass_size = wal;
	disk_checkpoint(upkeep->disk);
}

void upkeep_checkpointed(struct upkeep *upkeep, bool complete)
{
	if (!upkeep->holding || upkeep->second_due) {
		hold(upkeep, true);
		return;
	}
	upkeep->held_back = !complete;
	upkeep->room_due = complete && upkeep->wal_allowed != 0;
	if (complete && !disk_installing(upkeep->disk))
		catalog_wal_emptied(upkeep->catalog);
	hold(upkeep, false);
}

/* Until the disk has been measured, only the size of the node's own state is known. */
static const char *advise(const struct upkeep *upkeep)
{
	if (upkeep->largest_user != NULL)
		return upkeep->largest_user;
	if (find_space(upkeep).total + upkeep->wal_peak + disk_log_size(upkeep->disk) < SCARCE_BYTES)
		return "add space";
	return "add space, or lower the setting retention_count to delete finished workflows";
}

/* A full disk, or a reader of the catalog that does not end and so keeps the WAL from beginning anew (INVARIANTS, 28). */
static unsigned find_refusal(const struct upkeep *upkeep, int64_t room, uint64_t wal, char *ret_refusal)
{
	size_t size = sizeof upkeep->refusal;
	ret_refusal[0] = '\0';
	if (upkeep->locked) {
		snprintf(ret_refusal, size, "another program holds a write lock on catalog.db; end its transaction");
		return FAULT_CATALOG_LOCKED;
	}
	if (room == 0) {
		snprintf(ret_refusal, size, "the disk is nearly full: no space or inodes are left for new files; %s", advise(upkeep));
		return FAULT_NO_NEW_FILES;
	}
	if (room > 0 && room_spare((uint64_t)room, 0, ROOM_FOR_WORK) < 0) {
		snprintf(ret_refusal, size, "the disk is nearly full: %lld MiB free, below the reserve of %u MiB; %s",
		         (long long)room >> 20, ROOM_RESERVE_BYTES >> 20, advise(upkeep));
		return FAULT_BELOW_RESERVE;
	}
	if (wal <= WAL_BUSY_BYTES)
		return 0;
	snprintf(ret_refusal, size,
	         "catalog.db-wal has grown to %" PRIu64 " MiB: a long-running reader of the catalog blocks checkpoints",
	         wal >> 20);
	return FAULT_CATALOG_READER;
}

/* What was deleted leaves room in the catalog's file. A full disk needs all of it; a checkpoint then cuts the file. Otherwise a small
 * share stays, to be used again. */
static void return_room(struct upkeep *upkeep, struct catalog_space space, int64_t room, int64_t free_bytes)
{
	if (room < 0 || room >= ROOM_RESERVE_BYTES)
		upkeep->shrinking |= upkeep->shrink_paused ||
		                     (space.unused >= SHRINK_FROM_BYTES && space.unused >= space.total / SHRINK_SHARE);
	bool fits = room > 0 && (uint64_t)free_bytes + upkeep->wal_peak - upkeep->wal_measured >= DISK_RETURN_BYTES;
	if (fits && room < ROOM_RESERVE_BYTES && !disk_checkpointing(upkeep->disk) &&
	    node_return_pages(upkeep->node) && checkpoint_fits(upkeep))
		disk_checkpoint(upkeep->disk);
}

/* A room of 0 stands for a lack of inodes, and the existing files can then still grow. */
static enum node_room classify_room(int64_t room)
{
	if (room < 0 || room >= TIGHT_BYTES)
		return NODE_ROOM_AMPLE;
	if (room == 0 || room >= SCARCE_BYTES)
		return NODE_ROOM_TIGHT;
	return room >= EXHAUSTED_BYTES ? NODE_ROOM_SCARCE : NODE_ROOM_EXHAUSTED;
}

static void adapt_to_room(struct upkeep *upkeep, int64_t room, int64_t free_bytes, uint64_t wal)
{
	/* The log allocates a whole segment at once, while twice as much is free. */
	int64_t kept = CANCEL_BYTES + (free_bytes / 2 >= SEGMENT_SIZE_DEFAULT ? SEGMENT_SIZE_DEFAULT : 0);
	enum node_room level = classify_room(room);
	uint64_t least = level == NODE_ROOM_TIGHT ? MEASURE_BYTES : 1;
	upkeep->wal_measured = wal;
	upkeep->wal_peak = wal > upkeep->wal_peak ? wal : upkeep->wal_peak;
	upkeep->wal_allowed = level != NODE_ROOM_AMPLE ? least + (uint64_t)room / TIGHT_WAL_SHARE : 0;
	if (upkeep->fills_disk || room == 0)
		node_set_room(upkeep->node, level == NODE_ROOM_EXHAUSTED ? NODE_ROOM_SCARCE : level, UINT64_MAX);
	else
		node_set_room(upkeep->node, level, room > kept ? (uint64_t)(room - kept) : 0);
}

/* Returns the space that will be free after the next checkpoint, because a checkpoint that does not fit stops the node.
 * A lack of inodes stays 0, and an unknown size stays negative. The catalog cannot be measured during a commit. */
static int64_t room_after_checkpoint(const struct upkeep *upkeep, uint64_t growth, int64_t free_bytes)
{
	if (free_bytes <= 0)
		return free_bytes;
	if (catalog_committing(upkeep->catalog) && upkeep->room > 0 && upkeep->room < free_bytes)
		return upkeep->room;
	return (uint64_t)free_bytes > growth ? free_bytes - (int64_t)growth : 1;
}

void upkeep_room(struct upkeep *upkeep)
{
	/* The catalog is measured before the disk, so a page that a checkpoint writes in between is never missed. */
	struct catalog_space space = find_space(upkeep);
	int64_t free_bytes = disk_free_space(upkeep->disk);
	int64_t room = upkeep->room = room_after_checkpoint(upkeep, space.growth, free_bytes);
	uint64_t wal = catalog_wal_size(upkeep->catalog);
	bool was_locked = upkeep->locked;
	bool was_full = upkeep_refuses(upkeep) && !was_locked;
	upkeep->locked = is_locked(upkeep);
	upkeep->fault = find_refusal(upkeep, room, wal, upkeep->refusal);
	if (upkeep->locked && !was_locked)
		log_write(LOG_WARNING, "catalog", "%s", upkeep->refusal);
	if (!upkeep->locked && was_locked)
		log_write(LOG_INFO, "catalog", "the write lock on catalog.db was released");
	if (upkeep_refuses(upkeep) && !upkeep->locked && !was_full)
		log_write(LOG_ERROR, "store", "%s; rejecting new work until disk space is freed", upkeep->refusal);
	if (!upkeep_refuses(upkeep) && was_full)
		log_write(LOG_INFO, "store", "disk space is available again; accepting new work");
	if (wal > WAL_WARNING_BYTES && !upkeep->wal_warned)
		log_write(LOG_WARNING, "catalog",
		          "catalog.db-wal has grown to %" PRIu64
		          " MiB: a long-running reader of the catalog blocks checkpoints",
		          wal >> 20);
	upkeep->wal_warned = wal > WAL_WARNING_BYTES;
	/* A reader that blocked a checkpoint may have ended. No new work comes that would start the next one. */
	if (!upkeep->holding && (wal > WAL_BUSY_BYTES || (upkeep->held_back && upkeep->fault == FAULT_BELOW_RESERVE &&
	                                                  checkpoint_fits(upkeep))))
		disk_checkpoint(upkeep->disk);
	adapt_to_room(upkeep, room, free_bytes, wal);
	upkeep->room_due = upkeep->wal_allowed != 0 && catalog_committing(upkeep->catalog);
	return_room(upkeep, space, room, free_bytes);
	node_refuse(upkeep->node, upkeep->refusal);
}

bool upkeep_refuses(const struct upkeep *upkeep)
{
	return upkeep->refusal[0] != '\0';
}

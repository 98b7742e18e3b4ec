/* Keeps the catalog's WAL short, and lets the node begin nothing new while there is no room. */
#ifndef CLUSTERD_DAEMON_STORAGE_UPKEEP_H
#define CLUSTERD_DAEMON_STORAGE_UPKEEP_H

#include "daemon/storage/disk.h"
#include "node/node.h"

struct upkeep {
	struct disk *disk;
	struct catalog *catalog;
	struct node *node;
	struct patrol *patrol;
	uint64_t wal_from, log_from; /* size of the catalog's WAL and of the log when the last checkpoint began, or less since */
	uint64_t wal_measured;       /* size of the WAL when the free space was last measured */
	uint64_t wal_allowed;        /* its growth between checkpoints on a disk with little room; 0: there is enough */
	uint64_t wal_peak;           /* the WAL's file keeps its size, so it can grow this far without new space */
	int64_t room;                /* When last measured, a checkpoint would have left this many bytes free. */
	uint64_t pass_end;           /* The size of the WAL when the last checkpoint began. */
	uint64_t pass_size;          /* The bytes of the WAL that the last checkpoint had to move. */
	unsigned passes_left;        /* This many more checkpoints may run beside the commits before one holds them up. */
	bool fills_disk;             /* the option fill-disk */
	bool room_due;               /* A nearly full disk must be measured again after a checkpoint or a commit. */
	bool holding;                /* no transaction begins until the checkpoint is over */
	bool second_due;             /* that checkpoint starts when the open transaction is committed */
	bool wal_warned;
	bool locked;                 /* another program has held the catalog's write lock for long; it is the refusal */
	bool shrinking;              /* free pages are being returned, some before each checkpoint */
	bool shrink_paused;          /* that was interrupted, for example by a reader */
	bool held_back;              /* the last checkpoint was incomplete */
	unsigned fault;              /* the enum node_fault that causes the refusal, or 0 */
	const char *largest_user;    /* of the full disk, with advice; NULL: not known yet */
	char refusal[240];           /* why nothing new is begun; empty: it is */
};

/* At the end of each turn, before the node's. */
void upkeep_turn(struct upkeep *upkeep);
/* `complete`: nothing is left in the WAL that is not in the file. */
void upkeep_checkpointed(struct upkeep *upkeep, bool complete);
/* Now and then, more often while something is written or it refuses. */
void upkeep_room(struct upkeep *upkeep);
bool upkeep_refuses(const struct upkeep *upkeep);

#endif

/* The file `witness` records what the vote file and the log have made durable, so that a start can tell when either has
 * lost something: a log that was cut short, or an older vote file, looks valid by itself.
 *
 * The witness never claims more than is durable. It is raised after a sync, without a sync of its own, and lowered, with
 * one, before the log is cut. After a power failure it may therefore be a little behind. If it is missing or damaged, it
 * proves nothing and is written again. It belongs to the thread that owns the log. */
#ifndef CLUSTERD_STORE_WITNESS_H
#define CLUSTERD_STORE_WITNESS_H

#include "store/vote.h"
#include "store/wal.h"

#define WITNESS_FILE "witness"

/* Zeroed: closed. */
struct witness {
	struct fs *fs;
	struct fs_file *file; /* NULL until witness_save */
	bool valid;           /* the fields below were read or saved */
	struct vote_state vote;
	uint64_t log_end;      /* the log is durable up to this entry */
	uint64_t catalog_hash; /* of catalog.db when the node stopped; 0: unknown */
	uint64_t rows_hash;    /* of its rows at that time, whatever their pages look like; 0: unknown */
	bool suspect;          /* the node found damage, so the next start checks everything */
};

enum store_loss { LOSS_NONE, LOSS_VOTE, LOSS_LOG };

/* The durable state of Raft. */
struct store {
	struct witness witness;
	struct vote_state vote; /* zeroed in a new directory */
	struct wal *wal;
	struct wal_recovery recovery;
	enum store_loss loss; /* what ERR_CORRUPT refers to */
};

/* Opens the vote and the log, and compares them with the witness. ERR_CORRUPT if one of them is damaged or has lost
 * something. The log keeps a pointer to the store's witness. Call store_close after a failure too. */
int store_open(struct store *store, struct fs *fs, struct fs *log_fs, const struct wal_options *options,
               struct error *error);
/* Saves the vote file, and then notes it in the witness. */
int store_save_vote(struct store *store, const struct vote_state *vote, struct error *error);
void store_close(struct store *store);
/* Whether the directory has a segment of the log; true if it cannot be listed. */
bool store_has_log(struct fs *log_fs);

void witness_load(struct witness *witness, struct fs *fs);
int witness_save(struct witness *witness, bool sync, struct error *error);
void witness_close(struct witness *witness);

/* For the log. The witness may be NULL. */
void witness_raise(struct witness *witness, uint64_t log_end);
int witness_lower(struct witness *witness, uint64_t log_end, struct error *error);

#endif

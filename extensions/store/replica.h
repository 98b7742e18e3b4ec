/* One node's copy of the store, in its own SQLite file. All functions block, and one thread at a time may call them.
 *
 * A key has one record, the one with the highest version. A deletion is a record too, a tombstone. To purge tombstones
 * safely, a replica keeps a summary of what it knows: for each replica, a timestamp up to which it has seen all writes
 * made there (a version vector), and the newest tombstone that was purged. If the summary covers a record and the
 * replica has nothing as new for that key, then the key was deleted and its tombstone purged. That conclusion does not
 * depend on how much time has passed, so a replica may be absent indefinitely.
 *
 * A tombstone is purged when the vector has passed it for every known replica, because no older write that it would
 * have to override can still arrive. */
#ifndef STORE_REPLICA_H
#define STORE_REPLICA_H

#include "codec.h"

#include <clusterd_extension.h>

#define KEYSPACE_MAX 128
#define KEY_MAX 1024
#define VALUE_MAX (512u << 10)

/* Records are spread over buckets by a hash of their name. The simulation uses fewer, so that keys share them. */
#ifndef BUCKETS
#define BUCKETS 4096u
#endif

struct record {
	struct span name; /* the keyspace, a NUL byte, and the key */
	uint64_t timestamp;
	uint64_t origin; /* the replica that accepted the write */
	bool deleted;
	struct span value;
};

struct summary {
	uint64_t purged;     /* the highest timestamp of a tombstone that any replica is known to have purged */
	struct bytes vector; /* an array of struct progress */
};

struct progress {
	uint64_t origin;
	uint64_t timestamp;
};

struct replica_config {
	const char *path;         /* must outlive the replica */
	uint64_t new_id;          /* random; the replica's id if the file is new or was another node's */
	uint64_t node;            /* the id of the node that uses the file */
	int64_t retention_ms;     /* a tombstone is kept at least this long */
	int64_t max_retention_ms; /* and at most this long, even if a replica is absent; 0: no limit */
	uint64_t (*now)(void *context);
	int (*observe)(void *context, uint64_t timestamp);
	void *context;
};

struct replica_stats {
	uint64_t id;      /* 0 until the file is open */
	uint64_t highest; /* see replica_highest */
	bool unreadable;  /* SQLite has found the file damaged */
	int64_t damaged;  /* records that failed their checksum and have not been replaced */
	int64_t keys;
	int64_t tombstones;
	int64_t merged; /* records taken from other replicas since the start */
};

struct replica;

/* The file is opened by the first transaction. */
struct replica *replica_create(const struct replica_config *config);
void replica_destroy(struct replica *replica);
struct replica_stats replica_stats(const struct replica *replica);
/* Writes a consistent copy to a new file. */
int replica_copy(struct replica *replica, const char *path, struct clusterd_error *error);
/* Opens the file. If it has been deleted since it was opened, this writes the records to a new one. */
int replica_keep_file(struct replica *replica, struct clusterd_error *error);
/* Renames the file to PATH.damaged and continues with an empty one. No round may be in progress. */
int replica_set_aside(struct replica *replica, struct clusterd_error *error);

/* The functions below run between replica_begin and replica_end. After the first failure they change nothing and find
 * nothing, and replica_end rolls back and returns that failure. Otherwise the changes are durable when it returns. */
void replica_begin(struct replica *replica);
int replica_end(struct replica *replica, struct clusterd_error *error);
void replica_fail(struct replica *replica, int code, const char *text);

/* The record is valid until the next call for this replica. With `with_value`, a damaged one fails the transaction. */
bool replica_find(struct replica *replica, struct span name, bool with_value, struct record *ret_record);
/* Calls `visit`, which must not use the replica, for the records of a bucket whose names are above `after`, in order
 * and without their values, until it returns false. */
typedef bool record_visitor(void *context, const struct record *record);
void replica_scan(struct replica *replica, uint32_t bucket, struct span after, record_visitor *visit, void *context);
/* Does the same for the records of all buckets, starting with the name `from`. */
void replica_scan_names(struct replica *replica, struct span from, record_visitor *visit, void *context);
const uint64_t *replica_digests(const struct replica *replica); /* one for each bucket */
const struct summary *replica_summary(const struct replica *replica);
uint64_t replica_highest(struct replica *replica); /* no timestamp in the replica is higher */

/* Stores a local write, and sets its timestamp and origin. It supersedes everything that the replica has seen. */
void replica_write(struct replica *replica, struct record *record);
/* Fails the transaction if the timestamp is too far in the future. Call it before merging what has that timestamp. */
void replica_observe(struct replica *replica, uint64_t timestamp);
bool replica_wants(struct replica *replica, const struct record *record);
/* Stores another replica's record, unless this one has a newer record or has purged one. */
void replica_merge(struct replica *replica, const struct record *record);
/* Turns this version of a key, which another replica knows to be deleted, into a tombstone. */
void replica_discard(struct replica *replica, const struct record *record);
/* Notes that a replica exists, so that tombstones wait for its writes. */
void replica_introduce(struct replica *replica, uint64_t origin);
/* Adopts the summary of a replica whose records have all been merged. */
void replica_adopt(struct replica *replica, const struct summary *summary);
/* Purges a bounded number of tombstones. */
void replica_purge(struct replica *replica);
/* Verifies the records of one bucket; successive calls take the buckets in turn. */
void replica_scrub(struct replica *replica);
/* Netstrings with the names of the damaged records. replica_merge replaces one with the same or a newer version. */
struct span replica_damaged(const struct replica *replica);
/* Makes later local writes supersede a timestamp. Fails the transaction like replica_observe. */
void replica_pass(struct replica *replica, uint64_t timestamp);
/* Replaces the timestamps that are too far ahead of the clock, which the caller knows to be right. Returns the number
 * of records that it changed, or -1 if the replica was not ahead. */
int64_t replica_rewind(struct replica *replica);
/* Continues under `new_id`. Two replicas with one id would each claim to have seen the writes of the other. */
void replica_renew_id(struct replica *replica);

uint32_t bucket_of(struct span name);
/* Orders two versions of a key. */
int record_compare(const struct record *left, const struct record *right);
/* Whether the summary's owner has seen the record, and could have purged a tombstone that superseded it. */
bool summary_covers(const struct summary *summary, const struct record *record);
struct progress *summary_entries(const struct summary *summary, size_t *ret_count);
struct progress *summary_find(const struct summary *summary, uint64_t origin); /* NULL: it has no such entry */
void summary_write(struct bytes *out, const struct summary *summary);
void summary_read(struct reader *reader, struct summary *summary);

#endif

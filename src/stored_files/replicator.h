/* The replicator makes a node's decisions about stored files: what to fetch and from where, when a majority of the
 * voters has a file, and what to delete. It is pure. Its host, which is the daemon or the simulator, reports events, and
 * from replicator_deadline on carries out what replicator_next returns. The host owns the disk, hashes and sockets.
 *
 * Three rules keep a file for as long as the log survives:
 *  1. A reference is committed only when a majority of the voters has the file (majority.c).
 *  2. A server has replaced another only when it has the files that were referenced before its vote (missing.c).
 *  3. A server deletes a file only if its catalog was current and had no reference for a grace period (local_files.c).
 *     A full server need not wait if the file was released, and the leader says that nothing needs it (released.c). */
#ifndef CLUSTERD_STORED_FILES_REPLICATOR_H
#define CLUSTERD_STORED_FILES_REPLICATOR_H

#include "base/buffer.h"
#include "base/time.h"
#include "proto/wire.pb-c.h"
#include "stored_files/cluster_view.h"
#include "workflow/types/file_value.h"

#define FILE_PIECE_MAX (1u << 20) /* bytes in one request or response */
#define FILE_VOTERS_MAX 16u
#define FILE_MEMORY_MAX (UINT64_C(256) << 20) /* bytes that a node has requested and not yet written */

struct replicator;
struct file_inventory;

/* Questions about the disk. None of them changes anything. */
struct disk_view {
	int (*check_size)(const void *context, uint64_t size, struct error *error);  /* 0 or ERR_LIMIT */
	int (*check_room)(const void *context, uint64_t bytes, struct error *error); /* 0 or ERR_NO_SPACE */
	bool (*has_damaged_copy)(const void *context, const char *hash);
	const void *context;
};

struct replicator_options {
	uint64_t node;
	bool agent;
	msec kept;           /* the grace period of an unused file */
	uint32_t piece_size; /* at most FILE_PIECE_MAX */
	struct disk_view disk;
};

struct replicator *replicator_create(const struct replicator_options *options);
void replicator_set_cluster(struct replicator *replicator, struct cluster_view cluster); /* before replicator_next */
void replicator_destroy(struct replicator *replicator);

/* ---- Actions ---- */

enum file_action_kind {
	FILE_ASK,     /* send `request`; replicator_answered must follow with `stream` */
	FILE_RESPOND, /* send `response` to `connection` and `stream` */
	/* Append `bytes` to the partial copy of `file`, which the first write creates. After the last bytes, verify the hash,
	 * store the file durably and call replicator_add. A failure removes the partial copy. replicator_written follows. */
	FILE_WRITE,
	FILE_DISCARD, /* remove the partial copy of `file`; no write is in progress */
	FILE_FETCHED, /* a step or task can have `file`, unless there is a `failure` after asking `node_count` nodes */
	FILE_REPLICATED, /* replicator_replicate has ended for `token`, possibly with a `failure` */
	FILE_GOSSIP,     /* set this node's `key` to `text` */
};

struct file_action {
	enum file_action_kind kind;
	uint64_t connection;
	uint32_t stream;
	Clusterd__Wire__Request *request;
	Clusterd__Wire__Response *response;
	struct file_id file;
	struct buffer bytes; /* the host may take it, and leave an empty one */
	const struct error *failure;
	size_t node_count;
	uint64_t token;
	const char *key, *text;
};

/* Returns NULL if there is nothing to do. The action is valid until the next call. Events may be reported meanwhile. */
struct file_action *replicator_next(struct replicator *replicator, msec now);
msec replicator_deadline(const struct replicator *replicator); /* any event may change it; it may have passed */
void replicator_answered(struct replicator *replicator, msec now, uint32_t stream,
                         const Clusterd__Wire__Response *response, struct slice payload);
/* `failure` is NULL on success, and has ERR_CORRUPT if the hash is wrong. */
void replicator_written(struct replicator *replicator, msec now, const struct file_id *file,
                        const struct error *failure);

/* ---- The files on this node's disk ---- */

void replicator_add(struct replicator *replicator, msec now, const struct file_id *file); /* it may be known already */
void replicator_use(struct replicator *replicator, msec now, const char *hash); /* restarts its grace period */
void replicator_remove(struct replicator *replicator, const char *hash);        /* it was deleted, lost or damaged */
/* A client may rely on the file for the whole grace period, even on a full disk. NULL stands for all files. */
void replicator_confirm(struct replicator *replicator, msec now, const char *hash);
void replicator_note_output(struct replicator *replicator,
                            const char *hash);                      /* after replicator_add for a step's result */
void replicator_set_full(struct replicator *replicator, bool full); /* the disk is below the node's reserve */
/* Adds the files that a full server deletes before they expire. The host must not be storing an upload or output. */
void replicator_list_released(const struct replicator *replicator, struct file_ids *files);
bool replicator_is_empty(const struct replicator *replicator);
void replicator_list_expired(const struct replicator *replicator, msec now, struct file_ids *files); /* to delete */
void replicator_list_cached(const struct replicator *replicator, struct file_ids *files); /* to delete for room */
void replicator_report_all(struct replicator *replicator); /* to the leader, once the files on the disk are added */

/* ---- Requests. The host has validated them, and has checked that its copy, if any, is still on the disk. ---- */

enum fetch_purpose {
	FETCH_FOR_STEP = 1, /* FILE_FETCHED follows. On an agent, the copy is only a cache. */
	FETCH_FOR_TASK = 2, /* FILE_FETCHED follows. */
	FETCH_SPARE = 4,    /* Nothing waits for it. */
	FETCH_FOR_PEER = 8, /* This and the next are the replicator's own. */
	FETCH_MISSING = 16,
};

/* `names` are nodes that probably have the file. */
void replicator_fetch(struct replicator *replicator, const struct file_id *file, enum fetch_purpose purpose,
                      const struct slice *names, size_t name_count);
void replicator_serve_keep(struct replicator *replicator, msec now, uint64_t connection, uint32_t stream,
                           const Clusterd__Wire__KeepProgram *body);
void replicator_serve_find(struct replicator *replicator, msec now, uint64_t connection, uint32_t stream,
                           const char *hash);
/* Sends the last response of an upload when the leader has recorded its file, or cannot do so. */
void replicator_uploaded(struct replicator *replicator, msec now, uint64_t connection, uint32_t stream,
                         const char *hash, const Clusterd__Wire__Program *response);
/* These two implement `replicate` and `hand_over_files` of struct node_host. */
void replicator_replicate(struct replicator *replicator, msec now, uint64_t token, const struct file_ids *files,
                          uint64_t source, const uint64_t *voters, size_t voter_count);
struct file_handover replicator_hand_over(struct replicator *replicator, msec now, bool begin);

/* ---- A server's searches of its catalog ---- */

/* Call it after each turn of the node, and at replicator_search_deadline. If it returns true, search a catalog that has
 * at least the applied entries, and call replicator_searched. `inventory` is NULL if the search has failed. */
bool replicator_begin_search(struct replicator *replicator, msec now, struct log_position position);
void replicator_search_soon(struct replicator *replicator); /* The host has found that referenced files are missing. */
msec replicator_search_deadline(const struct replicator *replicator);
void replicator_searched(struct replicator *replicator, msec now, const struct file_inventory *inventory);
struct file_backlog replicator_backlog(const struct replicator *replicator);

#endif

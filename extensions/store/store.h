/* What the files of the store share on the node's event loop. The replica is used only by work items. */
#ifndef STORE_STORE_H
#define STORE_STORE_H

#include "sync.h"

#define CLIENT_SERVICE "store"
#define REPLICA_SERVICE "store.replica"
#define REPLICA_METHOD "v1"

struct store {
	struct clusterd_extension *extension;
	struct replica *replica;
	struct bytes path;
	int64_t sync_interval_ms;
	int64_t timeout_ms;
	size_t requests; /* of clients and peers, being served */
	size_t request_bytes;

	struct clusterd_timer *timer;
	struct round round;
	uint64_t peer; /* of the current or last round */
	int64_t rounds;
	int64_t sync_bytes;
	int logged_code; /* of the last failure in the log */
	int64_t logged_ms;
};

/* A step that runs on the worker thread, followed by one on the event loop. */
struct work {
	struct store *store;
	int (*run)(struct work *work);   /* fills in `error` if it fails */
	void (*done)(struct work *work); /* may free the work */
	void *context;
	struct bytes input;
	struct bytes output;
	struct clusterd_error error;
	struct replica_stats stats;
};

struct work *work_create(struct store *store, const void *input, size_t size, void *context);
/* If the work cannot be queued, `done` is called immediately, with an error. */
void work_submit(struct work *work, int (*run)(struct work *work), void (*done)(struct work *work));
void work_destroy(struct work *work);

/* Counts a request against the limits on those being served. If it exceeds them, fails the call and returns false. */
bool store_admit(struct store *store, const struct clusterd_rpc_message *message);
/* Ends an admitted call of `size` bytes with the work's error or output. */
void store_respond(const struct work *work, uint64_t call, size_t size);

/* requests.c: the handler of CLIENT_SERVICE. */
void store_handle_client(void *context, const struct clusterd_rpc_message *message);

/* levels.c: chooses the other nodes for a consistency level. The ids are an array of uint64_t in `ids`.
 * CLUSTERD_ERR_BUSY: too few nodes are live; CLUSTERD_ERR_INVALID: there is no such level. */
int level_select(struct clusterd_extension *extension, const char *level, struct bytes *ids,
                 struct clusterd_error *error);

#endif

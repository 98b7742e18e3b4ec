/* What the files of the store share on the node's event loop. The replica is used only by work items. */
#ifndef STORE_STORE_H
#define STORE_STORE_H

#include "levels.h"
#include "sync.h"

#define CLIENT_SERVICE "store"
#define REPLICA_SERVICE "store.replica"
#define REPLICA_METHOD "v1"
#define GREETING_METHOD "greet"
#define FILLED_METHOD "filled" /* With a request, this is the question of settling.c. */
#define MALFORMED_TEXT "malformed message between replicas of the store"
#define FORCED_FORGET_METHOD "give_up"

/* The backup that a client is reading. Only work items use it. */
struct backup {
	uint64_t number; /* 0: there is none */
	int file;
	int64_t used_ms;
};

/* This tracks how complete the replica is; see copy_state.c. */
struct copy_state {
	enum { FILL_DONE, FILL_COPYING, FILL_UNDECIDED } fill;
	struct clusterd_timer *timer;
	int64_t pause_ms;
	struct clusterd_request *query; /* This query reads the catalog's record of the replica. */
	uint64_t question;              /* This call asks the round's peer whether it is filled. */
	bool peer_is_filled;
	bool knows_replicas;    /* This replica is filled, or has the roster of one that is. */
	bool has_source;        /* A round with a filled peer has completed. */
	uint32_t buckets_left;  /* The current round has yet to go through this many buckets. */
	int64_t round_began_ms; /* This time and the next are on the monotonic clock. */
	int64_t current_as_of_ms;
};

/* This tracks the roster that the replica is settled for; see settling.c. */
struct settling {
	struct bytes settled_for;
	struct level sources; /* The candidates that are done have been pulled from since the roster changed. */
	uint64_t question;    /* This call asks the round's peer what it is settled for. */
	bool has_answer;
	bool was_refused;
	struct bytes answer;
};

struct store {
	struct clusterd_extension *extension;
	struct replica *replica;
	struct replica_stats stats; /* after the last work item */
	const char *directory;
	char *path;
	int64_t sync_interval_ms;
	int64_t timeout_ms;
	size_t requests; /* of clients and peers, being served */
	size_t request_bytes;

	struct clusterd_timer *timer;
	struct round round;
	bool round_failed;
	bool is_pausing; /* One round has ended, and the next has not begun. */
	uint64_t peer;   /* The current or last round pulls from this node. */
	int64_t rounds;
	int64_t sync_bytes;
	int logged_code; /* of the last failure in the log */
	int64_t logged_ms;

	struct roster roster;
	struct clusterd_member_watch *member_watch;
	struct clusterd_timer *greeting_timer;
	bool repairing;
	bool rebuilding; /* the file was set aside, and no round has completed since */
	int64_t rebuilds;
	struct copy_state copy;
	struct settling settling;
	struct clusterd_error roster_failure; /* This is the result of the last save. Only work items use it. */

	unsigned handovers; /* Those that are in progress and close the store. */
	int64_t frozen_until_ms;
	struct backup backup;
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

/* Admits a call, and ends it with the result of `run`, whose input is the request. */
void store_serve(struct store *store, const struct clusterd_rpc_message *message, int (*run)(struct work *work));

char *store_path(const struct store *store, const char *name); /* of a file in the store's directory, for free */
/* Replaces a file in the store's directory with the work's input, or removes it if that is empty. This blocks. */
int store_write_file(struct work *work, const char *name);
/* Appends the contents of a file in the store's directory. Returns false if there is no such file. */
bool store_read_file(const struct store *store, const char *name, struct bytes *contents);
uint32_t store_random(const struct store *store);
/* Returns the time that a full page may take on a slow link, in milliseconds. */
int store_slow_timeout(const struct store *store);
/* Logs a failure of a background activity, unless it was logged recently. */
void store_warn(struct store *store, const char *activity, const struct clusterd_error *error);
/* Whether this error of a call to another node shows that it does not run the store. */
bool means_no_store(int code);

/* requests.c: put, get, list and delete. */
void store_handle_keys(struct store *store, const struct clusterd_rpc_message *message);

/* greetings.c */
void store_start_greetings(struct store *store);
void store_greet(struct store *store, bool all_replicas);
void store_handle_greeting(struct store *store, const struct clusterd_rpc_message *message);
void store_write_greeting(const struct store *store, struct bytes *out);
/* Merges the roster of another replica's greeting, and queues its saving. Returns false if it is malformed. */
bool store_take_greeting(struct store *store, uint64_t node, struct span greeting);
/* This step of a work item fails if the roster could not be saved. */
int store_confirm_roster(struct work *work);
/* These two queue work if it is needed, which then precedes all work that is queued later. */
void store_save_roster(struct store *store);
void store_check_clock(struct store *store);

/* copy_state.c */
void copy_state_start(struct store *store); /* Call it before any other work is queued. */
void copy_state_begin(struct store *store); /* Call it before the work that empties the replica is queued. */
void copy_state_report(struct store *store);
void copy_state_handle_question(struct store *store, const struct clusterd_rpc_message *message);
bool copy_state_is_yes(const struct clusterd_rpc_message *reply);
/* Call it when that node has sent its roster. */
void copy_state_greeted(struct store *store, uint64_t node);
void copy_state_round_begins(struct store *store);
void copy_state_round_advances(struct store *store); /* Call it only while no work item uses the round. */
void copy_state_round_ends(struct store *store, bool complete, const struct clusterd_error *error);

/* settling.c */
void settling_start(struct store *store);
void settling_reset(struct store *store); /* Call it before the work that empties the replica is queued. */
void settling_finish(struct settling *settling);
/* Settles the replica if it has pulled from enough others, and sets the metric `settled`. */
void settling_review(struct store *store);
/* Whether the replica has yet to pull from this member in order to settle for its roster. */
bool settling_wants(const struct store *store, const struct member *member);
void settling_round_begins(struct store *store);
/* Returns false if the peer has failed to answer the question, so that another round at once would not help. */
bool settling_round_ends(struct store *store, bool complete);
/* Sends this roster to a replica, and asks for its own and for what it is settled for. The replica saves the roster before
 * it serves a later call, and answers after it has served the earlier ones. */
uint64_t settling_ask(struct store *store, uint64_t node, clusterd_rpc_done *callback, void *context);
void settling_handle_question(struct store *store, const struct clusterd_rpc_message *message);
/* Merges the roster of the answer to that question. Returns false if the answer is malformed. */
bool settling_take_answer(struct store *store, uint64_t node, const struct clusterd_rpc_message *reply,
                          struct bytes *ret_settled_for);

/* handover.c */
#define FROZEN_TEXT "the store is closed because its node is stopping or leaving the cluster; use another node"
bool store_is_frozen(const struct store *store);
void store_handle_handover(struct store *store, const struct clusterd_rpc_message *message);
void store_handle_stop(struct store *store, const struct clusterd_rpc_message *message);
void store_handle_share(struct store *store, const struct clusterd_rpc_message *message);
void store_handle_resume(struct store *store, const struct clusterd_rpc_message *message);

/* admin.c */
void store_handle_replicas(struct store *store, const struct clusterd_rpc_message *message);
void store_handle_forget(struct store *store, const struct clusterd_rpc_message *message);
void store_handle_backup(struct store *store, const struct clusterd_rpc_message *message);
void backup_expire(struct backup *backup);
void backup_close(struct backup *backup);

#endif

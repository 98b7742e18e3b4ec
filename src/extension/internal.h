/* The state that the files of the extension runtime share. */
#ifndef CLUSTERD_EXTENSION_INTERNAL_H
#define CLUSTERD_EXTENSION_INTERNAL_H

#include "base/heap.h"
#include "base/json_writer.h"
#include "base/memory.h"
#include "base/random.h"
#include "base/word_hash.h"
#include "extension/channel.h"
#include "extension/clusterd_extension.h"
#include "extension/extensions.h"
#include "node/member_view.h"
#include "os/log.h"

#include <pthread.h>
#include <sys/queue.h>

/* Most keys are one or two 64-bit ids, for which uthash's default function costs more than the rest of a lookup. */
#undef HASH_FUNCTION
#define HASH_FUNCTION(key, size, hash) ((hash) = short_hash(key, size))

#define EXTENSION_NAME_MAX 40
#define EXTENSION_METRICS_MAX 64
#define EXTENSION_OPTIONS_MAX 256
#define METRIC_NAME_MAX 63
#define BUILTIN_NAME "clusterd" /* of the node's own service, and of the extension that stands for the node */

enum extension_state { EXTENSION_RUNNING, EXTENSION_STOPPING, EXTENSION_FAILED };

struct metric {
	char name[METRIC_NAME_MAX + 1];
	int64_t value;
};

struct clusterd_extension {
	TAILQ_ENTRY(clusterd_extension) entry;
	struct extensions *runtime;
	char name[EXTENSION_NAME_MAX + 1];
	enum extension_state state;
	struct clusterd_error failure; /* FAILED */
	bool saved;                    /* it is loaded again after a restart */
	uint64_t unload_call;          /* STOPPING: the call to answer when it has stopped */
	char *path;                    /* of its library */
	uint64_t file_hash;
	void *library;
	const struct clusterd_extension_info *info;
	void *user_state;
	char *directory;
	struct buffer options; /* key, NUL, value, NUL, … */
	/* This says for each option whether its value is public. */
	bool shows_option[EXTENSION_OPTIONS_MAX];
	uint32_t open_calls;
	char *crash_record; /* This is the path of the crash record, or NULL for the node's own service. */
	int early_crashes;  /* The extension had this many consecutive early crashes before this start. */
	msec started_at;
	void *worker_stack; /* The signal handler runs on this stack in the extension's worker thread. */

	LIST_HEAD(, clusterd_timer) timers;
	LIST_HEAD(, clusterd_io) watches;
	struct jobs *worker;
	struct loop_watch *worker_watch;
	struct clusterd_client *client;
	struct loop_watch *client_watch;
	struct loop_timer *client_timer;
	msec client_due;
	clusterd_selector *selector;
	void *selector_context;
	struct metric metrics[EXTENSION_METRICS_MAX];
	size_t metric_count;
};

struct rpc_counts {
	uint64_t started;
	uint64_t served;
	uint64_t failed;
	uint64_t timeouts;
	uint64_t invalid_frames;
	uint64_t bytes_sent;
	uint64_t bytes_received;
};

struct extensions {
	struct loop *loop;
	struct node *node;
	uint64_t node_id;
	const struct extensions_handler *handler;
	void *context;
	struct random random;
	char *library_dir; /* searched first; may be NULL */
	char *bundled_dir;
	char *state_dir;
	char *socket_path;
	TAILQ_HEAD(, clusterd_extension) loaded;
	SLIST_HEAD(, resident) residents;
	struct clusterd_extension builtin;
	struct arena strings; /* reset at the end of each loop iteration */

	pthread_mutex_t clock_lock;
	struct clock clock;

	struct channel *channels;
	SLIST_HEAD(, channel) batching; /* the channels that have started a batch in this loop iteration */
	struct service_entry *services;
	struct call *calls;    /* both sides, by local id */
	struct call *served;   /* the serving side, by the caller's node and id */
	struct call *arriving; /* the call whose handler is running; it is in neither table yet */
	struct heap deadlines;
	struct loop_timer *deadline_timer;
	msec deadline_timer_due;
	uint64_t last_call;
	struct rpc_counts counts;
	msec quiet_until; /* for warnings about RPC */
};

/* crashes.c */
#define CRASHES_EARLY_MS 60000 /* A crash counts if it comes this soon after the extension's start. */
#define CRASHES_MAX 3
/* Runs a statement that calls the code of an extension, so that a crash in it is attributed to that extension. */
#define AS_EXTENSION(extension, statement)                                          \
	do {                                                                        \
		const struct clusterd_extension *outer_ = crashes_enter(extension); \
		statement;                                                          \
		crashes_leave(outer_);                                              \
	} while (0)
/* Call it on the event loop, before the extension's library is opened. */
void crashes_watch(struct clusterd_extension *extension);
/* Call it on the extension's worker thread, before each job. */
void crashes_watch_worker(struct clusterd_extension *extension);
const struct clusterd_extension *crashes_enter(const struct clusterd_extension *extension);
void crashes_leave(const struct clusterd_extension *outer);
int crashes_read(const char *record); /* Returns the number in a crash record, or -1 if there is no record. */

/* loader.c. `options` is a sequence of NUL-terminated words KEY=VALUE. */
int loader_load(struct extensions *runtime, const char *name, struct slice options, bool save,
                struct clusterd_error *error);
/* On success, `call` is answered when the extension has stopped. */
int loader_unload(struct extensions *runtime, const char *name, uint64_t call, struct clusterd_error *error);
void loader_worker_idle(struct clusterd_extension *extension); /* may free the extension */
void loader_stop_all(struct extensions *runtime);

/* resources.c */
/* Appends the warnings that extensions log on this thread, as lines for a terminal, until it is called with NULL. */
void resources_collect_warnings(struct buffer *out);
void resources_schedule_client(struct clusterd_extension *extension);
bool resources_worker_idle(const struct clusterd_extension *extension);
void resources_finish_work(struct clusterd_extension *extension);
void resources_release(struct clusterd_extension *extension);

/* members.c */
void members_delete_values(struct clusterd_extension *extension);
int members_check_callable(const struct extensions *runtime, uint64_t id, struct clusterd_error *error);
const char *members_name(const struct extensions *runtime, uint64_t id);

/* clock.c */
/* Like the public functions, but for the loop's thread, where the wall clock has already been read. */
uint64_t clock_stamp(struct extensions *runtime, msec wall);
int clock_witness(struct extensions *runtime, uint64_t timestamp, msec wall);
struct clock clock_snapshot(struct extensions *runtime);

/* rpc.c */
void rpc_init(struct extensions *runtime);
void rpc_finish(struct extensions *runtime);
void rpc_receive(struct extensions *runtime, uint64_t node, const struct rpc_frame *frame);
void rpc_connection_lost(struct extensions *runtime, uint64_t node);
/* Ends the calls of an extension. Its callbacks run unless it has failed. */
void rpc_end_calls(struct clusterd_extension *extension);
void rpc_warn(struct extensions *runtime, const char *format, ...) __attribute__((format(printf, 2, 3)));
size_t rpc_open_calls(const struct extensions *runtime);

/* services.c */
struct service_entry {
	char name[CLUSTERD_RPC_NAME_MAX + 1];
	struct clusterd_extension *owner;
	clusterd_rpc_handler *handler;
	void *context;
	uint64_t calls;
	UT_hash_handle hh;
};
bool rpc_is_name(struct slice name);
struct service_entry *services_find(const struct extensions *runtime, struct slice name);
void services_remove_all(struct clusterd_extension *extension);

/* admin.c: the handler of the node's own service. */
void admin_serve(void *context, const struct clusterd_rpc_message *request);

/* resident.c */

int resident_hash(int file, uint64_t *ret_hash); /* -1, with errno: it cannot be read */
/* To be called after dlclose. */
void resident_note(const struct clusterd_extension *extension);
/* CLUSTERD_ERR_CONFLICT: dlopen would not return the code that is in the extension's file. */
int resident_check(const struct clusterd_extension *extension, struct clusterd_error *error);
void residents_finish(struct extensions *runtime);

#endif

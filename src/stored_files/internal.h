/* Private to the replicator.
 *
 *   replicator.c  the queue of actions, alarms, and requests in progress
 *   local_files.c the files that are here, when to search the catalog, and what to delete
 *   released.c    deleting released files early on a full disk
 *   fetch.c       fetching one file, and choosing its source
 *   budget.c      how many fetches each source serves at once
 *   missing.c     the referenced files that a server lacks
 *   majority.c    copying files to a majority of the voters
 *   lookup.c      asking several nodes whether they have a file
 *   reports.c     telling the leader which files are here */
#ifndef CLUSTERD_STORED_FILES_INTERNAL_H
#define CLUSTERD_STORED_FILES_INTERNAL_H

#include "base/heap.h"
#include "base/memory.h"
#include "stored_files/replicator.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <sys/queue.h>
#include <uthash.h>

#define RESPONSE_MS 10000 /* the node waits longer while bytes arrive */

/* A read of one byte asks whether a node has a file. A read of none also makes that node verify its copy first. */
#define READ_TO_PROBE 1
#define READ_TO_VERIFY 0

struct replicator {
	struct replicator_options options;
	struct cluster_view cluster;
	msec now; /* of the last event */
	STAILQ_HEAD(, queued_action) actions;
	struct queued_action *returned; /* by the last replicator_next */
	struct heap alarms;
	uint64_t alarm_count;
	struct question *questions; /* by stream */
	uint32_t last_stream;
	struct fetch *fetches; /* by file */
	LIST_HEAD(, lookup) lookups;
	size_t find_count;
	struct local_files *store;
	struct budgets *budgets;
	struct missing_files *missing;
	struct majorities *majorities;
	struct reports *reports;
	struct releases *releases;
	bool full;
};

/* ---- replicator.c ---- */

struct alarm {
	void (*ring)(struct replicator *replicator, void *owner);
	void *owner;
	msec due;
	uint64_t order; /* 0: it is not set */
	size_t index;
};

void alarm_set(struct replicator *replicator, struct alarm *alarm, msec due);     /* MSEC_NEVER clears it */
void alarm_advance(struct replicator *replicator, struct alarm *alarm, msec due); /* unless it is set earlier */

struct peer_reply {
	const Clusterd__Wire__Program *program; /* NULL: an error, or another kind of response */
	struct slice payload;
	int code;
	const char *text;
	bool lacks; /* the node itself has responded that it cannot find the file */
};

/* A request in progress. Its owner sets the first three members, and cancels it before freeing it. */
struct question {
	void (*answered)(struct replicator *replicator, struct question *question, const struct peer_reply *reply);
	void *owner;
	uint64_t node;
	uint32_t stream; /* 0: none is in progress */
	UT_hash_handle hh;
};

/* The caller adds the body, with memory from action_copy. */
struct file_action *question_ask(struct replicator *replicator, struct question *question, uint32_t timeout_ms);
void question_read(struct replicator *replicator, struct question *question, const char *hash, uint64_t offset,
                   uint32_t size, uint32_t timeout_ms);
void question_cancel(struct replicator *replicator, struct question *question);

struct file_action *action_add(struct replicator *replicator, enum file_action_kind kind, const struct error *failure);
void *action_copy(struct file_action *action, const void *bytes, size_t size); /* lasts as long as the action */
void action_respond(struct replicator *replicator, uint64_t connection, uint32_t stream,
                    const Clusterd__Wire__Program *body);
void action_refuse(struct replicator *replicator, uint64_t connection, uint32_t stream, const struct error *error);
void action_gossip(struct replicator *replicator, const char *key, const char *text);

/* Also clears the padding, so that the id can be the key of a hash table. */
void file_key_set(struct file_id *key, const char *hash, uint64_t size);

/* ---- local_files.c ---- */

/* See released.c. */
enum release_stage { RELEASE_NONE, RELEASE_ASKED, RELEASE_CLEARED, RELEASE_SAFE };

struct local_file {
	struct file_id id;
	msec used;
	bool referenced; /* by the catalog */
	bool cached;     /* an agent has fetched it for a step */
	bool released;   /* by the last search */
	enum release_stage release;
	unsigned outputs; /* results of steps with this content for which the leader has not asked yet */
	msec confirmed_until;
	UT_hash_handle hh;
};

void local_files_create(struct replicator *replicator);
void local_files_destroy(struct replicator *replicator);
struct local_file *local_files_find(const struct replicator *replicator, const char *hash);
struct local_file *local_files_first(const struct replicator *replicator);
bool local_files_has(const struct replicator *replicator, const struct file_id *file); /* with that size */
void local_files_watch_fetches(struct replicator *replicator); /* This node was told to keep a file that it lacks. */
void local_files_list(const struct replicator *replicator, bool cached, struct file_ids *files);

/* ---- released.c ---- */

void releases_create(struct replicator *replicator);
void releases_destroy(struct replicator *replicator);
void releases_searched(struct replicator *replicator, uint64_t applied); /* the flags of the files are up to date */
void releases_note_kept(struct local_file *file);                        /* KeepProgram has asked for it */

/* ---- budget.c ---- */

/* A fetch's place in a queue of a source, and then its share of that source's budget. */
struct claim {
	struct fetch *fetch;
	struct lane *lane; /* NULL: it claims nothing */
	uint64_t memory;
	bool granted;
	TAILQ_ENTRY(claim) link;
};

void budgets_create(struct replicator *replicator);
void budgets_destroy(struct replicator *replicator);
/* fetch_start follows when the source has room, or fetch_choose_source if it turns out to be slow. */
void budget_claim(struct replicator *replicator, struct claim *claim, const struct file_peer *peer, uint64_t size,
                  bool urgent);
void budget_release(struct replicator *replicator, struct claim *claim);
uint64_t budget_load(const struct replicator *replicator, uint64_t node); /* the memory of all its claims */
void budget_note_slow(struct replicator *replicator, const struct claim *claim);
bool budget_is_slow(const struct replicator *replicator, uint64_t node);
uint64_t budget_unwritten(const struct replicator *replicator); /* bytes of the large files in progress */

/* ---- fetch.c ---- */

void fetch_choose_source(struct replicator *replicator, struct fetch *fetch);
bool fetch_awaits_room(const struct replicator *replicator, const struct fetch *fetch);
void fetch_start(struct replicator *replicator, struct fetch *fetch);
uint64_t fetch_remaining(const struct fetch *fetch);
msec fetches_oldest_for_peer(const struct replicator *replicator); /* when it began, or MSEC_NEVER */
uint64_t fetches_received(const struct replicator *replicator, const struct file_id *file);
void fetches_file_added(struct replicator *replicator, const struct file_id *file);
void fetches_destroy(struct replicator *replicator);

/* ---- missing.c ---- */

void missing_create(struct replicator *replicator);
void missing_destroy(struct replicator *replicator);
/* Takes the result of a search, and returns how many files are missing. With `to_backlog`, they join the backlog. */
size_t missing_update(struct replicator *replicator, const struct file_inventory *inventory, bool to_backlog);
bool missing_file_added(struct replicator *replicator, const struct file_id *id); /* whether it was missing */
void missing_fetch_failed(struct replicator *replicator, const struct file_id *id, const struct error *failure);
struct file_backlog missing_backlog(const struct replicator *replicator); /* without the state of the search */

/* ---- lookup.c ---- */

/* What the other servers have said about a file. */
struct copy_count {
	bool on_majority;
	bool all_lack;
	uint64_t silent; /* a server that has not answered; 0: none */
};

/* missing_counted follows, with the same `failure` of a fetch. */
void lookup_count_copies(struct replicator *replicator, const struct file_id *file, const struct error *failure);
void missing_counted(struct replicator *replicator, const struct file_id *id, const struct error *failure,
                     struct copy_count count);
void lookups_destroy(struct replicator *replicator);

/* ---- majority.c ---- */

void majorities_create(struct replicator *replicator);
void majorities_destroy(struct replicator *replicator);
/* Copies an upload from this node to a majority. reports_upload_copied follows. */
struct report;
void majority_copy_upload(struct replicator *replicator, struct report *report, struct file_id file,
                          const uint64_t *voters, size_t voter_count);

/* ---- reports.c ---- */

void reports_create(struct replicator *replicator);
void reports_destroy(struct replicator *replicator);
void reports_add(struct replicator *replicator, const struct file_ids *files); /* those of them that are here */
void reports_upload_copied(struct replicator *replicator, struct report *take_report, const struct error *failure);

#endif

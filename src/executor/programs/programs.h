/* This node's content-addressed store, for submitted programs and the files of workflows. Each is a file in DIR/programs that is
 * named after the SHA-256 of its bytes. They arrive in chunks from clients or other nodes, or from the working directories of steps,
 * and appear only when they are complete and verified. One that nothing refers to is deleted after a grace period. All functions are
 * called on the loop's thread; files are read and written on other threads. */
#ifndef CLUSTERD_EXECUTOR_PROGRAMS_PROGRAMS_H
#define CLUSTERD_EXECUTOR_PROGRAMS_PROGRAMS_H

#include "base/error.h"
#include "base/time.h"
#include "executor/files/transfer.h"
#include "net/loop.h"
#include "proto/wire.pb-c.h"
#include "wire/crypto/digest.h"
#include "workflow/job.h"

struct programs;

#define PROGRAM_PIECE_MAX (1u << 20)           /* bytes in one request or answer */
#define PROGRAM_SIZE_MAX (UINT64_C(1) << 30)   /* default of `size_max` */
#define FILE_SIZE_DEFAULT (UINT64_C(64) << 30) /* default of `file_max` */
#define PROGRAM_VOTERS_MAX 16u
#define PROGRAM_UPLOADS_MAX 16u      /* of clients, at once */
#define PROGRAM_UPLOAD_IDLE_MS 30000 /* one of which nothing comes for so long is forgotten */
#define PROGRAM_FETCHES_MAX 1024u    /* from other nodes, waiting or under way */
#define PROGRAM_FETCHES_AT_ONCE 4u
#define PROGRAM_SOURCES_MAX 64u                /* nodes that are asked for one */
#define PROGRAM_QUEUE_MAX 256u                 /* reads for other nodes that wait for the thread */
#define PROGRAM_KEPT_MS ((msec)10 * 60 * 1000) /* default of `kept` */

/* `answer` and `holders` may be called from inside a call of this door, the others are not. */
struct programs_handler {
	/* A request to another node; its answer is given to programs_answered with this stream. */
	void (*ask)(void *context, uint32_t stream, const Clusterd__Wire__Request *request);
	/* Ids of nodes that may have one: those of these names first, then others; how many. */
	size_t (*holders)(void *context, const struct slice *names, size_t count, uint64_t *ret_ids, size_t most);
	/* Now and then: programs_keep is to be called for each that a job refers to which has not ended. */
	void (*review)(void *context);
	/* After programs_want: it is in the file `path`; NULL: it cannot be had, and `why`. */
	void (*supplied)(void *context, const char *hash, const char *path, const char *why);
	void (*answer)(void *context, uint64_t connection, uint32_t stream, const Clusterd__Wire__Response *response,
	               struct slice payload);
	/* After programs_replicate. `failure` is NULL if a majority of the voters has every file. */
	void (*replicated)(void *context, uint64_t token, const struct error *failure);
	/* Appends the proof that the scoped token with this identity has uploaded a file. */
	void (*prove)(void *context, const unsigned char *identity, const char *hash, struct buffer *out);
	/* Whether this node has files that the catalog may not know of. NULL: the store reports no files to a leader. */
	void (*has_unrecorded)(void *context, bool any);
	bool (*can_record)(void *context); /* false while a server runs a release without that table */
};

struct programs_options {
	const char *directory; /* made when absent; what is not whole in it is removed */
	uint64_t size_max;     /* bytes of one; 0: the default */
	msec kept;             /* one that nobody needs stays for so long after it was used last; 0: the default */
	uint64_t seed;
	uint64_t file_max; /* bytes of a workflow's file; 0: the default */
	uint64_t node;     /* the id of this node */
	bool agent;        /* the servers keep the files of workflows, so inputs that it has fetched are only a cache */
};

int programs_create(struct loop *loop, const struct programs_options *options, const struct programs_handler *handler,
                    void *context, struct programs **ret_programs, struct error *error);
void programs_destroy(struct programs *programs); /* NULL is fine */
/* UploadProgram, KeepProgram, ReadProgram, FindFile. It is answered later. */
void programs_request(struct programs *programs, uint64_t connection, uint32_t stream,
                      const Clusterd__Wire__Request *request, struct slice payload);
/* What another node has answered; may be called from inside of `ask`. */
void programs_answered(struct programs *programs, uint32_t stream, const Clusterd__Wire__Response *response,
                       struct slice payload);
/* The connection is closed: its uploads are forgotten. */
void programs_closed(struct programs *programs, uint64_t connection);
/* `supplied` says where it is, or why it cannot be had. */
void programs_want(struct programs *programs, const struct job_program *program);
/* It stays. One that is not here is fetched, without haste. */
void programs_keep(struct programs *programs, const struct job_program *program);

/* Carries out a transfer, as a file_store does. */
void programs_transfer(struct programs *programs, struct transfer *take_transfer);
/* Has the voters fetch the files, of which there is at least one, preferably from the node `source`. One with
 * FILE_SIZE_UNKNOWN is left out if no node has it. */
void programs_replicate(struct programs *programs, uint64_t token, const struct file_ids *files, uint64_t source,
                        const uint64_t *voters, size_t voter_count);
/* Goes through files until one is found that a majority of some voters does not have, and will not get. */
struct file_check {
	bool running;
	size_t files, confirmed;
	msec advanced;                        /* when a file or a piece of one last arrived */
	struct error failure;                 /* with this, the following are set */
	struct file_ids scarce;               /* the files that were in progress and below a majority */
	uint64_t lacking[PROGRAM_VOTERS_MAX]; /* the voters without the first of those; the other elements are 0 */
};
/* With `hand_over`, the voters fetch those of the files that this node has. Otherwise they are only asked, about
 * those that it lacks. */
void programs_check(struct programs *programs, struct file_check *check, bool hand_over, const struct file_ids *files,
                    const uint64_t *voters, size_t voter_count);
void programs_end_check(struct programs *programs, struct file_check *check); /* it is all zero afterwards */
bool programs_is_empty(const struct programs *programs);
void programs_list_own(const struct programs *programs,
                       struct file_ids *files); /* all but cached inputs, without sizes */
/* Keeps exactly these files regardless of their age. Returns how many are missing, and fetches those that fit. */
size_t programs_referenced(struct programs *programs, const struct file_ids *files);
/* Has the leader record those of these files that are here. */
void programs_record(struct programs *programs, const struct file_ids *files);
/* Time after `limit` does not count towards the age of an unused file. MSEC_NEVER, the default: all of it does. */
void programs_expire_until(struct programs *programs, msec limit);
/* Grows when a stored file is found damaged or removed, after which programs_referenced has to be called again. */
uint64_t programs_losses(const struct programs *programs);
void programs_touch_all(struct programs *programs); /* all count as used now */

#endif

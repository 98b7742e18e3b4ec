/* This node's content-addressed store, for submitted programs and the files of workflows. Each is a file in DIR/programs that is
 * named after the SHA-256 of its bytes. They arrive in chunks from clients or other nodes, or from the working directories of steps,
 * and appear only when they are complete and verified. Its replicator decides what is fetched and deleted. All functions are
 * called on the loop's thread; files are read and written on other threads. */
#ifndef CLUSTERD_EXECUTOR_PROGRAMS_PROGRAMS_H
#define CLUSTERD_EXECUTOR_PROGRAMS_PROGRAMS_H

#include "base/error.h"
#include "base/time.h"
#include "executor/files/transfer.h"
#include "net/loop.h"
#include "proto/wire.pb-c.h"
#include "records/shared_pool.h"
#include "stored_files/replicator.h"
#include "wire/crypto/digest.h"
#include "workflow/jobs/job.h"

struct programs;

#define PROGRAM_PIECE_MAX FILE_PIECE_MAX       /* bytes in one request or answer */
#define PROGRAM_SIZE_MAX (UINT64_C(1) << 30)   /* default of `size_max` */
#define FILE_SIZE_DEFAULT (UINT64_C(64) << 30) /* default of `file_max` */
#define PROGRAM_UPLOADS_MAX 16u      /* of clients, at once */
#define PROGRAM_UPLOAD_IDLE_MS 30000 /* one of which nothing comes for so long is forgotten */
#define PROGRAM_QUEUE_MAX 256u                 /* reads for other nodes that wait for the thread */
#define PROGRAM_KEPT_MS ((msec)10 * 60 * 1000) /* default of `kept` */

/* `answer` may be called from inside a call of this door, the others are not. */
struct programs_handler {
	/* A request to another node; its answer is given to programs_answered with this stream. */
	void (*ask)(void *context, uint32_t stream, const Clusterd__Wire__Request *request);
	/* Now and then: programs_keep is to be called for each that a job refers to which has not ended. */
	void (*review)(void *context);
	/* After programs_want: it is in the file `path`; NULL: it cannot be had, and `why`. */
	void (*supplied)(void *context, const char *hash, const char *path, const char *why);
	void (*answer)(void *context, uint64_t connection, uint32_t stream, const Clusterd__Wire__Response *response,
	               struct slice payload);
	/* After replicator_replicate. `failure` is NULL if a majority of the voters has every file. */
	void (*replicated)(void *context, uint64_t token, const struct error *failure);
	/* Appends the proof that the scoped token with this identity has uploaded a file. */
	void (*prove)(void *context, const unsigned char *identity, const char *hash, struct buffer *out);
	void (*gossip)(void *context, const char *key, const char *text);
	/* Every second while the transfer of a call waits for a file from another node. */
	void (*fetching)(void *context, const struct transfer *transfer);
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

/* Notices it if the file has been deleted from the disk, or has changed. */
void programs_look_at(struct programs *programs, const char *hash);

/* Carries out a transfer, as a file_store does. */
void programs_transfer(struct programs *programs, struct transfer *take_transfer);
uint64_t programs_input_room(struct programs *programs); /* for node_set_input_room */
void programs_set_full(struct programs *programs, bool full); /* Call it regularly: it deletes released files. */
/* The owner must call replicator_set_cluster before the loop runs, and programs_wake after giving it an event. */
struct replicator *programs_replicator(const struct programs *programs);
void programs_wake(struct programs *programs);
void programs_report_pool(struct programs *programs, struct pool_report *report);

#endif

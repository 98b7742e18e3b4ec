/* What the files of programs share:
 *   programs.c        the door, those that are there, reading them, letting go of them
 *   program_part.c    one that is not whole yet, on the thread
 *   program_upload.c  those that come from clients
 *   program_actions.c carrying out what the replicator decides
 *   program_verify.c  checking their hashes before use and in the background
 *   program_room.c    the disk space that the inputs of steps occupy
 *   program_transfer.c: the files of workflows */
#ifndef CLUSTERD_EXECUTOR_PROGRAMS_PROGRAMS_INTERNAL_H
#define CLUSTERD_EXECUTOR_PROGRAMS_PROGRAMS_INTERNAL_H

#include "base/buffer.h"
#include "base/random.h"
#include "executor/programs/programs.h"
#include "net/jobs.h"

#include <sys/queue.h>
#include <time.h>
#include <uthash.h>

#define PROGRAM_DAMAGED ".damaged" /* suffix of a file that does not match its hash */

/* One that is there. */
struct stored {
	char hash[DIGEST_SIZE];
	uint64_t size; /* as the replicator knows it */
	uint64_t verified;       /* the ticket that was drawn when its hash was last computed; 0: never */
	msec fresh_until;        /* it need not be hashed again before then, unless it has been changed */
	struct timespec changed; /* st_ctim at that time */
	struct timespec modified; /* st_mtim when it was last looked at */
	UT_hash_handle hh;
};

struct upload;

struct scrub {
	struct loop_timer *timer;
	msec started;         /* of this pass; MSEC_NEVER: none is under way */
	struct file_ids left; /* of this pass */
	struct check *check;  /* NULL: between two files */
};

struct programs {
	struct loop *loop;
	struct programs_handler handler;
	void *context;
	char *directory;
	uint64_t size_max;
	msec kept;
	struct random random;
	struct jobs *jobs; /* a pool for the pieces that are sent and received */
	struct loop_watch *watch;
	struct loop_timer *soon; /* for the replicator */
	msec due;                /* what it is set to */
	struct loop_timer *sweep;
	struct stored *all;
	struct upload *uploads;
	struct shared_pool upload_pool;
	struct replicator *replicator;
	LIST_HEAD(, part) fetched_parts;
	struct loop_timer *fetching_timer;
	bool fetching_timer_set;
	uint64_t next_part;
	uint32_t reading; /* pieces */
	uint64_t file_max;
	struct jobs *movers;         /* a pool for transfers and checks */
	_Atomic uint64_t allocating; /* bytes of the disk that its threads are about to take */
	struct loop_watch *movers_watch;
	TAILQ_HEAD(, move) moves;
	bool agent;
	uint64_t ticket; /* counts up; orders checks and the transfers that need them */
	struct check *checks;
	uint32_t held_count; /* requests that wait for checks */
	struct scrub scrub;
	struct occupant *occupants;
	struct loop_timer *room_timer;
	bool closing;     /* nobody is told anything any more */
};

/* programs.c */
struct stored *program_stored(const struct programs *programs, const char *hash); /* NULL: it is not here */
void program_discard(struct programs *programs, struct stored *program);
void program_serve(struct programs *programs, uint64_t connection, uint32_t stream, const Clusterd__Wire__Request *request,
                   struct slice payload);
bool program_is_here(struct programs *programs, const char *hash, uint64_t size);
bool program_size(struct programs *programs, const char *hash, uint64_t *ret_size); /* false: it is not here */
char *program_path(const struct programs *programs, const char *hash); /* to be freed */
void program_came(struct programs *programs, const char *hash, uint64_t size);
void program_refuse(struct programs *programs, uint64_t connection, uint32_t stream, int code, const char *format, ...)
	__attribute__((format(printf, 5, 6)));
/* 0; ERR_INVALID, ERR_LIMIT: it can be none. */
int program_check(const struct programs *programs, struct slice hash, uint64_t size, struct error *error);
int program_check_file_size(const struct programs *programs, uint64_t size, struct error *error); /* any thread */
/* As program_check, with the rules for a workflow's file if `file` is set. */
int program_check_as(const struct programs *programs, bool file, struct slice hash, uint64_t size, struct error *error);

/* program_part.c: made, given pieces and freed on the loop; the thread writes them, one after another. */
struct part {
	struct job job; /* first */
	struct jobs *jobs;
	void *owner;
	struct buffer piece; /* that the thread has */
	int code;            /* how it went, when the job is done */
	struct error error;
	char *path;        /* of the part */
	char *final_path;
	char *directory;
	char hash[DIGEST_SIZE];
	uint64_t size;
	uint64_t offset;   /* so much is there */
	int file;
	struct digest *digest;
	LIST_ENTRY(part) link; /* if it is being fetched */
};
/* `done` is called after each part_give, with the part as the job; it may destroy it. */
struct part *part_create(struct programs *programs, const char *hash, uint64_t size, void (*done)(struct job *job),
                         void *owner);
void part_destroy(struct part *part); /* the file goes, unless it became the program */
/* The first call makes the file, and may have no bytes; then what comes behind what is there. With the last bytes it
 * becomes the program, or its code is ERR_CORRUPT. */
void part_give(struct part *part, struct slice bytes);
/* Its name is gone at once; what it takes of the disk is given back by the thread, since that lasts for a large one. */
void program_remove(struct jobs *jobs, const char *path);
int program_check_room(const char *directory, uint64_t size, struct error *error); /* any thread */
bool program_has_room(const char *directory, uint64_t size); /* any thread */
bool program_will_have_room(const char *directory, uint64_t size, uint64_t freed);

/* program_upload.c */
void upload_request(struct programs *programs, uint64_t connection, uint32_t stream, const Clusterd__Wire__Request *request,
                    struct slice payload);
void uploads_close(struct programs *programs, uint64_t connection);
void uploads_sweep(struct programs *programs, msec now);
void uploads_finish(struct programs *programs);

/* program_actions.c */
struct disk_view actions_disk_view(const struct programs *programs);
void actions_due(void *context);
void actions_finish(struct programs *programs); /* before the threads end */
void program_fetch(struct programs *programs, const char *hash, uint64_t size, enum fetch_purpose purpose,
                   const struct job_program *program); /* which names its sources, and may be NULL */

/* program_transfer.c */
void moves_fetched(struct programs *programs, const struct file_id *file, const struct error *failure); /* NULL: it is here */
void moves_fetching_due(void *context);
void moves_verified(struct programs *programs, const char *hash, const struct error *failure);
void moves_room_due(void *context);
bool moves_are_collecting(const struct programs *programs);
void moves_finish(struct programs *programs);

/* program_verify.c */
/* Checks a file that is here. Later, it is verified or no longer here, and moves_verified is called.
 * Its `failure` is NULL unless the check could not be made. */
void program_start_check(struct programs *programs, const char *hash);
void program_check_for_task(struct programs *programs, const char *hash, uint64_t size); /* `supplied` follows */
bool program_is_verified(struct programs *programs, const char *hash, uint64_t since); /* `since` is a ticket */
void program_note_intact(struct programs *programs, struct stored *stored);
bool program_has_damaged_copy(const struct programs *programs, const char *hash);
/* True: the request has been refused, or goes to program_serve when its file has been checked. */
bool program_hold_request(struct programs *programs, uint64_t connection, uint32_t stream,
                          const Clusterd__Wire__Request *request, struct slice payload);
void scrub_due(void *context);
void checks_finish(struct programs *programs); /* after the thread has ended */

/* program_room.c */
void room_occupy(struct programs *programs, const char *directory, uint64_t bytes); /* until the directory is gone */
void room_evict(struct programs *programs, struct stored *stored, uint64_t bytes);
/* The bytes that are expected to become free. While closing, it forgets them. */
uint64_t room_occupied(struct programs *programs);

#endif

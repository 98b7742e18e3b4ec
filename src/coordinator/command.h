/* Commands: what the log holds and the state machine applies. A command is the message Entry of proto/log.proto, and borrows
 * everything that it points to. These generated macros build one, with designated initializers as their arguments:
 *
 *   ENTRY_STOP_JOB(.job = id)                          an entry with that command
 *   LOG_ENTRY(BODY_STOP_JOB(.job = id), .session = 1)  the same with fields of the entry itself
 *   LOG_PLACEMENT(.job = id)                           any message by its name
 *
 * They are compound literals, so an entry lives only as long as the block that built it, and a copy shares its command. */
#ifndef CLUSTERD_COORDINATOR_COMMAND_H
#define CLUSTERD_COORDINATOR_COMMAND_H

#include "base/arena.h"
#include "base/time.h"
#include "proto/log.pb-c.h"
#include "proto/log_macros.h"
#include "records/bytes.h"
#include "records/end_cause.h"
#include "records/personal_job.h"
#include "records/policy.h"
#include "records/problem_row.h"
#include "records/program_usage.h"
#include "records/stored_file_event.h"
#include "records/version.h"

#include <stdbool.h>
#include <stdint.h>

static inline enum command_kind command_kind(const Log__Entry *command)
{
	return (enum command_kind)command->command_case;
}

/* A repeated field is an array of pointers. These make it from one message, and from an array of messages. */
#define LOG_ONE(message) ((LOG_POINTER(message)[]){(LOG_POINTER(message))(message)})
#define LOG_LIST(arena, array, count) ((LOG_POINTER(array) *)log_pointers(arena, array, count, sizeof *(array)))
#define LOG_POINTER(message) __typeof__((void)0, *(message)) * /* The comma removes `const`. */

static inline void *log_pointers(struct arena *arena, const void *array, size_t count, size_t size)
{
	const void **pointers = arena_alloc(arena, count * sizeof *pointers);
	for (size_t i = 0; i < count; i++)
		pointers[i] = (const char *)array + i * size;
	return (void *)pointers;
}

#define COMMAND_MEMBERS_MAX 32 /* of a group */

/* The state of COMMAND_NODE that deletes the row. */
#define NODE_GONE "gone"

/* Of the replicated group; a learner has no vote. */
struct command_member {
	uint64_t id;
	bool voter;
};

#define QUEUE_NAME_MAX 256       /* bytes */
#define QUEUE_CONCURRENCY_MAX 1000
#define DEADLINE_MAX_MS (INT64_C(100) * 365 * 24 * 3600 * 1000)
#define KEY_SIZE_MAX 1024        /* bytes of a key, which is UTF-8 without NUL and not empty */
#define TRANSACTION_PARTS_MAX 128 /* comparisons; and writes of each branch */
#define LEASES_ENDED_MAX 1000    /* in one command */
#define LEASE_TTL_MIN 500        /* ms */
#define LEASE_TTL_MAX (24 * 3600 * 1000)
#define LEASE_OWNER_MAX 256      /* bytes */
#define PLACEMENTS_MAX 256       /* in one command; changes of allocations too */
#define ALLOCATION_PORTS_MAX 16  /* of one */
#define ALLOCATION_TEXT_MAX 1024 /* bytes of why it ended */
#define SESSION_PROOF_SIZE 64    /* what is kept of a session's secret: bytes, hex digits */
#define SESSION_TTL_MIN 1000     /* ms */
#define SESSION_TTL_MAX (24 * 3600 * 1000)
#define TOPIC_NAME_MAX 200       /* bytes */
#define TOPIC_SCHEMA_MAX 4096    /* bytes */
#define TOPIC_ADDRESS_MAX 300    /* bytes */
#define TOPIC_PARTS_MAX 1024     /* of a topic; and publications of a keeper */
#define CHUNK_BATCHES_MAX 1000   /* in one command */
#define BACKFILL_TIMES_MAX 1000
#define DRAIN_WITHIN_MAX (30ll * 24 * 3600 * 1000) /* ms */
#define TOKENS_MAX 1000
#define AUDIT_TEXT_MAX 1024 /* bytes of each field of an audit record */

/* The name of the token that asked for an audited command, or an empty slice. */
static inline struct slice command_audit_token(const Log__Entry *command)
{
	return command->audit != NULL ? to_slice(command->audit->token) : SLICE("");
}

/* Links are stored sealed (wire/crypto/link.h), except in keys and source files, which clients read back as they are. */
static inline bool command_seals_links(const Log__Entry *command)
{
	enum command_kind kind = command_kind(command);
	return kind != COMMAND_PUT && kind != COMMAND_DELETE_KEY && kind != COMMAND_TRANSACT &&
	       kind != COMMAND_REGISTER;
}

static inline msec stamp_ms(uint64_t stamp)
{
	return (msec)(stamp >> 16);
}

/* The number of the attempt after `last`: the term of the leader that hands it out, and a counter of the call. Always above
 * `last`, also when more than 65535 attempts were made. */
static inline uint64_t attempt_after(uint64_t last, uint64_t term)
{
	uint64_t next = term << 16 | ((last + 1) & 0xFFFF);
	return next > last ? next : last + 1;
}

/* The counter alone: 1, 2, … This is the number that steps and people see. */
static inline uint32_t attempt_number(uint64_t attempt)
{
	return (uint32_t)(attempt & 0xFFFF);
}

#endif

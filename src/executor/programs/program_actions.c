/* Connects the store with its replicator (stored_files/replicator.h): it carries out the replicator's actions, and
 * reports their results. It decides nothing. */
#include "base/memory.h"
#include "executor/programs/programs_internal.h"
#include "os/log.h"
#include "records/lost_file.h"

#include <assert.h>
#include <stdio.h>

#define ACTIONS_PER_TURN 256

struct replicator *programs_replicator(const struct programs *programs)
{
	return programs->replicator;
}

/* A timer that is set again waits for the next turn, so steady events must not move it. */
void programs_wake(struct programs *programs)
{
	msec deadline = replicator_deadline(programs->replicator);
	if (programs->closing || deadline >= programs->due)
		return;
	programs->due = deadline;
	loop_timer_set(programs->soon, deadline);
}

void programs_answered(struct programs *programs, uint32_t stream, const Clusterd__Wire__Response *response,
                       struct slice payload)
{
	replicator_answered(programs->replicator, loop_now(programs->loop), stream, response, payload);
	programs_wake(programs);
}

void program_fetch(struct programs *programs, const char *hash, uint64_t size, enum fetch_purpose purpose,
                   const struct job_program *program)
{
	struct file_id file = {.size = size};
	memcpy(file.hash, hash, sizeof file.hash);
	replicator_fetch(programs->replicator, &file, purpose, program != NULL ? program->at : NULL,
	                 program != NULL ? program->at_count : 0);
	programs_wake(programs);
}

static int check_size(const void *programs, uint64_t size, struct error *error)
{
	return program_check_file_size(programs, size, error);
}

static int check_room(const void *context, uint64_t bytes, struct error *error)
{
	return program_check_room(((const struct programs *)context)->directory, bytes, error);
}

static bool has_damaged_copy(const void *programs, const char *hash)
{
	return program_has_damaged_copy(programs, hash);
}

struct disk_view actions_disk_view(const struct programs *programs)
{
	return (struct disk_view){check_size, check_room, has_damaged_copy, programs};
}

/* ---- Partial copies. FILE_MEMORY_MAX keeps their list short. ---- */

/* The list has only those that no thread is writing. */
static struct part *take_part(struct programs *programs, const struct file_id *file)
{
	struct part *part;
	LIST_FOREACH (part, &programs->fetched_parts, link) {
		if (part->size == file->size && strcmp(part->hash, file->hash) == 0) {
			LIST_REMOVE(part, link);
			return part;
		}
	}
	return NULL;
}

static void on_written(struct job *job)
{
	struct part *part = (struct part *)job;
	struct programs *programs = part->owner;
	struct file_id file = {.size = part->size};
	memcpy(file.hash, part->hash, sizeof file.hash);
	buffer_finish(&part->piece);
	if (!programs->closing) {
		if (part->code == 0 && part->offset == part->size)
			program_came(programs, part->hash, part->size);
		replicator_written(programs->replicator, loop_now(programs->loop), &file,
		                   part->code != 0 ? &part->error : NULL);
		programs_wake(programs);
	}
	if (programs->closing || part->code != 0 || part->offset == part->size)
		part_destroy(part);
	else
		LIST_INSERT_HEAD(&programs->fetched_parts, part, link);
}

static void write_piece(struct programs *programs, struct file_action *action)
{
	struct part *part = take_part(programs, &action->file);
	if (part == NULL)
		part = part_create(programs, action->file.hash, action->file.size, on_written, programs);
	assert(action->bytes.size <= part->size - part->offset);
	part->piece = action->bytes;
	action->bytes = BUFFER_EMPTY;
	part_give(part, SLICE(""));
}

void actions_finish(struct programs *programs)
{
	for (struct part *part = LIST_FIRST(&programs->fetched_parts), *next; part != NULL; part = next) {
		next = LIST_NEXT(part, link);
		part_destroy(part);
	}
}

/* ---- Actions ---- */

static void tell_waiters(struct programs *programs, const struct file_action *action)
{
	char *path = action->failure == NULL ? program_path(programs, action->file.hash) : NULL;
	char why[ERROR_TEXT_SIZE] = "";
	if (action->failure != NULL)
		snprintf(why, sizeof why, "cannot fetch program %.12s… from any of %zu nodes: %.300s",
		         action->file.hash, action->node_count, action->failure->text);
	moves_fetched(programs, &action->file, action->failure);
	programs->handler.supplied(programs->context, action->file.hash, path, why);
	mem_free(path);
}

static void carry_out(struct programs *programs, struct file_action *action)
{
	const struct programs_handler *handler = &programs->handler;
	switch (action->kind) {
	case FILE_ASK:
		handler->ask(programs->context, action->stream, action->request);
		break;
	case FILE_RESPOND:
		if (action->response->program != NULL && action->response->program->unrecorded)
			log_write(LOG_WARNING, "programs", UNRECORDED_UPLOAD_WARNING);
		handler->answer(programs->context, action->connection, action->stream, action->response, SLICE(""));
		break;
	case FILE_WRITE:
		write_piece(programs, action);
		break;
	case FILE_DISCARD:
		part_destroy(take_part(programs, &action->file));
		break;
	case FILE_FETCHED:
		tell_waiters(programs, action);
		break;
	case FILE_REPLICATED:
		handler->replicated(programs->context, action->token, action->failure);
		break;
	case FILE_GOSSIP:
		handler->gossip(programs->context, action->key, action->text);
		break;
	}
}

void actions_due(void *context)
{
	struct programs *programs = context;
	for (unsigned done = 0; done < ACTIONS_PER_TURN; done++) {
		struct file_action *action = replicator_next(programs->replicator, loop_now(programs->loop));
		if (action == NULL)
			break;
		carry_out(programs, action);
	}
	programs->due = MSEC_NEVER;
	programs_wake(programs);
}

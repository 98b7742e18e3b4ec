#include "executor/programs/programs_internal.h"

#include "base/arena.h"
#include "base/memory.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

/* One that other nodes have: they are asked for it piece by piece, one after another when one fails. What is there already stays, since all
 * of them have the same bytes; when it does not have its hash in the end, it is begun anew with the next one. */

#define ANSWER_MS 10000 /* a piece comes within; the node waits longer while bytes arrive */
#define ROUNDS 3        /* through all who may have it, until it cannot be had */
#define ROUND_MS 500    /* before the next round; longer each time */
#define FAILED_MS 30000 /* one that failed is known so long to who asks how far it is */

enum fetch_state {
	FETCH_WAITS,  /* its turn has not come */
	FETCH_ASKS,   /* a node is to answer */
	FETCH_WRITES, /* the thread is at it */
	FETCH_NEXT,   /* the next node is to be asked */
	FETCH_RESTS,  /* until the next round */
	FETCH_THERE,
	FETCH_FAILED,
	FETCH_STATES,
};

#define IN(state) (1u << (state))
static const unsigned allowed_moves[FETCH_STATES] = {
	[FETCH_WAITS] = IN(FETCH_WRITES) | IN(FETCH_RESTS) | IN(FETCH_THERE) | IN(FETCH_FAILED),
	[FETCH_ASKS] = IN(FETCH_WRITES) | IN(FETCH_NEXT),
	[FETCH_WRITES] = IN(FETCH_ASKS) | IN(FETCH_NEXT) | IN(FETCH_THERE) | IN(FETCH_FAILED),
	[FETCH_NEXT] = IN(FETCH_ASKS) | IN(FETCH_WRITES) | IN(FETCH_RESTS) | IN(FETCH_FAILED),
	[FETCH_RESTS] = IN(FETCH_ASKS) | IN(FETCH_WRITES) | IN(FETCH_RESTS) | IN(FETCH_THERE) | IN(FETCH_FAILED),
};

struct fetch {
	struct programs *programs;
	char hash[DIGEST_SIZE];
	uint64_t size;
	enum fetch_state state;
	bool wanted; /* somebody is to be told */
	bool told;
	bool corrupt;     /* a node has sent other bytes */
	bool checking;    /* it waits for the check of the copy that is here */
	struct slice *at; /* names, in the arena */
	size_t at_count;
	struct arena arena;
	uint64_t sources[PROGRAM_SOURCES_MAX];
	size_t source_count;
	size_t source;
	uint32_t round;
	uint32_t stream;     /* of the request in progress; 0: none */
	uint64_t offset;     /* that it asks for */
	struct buffer ahead; /* the next piece, if it has arrived while the thread is still writing */
	struct part *part;
	msec due;
	struct error error; /* the last one */
	TAILQ_ENTRY(fetch) link;
};

static void move(struct fetch *fetch, enum fetch_state to, msec wait)
{
	struct programs *programs = fetch->programs;
	assert((allowed_moves[fetch->state] & IN(to)) != 0);
	fetch->state = to;
	fetch->due = loop_now(programs->loop) + wait;
	if (fetch->due < programs->due) {
		programs->due = fetch->due;
		loop_timer_set(programs->soon, fetch->due);
	}
}

static void fetch_free(struct fetch *fetch)
{
	TAILQ_REMOVE(&fetch->programs->fetches, fetch, link);
	fetch->programs->fetch_count--;
	part_destroy(fetch->part);
	buffer_finish(&fetch->ahead);
	arena_finish(&fetch->arena);
	mem_free(fetch);
}

static bool is_active(const struct fetch *fetch)
{
	return fetch->state > FETCH_WAITS && fetch->state < FETCH_THERE;
}

/* The limit on concurrent fetches is in pieces. Small files mostly wait for round trips, so more of them run at once. */
static uint64_t bytes_in_flight(const struct fetch *fetch)
{
	if (!is_active(fetch))
		return 0;
	return fetch->size <= PROGRAM_PIECE_MAX / 4 ? PROGRAM_PIECE_MAX / 4 : PROGRAM_PIECE_MAX;
}

static void ends(struct fetch *fetch, enum fetch_state how)
{
	part_destroy(fetch->part);
	fetch->part = NULL;
	move(fetch, how, 0);
}

/* --- the nodes ----------------------------------------------------------------------------------------------------- */

static void request_piece(struct fetch *fetch, uint64_t offset, uint32_t size)
{
	struct programs *programs = fetch->programs;
	Clusterd__Wire__Request request = CLUSTERD__WIRE__REQUEST__INIT;
	Clusterd__Wire__ReadProgram body = CLUSTERD__WIRE__READ_PROGRAM__INIT;
	fetch->offset = offset;
	fetch->stream = program_next_stream(programs);
	body.node = fetch->sources[fetch->source];
	body.hash = fetch->hash;
	body.offset = offset;
	body.size = size;
	request.timeout_ms = ANSWER_MS;
	request.body_case = CLUSTERD__WIRE__REQUEST__BODY_READ_PROGRAM;
	request.read_program = &body;
	programs->handler.ask(programs->context, fetch->stream, &request);
}

static void ask(struct fetch *fetch)
{
	move(fetch, FETCH_ASKS, MSEC_NEVER - loop_now(fetch->programs->loop));
	request_piece(fetch, fetch->part->offset, PROGRAM_PIECE_MAX);
}

/* The next piece travels while this one is being written. */
static void give(struct fetch *fetch, struct slice bytes)
{
	uint64_t next = fetch->part->offset + bytes.size;
	move(fetch, FETCH_WRITES, MSEC_NEVER - loop_now(fetch->programs->loop));
	part_give(fetch->part, bytes);
	buffer_clear(&fetch->ahead);
	fetch->stream = 0;
	if (bytes.size > 0 && next < fetch->size)
		request_piece(fetch, next, PROGRAM_PIECE_MAX);
}

static void is_written(struct job *job)
{
	const struct part *part = (struct part *)job;
	struct fetch *fetch = part->owner;
	int code = part->code;
	if (code != 0)
		fetch->error = part->error;
	if (fetch->programs->closing) {
		fetch_free(fetch);
	} else if (code == ERR_CORRUPT) { /* of which piece it is the fault nobody can say */
		part_destroy(fetch->part);
		fetch->part = NULL;
		move(fetch, FETCH_NEXT, 0);
		fetch->corrupt = true;
		request_piece(fetch, 0, 0); /* makes that node check its copy; the response is ignored */
	} else if (code != 0) {
		ends(fetch, FETCH_FAILED);
	} else if (fetch->part->offset == fetch->size) {
		program_came(fetch->programs, fetch->hash);
		/* Only a program comes with the names of its sources. */
		program_stored(fetch->programs, fetch->hash)->cached = fetch->programs->agent && fetch->at == NULL;
		ends(fetch, FETCH_THERE);
	} else if (fetch->stream == 0 && fetch->ahead.size == 0) {
		ask(fetch);
	} else {
		move(fetch, FETCH_ASKS, MSEC_NEVER - loop_now(fetch->programs->loop));
		if (fetch->ahead.size != 0)
			give(fetch, buffer_slice(&fetch->ahead));
	}
}

/* With a part that is open, or is opened first. */
static void ask_or_open(struct fetch *fetch)
{
	if (fetch->part != NULL) {
		ask(fetch);
		return;
	}
	fetch->part = part_create(fetch->programs, fetch->hash, fetch->size, is_written, fetch);
	give(fetch, SLICE(""));
}

static void give_up(struct fetch *fetch)
{
	if (fetch->error.code == ERR_NOT_FOUND &&
	    (fetch->corrupt || program_has_damaged_copy(fetch->programs, fetch->hash)))
		error_set(&fetch->error, ERR_CORRUPT,
		          "the stored copy is damaged, and no reachable node has an intact one; upload it again");
	ends(fetch, FETCH_FAILED);
}

static void end_round(struct fetch *fetch)
{
	if (++fetch->round < ROUNDS)
		move(fetch, FETCH_RESTS, ROUND_MS * fetch->round);
	else
		give_up(fetch);
}

static void begin_round(struct fetch *fetch)
{
	struct programs *programs = fetch->programs;
	if (program_is_here(programs, fetch->hash, fetch->size)) {
		ends(fetch, FETCH_THERE);
		return;
	}
	fetch->source = 0;
	fetch->source_count = programs->handler.holders(programs->context, fetch->at, fetch->at_count, fetch->sources,
	                                                PROGRAM_SOURCES_MAX);
	if (fetch->source_count > 0) {
		ask_or_open(fetch);
		return;
	}
	error_set(&fetch->error, ERR_NOT_FOUND, "no other node is available");
	end_round(fetch);
}

static void next_source(struct fetch *fetch)
{
	fetch->source++;
	if (fetch->source < fetch->source_count)
		ask_or_open(fetch);
	else
		end_round(fetch);
}

void programs_answered(struct programs *programs, uint32_t stream, const Clusterd__Wire__Response *response,
                       struct slice payload)
{
	struct fetch *fetch;
	if (copies_answered(programs, stream, response) || finds_answered(programs, stream, response) ||
	    reports_answered(programs, stream, response, payload))
		return;
	TAILQ_FOREACH (fetch, &programs->fetches, link) {
		if ((fetch->state == FETCH_ASKS || fetch->state == FETCH_WRITES) && fetch->stream == stream)
			break;
	}
	if (fetch == NULL)
		return;
	const Clusterd__Wire__Program *body = response->body_case == CLUSTERD__WIRE__RESPONSE__BODY_PROGRAM
	                                              ? response->program
	                                              : NULL;
	bool fits = body != NULL && body->size == fetch->size && body->offset == fetch->offset && payload.size > 0 &&
	            payload.size <= fetch->size - fetch->offset;
	fetch->stream = 0;
	if (fetch->state == FETCH_WRITES) { /* after an error, the piece is simply requested again */
		buffer_append_slice(&fetch->ahead, fits ? payload : SLICE(""));
		return;
	}
	if (fits) {
		give(fetch, payload);
		return;
	}
	/* A node that has not answered may have the file, so its timeout remains the round's error. */
	if (fetch->source > 0 && fetch->error.code == ERR_TIMEOUT) {
		move(fetch, FETCH_NEXT, 0);
		return;
	}
	if (body != NULL && body->size != fetch->size)
		error_set(&fetch->error, ERR_NOT_FOUND, "a node has this hash with another size");
	else if (response->error != NULL && response->error->code != 0)
		error_set(&fetch->error, response->error->code < 0 ? response->error->code : ERR_INVALID, "%s",
		          response->error->text);
	else
		error_set(&fetch->error, ERR_INVALID,
		          "unexpected response from a node (expected a chunk of the program)");
	move(fetch, FETCH_NEXT, 0);
}

/* --- time ---------------------------------------------------------------------------------------------------------- */

/* Who waits for it may want another one at once. */
static void tell(struct fetch *fetch)
{
	struct programs *programs = fetch->programs;
	char *path = program_path(programs, fetch->hash);
	char why[ERROR_TEXT_SIZE];
	snprintf(why, sizeof why, "cannot fetch program %.12s… from any of %zu nodes: %.300s", fetch->hash,
	         fetch->source_count, fetch->error.text);
	fetch->told = true;
	moves_fetched(programs, fetch->hash, fetch->state == FETCH_THERE ? NULL : &fetch->error);
	programs->handler.supplied(programs->context, fetch->hash, fetch->state == FETCH_THERE ? path : NULL, why);
	mem_free(path);
}

/* Does what is due with one; true: which there are may be others now. */
static bool look_at(struct fetch *fetch, msec now)
{
	switch (fetch->state) {
	case FETCH_NEXT:
		next_source(fetch);
		break;
	case FETCH_RESTS:
		begin_round(fetch);
		break;
	case FETCH_THERE:
	case FETCH_FAILED:
		if (fetch->wanted && !fetch->told) {
			tell(fetch);
			return true;
		}
		if (fetch->state == FETCH_FAILED && !fetch->told) {
			fetch->told = true;
			fetch->due = now + FAILED_MS;
			return false;
		}
		fetch_free(fetch);
		return true;
	default:
		break;
	}
	return false;
}

/* Referenced files that this node lacks are fetched in random order, and leave room for files that steps wait for. */
static void fetch_missing(struct programs *programs)
{
	struct file_ids *missing = &programs->missing;
	const struct fetch *fetch;
	uint32_t unfinished = 0;
	if (missing->count == 0)
		return;
	TAILQ_FOREACH (fetch, &programs->fetches, link)
		unfinished += fetch->state < FETCH_THERE;
	while (missing->count > 0 && unfinished < PROGRAM_FETCHES_AT_ONCE / 2) {
		struct file_id *chosen = &missing->all[random_next(&programs->random) % missing->count];
		uint32_t before = programs->fetch_count;
		fetch_file(programs, chosen, false);
		unfinished += programs->fetch_count > before;
		*chosen = missing->all[--missing->count];
	}
}

void fetches_due(struct programs *programs)
{
	struct fetch *fetch;
	uint64_t active = 0;
	msec now = loop_now(programs->loop);
	programs->due = MSEC_NEVER;
	for (fetch = TAILQ_FIRST(&programs->fetches); fetch != NULL;) {
		bool again = fetch->state != FETCH_WAITS && fetch->due <= now && look_at(fetch, now);
		fetch = again ? TAILQ_FIRST(&programs->fetches) : TAILQ_NEXT(fetch, link);
	}
	fetch_missing(programs);
	TAILQ_FOREACH (fetch, &programs->fetches, link)
		active += bytes_in_flight(fetch);
	TAILQ_FOREACH (fetch, &programs->fetches, link) {
		if (fetch->state == FETCH_WAITS && !fetch->checking &&
		    active / PROGRAM_PIECE_MAX < PROGRAM_FETCHES_AT_ONCE) {
			begin_round(fetch);
			active += bytes_in_flight(fetch);
		}
		if (fetch->state != FETCH_WAITS)
			programs->due = fetch->due < programs->due ? fetch->due : programs->due;
	}
	loop_timer_set(programs->soon, programs->due);
}

/* --- which --------------------------------------------------------------------------------------------------------- */

static struct fetch *find(const struct programs *programs, const char *hash)
{
	struct fetch *fetch;
	TAILQ_FOREACH (fetch, &programs->fetches, link) {
		if (strcmp(fetch->hash, hash) == 0)
			return fetch;
	}
	return NULL;
}

/* One that is there is told at once, when its turn comes; one that has failed is tried again. */
static struct fetch *find_or_add(struct programs *programs, const char *hash, uint64_t size)
{
	struct fetch *fetch = find(programs, hash);
	if (fetch != NULL && fetch->state == FETCH_FAILED && fetch->told) {
		fetch_free(fetch);
		fetch = NULL;
	}
	if (fetch != NULL && fetch->state == FETCH_WAITS && !fetch->wanted)
		fetch->size = size; /* a repair knows only the size of the damaged copy */
	if (fetch != NULL)
		return fetch;
	fetch = mem_zero(sizeof *fetch);
	fetch->programs = programs;
	snprintf(fetch->hash, sizeof fetch->hash, "%s", hash);
	fetch->size = size;
	TAILQ_INSERT_TAIL(&programs->fetches, fetch, link);
	programs->fetch_count++;
	programs->due = loop_now(programs->loop);
	loop_timer_set(programs->soon, programs->due);
	return fetch;
}

static void name_sources(struct fetch *fetch, size_t count)
{
	fetch->at = arena_alloc(&fetch->arena, (count + 1) * sizeof *fetch->at);
	fetch->at_count = count;
}

static struct fetch *fetch_program(struct programs *programs, const struct job_program *program)
{
	char hash[DIGEST_SIZE];
	snprintf(hash, sizeof hash, "%.*s", SLICE_ARGS(program->hash));
	struct fetch *fetch = find_or_add(programs, hash, program->size);
	if (fetch->at != NULL)
		return fetch;
	name_sources(fetch, program->at_count);
	for (size_t i = 0; i < program->at_count; i++)
		fetch->at[i] = slice_of(arena_string(&fetch->arena, program->at[i]));
	return fetch;
}

void fetch_want(struct programs *programs, const struct job_program *program)
{
	struct fetch *fetch = fetch_program(programs, program);
	fetch->wanted = true;
	fetch->told = false;
	if (fetch->state != FETCH_WAITS || !program_is_here(programs, fetch->hash, fetch->size) ||
	    program_is_verified(programs, fetch->hash, UINT64_MAX))
		return;
	fetch->checking = true;
	program_start_check(programs, fetch->hash);
}

void fetch_verified(struct programs *programs, const char *hash, const struct error *failure)
{
	struct fetch *fetch = find(programs, hash);
	if (fetch == NULL || !fetch->checking)
		return;
	fetch->checking = false;
	programs->due = loop_now(programs->loop);
	loop_timer_set(programs->soon, programs->due);
	if (failure != NULL) {
		fetch->error = *failure;
		ends(fetch, FETCH_FAILED);
	}
}

void fetch_file(struct programs *programs, const struct file_id *file, bool wanted)
{
	if (!wanted && find(programs, file->hash) != NULL)
		return;
	struct fetch *fetch = find_or_add(programs, file->hash, file->size);
	fetch->wanted = fetch->wanted || wanted;
	fetch->told = false;
}

/* Few at once, so that tasks do not wait behind them. One that could not be had is left alone until that is forgotten. */
void fetch_spare(struct programs *programs, const struct job_program *program)
{
	const struct fetch *fetch;
	struct error error;
	uint32_t unfinished = 0;
	TAILQ_FOREACH (fetch, &programs->fetches, link) {
		if (slice_equal(slice_of(fetch->hash), program->hash))
			return;
		unfinished += fetch->state < FETCH_THERE;
	}
	if (unfinished < PROGRAM_FETCHES_AT_ONCE && programs->fetch_count < PROGRAM_FETCHES_MAX &&
	    program_check(programs, program->hash, program->size, &error) == 0)
		fetch_program(programs, program);
}

static void answer(struct programs *programs, uint64_t connection, uint32_t stream, uint64_t offset, uint64_t size,
                   bool stored)
{
	Clusterd__Wire__Response response = CLUSTERD__WIRE__RESPONSE__INIT;
	Clusterd__Wire__Program body = CLUSTERD__WIRE__PROGRAM__INIT;
	body.offset = offset;
	body.size = size;
	body.stored = stored;
	response.body_case = CLUSTERD__WIRE__RESPONSE__BODY_PROGRAM;
	response.program = &body;
	programs->handler.answer(programs->context, connection, stream, &response, SLICE(""));
}

void fetch_request(struct programs *programs, uint64_t connection, uint32_t stream,
                   const Clusterd__Wire__KeepProgram *body)
{
	struct error error = {0};
	struct fetch *fetch = find(programs, body->hash);
	if (program_check_as(programs, body->file != 0, slice_of(body->hash), body->size, &error) != 0) {
		program_refuse(programs, connection, stream, error.code, "%s", error.text);
	} else if (program_is_here(programs, body->hash, body->size)) {
		answer(programs, connection, stream, body->size, body->size, true);
	} else if (fetch != NULL && fetch->state == FETCH_FAILED) {
		program_refuse(programs, connection, stream, fetch->error.code != 0 ? fetch->error.code : ERR_NOT_FOUND,
		               "cannot fetch the program: %s", fetch->error.text);
		if (fetch->told)
			fetch_free(fetch);
	} else if (fetch == NULL && programs->fetch_count >= PROGRAM_FETCHES_MAX) {
		program_refuse(programs, connection, stream, ERR_BUSY,
		               "too many concurrent program downloads on this node (limit %u)", PROGRAM_FETCHES_MAX);
	} else {
		if (fetch == NULL) {
			fetch = find_or_add(programs, body->hash, body->size);
			size_t count = body->n_at < JOB_PROGRAM_NODES_MAX ? body->n_at : JOB_PROGRAM_NODES_MAX;
			name_sources(fetch, count);
			for (size_t i = 0; i < count; i++)
				fetch->at[i] = slice_of(arena_string(&fetch->arena, slice_of(body->at[i])));
		}
		answer(programs, connection, stream, fetch->part != NULL ? fetch->offset : 0, fetch->size, false);
	}
}

void fetches_finish(struct programs *programs)
{
	struct fetch *fetch;
	struct fetch *next;
	for (fetch = TAILQ_FIRST(&programs->fetches); fetch != NULL; fetch = next) {
		next = TAILQ_NEXT(fetch, link);
		if (fetch->state != FETCH_WRITES)
			fetch_free(fetch); /* else the thread has it */
	}
}

/* Copies files to a majority of the voters, which the leader requires before it commits a value that refers to them.
 * Every voter is asked to fetch each file and is then polled. Those not needed for the majority finish by themselves.
 * The same serves a server that leaves, and one that wants to know who has the files that it lacks. */
#include "base/memory.h"
#include "executor/programs/programs_internal.h"

#include <inttypes.h>
#include <stdio.h>

#define ACTIVE_MAX 64 /* files whose voters are being polled */
#define WINDOW 16     /* files of one batch that are in the queue */
#define POLL_MAX_MS 50
#define ANSWER_MS 10000
#define STALL_MS 60000 /* a check fails if it does not advance for so long */
#define FAILURES_MAX 2 /* of one voter; its first error may be left over from an earlier fetch */

struct batch {
	uint64_t token;
	struct file_check *check; /* gets the result instead of the handler; may be NULL */
	void (*done)(struct programs *programs, void *owner, const struct error *failure); /* likewise */
	void *owner;
	bool only_asks;
	bool abandoned;
	struct file_id *files;
	size_t count;
	size_t next;   /* to be put into the queue */
	size_t queued; /* in the queue now */
	uint64_t voters[PROGRAM_VOTERS_MAX];
	size_t voter_count;
	struct file_ids copied; /* to a majority */
	msec renewed;           /* when those were last used there */
	char source[24];
	struct error error;
};

struct poll {
	uint32_t stream; /* 0: no request is in progress */
	uint32_t failures;
	bool stored;
	uint64_t offset;
	msec wait;
	msec due;
};

struct copy {
	struct batch *batch;
	struct file_id *file;
	struct poll polls[PROGRAM_VOTERS_MAX];
	bool is_text; /* it had no size, and no node has it */
	struct error error;
	TAILQ_ENTRY(copy) link;
};

static void enqueue(struct programs *programs, struct batch *batch)
{
	size_t window = batch->check != NULL ? 2 * WINDOW : WINDOW;
	for (; batch->error.code == 0 && batch->next < batch->count && batch->queued < window; batch->queued++) {
		struct copy *copy = mem_zero(sizeof *copy);
		copy->batch = batch;
		copy->file = &batch->files[batch->next++];
		TAILQ_INSERT_TAIL(&programs->copies, copy, link);
	}
}

static struct batch *add_batch(struct programs *programs, const struct file_ids *files, uint64_t source,
                               const uint64_t *voters, size_t voter_count)
{
	struct batch *batch = mem_zero(sizeof *batch);
	batch->files = mem_copy(files->all, files->count * sizeof *files->all);
	batch->count = files->count;
	batch->voter_count = voter_count < PROGRAM_VOTERS_MAX ? voter_count : PROGRAM_VOTERS_MAX;
	memcpy(batch->voters, voters, batch->voter_count * sizeof *voters);
	snprintf(batch->source, sizeof batch->source, "%" PRIu64, source);
	batch->renewed = loop_now(programs->loop);
	enqueue(programs, batch);
	loop_timer_set(programs->copy_timer, loop_now(programs->loop));
	return batch;
}

void programs_replicate(struct programs *programs, uint64_t token, const struct file_ids *files, uint64_t source,
                        const uint64_t *voters, size_t voter_count)
{
	add_batch(programs, files, source, voters, voter_count)->token = token;
}

void copies_spread(struct programs *programs, const struct file_id *file, const uint64_t *voters, size_t voter_count,
                   void (*done)(struct programs *programs, void *owner, const struct error *failure), void *owner)
{
	struct file_id copy = *file;
	const struct file_ids files = {.all = &copy, .count = 1};
	struct batch *batch = add_batch(programs, &files, programs->node, voters, voter_count);
	batch->done = done;
	batch->owner = owner;
}

void programs_check(struct programs *programs, struct file_check *check, bool hand_over, const struct file_ids *files,
                    const uint64_t *voters, size_t voter_count)
{
	struct file_ids chosen = {0};
	programs_end_check(programs, check);
	for (size_t i = 0; i < files->count; i++) {
		bool is_here = program_stored(programs, files->all[i].hash) != NULL;
		if (hand_over ? is_here : !is_here && files->all[i].size != UINT64_MAX)
			file_ids_add(&chosen, &files->all[i]);
	}
	if (chosen.count == 0)
		return;
	*check = (struct file_check){.running = true, .files = chosen.count, .advanced = loop_now(programs->loop)};
	struct batch *batch = add_batch(programs, &chosen, programs->node, voters, voter_count);
	batch->check = check;
	batch->only_asks = !hand_over;
	if (voter_count == 0)
		error_set(&batch->error, ERR_IO, "no server is reachable");
	file_ids_finish(&chosen);
}

void programs_end_check(struct programs *programs, struct file_check *check)
{
	const struct copy *copy;
	TAILQ_FOREACH (copy, &programs->copies, link) {
		if (copy->batch->check != check)
			continue;
		copy->batch->check = NULL;
		copy->batch->abandoned = true;
		copy->batch->error.code = ERR_CONFLICT;
	}
	file_ids_finish(&check->scarce);
	*check = (struct file_check){0};
}

/* A hash without a size is first looked for on all nodes, with the poll of the first voter. */
static bool is_sought(const struct copy *copy)
{
	return copy->batch->check == NULL && copy->file->size == FILE_SIZE_UNKNOWN;
}

static void ask(struct programs *programs, struct copy *copy, size_t voter)
{
	Clusterd__Wire__Request request = CLUSTERD__WIRE__REQUEST__INIT;
	Clusterd__Wire__KeepProgram body = CLUSTERD__WIRE__KEEP_PROGRAM__INIT;
	Clusterd__Wire__ReadProgram empty_piece = CLUSTERD__WIRE__READ_PROGRAM__INIT;
	Clusterd__Wire__FindFile find = CLUSTERD__WIRE__FIND_FILE__INIT;
	char *sources[] = {copy->batch->source};
	copy->polls[voter].stream = program_next_stream(programs);
	body.node = copy->batch->voters[voter];
	body.hash = copy->file->hash;
	body.size = copy->file->size;
	body.at = sources;
	body.n_at = 1;
	body.file = true;
	request.timeout_ms = ANSWER_MS;
	request.body_case = CLUSTERD__WIRE__REQUEST__BODY_KEEP_PROGRAM;
	request.keep_program = &body;
	if (copy->batch->only_asks) {
		empty_piece.node = body.node;
		empty_piece.hash = body.hash;
		request.body_case = CLUSTERD__WIRE__REQUEST__BODY_READ_PROGRAM;
		request.read_program = &empty_piece;
	} else if (is_sought(copy)) {
		find.hash = body.hash;
		request.body_case = CLUSTERD__WIRE__REQUEST__BODY_FIND_FILE;
		request.find_file = &find;
	}
	programs->handler.ask(programs->context, copy->polls[voter].stream, &request);
}

static void take_answer(struct programs *programs, struct copy *copy, struct poll *poll,
                        const Clusterd__Wire__Response *response)
{
	const Clusterd__Wire__Error *error = response->error;
	msec now = loop_now(programs->loop);
	poll->stream = 0;
	poll->stored = response->body_case == CLUSTERD__WIRE__RESPONSE__BODY_PROGRAM && response->program->stored;
	poll->wait = msec_earlier(poll->wait + poll->wait / 2 + 1, POLL_MAX_MS);
	poll->due = now + (copy->batch->check != NULL ? POLL_MAX_MS : poll->wait); /* no commit waits for a check */
	if (copy->batch->check != NULL && response->body_case == CLUSTERD__WIRE__RESPONSE__BODY_PROGRAM &&
	    (poll->stored || response->program->offset > poll->offset)) {
		poll->offset = response->program->offset;
		copy->batch->check->advanced = now;
	}
	if (error != NULL && error->code != 0 && error->code != ERR_BUSY) {
		poll->failures++;
		if (copy->batch->check != NULL)
			error_set(&copy->error, ERR_IO, "%s", error->text);
		else if (error->code != ERR_NOT_FOUND)
			error_set(&copy->error, error->code < 0 ? error->code : ERR_INVALID,
			          "cannot copy the file with SHA-256 %s to a majority of the servers: %s",
			          copy->file->hash, error->text);
	}
	loop_timer_set(programs->copy_timer, now);
}

static void take_location(struct programs *programs, struct copy *copy, const Clusterd__Wire__Response *response)
{
	msec now = loop_now(programs->loop);
	copy->polls[0].stream = 0;
	if (response->body_case == CLUSTERD__WIRE__RESPONSE__BODY_PROGRAM)
		copy->file->size = response->program->size;
	else if (response->error != NULL && response->error->code == ERR_BUSY)
		copy->polls[0].due = now + POLL_MAX_MS;
	else
		copy->is_text = true;
	loop_timer_set(programs->copy_timer, now);
}

bool copies_answered(struct programs *programs, uint32_t stream, const Clusterd__Wire__Response *response)
{
	struct copy *copy = TAILQ_FIRST(&programs->copies);
	for (int active = 0; copy != NULL && active < ACTIVE_MAX; copy = TAILQ_NEXT(copy, link), active++) {
		for (size_t i = 0; i < copy->batch->voter_count; i++) {
			if (copy->polls[i].stream != stream)
				continue;
			if (is_sought(copy))
				take_location(programs, copy, response);
			else
				take_answer(programs, copy, &copy->polls[i], response);
			return true;
		}
	}
	return false;
}

/* Whether the file is on a majority, or never will be, which is noted in its batch. */
static bool is_decided(struct programs *programs, struct copy *copy)
{
	struct batch *batch = copy->batch;
	struct file_check *check = batch->check;
	size_t needed = batch->voter_count / 2 + 1;
	size_t stored = 0;
	size_t possible = 0;
	for (size_t i = 0; i < batch->voter_count; i++) {
		stored += copy->polls[i].stored;
		possible += copy->polls[i].failures < FAILURES_MAX;
	}
	/* Only the disk knows the size of every file. One that turns out to be damaged here cannot be handed over. */
	if (check != NULL &&
	    (stored >= needed || (!batch->only_asks && !program_size(programs, copy->file->hash, &copy->file->size)))) {
		check->confirmed++;
		return true;
	}
	if (check != NULL && batch->error.code == 0 && loop_now(programs->loop) - check->advanced >= STALL_MS)
		error_set(&batch->error, ERR_TIMEOUT, "nothing has arrived for %d s", STALL_MS / 1000);
	if (possible < needed && batch->error.code == 0 && copy->error.code != 0)
		batch->error = copy->error;
	else if (possible < needed && batch->error.code == 0)
		error_set(&batch->error, ERR_NOT_FOUND,
		          "no reachable node has a file of %" PRIu64 " bytes with SHA-256 %s; upload it first",
		          copy->file->size, copy->file->hash);
	if (check != NULL && batch->error.code != 0) {
		file_ids_add(&check->scarce, copy->file);
		for (size_t i = 0; i < batch->voter_count && check->scarce.count == 1; i++)
			check->lacking[i] = copy->polls[i].stored ? 0 : batch->voters[i];
	}
	if (stored >= needed && !batch->abandoned)
		file_ids_add(&batch->copied, copy->file);
	return stored >= needed || copy->is_text || batch->error.code != 0;
}

static void dequeue(struct programs *programs, struct copy *copy)
{
	struct batch *batch = copy->batch;
	TAILQ_REMOVE(&programs->copies, copy, link);
	mem_free(copy);
	batch->queued--;
	if (!programs->closing)
		enqueue(programs, batch);
	if (batch->queued > 0)
		return;
	if (batch->check != NULL) {
		batch->check->running = false;
		batch->check->failure = batch->error;
	} else if (batch->done != NULL) {
		batch->done(programs, batch->owner, batch->error.code != 0 ? &batch->error : NULL);
	} else if (!programs->closing && !batch->abandoned) {
		programs->handler.replicated(programs->context, batch->token,
		                             batch->error.code != 0 ? &batch->error : NULL);
	}
	file_ids_finish(&batch->copied);
	mem_free(batch->files);
	mem_free(batch);
}

/* Asks the voters whose turn it is. Returns when to look at the file again. */
static msec poll_voters(struct programs *programs, struct copy *copy, msec now)
{
	msec due = MSEC_NEVER;
	for (size_t i = 0; i < (is_sought(copy) ? 1 : copy->batch->voter_count); i++) {
		struct poll *poll = &copy->polls[i];
		if (poll->stream != 0 || poll->stored || poll->failures >= FAILURES_MAX)
			continue;
		if (poll->due <= now)
			ask(programs, copy, i);
		if (poll->stream == 0) /* this node answers itself immediately */
			due = msec_earlier(due, poll->stored || poll->failures >= FAILURES_MAX ? now : poll->due);
	}
	return due;
}

/* Nothing refers to the first files of a batch until the last one has been copied, so they would expire meanwhile. */
static void renew_copies(struct programs *programs, struct batch *batch, msec now)
{
	if (batch->copied.count == 0 || now - batch->renewed < programs->kept / 4)
		return;
	batch->renewed = now;
	add_batch(programs, &batch->copied, programs->node, batch->voters, batch->voter_count)->abandoned = true;
}

void copies_due(void *context)
{
	struct programs *programs = context;
	msec now = loop_now(programs->loop);
	msec due = MSEC_NEVER;
	struct copy *next;
	int active = 0;
	for (struct copy *copy = TAILQ_FIRST(&programs->copies); copy != NULL && active++ < ACTIVE_MAX; copy = next) {
		renew_copies(programs, copy->batch, now);
		next = TAILQ_NEXT(copy, link);
		if (is_decided(programs, copy)) {
			dequeue(programs, copy);
			due = now;
		} else {
			due = msec_earlier(due, poll_voters(programs, copy, now));
		}
	}
	loop_timer_set(programs->copy_timer, due);
}

void copies_finish(struct programs *programs)
{
	struct copy *next;
	for (struct copy *copy = TAILQ_FIRST(&programs->copies); copy != NULL; copy = next) {
		next = TAILQ_NEXT(copy, link);
		dequeue(programs, copy);
	}
}

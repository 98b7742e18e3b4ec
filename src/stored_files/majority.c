/* Copies files to a majority of the voters: before the leader commits a reference, before an upload that is referenced
 * already is acknowledged, and before a node leaves.
 *
 * A voter is told to fetch a file with KeepProgram, and is polled with the same request. Until some voter has the file,
 * only one of them is told, so the file crosses an agent's link once. The others then fetch it from that voter. Those
 * that the majority does not need finish by themselves. Each source has its own queue. */
#include "stored_files/internal.h"

#define BATCH_WINDOW 32       /* files of one batch that are in a queue or active */
#define SOURCE_ACTIVE_MAX 128 /* files of one source whose voters are being polled */
#define ACTIVE_MAX 1024       /* of all sources; beyond this, each gets one */
#define POLL_MS 50            /* polls slow down to this, and then to a twentieth of the time so far */
#define POLL_MAX_MS 1000
#define STALL_MS 60000 /* a handover fails if nothing arrives for so long */
#define FAILURES_MAX 2 /* of one voter; its first error may be left over from an earlier fetch */
#define NAMED_FILES_MAX 3
#define ALL_VOTERS SIZE_MAX

enum batch_kind {
	FOR_COMMIT,
	FOR_UPLOAD,
	FOR_HANDOVER,
	RENEWAL, /* only probes one node, which restarts the grace period of its copies */
};

struct batch {
	enum batch_kind kind;
	uint64_t token;        /* FOR_COMMIT */
	struct report *report; /* FOR_UPLOAD */
	uint64_t source;
	uint64_t voters[FILE_VOTERS_MAX];
	size_t voter_count;
	struct file_id *files;
	size_t count, begun, finished;
	TAILQ_HEAD(, copy) copies;
	msec advanced; /* when a file or a piece last arrived */
	struct alarm renewal;
	LIST_ENTRY(batch) link;
};

struct poll {
	struct question question; /* first */
	bool only_probes;         /* the last request */
	bool stored;
	unsigned failures;
	uint64_t offset;
	msec pause, due;
};

/* One file of a batch. */
struct copy {
	struct batch *batch;
	struct file_id *file;
	struct queue *queue;
	bool active;
	bool needless;  /* it is text and no file, or its renewal is done */
	size_t fetcher; /* the voter that is told to fetch it, or ALL_VOTERS */
	msec began;
	struct alarm alarm;
	struct error error;
	TAILQ_ENTRY(copy) of_batch, in_queue;
	struct poll polls[];
};

struct queue {
	uint64_t key[2]; /* the source, and whether it is for renewals */
	TAILQ_HEAD(, copy) waiting;
	size_t active;
	UT_hash_handle hh;
};

struct majorities {
	LIST_HEAD(, batch) batches;
	struct queue *queues;
	size_t active;
	struct alarm start;
	struct batch *handover; /* NULL: none is in progress */
	struct file_handover handover_result;
};

static void review_copy(struct replicator *replicator, void *owner);
static void renew(struct replicator *replicator, void *owner);

/* ---- Batches and queues ---- */

static struct queue *queue_of(struct majorities *majorities, const struct batch *batch)
{
	const uint64_t key[2] = {batch->source, batch->kind == RENEWAL};
	struct queue *queue;
	HASH_FIND(hh, majorities->queues, key, sizeof key, queue);
	if (queue != NULL)
		return queue;
	queue = mem_zero(sizeof *queue);
	memcpy(queue->key, key, sizeof key);
	TAILQ_INIT(&queue->waiting);
	HASH_ADD(hh, majorities->queues, key, sizeof key, queue);
	return queue;
}

static void fill_window(struct replicator *replicator, struct batch *batch)
{
	while (batch->begun < batch->count && batch->begun - batch->finished < BATCH_WINDOW) {
		struct copy *copy = mem_zero(sizeof *copy + batch->voter_count * sizeof *copy->polls);
		copy->batch = batch;
		copy->file = &batch->files[batch->begun++];
		copy->queue = queue_of(replicator->majorities, batch);
		copy->alarm = (struct alarm){.ring = review_copy, .owner = copy};
		TAILQ_INSERT_TAIL(&batch->copies, copy, of_batch);
		TAILQ_INSERT_TAIL(&copy->queue->waiting, copy, in_queue);
	}
	alarm_advance(replicator, &replicator->majorities->start, replicator->now);
}

static struct batch *add_batch(struct replicator *replicator, enum batch_kind kind, const struct file_ids *files,
                               uint64_t source, const uint64_t *voters, size_t voter_count)
{
	struct batch *batch = mem_zero(sizeof *batch);
	assert(files->count > 0);
	batch->kind = kind;
	batch->source = source;
	batch->voter_count = voter_count < FILE_VOTERS_MAX ? voter_count : FILE_VOTERS_MAX;
	memcpy(batch->voters, voters, batch->voter_count * sizeof *voters);
	batch->files = mem_copy(files->all, files->count * sizeof *files->all);
	batch->count = files->count;
	batch->advanced = replicator->now;
	batch->renewal = (struct alarm){.ring = renew, .owner = batch};
	if (kind != RENEWAL)
		alarm_set(replicator, &batch->renewal, replicator->now + replicator->options.kept / 4 + 1);
	TAILQ_INIT(&batch->copies);
	LIST_INSERT_HEAD(&replicator->majorities->batches, batch, link);
	fill_window(replicator, batch);
	return batch;
}

/* Nothing refers to the files of a batch until the last one has been copied. Meanwhile the first ones would expire on
 * the voters, and the last ones on the source. */
static void renew(struct replicator *replicator, void *owner)
{
	struct batch *batch = owner;
	const struct file_ids begun = {.all = batch->files, .count = batch->begun};
	const struct file_ids all = {.all = batch->files, .count = batch->count};
	add_batch(replicator, RENEWAL, &all, batch->source, &batch->source, 1);
	for (const uint64_t *voter = batch->voters; voter < batch->voters + batch->voter_count; voter++) {
		if (*voter != batch->source)
			add_batch(replicator, RENEWAL, &begun, *voter, voter, 1);
	}
	alarm_set(replicator, &batch->renewal, replicator->now + replicator->options.kept / 4 + 1);
}

static void destroy_copy(struct replicator *replicator, struct copy *copy)
{
	for (size_t i = 0; i < copy->batch->voter_count; i++)
		question_cancel(replicator, &copy->polls[i].question);
	alarm_set(replicator, &copy->alarm, MSEC_NEVER);
	if (!copy->active)
		TAILQ_REMOVE(&copy->queue->waiting, copy, in_queue);
	copy->queue->active -= copy->active;
	replicator->majorities->active -= copy->active;
	TAILQ_REMOVE(&copy->batch->copies, copy, of_batch);
	mem_free(copy);
	alarm_advance(replicator, &replicator->majorities->start, replicator->now);
}

static void end_batch(struct replicator *replicator, struct batch *batch, const struct error *failure)
{
	struct majorities *majorities = replicator->majorities;
	assert(failure != NULL || batch->finished == batch->count);
	if (batch->kind == FOR_COMMIT) {
		action_add(replicator, FILE_REPLICATED, failure)->token = batch->token;
	} else if (batch->kind == FOR_UPLOAD) {
		reports_upload_copied(replicator, batch->report, failure);
	} else if (batch->kind == FOR_HANDOVER) {
		majorities->handover = NULL;
		majorities->handover_result = (struct file_handover){true, batch->count, batch->finished,
		                                                     failure != NULL ? *failure : (struct error){0}};
	}
	for (struct copy *copy = TAILQ_FIRST(&batch->copies), *next; copy != NULL; copy = next) {
		next = TAILQ_NEXT(copy, of_batch);
		destroy_copy(replicator, copy);
	}
	alarm_set(replicator, &batch->renewal, MSEC_NEVER);
	LIST_REMOVE(batch, link);
	mem_free(batch->files);
	mem_free(batch);
}

/* ---- Polling the voters ---- */

/* A hash without a size is first looked for on all nodes, with the poll of the first voter. */
static bool is_sought(const struct copy *copy)
{
	return copy->batch->kind != RENEWAL && copy->file->size == FILE_SIZE_UNKNOWN;
}

static bool is_told_to_fetch(const struct copy *copy, size_t voter)
{
	return copy->batch->kind != RENEWAL && (copy->fetcher == ALL_VOTERS || copy->fetcher == voter);
}

/* Of the voters that have failed least often, the source is best, because it probably has the file. This node is next,
 * because it is known to be running. */
static size_t choose_fetcher(const struct replicator *replicator, const struct copy *copy)
{
	const struct batch *batch = copy->batch;
	size_t best = 0;
	unsigned best_rank = UINT32_MAX;
	for (size_t i = 0; i < batch->voter_count; i++) {
		unsigned rank = 4 * copy->polls[i].failures + (batch->voters[i] != batch->source ? 2U : 0U) +
		                (batch->voters[i] != replicator->options.node ? 1U : 0U);
		if (rank < best_rank) {
			best = i;
			best_rank = rank;
		}
	}
	return best;
}

static void set_fetcher(struct replicator *replicator, struct copy *copy, size_t fetcher)
{
	copy->fetcher = fetcher;
	for (size_t i = 0; i < copy->batch->voter_count; i++) {
		if (!copy->polls[i].only_probes || !is_told_to_fetch(copy, i))
			continue;
		question_cancel(replicator, &copy->polls[i].question);
		copy->polls[i].due = replicator->now;
	}
}

static void note_failure(struct replicator *replicator, struct copy *copy, struct poll *poll,
                         const struct peer_reply *reply)
{
	poll->failures++;
	if (copy->batch->kind == FOR_HANDOVER)
		error_set(&copy->error, ERR_IO, "%s", reply->text);
	else if (reply->code != ERR_NOT_FOUND)
		error_set(&copy->error, reply->code,
		          "cannot copy the file with SHA-256 %s to a majority of the servers: %s (on %s)",
		          copy->file->hash, reply->text,
		          replicator->cluster.name(replicator->cluster.context, poll->question.node));
	/* If one voter has found the file nowhere, the others need not take turns to confirm that. */
	if (copy->fetcher != ALL_VOTERS)
		set_fetcher(replicator, copy, reply->lacks ? ALL_VOTERS : choose_fetcher(replicator, copy));
}

static void take_progress(struct replicator *replicator, struct copy *copy, struct poll *poll,
                          const struct peer_reply *reply)
{
	const Clusterd__Wire__Program *progress = reply->program;
	msec longest = msec_earlier(POLL_MS + (replicator->now - copy->began) / 20, POLL_MAX_MS);
	if (!poll->only_probes)
		poll->pause = msec_earlier(poll->pause + poll->pause / 2 + 1, longest);
	poll->due = replicator->now + (poll->only_probes ? POLL_MAX_MS : poll->pause);
	poll->stored = progress != NULL && progress->stored && progress->size == copy->file->size;
	if (progress != NULL && (poll->stored || progress->offset > poll->offset)) {
		poll->offset = progress->offset;
		copy->batch->advanced = replicator->now;
	}
	if (poll->stored)
		set_fetcher(replicator, copy, ALL_VOTERS);
	else if (!poll->only_probes && reply->code != 0 && reply->code != ERR_BUSY)
		note_failure(replicator, copy, poll, reply);
}

static void on_reply(struct replicator *replicator, struct question *question, const struct peer_reply *reply)
{
	struct copy *copy = question->owner;
	struct poll *poll = (struct poll *)question;
	if (copy->batch->kind != RENEWAL && !is_sought(copy))
		take_progress(replicator, copy, poll, reply);
	else if (reply->code == ERR_BUSY)
		poll->due = replicator->now + POLL_MS;
	else if (is_sought(copy) && reply->program != NULL)
		copy->file->size = reply->program->size;
	else
		copy->needless = true;
	alarm_advance(replicator, &copy->alarm, replicator->now);
}

static char *copy_id(struct file_action *action, uint64_t id)
{
	char text[24];
	return action_copy(action, text, (size_t)snprintf(text, sizeof text, "%" PRIu64, id) + 1);
}

static void ask_to_keep(struct replicator *replicator, struct copy *copy, struct poll *poll)
{
	struct file_action *action = question_ask(replicator, &poll->question, RESPONSE_MS);
	Clusterd__Wire__KeepProgram body = CLUSTERD__WIRE__KEEP_PROGRAM__INIT;
	char *names[FILE_VOTERS_MAX + 1];
	for (size_t i = 0; i < copy->batch->voter_count; i++) {
		if (copy->polls[i].stored && copy->batch->voters[i] != copy->batch->source)
			names[body.n_at++] = copy_id(action, copy->batch->voters[i]);
	}
	names[body.n_at++] = copy_id(action, copy->batch->source);
	body.at = action_copy(action, names, body.n_at * sizeof *names);
	body.node = poll->question.node;
	body.hash = action_copy(action, copy->file->hash, FILE_HASH_SIZE);
	body.size = copy->file->size;
	body.file = true;
	action->request->body_case = CLUSTERD__WIRE__REQUEST__BODY_KEEP_PROGRAM;
	action->request->keep_program = action_copy(action, &body, sizeof body);
}

static void ask_to_find(struct replicator *replicator, struct copy *copy, struct poll *poll)
{
	struct file_action *action = question_ask(replicator, &poll->question, RESPONSE_MS);
	Clusterd__Wire__FindFile body = CLUSTERD__WIRE__FIND_FILE__INIT;
	body.hash = action_copy(action, copy->file->hash, FILE_HASH_SIZE);
	action->request->body_case = CLUSTERD__WIRE__REQUEST__BODY_FIND_FILE;
	action->request->find_file = action_copy(action, &body, sizeof body);
}

/* The voters that are not told to fetch the file are probed, because one of them may have it already. */
static void poll_voters(struct replicator *replicator, struct copy *copy)
{
	for (size_t i = 0; i < (is_sought(copy) ? 1 : copy->batch->voter_count); i++) {
		struct poll *poll = &copy->polls[i];
		if (poll->question.stream != 0 || poll->stored || poll->failures >= FAILURES_MAX)
			continue;
		poll->only_probes = !is_told_to_fetch(copy, i);
		if (poll->due > replicator->now)
			alarm_advance(replicator, &copy->alarm, poll->due);
		else if (is_sought(copy))
			ask_to_find(replicator, copy, poll);
		else if (poll->only_probes)
			question_read(replicator, &poll->question, copy->file->hash, 0, READ_TO_PROBE, RESPONSE_MS);
		else
			ask_to_keep(replicator, copy, poll);
	}
}

static void activate(struct replicator *replicator, struct copy *copy)
{
	TAILQ_REMOVE(&copy->queue->waiting, copy, in_queue);
	copy->active = true;
	copy->queue->active++;
	replicator->majorities->active++;
	copy->began = replicator->now;
	copy->fetcher = choose_fetcher(replicator, copy);
	for (size_t i = 0; i < copy->batch->voter_count; i++) {
		copy->polls[i].question = (struct question){
			.answered = on_reply, .owner = copy, .node = copy->batch->voters[i]};
		copy->polls[i].due = replicator->now + (i == copy->fetcher || is_sought(copy) ? 0 : POLL_MS);
	}
	/* No agent is involved if this server has the file, so all voters can start at once. */
	if (copy->batch->source == replicator->options.node && !replicator->options.agent &&
	    copy->batch->kind != RENEWAL && local_files_has(replicator, copy->file)) {
		copy->fetcher = ALL_VOTERS;
		for (size_t i = 0; i < copy->batch->voter_count; i++)
			copy->polls[i].due = replicator->now;
	}
	alarm_set(replicator, &copy->alarm, replicator->now);
}

static void serve_queues(struct replicator *replicator, void *owner)
{
	struct majorities *majorities = owner;
	struct queue *queue, *next;
	HASH_ITER (hh, majorities->queues, queue, next) {
		while (!TAILQ_EMPTY(&queue->waiting) &&
		       queue->active < (majorities->active < ACTIVE_MAX ? SOURCE_ACTIVE_MAX : 1))
			activate(replicator, TAILQ_FIRST(&queue->waiting));
		if (queue->active > 0)
			continue;
		HASH_DELETE(hh, majorities->queues, queue);
		mem_free(queue);
	}
}

/* ---- The result ---- */

static void explain_handover(const struct replicator *replicator, const struct copy *failed, struct error *error)
{
	const struct batch *batch = failed->batch;
	struct buffer names = BUFFER_EMPTY;
	const struct copy *copy;
	size_t files = 1, voters = 0;
	buffer_append_string(&names, failed->file->hash);
	TAILQ_FOREACH (copy, &batch->copies, of_batch) {
		if (copy != failed && copy->error.code != 0 && files++ < NAMED_FILES_MAX)
			buffer_format(&names, ", %s", copy->file->hash);
	}
	for (size_t i = 0; i < batch->voter_count; i++) {
		const char *name = replicator->cluster.name(replicator->cluster.context, batch->voters[i]);
		if (!failed->polls[i].stored && name[0] != '\0')
			buffer_format(&names, "%s%s", voters++ == 0 ? ", to " : " and ", name);
	}
	error_set(error, ERR_CONFLICT,
	          "the node stays, because it could not copy %zu of its %zu stored files, such as %s: %s",
	          batch->count - batch->finished, batch->count, buffer_string(&names),
	          batch->voter_count > 0 ? failed->error.text : "no server is reachable");
	buffer_finish(&names);
}

static void fail(struct replicator *replicator, struct copy *copy)
{
	struct error error = copy->error;
	if (copy->batch->kind == FOR_HANDOVER)
		explain_handover(replicator, copy, &error);
	else if (error.code == 0)
		error_set(&error, ERR_NOT_FOUND,
		          "no reachable node has a file of %" PRIu64 " bytes with SHA-256 %s; upload it first",
		          copy->file->size, copy->file->hash);
	end_batch(replicator, copy->batch, &error);
}

static void review_copy(struct replicator *replicator, void *owner)
{
	struct copy *copy = owner;
	struct batch *batch = copy->batch;
	size_t needed = batch->voter_count / 2 + 1, stored = 0, possible = 0;
	for (size_t i = 0; i < batch->voter_count; i++) {
		stored += copy->polls[i].stored;
		possible += copy->polls[i].failures < FAILURES_MAX;
	}
	assert(stored <= possible);
	/* A file that has turned out to be damaged here cannot be handed over. */
	bool is_gone = batch->kind == FOR_HANDOVER && !local_files_has(replicator, copy->file);
	if (stored >= needed || copy->needless || is_gone) {
		destroy_copy(replicator, copy);
		if (++batch->finished == batch->count)
			end_batch(replicator, batch, NULL);
		else
			fill_window(replicator, batch);
	} else if (possible < needed) {
		fail(replicator, copy);
	} else if (batch->kind == FOR_HANDOVER && replicator->now - batch->advanced >= STALL_MS) {
		error_set(&copy->error, ERR_TIMEOUT, "nothing has arrived for %d s", STALL_MS / 1000);
		fail(replicator, copy);
	} else {
		poll_voters(replicator, copy);
	}
}

/* ---- Requests ---- */

static const struct error cancelled = {.code = ERR_CLOSED, .text = "the copying was cancelled"};

void replicator_replicate(struct replicator *replicator, msec now, uint64_t token, const struct file_ids *files,
                          uint64_t source, const uint64_t *voters, size_t voter_count)
{
	replicator->now = now;
	add_batch(replicator, FOR_COMMIT, files, source, voters, voter_count)->token = token;
}

void majority_copy_upload(struct replicator *replicator, struct report *report, struct file_id file,
                          const uint64_t *voters, size_t voter_count)
{
	const struct file_ids files = {.all = &file, .count = 1};
	add_batch(replicator, FOR_UPLOAD, &files, replicator->options.node, voters, voter_count)->report = report;
}

/* It includes the files that nothing refers to, because this node may have the only copy of a recent upload. */
static void begin_handover(struct replicator *replicator)
{
	struct majorities *majorities = replicator->majorities;
	struct file_peer servers[FILE_PEERS_MAX];
	uint64_t voters[FILE_PEERS_MAX];
	struct file_ids files = {0};
	size_t count = replicator->cluster.servers(replicator->cluster.context, servers), voter_count = 0;
	for (size_t i = 0; i < count; i++) {
		if (servers[i].votes && servers[i].id != replicator->options.node)
			voters[voter_count++] = servers[i].id;
	}
	if (majorities->handover != NULL)
		end_batch(replicator, majorities->handover, &cancelled);
	majorities->handover_result = (struct file_handover){.done = true};
	local_files_list(replicator, false, &files);
	if (files.count > 0)
		majorities->handover = add_batch(replicator, FOR_HANDOVER, &files, replicator->options.node, voters,
		                                 voter_count);
	file_ids_finish(&files);
}

struct file_handover replicator_hand_over(struct replicator *replicator, msec now, bool begin)
{
	const struct majorities *majorities = replicator->majorities;
	replicator->now = now;
	if (begin || !majorities->handover_result.done)
		begin_handover(replicator);
	if (majorities->handover == NULL)
		return majorities->handover_result;
	return (struct file_handover){.files = majorities->handover->count, .copied = majorities->handover->finished};
}

void majorities_create(struct replicator *replicator)
{
	replicator->majorities = mem_zero(sizeof *replicator->majorities);
	replicator->majorities->start = (struct alarm){.ring = serve_queues, .owner = replicator->majorities};
}

void majorities_destroy(struct replicator *replicator)
{
	struct majorities *majorities = replicator->majorities;
	for (struct batch *batch = LIST_FIRST(&majorities->batches), *next; batch != NULL; batch = next) {
		next = LIST_NEXT(batch, link);
		end_batch(replicator, batch, &cancelled);
	}
	serve_queues(replicator, majorities); /* frees them */
	assert(majorities->active == 0 && majorities->queues == NULL);
	alarm_set(replicator, &majorities->start, MSEC_NEVER);
	mem_free(majorities);
}

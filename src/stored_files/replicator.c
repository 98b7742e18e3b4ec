/* What all parts of the replicator use: the queue of actions for the host, alarms, and the requests in progress. */
#include "stored_files/internal.h"

#define BUSY_RETRY_MS 500

struct block {
	struct block *next;
	max_align_t bytes[];
};

struct queued_action {
	struct file_action action; /* first */
	struct block *blocks;
	STAILQ_ENTRY(queued_action) link;
};

void file_key_set(struct file_id *key, const char *hash, uint64_t size)
{
	memset(key, 0, sizeof *key);
	memcpy(key->hash, hash, strnlen(hash, sizeof key->hash - 1));
	key->size = size;
}

/* ---- Actions ---- */

void *action_copy(struct file_action *action, const void *bytes, size_t size)
{
	struct queued_action *queued = (struct queued_action *)action;
	struct block *block = mem_alloc(sizeof *block + size);
	block->next = queued->blocks;
	queued->blocks = block;
	return memcpy(block->bytes, bytes, size);
}

struct file_action *action_add(struct replicator *replicator, enum file_action_kind kind, const struct error *failure)
{
	struct queued_action *queued = mem_zero(sizeof *queued);
	queued->action.kind = kind;
	if (failure != NULL)
		queued->action.failure = action_copy(&queued->action, failure, sizeof *failure);
	STAILQ_INSERT_TAIL(&replicator->actions, queued, link);
	return &queued->action;
}

static struct file_action *add_response(struct replicator *replicator, uint64_t connection, uint32_t stream)
{
	static const Clusterd__Wire__Response empty = CLUSTERD__WIRE__RESPONSE__INIT;
	struct file_action *action = action_add(replicator, FILE_RESPOND, NULL);
	action->connection = connection;
	action->stream = stream;
	action->response = action_copy(action, &empty, sizeof empty);
	return action;
}

void action_respond(struct replicator *replicator, uint64_t connection, uint32_t stream,
                    const Clusterd__Wire__Program *body)
{
	struct file_action *action = add_response(replicator, connection, stream);
	action->response->body_case = CLUSTERD__WIRE__RESPONSE__BODY_PROGRAM;
	action->response->program = action_copy(action, body, sizeof *body);
	action->response->program->proof = action_copy(action, body->proof, strlen(body->proof) + 1);
}

void action_refuse(struct replicator *replicator, uint64_t connection, uint32_t stream, const struct error *error)
{
	struct file_action *action = add_response(replicator, connection, stream);
	Clusterd__Wire__Error body = CLUSTERD__WIRE__ERROR__INIT;
	assert(error->code < 0);
	body.code = error->code;
	body.text = action_copy(action, error->text, strlen(error->text) + 1);
	body.retry_after_ms = error->code == ERR_BUSY ? BUSY_RETRY_MS : 0;
	action->response->error = action_copy(action, &body, sizeof body);
}

void action_gossip(struct replicator *replicator, const char *key, const char *text)
{
	struct file_action *action = action_add(replicator, FILE_GOSSIP, NULL);
	action->key = key;
	action->text = action_copy(action, text, strlen(text) + 1);
}

/* Frees the action that was returned last. */
static struct file_action *take_action(struct replicator *replicator)
{
	struct queued_action *last = replicator->returned;
	while (last != NULL && last->blocks != NULL) {
		struct block *block = last->blocks;
		last->blocks = block->next;
		mem_free(block);
	}
	if (last != NULL)
		buffer_finish(&last->action.bytes);
	mem_free(last);
	replicator->returned = STAILQ_FIRST(&replicator->actions);
	if (replicator->returned == NULL)
		return NULL;
	STAILQ_REMOVE_HEAD(&replicator->actions, link);
	return &replicator->returned->action;
}

struct file_action *replicator_next(struct replicator *replicator, msec now)
{
	assert(replicator->cluster.sources != NULL);
	replicator->now = now;
	while (STAILQ_EMPTY(&replicator->actions) && replicator_deadline(replicator) <= now) {
		struct alarm *alarm = heap_top(&replicator->alarms);
		alarm_set(replicator, alarm, MSEC_NEVER);
		alarm->ring(replicator, alarm->owner);
	}
	return take_action(replicator);
}

msec replicator_deadline(const struct replicator *replicator)
{
	const struct alarm *first = heap_top(&replicator->alarms);
	if (!STAILQ_EMPTY(&replicator->actions))
		return replicator->now;
	return first != NULL ? first->due : MSEC_NEVER;
}

/* ---- Alarms ---- */

static bool rings_before(const void *left_alarm, const void *right_alarm)
{
	const struct alarm *left = left_alarm, *right = right_alarm;
	return left->due != right->due ? left->due < right->due : left->order < right->order;
}

static void note_index(void *alarm, size_t index)
{
	((struct alarm *)alarm)->index = index;
}

void alarm_set(struct replicator *replicator, struct alarm *alarm, msec due)
{
	if (alarm->order != 0)
		heap_remove(&replicator->alarms, alarm->index);
	alarm->due = due;
	alarm->order = due != MSEC_NEVER ? ++replicator->alarm_count : 0;
	if (alarm->order != 0)
		heap_insert(&replicator->alarms, alarm);
}

void alarm_advance(struct replicator *replicator, struct alarm *alarm, msec due)
{
	if (alarm->order == 0 || due < alarm->due)
		alarm_set(replicator, alarm, due);
}

/* ---- Requests to other nodes ---- */

struct file_action *question_ask(struct replicator *replicator, struct question *question, uint32_t timeout_ms)
{
	static const Clusterd__Wire__Request empty = CLUSTERD__WIRE__REQUEST__INIT;
	struct file_action *action = action_add(replicator, FILE_ASK, NULL);
	assert(question->stream == 0);
	replicator->last_stream = replicator->last_stream % UINT32_MAX + 1;
	action->stream = question->stream = replicator->last_stream;
	HASH_ADD(hh, replicator->questions, stream, sizeof question->stream, question);
	action->request = action_copy(action, &empty, sizeof empty);
	action->request->timeout_ms = timeout_ms;
	return action;
}

void question_read(struct replicator *replicator, struct question *question, const char *hash, uint64_t offset,
                   uint32_t size, uint32_t timeout_ms)
{
	struct file_action *action = question_ask(replicator, question, timeout_ms);
	Clusterd__Wire__ReadProgram body = CLUSTERD__WIRE__READ_PROGRAM__INIT;
	body.node = question->node;
	body.hash = action_copy(action, hash, FILE_HASH_SIZE);
	body.offset = offset;
	body.size = size;
	action->request->body_case = CLUSTERD__WIRE__REQUEST__BODY_READ_PROGRAM;
	action->request->read_program = action_copy(action, &body, sizeof body);
}

void question_cancel(struct replicator *replicator, struct question *question)
{
	if (question->stream != 0)
		HASH_DELETE(hh, replicator->questions, question);
	question->stream = 0;
}

void replicator_answered(struct replicator *replicator, msec now, uint32_t stream,
                         const Clusterd__Wire__Response *response, struct slice payload)
{
	struct peer_reply reply = {.payload = payload, .text = ""};
	struct question *question;
	replicator->now = now;
	HASH_FIND(hh, replicator->questions, &stream, sizeof stream, question);
	if (question == NULL)
		return;
	question_cancel(replicator, question);
	if (response->error != NULL && response->error->code != 0) {
		reply.code = response->error->code < 0 ? response->error->code : ERR_INVALID;
		reply.text = response->error->text;
	} else if (response->body_case == CLUSTERD__WIRE__RESPONSE__BODY_PROGRAM) {
		reply.program = response->program;
	}
	/* This node refuses a request for a failed member with the same code. */
	reply.lacks = reply.code == ERR_NOT_FOUND &&
	              replicator->cluster.is_live(replicator->cluster.context, question->node);
	question->answered(replicator, question, &reply);
}

/* ---- Creation ---- */

struct replicator *replicator_create(const struct replicator_options *options)
{
	struct replicator *replicator = mem_zero(sizeof *replicator);
	assert(options->kept > 0 && options->piece_size > 0 && options->piece_size <= FILE_PIECE_MAX);
	replicator->options = *options;
	replicator->alarms = (struct heap){.before = rings_before, .moved = note_index};
	STAILQ_INIT(&replicator->actions);
	local_files_create(replicator);
	budgets_create(replicator);
	missing_create(replicator);
	majorities_create(replicator);
	reports_create(replicator);
	releases_create(replicator);
	return replicator;
}

void replicator_set_cluster(struct replicator *replicator, struct cluster_view cluster)
{
	replicator->cluster = cluster;
}

void replicator_destroy(struct replicator *replicator)
{
	majorities_destroy(replicator);
	reports_destroy(replicator);
	releases_destroy(replicator);
	lookups_destroy(replicator);
	fetches_destroy(replicator);
	budgets_destroy(replicator);
	missing_destroy(replicator);
	local_files_destroy(replicator);
	assert(replicator->questions == NULL && replicator->alarms.size == 0);
	while (take_action(replicator) != NULL)
		continue;
	heap_finish(&replicator->alarms);
	mem_free(replicator);
}

#include "node/replication/internal.h"

#include "base/memory.h"
#include "wire/frame.h"
#include "wire/raft.h"

#include <assert.h>

/* What Raft says to other members: with the entries that it names, in order, those that are not in memory any more once they have been
 * read from the disk. Only one message for each member waits in bulk.c; later batches wait here, without their bodies. */

#define MESSAGE_BYTES (1u << 20) /* a message takes no more entries once it has so many */
#define CHUNK_BYTES (256u << 10) /* of a snapshot */

static struct backlog *backlog_of(struct node *node, uint64_t member);

static void send_packed(struct node *node, const struct raft_message *message, const struct raft_outgoing *entries,
                        const struct slice *payload, size_t payload_count)
{
	Clusterd__Wire__RaftMessage *packed = raft_pack(message, entries, &node->encoding);
	packed->wall = node->host->clock.wall(node->context);
	if (message->kind == RAFT_APPEND_REQUEST)
		packed->match = raft_synced_index(node->raft);
	if (message->kind == RAFT_SNAPSHOT_CHUNK && message->chunk.offset == 0)
		log_forks_describe_snapshot(node, packed);
	standing_sign(node, packed);
	if (payload_count == 0) {
		node->host->peers.send(node->context, message->to, FRAME_RAFT, 0, &packed->base, payload, 0);
	} else {
		backlog_of(node, message->to)->given = *message;
		bulk_send(node, message->to, &(struct bulk_frame){FRAME_RAFT, 0, 0, &packed->base, payload, payload_count});
	}
	arena_reset(&node->encoding);
}

static void send_entries(struct node *node, struct raft_message *message, const struct raft_outgoing *entries,
                         uint32_t count)
{
	struct slice parts[RAFT_MESSAGE_ENTRIES_MAX];
	parts[0] = SLICE("");
	for (uint32_t i = 0; i < count; i++)
		parts[i] = entries[i].body;
	message->append_request.count = count;
	send_packed(node, message, entries, parts, count);
}

static uint32_t collect(const struct node *node, const struct raft_message *message, struct raft_outgoing *entries)
{
	uint32_t count = 0;
	size_t bytes = 0;
	for (; count < message->append_request.count && count < RAFT_MESSAGE_ENTRIES_MAX; count++) {
		const struct tail_entry *entry = tail_at(&node->replica->tail, message->append_request.prev_index + 1 + count);
		if (entry == NULL || (count > 0 && bytes + entry->body.size > MESSAGE_BYTES))
			break;
		bytes += entry->body.size;
		entries[count] = (struct raft_outgoing){entry->term, buffer_slice(&entry->body)};
	}
	return count;
}

static struct backlog *backlog_of(struct node *node, uint64_t member)
{
	struct backlog *backlog;
	HASH_FIND(hh, node->replica->backlogs, &member, sizeof member, backlog);
	if (backlog != NULL)
		return backlog;
	backlog = mem_zero(sizeof *backlog);
	backlog->member = member;
	STAILQ_INIT(&backlog->sends);
	HASH_ADD(hh, node->replica->backlogs, member, sizeof backlog->member, backlog);
	return backlog;
}

static void backlog_pop(struct backlog *backlog)
{
	struct pending_send *first = STAILQ_FIRST(&backlog->sends);
	STAILQ_REMOVE_HEAD(&backlog->sends, link);
	mem_free(first);
}

static void backlog_clear(struct backlog *backlog)
{
	while (!STAILQ_EMPTY(&backlog->sends))
		backlog_pop(backlog);
}

static void backlog_cancel(struct node *node, struct backlog *backlog)
{
	backlog_clear(backlog);
	bulk_cancel(node, backlog->member, BULK_LOG, 0);
}

/* So many entries of the first batch went out. */
static void backlog_advance(struct backlog *backlog, const struct raft_outgoing *sent, uint32_t count)
{
	struct raft_append_request *rest = &STAILQ_FIRST(&backlog->sends)->message.append_request;
	rest->prev_index += count;
	rest->prev_term = sent[count - 1].term;
	rest->count -= count;
	if (rest->count == 0)
		backlog_pop(backlog);
}

/* In order: what is in memory goes out, the first that is not is read. */
static void backlog_serve(struct node *node, struct backlog *backlog)
{
	struct raft_outgoing entries[RAFT_MESSAGE_ENTRIES_MAX];
	const struct pending_send *first;
	while ((first = STAILQ_FIRST(&backlog->sends)) != NULL && !backlog->reading &&
	       !bulk_holds(node, backlog->member, BULK_LOG)) {
		struct raft_message message = first->message;
		const struct raft_append_request *request = &first->message.append_request;
		uint32_t count = collect(node, &message, entries);
		if (!node->leader || message.term != raft_term(node->raft)) {
			backlog_clear(backlog);
		} else if (count == 0) {
			backlog->reading = true;
			node->host->log.read(node->context, backlog->member, request->prev_index + 1,
			                     request->prev_index + request->count);
		} else {
			send_entries(node, &message, entries, count);
			backlog_advance(backlog, entries, count);
		}
	}
}

/* Batches wait that this one follows: going out before them it would be rejected. One that does not follow them says that Raft has begun
 * again from there: what waits will be sent again. Returns the first batch that still waits, or NULL. */
static const struct raft_append_request *backlog_waits(struct node *node, struct backlog *backlog,
                                                       const struct raft_append_request *request)
{
	const struct pending_send *first = STAILQ_FIRST(&backlog->sends);
	const struct raft_append_request *given = &backlog->given.append_request;
	bool holds = bulk_holds(node, backlog->member, BULK_LOG);
	if (first == NULL && !holds)
		return NULL;
	if ((!holds || backlog->given.kind == RAFT_APPEND_REQUEST) &&
	    request->prev_index == (first != NULL ? backlog->last : given->prev_index + given->count))
		return holds ? given : &first->message.append_request;
	backlog_cancel(node, backlog);
	return NULL;
}

/* Its entries are not in memory, or come behind others that are not: they are read, and sent then. */
static void backlog_add(struct node *node, struct backlog *backlog, const struct raft_message *message)
{
	struct pending_send *pending = mem_zero(sizeof *pending);
	pending->message = *message;
	STAILQ_INSERT_TAIL(&backlog->sends, pending, link);
	backlog->last = message->append_request.prev_index + message->append_request.count;
	backlog_serve(node, backlog);
}

/* What could not be read at once is read next, before what follows it. */
void sending_read(struct node *node, uint64_t member, const struct wal_record *records, size_t count)
{
	struct raft_outgoing entries[RAFT_MESSAGE_ENTRIES_MAX];
	struct backlog *backlog = backlog_of(node, member);
	const struct pending_send *first = STAILQ_FIRST(&backlog->sends);
	backlog->reading = false;
	if (first == NULL || bulk_holds(node, member, BULK_LOG))
		return;
	struct raft_message message = first->message;
	bool good = node->leader && message.term == raft_term(node->raft) && count > 0 &&
	            records[0].index == message.append_request.prev_index + 1;
	uint32_t ready = 0;
	size_t bytes = 0;
	for (; good && ready < count && ready < message.append_request.count && ready < RAFT_MESSAGE_ENTRIES_MAX; ready++) {
		if (ready > 0 && bytes + records[ready].body.size > MESSAGE_BYTES)
			break;
		bytes += records[ready].body.size;
		entries[ready] = (struct raft_outgoing){records[ready].term, records[ready].body};
	}
	if (ready > 0) {
		send_entries(node, &message, entries, ready);
		backlog_advance(backlog, entries, ready);
	} else if (count == 0) {
		backlog_clear(backlog); /* they are gone from the log */
	}
	backlog_serve(node, backlog);
}

static void send_chunk(struct node *node, struct raft_message *message)
{
	struct buffer bytes = BUFFER_EMPTY;
	uint64_t left = message->chunk.snapshot->size - message->chunk.offset;
	size_t size = left < CHUNK_BYTES ? (size_t)left : CHUNK_BYTES;
	struct backlog *backlog = backlog_of(node, message->to);
	/* Raft repeats a chunk when later heartbeats are answered, which they also are while the chunk is held back. */
	if (bulk_holds(node, message->to, BULK_LOG) && backlog->given.kind == RAFT_SNAPSHOT_CHUNK &&
	    backlog->given.chunk.offset == message->chunk.offset)
		return;
	backlog_cancel(node, backlog);
	if (node->host->snapshots.read(node->context, message->chunk.offset, size, &bytes) == 0 && bytes.size > 0) {
		struct slice part = buffer_slice(&bytes);
		message->chunk.length = (uint32_t)bytes.size;
		send_packed(node, message, NULL, &part, 1);
	}
	buffer_finish(&bytes);
}

struct sent {
	uint64_t peer;
	uint64_t index;
};

static void send_message(struct node *node, struct raft_message *message, struct sent *sent, size_t *sent_count)
{
	struct raft_outgoing entries[RAFT_MESSAGE_ENTRIES_MAX];
	entries[0] = (struct raft_outgoing){0};
	if (message->kind == RAFT_SNAPSHOT_CHUNK) {
		send_chunk(node, message);
		return;
	}
	if (message->kind != RAFT_APPEND_REQUEST) {
		send_packed(node, message, NULL, NULL, 0);
		return;
	}
	struct backlog *backlog = backlog_of(node, message->to);
	struct raft_append_request *request = &message->append_request;
	uint32_t wanted = request->count;
	const struct raft_append_request *first = backlog_waits(node, backlog, request);
	uint32_t count = first != NULL ? 0 : collect(node, message, entries);
	if (wanted > 0 && count == 0) {
		backlog_add(node, backlog, message);
		return;
	}
	if (first != NULL) { /* without entries: it asks for what was sent so far */
		request->prev_index = first->prev_index;
		request->prev_term = first->prev_term;
	}
	send_entries(node, message, entries, count);
	if (count < wanted)
		sent[(*sent_count)++] = (struct sent){message->to, message->append_request.prev_index + count};
}

/* A step sends at most one batch to each member. */
void sending_messages(struct node *node, const struct raft_effects *effects)
{
	struct sent sent[RAFT_MEMBERS_MAX];
	size_t sent_count = 0;
	for (size_t i = 0; i < effects->message_count; i++) {
		struct raft_message message = effects->messages[i];
		assert(sent_count < RAFT_MEMBERS_MAX);
		send_message(node, &message, sent, &sent_count);
	}
	for (size_t i = 0; i < sent_count; i++)
		replica_step(node, &(struct raft_event){.kind = RAFT_SENT, .peer = sent[i].peer, .index = sent[i].index});
}

void sending_turn(struct node *node)
{
	for (struct backlog *backlog = node->replica->backlogs; backlog != NULL; backlog = backlog->hh.next)
		backlog_serve(node, backlog);
}

void sending_stop(struct node *node)
{
	struct backlog *backlog, *next;
	HASH_ITER(hh, node->replica->backlogs, backlog, next)
		backlog_cancel(node, backlog);
}

void sending_destroy(struct node *node)
{
	struct backlog *backlog, *next;
	HASH_ITER(hh, node->replica->backlogs, backlog, next) {
		backlog_clear(backlog);
		HASH_DELETE(hh, node->replica->backlogs, backlog);
		mem_free(backlog);
	}
}

#include "node_fixture_host.h"

#include "base/json.h"
#include "base/memory.h"
#include "executor/tasks/allocations.h"
#include "wire/message.h"
#include "wire/raft.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define READ_AT_ONCE 50

void node_fixture_fail(const char *format, ...)
{
	va_list args;
	va_start(args, format);
	vfprintf(stderr, format, args);
	va_end(args);
	fprintf(stderr, "\n");
	abort();
}

/* --- the disk ------------------------------------------------------------------------------------------------------ */

static void host_append(void *context, const struct wal_record *records, size_t count)
{
	struct node_fixture *fixture = context;
	if (fixture->syncing || count == 0)
		node_fixture_fail("a batch of %zu entries while another one is under way, or an empty one", count);
	for (size_t i = 0; i < count; i++) {
		if (records[i].index != fixture->entry_count + 1)
			node_fixture_fail("entry %" PRIu64 " comes after entry %zu", records[i].index, fixture->entry_count);
		mem_grow(fixture->entries, fixture->entry_capacity, fixture->entry_count + 1);
		fixture->entries[fixture->entry_count++] =
			(struct log_entry){records[i].term, text_create(records[i].body)};
	}
	fixture->syncing = true;
}

static void host_cut(void *context, uint64_t last)
{
	struct node_fixture *fixture = context;
	if (fixture->syncing)
		node_fixture_fail("entries are cut while others are written, which no test has needed so far");
	while (fixture->entry_count > last)
		text_release(fixture->entries[--fixture->entry_count].body);
	fixture->synced_count = fixture->entry_count;
}

static void host_read(void *context, uint64_t tag, uint64_t from, uint64_t to)
{
	struct node_fixture *fixture = context;
	if (fixture->read_from != 0 || from == 0 || from > to || to > fixture->synced_count)
		node_fixture_fail("it reads entries %" PRIu64 " to %" PRIu64 " of %zu", from, to, fixture->synced_count);
	fixture->read_tag = tag;
	fixture->read_from = from;
	fixture->read_to = to;
}

static void host_save_vote(void *context, uint64_t term, uint64_t voted_for)
{
	struct node_fixture *fixture = context;
	if (fixture->voting || term <= fixture->term)
		node_fixture_fail("it votes in term %" PRIu64 " after term %" PRIu64, term, fixture->term);
	fixture->voting = true;
	fixture->term = term;
	fixture->voted_for = voted_for;
}

static void disk_read(struct node_fixture *fixture)
{
	struct wal_record records[READ_AT_ONCE];
	size_t count = 0;
	for (uint64_t index = fixture->read_from; index <= fixture->read_to && count < READ_AT_ONCE; index++) {
		const struct log_entry *entry = &fixture->entries[index - 1];
		records[count++] = (struct wal_record){index, entry->term, text_slice(entry->body)};
	}
	fixture->read_from = 0;
	node_entries(fixture->node, fixture->read_tag, records, count);
}

bool node_fixture_disk(struct node_fixture *fixture)
{
	if (fixture->voting) {
		fixture->voting = false;
		node_vote_saved(fixture->node);
	} else if (fixture->read_from != 0) {
		disk_read(fixture);
	} else if (fixture->syncing) {
		fixture->syncing = false;
		fixture->synced_count = fixture->entry_count;
		node_synced(fixture->node, fixture->synced_count);
	} else if (fixture->stray != 0 && !fixture->stray_told) {
		fixture->stray_told = true;
		node_task_report(fixture->node, &TASK_REPORT(.id = fixture->stray, .state = TASK_LOST, .exit_code = -1), SLICE(""));
	} else {
		return false;
	}
	return true;
}

/* --- what the node says -------------------------------------------------------------------------------------------- */

/* Whoever gets it must be able to read it. */
static const ProtobufCMessage *as_read(struct node_fixture *fixture, const ProtobufCMessage *message)
{
	struct buffer bytes = BUFFER_EMPTY;
	struct error error = {0};
	ProtobufCMessage *read;
	message_append(&bytes, message);
	arena_finish(&fixture->arena);
	if (message_unpack(message->descriptor, buffer_slice(&bytes), &fixture->arena, &read, &error) != 0)
		node_fixture_fail("what the node says cannot be read: %s", error.text);
	buffer_finish(&bytes);
	return read;
}

static void must_be_json(struct slice text, const char *what)
{
	struct error error = {0};
	if (json_check(text, &error) != 0)
		node_fixture_fail("%s is not JSON: %s\n%.*s", what, error.text, SLICE_ARGS(text));
}

struct asked *node_fixture_asked(const struct node_fixture *fixture, uint64_t connection, uint32_t stream)
{
	for (size_t i = fixture->request_count; i-- > 0;) {
		if (fixture->requests[i].connection == connection && fixture->requests[i].stream == stream)
			return &fixture->requests[i];
	}
	return NULL;
}

/* The values are the payload, one behind the other. */
static void note_keys(struct buffer *out, Clusterd__Wire__Key *const *keys, size_t count, struct slice payload)
{
	size_t at = 0;
	for (size_t i = 0; i < count; i++) {
		size_t size = payload.size != 0 ? keys[i]->size : 0;
		if (size > payload.size - at)
			node_fixture_fail("the values of keys are longer than the payload");
		buffer_format(out, "%s%s@%" PRIu64 "%s%.*s", i > 0 ? " " : "", keys[i]->key, keys[i]->version,
		              keys[i]->deleted ? "-" : "=", (int)size, payload.data + at);
		at += size;
	}
	if (at != payload.size)
		node_fixture_fail("the values of keys are shorter than the payload");
}

static void note_answer(struct answered *answered, const Clusterd__Wire__Response *response, struct slice payload)
{
	answered->count++;
	answered->code = response->error != NULL ? response->error->code : 0;
	snprintf(answered->text, sizeof answered->text, "%s", response->error != NULL ? response->error->text : "");
	answered->retry_after_ms = response->error != NULL ? response->error->retry_after_ms : 0;
	answered->body = (int)response->body_case;
	answered->more = response->more != 0;
	answered->number = 0;
	answered->state[0] = '\0';
	if (response->body_case == CLUSTERD__WIRE__RESPONSE__BODY_OPENED)
		answered->number = response->opened->session;
	if (response->body_case == CLUSTERD__WIRE__RESPONSE__BODY_STARTED)
		answered->number = response->started->instance;
	if (response->body_case == CLUSTERD__WIRE__RESPONSE__BODY_FINISHED) {
		answered->number = response->finished->instance;
		snprintf(answered->state, sizeof answered->state, "%s", response->finished->state);
	}
	if (response->body_case == CLUSTERD__WIRE__RESPONSE__BODY_TEXT)
		answered->number = response->text->seen;
	buffer_clear(&answered->keys);
	if (response->body_case == CLUSTERD__WIRE__RESPONSE__BODY_WRITTEN)
		answered->number = response->written->version;
	if (response->body_case == CLUSTERD__WIRE__RESPONSE__BODY_LEASE)
		answered->number = response->lease->id;
	if (response->body_case == CLUSTERD__WIRE__RESPONSE__BODY_KEYS) {
		answered->number = response->keys->version;
		note_keys(&answered->keys, response->keys->keys, response->keys->n_keys, payload);
	}
	if (response->body_case == CLUSTERD__WIRE__RESPONSE__BODY_CHANGES) {
		answered->number = response->changes->next;
		note_keys(&answered->keys, response->changes->changes, response->changes->n_changes, payload);
	}
	if (response->body_case == CLUSTERD__WIRE__RESPONSE__BODY_CATALOG_CHANGES) {
		answered->number = response->catalog_changes->next;
		answered->row_count = response->catalog_changes->n_changes;
	}
	buffer_clear(&answered->payload);
	buffer_append_slice(&answered->payload, payload);
}

static void host_respond(void *context, uint64_t connection, uint32_t stream, const Clusterd__Wire__Response *response,
                         struct slice payload)
{
	struct node_fixture *fixture = context;
	const Clusterd__Wire__Response *read = (const Clusterd__Wire__Response *)as_read(fixture, &response->base);
	struct asked *asked = node_fixture_asked(fixture, connection, stream);
	if (asked == NULL || asked->over)
		node_fixture_fail("a response on connection %" PRIu64 ", stream %u, where nothing is asked", connection, stream);
	if (read->error != NULL && (read->error->code >= 0 || read->error->text[0] == '\0' || read->more))
		node_fixture_fail("an error with the code %d and the text \"%s\"", read->error->code, read->error->text);
	bool is_refused = read->error != NULL && (read->error->code == ERR_DENIED || strstr(read->error->text, "namespace") != NULL);
	if (asked->body == CLUSTERD__WIRE__REQUEST__BODY_STATUS && !is_refused)
		must_be_json(payload, "status");
	/* Nothing is there when its sequence number was that of another request before. */
	if (asked->body == CLUSTERD__WIRE__REQUEST__BODY_REGISTER && payload.size != 0)
		must_be_json(payload, "what was registered");
	if (read->body_case == CLUSTERD__WIRE__RESPONSE__BODY_FINISHED && strcmp(read->finished->state, "completed") == 0)
		must_be_json(payload, "a result");
	asked->over = !read->more;
	note_answer(&fixture->answered, read, payload);
}

void node_fixture_forget_call(struct node_fixture *fixture, size_t index)
{
	text_release(fixture->calls[index].process);
	text_release(fixture->calls[index].args);
	fixture->calls[index] = fixture->calls[--fixture->call_count];
}

void node_fixture_forget_calls(struct node_fixture *fixture, uint64_t connection, const struct call_id *id)
{
	for (size_t i = fixture->call_count; i-- > 0;) {
		const struct call_id *known = &fixture->calls[i].id;
		bool same = id == NULL || (known->instance == id->instance && known->ref == id->ref &&
		                           known->attempt == id->attempt);
		if (fixture->calls[i].connection == connection && same)
			node_fixture_forget_call(fixture, i);
	}
}

static void hand_out(struct node_fixture *fixture, uint64_t connection, struct call_id id, struct slice process,
                     struct slice args)
{
	must_be_json(args, "the arguments of a call");
	mem_grow(fixture->calls, fixture->call_capacity, fixture->call_count + 1);
	fixture->calls[fixture->call_count++] =
		(struct handed_out){id, connection, text_create(process), text_create(args), 0};
}

static void host_send(void *context, uint64_t connection, int frame_type, const ProtobufCMessage *message,
                      struct slice payload)
{
	struct node_fixture *fixture = context;
	const ProtobufCMessage *read = as_read(fixture, message);
	if (frame_type == FRAME_ASSIGNMENT) {
		const Clusterd__Wire__Assignment *assignment = (const Clusterd__Wire__Assignment *)read;
		struct call_id id = {assignment->instance, assignment->ref, assignment->attempt};
		uint64_t receipt = assignment->receipt;
		hand_out(fixture, connection, id, slice_of(assignment->process), payload);
		fixture->calls[fixture->call_count - 1].receipt = receipt;
	} else if (frame_type == FRAME_ABANDON) {
		const Clusterd__Wire__Abandon *abandon = (const Clusterd__Wire__Abandon *)read;
		node_fixture_forget_calls(fixture, connection, &(struct call_id){abandon->instance, abandon->ref, abandon->attempt});
	} else if (frame_type == FRAME_RESULT_TAKEN) {
		fixture->taken_count++;
	} else {
		node_fixture_fail("a frame of type %d to a worker", frame_type);
	}
}

static void host_call_start(void *context, struct call_id call, const struct definition *process, struct text *args,
                            enum word_form words, struct slice secrets, struct slice traceparent)
{
	(void)words;
	(void)traceparent;
	(void)secrets;
	if (process->settings.exec_count == 0 && process->settings.pool_count == 0)
		node_fixture_fail("the executor is to run %.*s, which only workers can", SLICE_ARGS(process->name));
	hand_out(context, 0, call, process->name, text_slice(args));
}

static void host_not_compiled(void *context, const struct error *error)
{
	struct node_fixture *fixture = context;
	fixture->not_compiled++;
	fixture->why_not_compiled = *error;
}

static void host_call_abandon(void *context, struct call_id call)
{
	struct node_fixture *fixture = context;
	node_fixture_forget_calls(fixture, 0, &call);
	if (!fixture->stops_slowly)
		node_call_stopped(fixture->node, call);
}

static struct given_task *task_given(struct node_fixture *fixture, uint64_t allocation)
{
	for (size_t i = 0; i < fixture->task_count; i++) {
		if (fixture->tasks[i].id == allocation)
			return &fixture->tasks[i];
	}
	return NULL;
}

static void host_task_start(void *context, const Clusterd__Wire__TaskOrder *order, msec deadline)
{
	struct node_fixture *fixture = context;
	struct given_task *task = task_given(fixture, order->id);
	(void)deadline;
	if (fixture->cpu == 0)
		node_fixture_fail("a task that nobody asked for");
	if (task == NULL) {
		mem_grow(fixture->tasks, fixture->task_capacity, fixture->task_count + 1);
		task = &fixture->tasks[fixture->task_count++];
		*task = (struct given_task){.id = order->id, .task = order->task};
	}
	task->orders++;
}

static void host_task_stop(void *context, uint64_t allocation)
{
	struct node_fixture *fixture = context;
	struct given_task *task = task_given(fixture, allocation);
	if (task != NULL)
		task->stopping = true;
	else if (fixture->stray != 0 && fixture->stray != allocation)
		node_fixture_fail("two tasks are to be stopped that never came");
	else
		fixture->stray = allocation;
}

static void host_task_taken(void *context, uint64_t allocation)
{
	struct node_fixture *fixture = context;
	struct given_task *task = task_given(fixture, allocation);
	if (task == NULL && allocation != fixture->stray)
		node_fixture_fail("the end of a task is taken that nobody asked for");
	else if (task == NULL)
		fixture->stray = fixture->stray_told = 0;
	else
		*task = fixture->tasks[--fixture->task_count];
}

/* No other ones are here. */
static void host_tasks_keep_only(void *context, const uint64_t *known, size_t count)
{
	struct node_fixture *fixture = context;
	(void)known;
	if (count > fixture->task_count)
		node_fixture_fail("a task that nobody asked for");
	fixture->tasks_kept = count;
}

static void host_tasks_report_all(void *context)
{
	((struct node_fixture *)context)->reports_wanted++;
}

static void respond_nothing(struct node_fixture *fixture, uint64_t connection, uint32_t stream)
{
	Clusterd__Wire__Response response = CLUSTERD__WIRE__RESPONSE__INIT;
	host_respond(fixture, connection, stream, &response, SLICE(""));
}

static void obey(struct node_fixture *fixture, uint64_t member, const struct raft_message *message)
{
	struct raft_message answer = {.from = member, .to = NODE_FIXTURE_SELF, .term = message->term};
	switch (message->kind) {
	case RAFT_VOTE_REQUEST:
		answer.kind = RAFT_VOTE_RESPONSE;
		answer.vote_response = (struct raft_vote_response){.pre = message->vote_request.pre, .granted = true,
		                                                   .for_term = message->vote_request.for_term};
		break;
	case RAFT_APPEND_REQUEST:
		answer.kind = RAFT_APPEND_RESPONSE;
		answer.append_response.accepted = message->append_request.prev_index + message->append_request.count;
		answer.append_response.match = answer.append_response.accepted;
		answer.append_response.round = message->append_request.round;
		break;
	default:
		return;
	}
	mem_grow(fixture->obeying, fixture->obeying_capacity, fixture->obeying_count + 1);
	fixture->obeying[fixture->obeying_count++] = answer;
}

static void take_raft(struct node_fixture *fixture, uint64_t member, const Clusterd__Wire__RaftMessage *packed,
                      struct slice payload)
{
	struct arena arena = {0};
	struct raft_message message;
	const struct slice *bodies;
	struct error error = {0};
	if (raft_unpack(packed, NODE_FIXTURE_SELF, member, payload, &arena, &message, &bodies, &error) != 0)
		node_fixture_fail("what Raft says cannot be read: %s", error.text);
	if (message.kind == RAFT_READ_REQUEST) {
		fixture->read_member = member;
		fixture->read_id = message.read_request.id;
	}
	if (fixture->obeyed && member != fixture->silent)
		obey(fixture, member, &message);
	arena_finish(&arena);
}

static void host_peer_send(void *context, uint64_t member, int frame_type, uint32_t stream,
                           const ProtobufCMessage *message, const struct slice *payload, size_t payload_count)
{
	struct node_fixture *fixture = context;
	struct peer_frame frame = {.member = member, .type = frame_type, .stream = stream};
	if (fixture->failed)
		node_fixture_fail("a frame of type %d, after it could not go on", frame_type);
	if (member == 0 || member == NODE_FIXTURE_SELF)
		node_fixture_fail("a frame of type %d to member %" PRIu64, frame_type, member);
	if (message != NULL) {
		as_read(fixture, message);
		if (!message_fits((enum frame_type)frame_type, message, SLICE("")))
			node_fixture_fail("a frame of type %d is too large to be sent", frame_type);
		message_append(&frame.message, message);
	}
	for (size_t i = 0; i < payload_count; i++)
		buffer_append_slice(&frame.payload, payload[i]);
	if (frame_type == FRAME_RAFT) {
		take_raft(fixture, member, (const Clusterd__Wire__RaftMessage *)message, buffer_slice(&frame.payload));
		node_fixture_frame_finish(&frame);
		return;
	}
	mem_grow(fixture->frames, fixture->frame_capacity, fixture->frame_count + 1);
	fixture->frames[fixture->frame_count++] = frame;
}

static void host_query(void *context, uint64_t connection, uint32_t stream, const struct node_query *query)
{
	if (query->sql == NULL || (query->parameter_count != 0 && query->parameters == NULL))
		node_fixture_fail("a query without text");
	respond_nothing(context, connection, stream);
}

static void host_save_snapshot(void *context, uint64_t connection, uint32_t stream)
{
	respond_nothing(context, connection, stream);
}

static void host_status(void *context, struct buffer *out)
{
	const struct node_fixture *fixture = context;
	buffer_format(out, ",\"log_syncs\":%zu", fixture->synced_count);
}

static void host_fail(void *context, const struct error *error)
{
	struct node_fixture *fixture = context;
	if (!fixture->may_fail)
		node_fixture_fail("the node cannot go on: %s", error->text);
	fixture->failed = true;
}

static msec host_now(void *context)
{
	return ((struct node_fixture *)context)->now;
}

static msec host_wall(void *context)
{
	const struct node_fixture *fixture = context;
	return NODE_FIXTURE_WALL + fixture->now + fixture->wall_offset;
}

static long long host_now_us(void *context)
{
	struct node_fixture *fixture = context;
	return fixture->microseconds += fixture->microseconds_step;
}

static void host_datagram_send(void *context, const char *address, struct slice bytes)
{
	(void)context, (void)address, (void)bytes;
}

static void host_exchange_send(void *context, const char *address, struct slice bytes)
{
	struct node_fixture *fixture = context;
	(void)bytes;
	snprintf(fixture->exchanged, sizeof fixture->exchanged, "%s", address);
}

static void host_peer_address(void *context, uint64_t member, const char *address)
{
	(void)context, (void)member, (void)address;
}

static void host_peer_renew(void *context, uint64_t member)
{
	(void)context, (void)member;
}

static void host_hash_tables(void *context, uint64_t index)
{
	(void)context, (void)index;
}

static void host_close(void *context, uint64_t connection, const struct error *reason)
{
	(void)reason;
	((struct node_fixture *)context)->last_closed = connection;
}

const struct node_host node_fixture_host = {
	.clock.now = host_now,
	.clock.wall = host_wall,
	.clock.now_us = host_now_us,
	.log.append = host_append,
	.log.cut = host_cut,
	.log.read = host_read,
	.log.save_vote = host_save_vote,
	.snapshots.hash_tables = host_hash_tables,
	.peers.address = host_peer_address,
	.peers.renew = host_peer_renew,
	.peers.send = host_peer_send,
	.peers.send_datagram = host_datagram_send,
	.peers.send_exchange = host_exchange_send,
	.clients.respond = host_respond,
	.clients.send = host_send,
	.clients.close = host_close,
	.clients.query = host_query,
	.clients.save_snapshot = host_save_snapshot,
	.calls.start = host_call_start,
	.calls.abandon = host_call_abandon,
	.calls.not_compiled = host_not_compiled,
	.tasks.start = host_task_start,
	.tasks.stop = host_task_stop,
	.tasks.taken = host_task_taken,
	.tasks.keep_only = host_tasks_keep_only,
	.tasks.report_all = host_tasks_report_all,
	.process.status = host_status,
	.process.fail = host_fail,
};

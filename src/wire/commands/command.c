#include "wire/commands/command.h"

#include "records/part.h"
#include "proto/log.pb-c.h"
#include "wire/bytes.h"
#include "wire/commands/command_access.h"
#include "wire/commands/command_files.h"
#include "wire/commands/command_calls.h"
#include "wire/commands/command_chunks.h"
#include "wire/commands/command_images.h"
#include "wire/commands/command_instances.h"
#include "wire/commands/command_jobs.h"
#include "wire/commands/command_keys.h"
#include "wire/commands/command_problems.h"
#include "wire/commands/command_register.h"
#include "wire/commands/command_secrets.h"
#include "wire/commands/command_topics.h"
#include "wire/crypto/token.h"
#include "wire/message.h"

#include <assert.h>

#define STAMP_FIELD 2 /* of Entry */

/* --- encoding ------------------------------------------------------------------------------------------------------ */

/* Messages are built in an arena until they are packed. */
struct encoder {
	struct arena *arena;
	Clusterd__Log__Entry entry;
};

static void encode_start(struct encoder *encoder, const struct command *command)
{
	Clusterd__Log__Start *message = arena_alloc(encoder->arena, sizeof *message);
	clusterd__log__start__init(message);
	message->process = to_bytes(command->start.process);
	message->version = command->start.version;
	message->key = to_bytes(command->start.key);
	message->args = to_bytes(command->start.args);
	message->priority = command->start.priority;
	message->warning = to_bytes(command->start.warning);
	message->queue = to_bytes(command->start.queue);
	message->at_ms = (uint64_t)command->start.at;
	message->delay_ms = (uint64_t)command->start.delay;
	message->reuse_key = command->start.reuse_key;
	message->labels = to_bytes(command->start.labels);
	message->deadline_ms = (uint64_t)command->start.deadline;
	message->signal = to_bytes(command->start.signal);
	message->signal_key = to_bytes(command->start.signal_key);
	message->signal_value = to_bytes(command->start.signal_value);
	message->debounce_ms = (uint64_t)command->start.debounce;
	message->debounce_max_ms = (uint64_t)command->start.debounce_max;
	message->many = command->start.many;
	message->release_files = command->start.release_files;
	message->reuse = to_bytes(command->start.reuse);
	encoder->entry.start = message;
}

static void encode_node(struct encoder *encoder, const struct command *command)
{
	Clusterd__Log__Node *message = arena_alloc(encoder->arena, sizeof *message);
	clusterd__log__node__init(message);
	message->id = command->node.id;
	message->generation = command->node.generation;
	message->name = to_bytes(command->node.name);
	message->role = to_bytes(command->node.role);
	message->address = to_bytes(command->node.address);
	message->datacenter = to_bytes(command->node.datacenter);
	message->state = to_bytes(command->node.state);
	message->tags = to_bytes(command->node.tags);
	message->cpu = command->node.cpu;
	message->memory = command->node.memory;
	message->port_low = command->node.port_low;
	message->port_high = command->node.port_high;
	encoder->entry.node = message;
}

static void encode_configuration(struct encoder *encoder, const struct command *command)
{
	struct arena *arena = encoder->arena;
	Clusterd__Log__Configuration *message = arena_alloc(arena, sizeof *message);
	clusterd__log__configuration__init(message);
	message->n_members = command->configuration.count;
	message->members = arena_alloc(arena, message->n_members * sizeof *message->members);
	for (size_t i = 0; i < message->n_members; i++) {
		Clusterd__Log__Member *to = message->members[i] = arena_alloc(arena, sizeof *to);
		clusterd__log__member__init(to);
		to->id = command->configuration.members[i].id;
		to->voter = command->configuration.members[i].voter;
	}
	encoder->entry.configuration = message;
}

static void encode_correct_clock(struct encoder *encoder, const struct command *command)
{
	Clusterd__Log__CorrectClock *message = arena_alloc(encoder->arena, sizeof *message);
	clusterd__log__correct_clock__init(message);
	message->time_ms = command->correct_clock.time;
	encoder->entry.correct_clock = message;
}

static void encode_small(struct encoder *encoder, const struct command *command)
{
	struct arena *arena = encoder->arena;
	Clusterd__Log__Entry *entry = &encoder->entry;
	switch (command->kind) {
	case COMMAND_NOOP:
		clusterd__log__noop__init(entry->noop = arena_alloc(arena, sizeof *entry->noop));
		break;
	case COMMAND_CORRECT_CLOCK:
		encode_correct_clock(encoder, command);
		break;
	case COMMAND_COMPARE:
		clusterd__log__compare__init(entry->compare = arena_alloc(arena, sizeof *entry->compare));
		break;
	case COMMAND_OPEN_SESSION:
		clusterd__log__open_session__init(entry->open_session = arena_alloc(arena, sizeof *entry->open_session));
		entry->open_session->ttl_ms = (uint64_t)command->open_session.ttl;
		entry->open_session->proof = to_bytes(command->open_session.proof);
		entry->open_session->node = command->open_session.origin.node;
		entry->open_session->allocation = command->open_session.origin.allocation;
		break;
	case COMMAND_CLOSE_SESSION:
		clusterd__log__close_session__init(entry->close_session = arena_alloc(arena, sizeof *entry->close_session));
		entry->close_session->n_sessions = command->close_session.count;
		entry->close_session->sessions = (uint64_t *)(uintptr_t)command->close_session.sessions;
		break;
	case COMMAND_TIMERS:
		clusterd__log__timers__init(entry->timers = arena_alloc(arena, sizeof *entry->timers));
		break;
	case COMMAND_CANCEL:
		clusterd__log__cancel__init(entry->cancel = arena_alloc(arena, sizeof *entry->cancel));
		entry->cancel->instance = command->cancel.instance;
		entry->cancel->warning = to_bytes(command->cancel.warning);
		break;
	case COMMAND_RETRY:
		clusterd__log__retry__init(entry->retry = arena_alloc(arena, sizeof *entry->retry));
		entry->retry->instance = command->retry.instance;
		entry->retry->more = command->retry.more;
		entry->retry->renew = command->retry.renew;
		break;
	case COMMAND_SIGNAL:
		clusterd__log__signal__init(entry->signal = arena_alloc(arena, sizeof *entry->signal));
		entry->signal->instance = command->signal.instance;
		entry->signal->name = to_bytes(command->signal.name);
		entry->signal->key = to_bytes(command->signal.key);
		entry->signal->value = to_bytes(command->signal.value);
		entry->signal->by_link = command->signal.by_link;
		break;
	case COMMAND_IMAGE:
		command_image_encode(command, arena, entry);
		break;
	case COMMAND_CONTROL:
		clusterd__log__control__init(entry->control = arena_alloc(arena, sizeof *entry->control));
		entry->control->instance = command->control.instance;
		entry->control->action = command->control.action;
		break;
	case COMMAND_SET_SETTING:
		clusterd__log__set_setting__init(entry->set_setting = arena_alloc(arena, sizeof *entry->set_setting));
		entry->set_setting->name = to_bytes(command->set_setting.name);
		entry->set_setting->value = to_bytes(command->set_setting.value);
		break;
	case COMMAND_TOKEN:
		entry->token = command_token_encode(command, arena);
		break;
	case COMMAND_REVOKE_LINKS:
		entry->revoke_links = command_revoke_links_encode(command, arena);
		break;
	case COMMAND_CLAIM_FILE:
		entry->claim_file = command_claim_file_encode(command, arena);
		break;
	case COMMAND_STORED_FILES:
		entry->stored_files = command_stored_files_encode(command, arena);
		break;
	case COMMAND_CHUNKS:
		entry->chunks = command_chunks_encode(command, arena);
		break;
	case COMMAND_EXPIRE:
		clusterd__log__expire__init(entry->expire = arena_alloc(arena, sizeof *entry->expire));
		break;
	default:
		assert(false);
	}
}

static const Clusterd__Log__Entry__CommandCase cases[] = {
	[COMMAND_NOOP] = CLUSTERD__LOG__ENTRY__COMMAND_NOOP,
	[COMMAND_OPEN_SESSION] = CLUSTERD__LOG__ENTRY__COMMAND_OPEN_SESSION,
	[COMMAND_CLOSE_SESSION] = CLUSTERD__LOG__ENTRY__COMMAND_CLOSE_SESSION,
	[COMMAND_REGISTER] = CLUSTERD__LOG__ENTRY__COMMAND_REGISTER,
	[COMMAND_START] = CLUSTERD__LOG__ENTRY__COMMAND_START,
	[COMMAND_RESULTS] = CLUSTERD__LOG__ENTRY__COMMAND_RESULTS,
	[COMMAND_ASSIGNED] = CLUSTERD__LOG__ENTRY__COMMAND_ASSIGNED,
	[COMMAND_TIMERS] = CLUSTERD__LOG__ENTRY__COMMAND_TIMERS,
	[COMMAND_CANCEL] = CLUSTERD__LOG__ENTRY__COMMAND_CANCEL,
	[COMMAND_RETRY] = CLUSTERD__LOG__ENTRY__COMMAND_RETRY,
	[COMMAND_FORK] = CLUSTERD__LOG__ENTRY__COMMAND_FORK,
	[COMMAND_QUEUE_LIMIT] = CLUSTERD__LOG__ENTRY__COMMAND_QUEUE_LIMIT,
	[COMMAND_PAUSE_PROCESS] = CLUSTERD__LOG__ENTRY__COMMAND_PAUSE_PROCESS,
	[COMMAND_PROBLEMS] = CLUSTERD__LOG__ENTRY__COMMAND_PROBLEMS,
	[COMMAND_SIGNAL] = CLUSTERD__LOG__ENTRY__COMMAND_SIGNAL,
	[COMMAND_CONTROL] = CLUSTERD__LOG__ENTRY__COMMAND_CONTROL,
	[COMMAND_SET_SETTING] = CLUSTERD__LOG__ENTRY__COMMAND_SET_SETTING,
	[COMMAND_TOKEN] = CLUSTERD__LOG__ENTRY__COMMAND_TOKEN,
	[COMMAND_REVOKE_LINKS] = CLUSTERD__LOG__ENTRY__COMMAND_REVOKE_LINKS,
	[COMMAND_CLAIM_FILE] = CLUSTERD__LOG__ENTRY__COMMAND_CLAIM_FILE,
	[COMMAND_STORED_FILES] = CLUSTERD__LOG__ENTRY__COMMAND_STORED_FILES,
	[COMMAND_CHUNKS] = CLUSTERD__LOG__ENTRY__COMMAND_CHUNKS,
	[COMMAND_EXPIRE] = CLUSTERD__LOG__ENTRY__COMMAND_EXPIRE,
	[COMMAND_PUT_SECRET] = CLUSTERD__LOG__ENTRY__COMMAND_PUT_SECRET,
	[COMMAND_DELETE_SECRET] = CLUSTERD__LOG__ENTRY__COMMAND_DELETE_SECRET,
	[COMMAND_REENCRYPT] = CLUSTERD__LOG__ENTRY__COMMAND_REENCRYPT,
	[COMMAND_IMAGE] = CLUSTERD__LOG__ENTRY__COMMAND_IMAGE,
	[COMMAND_NODE] = CLUSTERD__LOG__ENTRY__COMMAND_NODE,
	[COMMAND_CONFIGURATION] = CLUSTERD__LOG__ENTRY__COMMAND_CONFIGURATION,
	[COMMAND_PUT] = CLUSTERD__LOG__ENTRY__COMMAND_PUT,
	[COMMAND_DELETE_KEY] = CLUSTERD__LOG__ENTRY__COMMAND_DELETE_KEY,
	[COMMAND_TRANSACT] = CLUSTERD__LOG__ENTRY__COMMAND_TRANSACT,
	[COMMAND_GRANT_LEASE] = CLUSTERD__LOG__ENTRY__COMMAND_GRANT_LEASE,
	[COMMAND_END_LEASES] = CLUSTERD__LOG__ENTRY__COMMAND_END_LEASES,
	[COMMAND_RUN_JOBS] = CLUSTERD__LOG__ENTRY__COMMAND_REGISTER,
	[COMMAND_PROJECT] = CLUSTERD__LOG__ENTRY__COMMAND_REGISTER,
	[COMMAND_DISPATCH_JOB] = CLUSTERD__LOG__ENTRY__COMMAND_DISPATCH_JOB,
	[COMMAND_STOP_JOB] = CLUSTERD__LOG__ENTRY__COMMAND_STOP_JOB,
	[COMMAND_SCALE_JOB] = CLUSTERD__LOG__ENTRY__COMMAND_SCALE_JOB,
	[COMMAND_PLACE] = CLUSTERD__LOG__ENTRY__COMMAND_PLACE,
	[COMMAND_ALLOCATIONS] = CLUSTERD__LOG__ENTRY__COMMAND_ALLOCATIONS,
	[COMMAND_STOP_ALLOCATIONS] = CLUSTERD__LOG__ENTRY__COMMAND_STOP_ALLOCATIONS,
	[COMMAND_ELIGIBLE] = CLUSTERD__LOG__ENTRY__COMMAND_ELIGIBLE,
	[COMMAND_DRAIN] = CLUSTERD__LOG__ENTRY__COMMAND_DRAIN,
	[COMMAND_JOB_DUE] = CLUSTERD__LOG__ENTRY__COMMAND_JOB_DUE,
	[COMMAND_ROLLOUT] = CLUSTERD__LOG__ENTRY__COMMAND_ROLLOUT,
	[COMMAND_JOB_CONTROL] = CLUSTERD__LOG__ENTRY__COMMAND_JOB_CONTROL,
	[COMMAND_PUBLISH] = CLUSTERD__LOG__ENTRY__COMMAND_PUBLISH,
	[COMMAND_UNPUBLISH] = CLUSTERD__LOG__ENTRY__COMMAND_UNPUBLISH,
	[COMMAND_SUBSCRIBE] = CLUSTERD__LOG__ENTRY__COMMAND_SUBSCRIBE,
	[COMMAND_UNSUBSCRIBE] = CLUSTERD__LOG__ENTRY__COMMAND_UNSUBSCRIBE,
	[COMMAND_SWEEP] = CLUSTERD__LOG__ENTRY__COMMAND_SWEEP,
	[COMMAND_CORRECT_CLOCK] = CLUSTERD__LOG__ENTRY__COMMAND_CORRECT_CLOCK,
	[COMMAND_COMPARE] = CLUSTERD__LOG__ENTRY__COMMAND_COMPARE,
};

static void encode_parts(const struct command *command, struct arena *arena, Clusterd__Log__Entry *entry)
{
	entry->n_parts = command->part_count;
	entry->parts = entry->n_parts > 0 ? arena_alloc(arena, entry->n_parts * sizeof *entry->parts) : NULL;
	for (size_t i = 0; i < entry->n_parts; i++) {
		const struct part *from = &command->parts[i];
		entry->parts[i] = arena_alloc(arena, sizeof *entry->parts[i]);
		*entry->parts[i] = (Clusterd__Log__Part){PROTOBUF_C_MESSAGE_INIT(&clusterd__log__part__descriptor),
		                                         from->kind, from->time, to_bytes(from->name), to_bytes(from->value),
		                                         to_bytes(from->scope), to_bytes(from->author)};
	}
}

static void encode_common(const struct command *command, struct arena *scratch, Clusterd__Log__Entry *entry)
{
	entry->machine_version = command->machine_version;
	entry->stamp = command->stamp;
	entry->session = command->session;
	entry->sequence = command->sequence;
	entry->answered_below = command->answered_below;
	entry->idempotency_key = to_bytes(command->idempotency_key);
	entry->fingerprint = to_bytes(command->fingerprint);
	entry->wants_reply = command->envelope.wants_reply;
	entry->redeliver = command->envelope.redeliver;
	entry->traceparent = to_bytes(command->envelope.traceparent);
	entry->scope = to_bytes(command->scope);
	entry->started_by = to_bytes(command->started_by);
	if (command->audit.action.size != 0)
		entry->audit = command_audit_encode(&command->audit, scratch);
}

void command_encode(const struct command *command, struct arena *scratch, struct buffer *out)
{
	struct encoder encoder = {.arena = scratch, .entry = CLUSTERD__LOG__ENTRY__INIT};
	encode_parts(command, scratch, &encoder.entry);
	encode_common(command, scratch, &encoder.entry);
	encoder.entry.command_case = cases[command->kind];
	switch (command->kind) {
	case COMMAND_REGISTER:
	case COMMAND_RUN_JOBS:
	case COMMAND_PROJECT:
		command_register_encode(command, encoder.arena, &encoder.entry);
		break;
	case COMMAND_START:
		encode_start(&encoder, command);
		break;
	case COMMAND_RESULTS:
		encoder.entry.results = command_results_encode(command, scratch);
		break;
	case COMMAND_ASSIGNED:
		encoder.entry.assigned = command_assigned_encode(command, scratch);
		break;
	case COMMAND_FORK:
	case COMMAND_QUEUE_LIMIT:
	case COMMAND_PAUSE_PROCESS:
		command_instances_encode(command, scratch, &encoder.entry);
		break;
	case COMMAND_PROBLEMS:
		command_problems_encode(command, scratch, &encoder.entry);
		break;
	case COMMAND_NODE:
		encode_node(&encoder, command);
		break;
	case COMMAND_CONFIGURATION:
		encode_configuration(&encoder, command);
		break;
	case COMMAND_PUT:
	case COMMAND_DELETE_KEY:
	case COMMAND_TRANSACT:
	case COMMAND_GRANT_LEASE:
	case COMMAND_END_LEASES:
		command_keys_encode(command, scratch, &encoder.entry);
		break;
	case COMMAND_DISPATCH_JOB:
	case COMMAND_STOP_JOB:
	case COMMAND_SCALE_JOB:
	case COMMAND_PLACE:
	case COMMAND_ALLOCATIONS:
	case COMMAND_STOP_ALLOCATIONS:
	case COMMAND_ELIGIBLE:
	case COMMAND_DRAIN:
	case COMMAND_JOB_DUE:
	case COMMAND_ROLLOUT:
	case COMMAND_JOB_CONTROL:
		command_jobs_encode(command, scratch, &encoder.entry);
		break;
	case COMMAND_PUT_SECRET:
	case COMMAND_DELETE_SECRET:
	case COMMAND_REENCRYPT:
		command_secrets_encode(command, scratch, &encoder.entry);
		break;
	case COMMAND_PUBLISH:
	case COMMAND_UNPUBLISH:
	case COMMAND_SUBSCRIBE:
	case COMMAND_UNSUBSCRIBE:
	case COMMAND_SWEEP:
		command_topics_encode(command, scratch, &encoder.entry);
		break;
	default:
		encode_small(&encoder, command);
	}
	message_append(out, &encoder.entry.base);
}

/* --- decoding ------------------------------------------------------------------------------------------------------ */

static int decode_configuration(const Clusterd__Log__Configuration *message, struct arena *arena,
                                struct command *command, struct error *error)
{
	struct command_member *members = arena_alloc(arena, message->n_members * sizeof *members);
	if (message->n_members == 0 || message->n_members > COMMAND_MEMBERS_MAX)
		return error_set(error, ERR_CORRUPT, "a log entry has a Raft configuration of %zu members (must be 1 to %d)",
		                 message->n_members, COMMAND_MEMBERS_MAX);
	for (size_t i = 0; i < message->n_members; i++)
		members[i] = (struct command_member){message->members[i]->id, message->members[i]->voter != 0};
	command->kind = COMMAND_CONFIGURATION;
	command->configuration.members = members;
	command->configuration.count = message->n_members;
	return 0;
}

static int decode_open(const Clusterd__Log__OpenSession *message, struct command *command, struct error *error)
{
	if ((message->proof.len != 0 && message->proof.len != SESSION_PROOF_SIZE) || message->ttl_ms > SESSION_TTL_MAX)
		return error_set(error, ERR_CORRUPT, "a log entry opens an invalid session");
	command->kind = COMMAND_OPEN_SESSION;
	command->open_session.ttl = (msec)message->ttl_ms;
	command->open_session.proof = to_slice(message->proof);
	command->open_session.origin = (struct client_origin){.node = message->node, .allocation = message->allocation};
	return 0;
}

static void decode_start(const Clusterd__Log__Start *message, struct command *command)
{
	command->kind = COMMAND_START;
	command->start.process = to_slice(message->process);
	command->start.version = message->version;
	command->start.key = to_slice(message->key);
	command->start.args = to_slice(message->args);
	command->start.priority = message->priority;
	command->start.warning = to_slice(message->warning);
	command->start.queue = to_slice(message->queue);
	command->start.at = (msec)message->at_ms;
	command->start.delay = (msec)message->delay_ms;
	command->start.reuse_key = message->reuse_key;
	command->start.labels = to_slice(message->labels);
	command->start.deadline = (msec)message->deadline_ms;
	command->start.signal = to_slice(message->signal);
	command->start.signal_key = to_slice(message->signal_key);
	command->start.signal_value = to_slice(message->signal_value);
	command->start.debounce = (msec)message->debounce_ms;
	command->start.debounce_max = (msec)message->debounce_max_ms;
	command->start.many = message->many;
	command->start.release_files = message->release_files;
	command->start.reuse = to_slice(message->reuse);
}

static void decode_signal(const Clusterd__Log__Signal *message, struct command *command)
{
	command->kind = COMMAND_SIGNAL;
	command->signal.instance = message->instance;
	command->signal.name = to_slice(message->name);
	command->signal.key = to_slice(message->key);
	command->signal.value = to_slice(message->value);
	command->signal.by_link = message->by_link != 0;
}

static int decode_control(const Clusterd__Log__Control *message, struct command *command, struct error *error)
{
	if (message->action >= CONTROL_END)
		return error_set(error, ERR_VERSION, "a log entry has unknown control action %u", message->action);
	command->kind = COMMAND_CONTROL;
	command->control.instance = message->instance;
	command->control.action = (enum control_action)message->action;
	return 0;
}

static void decode_node(const Clusterd__Log__Node *node, struct command *command)
{
	command->kind = COMMAND_NODE;
	command->node.id = node->id;
	command->node.generation = node->generation;
	command->node.name = to_slice(node->name);
	command->node.role = to_slice(node->role);
	command->node.address = to_slice(node->address);
	command->node.datacenter = to_slice(node->datacenter);
	command->node.state = to_slice(node->state);
	command->node.tags = to_slice(node->tags);
	command->node.cpu = node->cpu;
	command->node.memory = node->memory;
	command->node.port_low = node->port_low;
	command->node.port_high = node->port_high;
}

static int decode_by_topic(const Clusterd__Log__Entry *entry, struct arena *arena, struct command *command,
                           struct error *error)
{
	if (entry->command_case == CLUSTERD__LOG__ENTRY__COMMAND_PROBLEMS)
		return command_problems_decode(entry->problems, arena, command, error);
	if (entry->command_case == CLUSTERD__LOG__ENTRY__COMMAND_IMAGE)
		return command_image_decode(entry->image, command, error);
	if (command_secrets_has(entry))
		return command_secrets_decode(entry, command, error);
	if (command_instances_has(entry))
		return command_instances_decode(entry, command, error);
	if (command_topics_has(entry))
		return command_topics_decode(entry, command, error);
	return command_jobs_has(entry) ? command_jobs_decode(entry, arena, command, error)
	                               : command_keys_decode(entry, arena, command, error);
}

static int decode_body(const Clusterd__Log__Entry *entry, struct arena *arena, struct command *command,
                       struct error *error)
{
	switch (entry->command_case) {
	case CLUSTERD__LOG__ENTRY__COMMAND_NOOP:
		command->kind = COMMAND_NOOP;
		return 0;
	case CLUSTERD__LOG__ENTRY__COMMAND_CORRECT_CLOCK:
		command->kind = COMMAND_CORRECT_CLOCK;
		command->correct_clock.time = entry->correct_clock->time_ms;
		return 0;
	case CLUSTERD__LOG__ENTRY__COMMAND_COMPARE:
		command->kind = COMMAND_COMPARE;
		return 0;
	case CLUSTERD__LOG__ENTRY__COMMAND_OPEN_SESSION:
		return decode_open(entry->open_session, command, error);
	case CLUSTERD__LOG__ENTRY__COMMAND_CLOSE_SESSION:
		command->kind = COMMAND_CLOSE_SESSION;
		command->close_session.sessions = entry->close_session->sessions;
		command->close_session.count = entry->close_session->n_sessions;
		return 0;
	case CLUSTERD__LOG__ENTRY__COMMAND_REGISTER:
		return command_register_decode(entry->register_, arena, command, error);
	case CLUSTERD__LOG__ENTRY__COMMAND_START:
		decode_start(entry->start, command);
		return 0;
	case CLUSTERD__LOG__ENTRY__COMMAND_RESULTS:
		return command_results_decode(entry->results, arena, command, error);
	case CLUSTERD__LOG__ENTRY__COMMAND_ASSIGNED:
		return command_assigned_decode(entry->assigned, arena, command, error);
	case CLUSTERD__LOG__ENTRY__COMMAND_TIMERS:
		command->kind = COMMAND_TIMERS;
		return 0;
	case CLUSTERD__LOG__ENTRY__COMMAND_CANCEL:
		command->kind = COMMAND_CANCEL;
		command->cancel.instance = entry->cancel->instance;
		command->cancel.warning = to_slice(entry->cancel->warning);
		return 0;
	case CLUSTERD__LOG__ENTRY__COMMAND_RETRY:
		command->kind = COMMAND_RETRY;
		command->retry.instance = entry->retry->instance;
		command->retry.more = entry->retry->more != 0;
		command->retry.renew = entry->retry->renew != 0;
		return 0;
	case CLUSTERD__LOG__ENTRY__COMMAND_SIGNAL:
		decode_signal(entry->signal, command);
		return 0;
	case CLUSTERD__LOG__ENTRY__COMMAND_CONTROL:
		return decode_control(entry->control, command, error);
	case CLUSTERD__LOG__ENTRY__COMMAND_SET_SETTING:
		command->kind = COMMAND_SET_SETTING;
		command->set_setting.name = to_slice(entry->set_setting->name);
		command->set_setting.value = to_slice(entry->set_setting->value);
		return 0;
	case CLUSTERD__LOG__ENTRY__COMMAND_TOKEN:
		return command_token_decode(entry->token, command, error);
	case CLUSTERD__LOG__ENTRY__COMMAND_REVOKE_LINKS:
		return command_revoke_links_decode(entry->revoke_links, command, error);
	case CLUSTERD__LOG__ENTRY__COMMAND_CLAIM_FILE:
		return command_claim_file_decode(entry->claim_file, command, error);
	case CLUSTERD__LOG__ENTRY__COMMAND_STORED_FILES:
		return command_stored_files_decode(entry->stored_files, command, error);
	case CLUSTERD__LOG__ENTRY__COMMAND_CHUNKS:
		return command_chunks_decode(entry->chunks, arena, command, error);
	case CLUSTERD__LOG__ENTRY__COMMAND_EXPIRE:
		command->kind = COMMAND_EXPIRE;
		return 0;
	case CLUSTERD__LOG__ENTRY__COMMAND_NODE:
		decode_node(entry->node, command);
		return 0;
	case CLUSTERD__LOG__ENTRY__COMMAND_CONFIGURATION:
		return decode_configuration(entry->configuration, arena, command, error);
	default:
		return decode_by_topic(entry, arena, command, error);
	}
}

static int decode_parts(const Clusterd__Log__Entry *entry, struct arena *arena, struct command *command, struct error *error)
{
	struct part *parts = arena_alloc(arena, entry->n_parts * sizeof *parts);
	for (size_t i = 0; i < entry->n_parts; i++) {
		const Clusterd__Log__Part *from = entry->parts[i];
		if (from->kind >= PART_KIND_END || from->time >= PART_TIME_END)
			return error_set(error, ERR_VERSION, "a log entry has a part of an unknown kind or time");
		if (from->name.len == 0 || (from->kind == PART_TOKEN && from->value.len <= TOKEN_IDENTITY_SIZE))
			return error_set(error, ERR_CORRUPT, "a log entry has an incomplete part");
		parts[i] = (struct part){from->kind, from->time, to_slice(from->name), to_slice(from->value),
		                         to_slice(from->scope), to_slice(from->author)};
	}
	command->parts = parts;
	command->part_count = entry->n_parts;
	return 0;
}

int command_decode(struct slice body, struct arena *arena, struct command *ret_command, struct error *error)
{
	ProtobufCMessage *message;
	int unpacked = message_unpack_known(&clusterd__log__entry__descriptor, body, arena, &message, error);
	if (unpacked == ERR_VERSION)
		return unpacked;
	if (unpacked != 0)
		return error_set(error, ERR_CORRUPT, "cannot decode a log entry of %zu bytes", body.size);
	const Clusterd__Log__Entry *entry = (const Clusterd__Log__Entry *)message;
	if (entry->machine_version == 0 || entry->machine_version > MACHINE_VERSION)
		return error_set(error, ERR_VERSION,
		                 "a log entry requires state machine version %u; this clusterd supports versions up to %u",
		                 entry->machine_version, MACHINE_VERSION);
	struct command command = {
		.machine_version = entry->machine_version,
		.stamp = entry->stamp,
		.session = entry->session,
		.sequence = entry->sequence,
		.answered_below = entry->answered_below,
		.idempotency_key = to_slice(entry->idempotency_key),
		.fingerprint = to_slice(entry->fingerprint),
		.envelope = {.wants_reply = entry->wants_reply,
		             .redeliver = entry->redeliver,
		             .traceparent = to_slice(entry->traceparent)},
		.scope = to_slice(entry->scope),
		.started_by = to_slice(entry->started_by),
	};
	int code = decode_body(entry, arena, &command, error);
	if (code == 0 && entry->n_parts > 0)
		code = decode_parts(entry, arena, &command, error);
	if (code == 0 && entry->audit != NULL)
		code = command_audit_decode(entry->audit, &command.audit, error);
	if (code == 0)
		*ret_command = command;
	return code;
}

/* A varint off the front of `rest`; false: it is cut short or too long. */
static bool take_varint(struct slice *rest, uint64_t *ret_value)
{
	uint64_t value = 0;
	for (unsigned i = 0; i < 10 && i < rest->size; i++) {
		unsigned char byte = (unsigned char)rest->data[i];
		value |= (uint64_t)(byte & 0x7F) << (7 * i);
		if (byte < 0x80) {
			*rest = (struct slice){rest->data + i + 1, rest->size - i - 1};
			*ret_value = value;
			return true;
		}
	}
	return false;
}

static bool skip(struct slice *rest, uint64_t size)
{
	if (size > rest->size)
		return false;
	*rest = (struct slice){rest->data + size, rest->size - (size_t)size};
	return true;
}

static uint64_t fixed64(const char *from)
{
	uint64_t value = 0;
	for (unsigned i = 0; i < 8; i++)
		value |= (uint64_t)(unsigned char)from[i] << (8 * i);
	return value;
}

int command_peek(struct slice body, struct command_head *ret_head)
{
	struct command_head head = {0};
	struct slice rest = body;
	while (rest.size > 0) {
		uint64_t tag;
		uint64_t number = 0;
		if (!take_varint(&rest, &tag))
			return ERR_CORRUPT;
		switch (tag & 7) {
		case 0:
			if (!take_varint(&rest, &number))
				return ERR_CORRUPT;
			break;
		case 1:
			if (rest.size < 8)
				return ERR_CORRUPT;
			if (tag >> 3 == STAMP_FIELD)
				head.stamp = fixed64(rest.data);
			skip(&rest, 8);
			break;
		case 2:
			if (!take_varint(&rest, &number) || !skip(&rest, number))
				return ERR_CORRUPT;
			if (tag >> 3 == CLUSTERD__LOG__ENTRY__COMMAND_CONFIGURATION)
				head.configuration = true;
			break;
		default:
			return ERR_CORRUPT;
		}
	}
	*ret_head = head;
	return 0;
}

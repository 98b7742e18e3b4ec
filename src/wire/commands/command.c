/* Packs and unpacks log entries. Assignments and results are most of the log, and nested messages cost more than their
 * fields, so those two commands are packed in flat forms. Only this file sees them. */
#include "wire/commands/command.h"

#include "wire/commands/validation.h"
#include "wire/message.h"

#define STAMP_FIELD 2 /* of Entry */
#define FLAT_SINCE 6  /* the machine version */

static bool is_plain(const Log__Returned *returned)
{
	return returned->ref != 0 && returned->final && !returned->failed && returned->cause == 0 &&
	       returned->metadata.len == 0 && returned->reused_instance == 0 && returned->secrets_hash == 0;
}

static Log__Results flat_results(const Log__Results *results)
{
	const Log__Returned *one = results->returned[0];
	return LOG_RESULTS(.instance = results->instance, .ref = one->ref, .attempt = one->attempt, .value = one->value,
	                   .cpu_ms = one->cpu_ms, .peak_memory = one->peak_memory);
}

static void expand_results(Log__Results *results, struct arena *arena)
{
	Log__Returned *one = arena_alloc(arena, sizeof *one);
	*one = LOG_RETURNED(.ref = results->ref, .attempt = results->attempt, .final = true, .value = results->value,
	                    .cpu_ms = results->cpu_ms, .peak_memory = results->peak_memory);
	*results = LOG_RESULTS(.instance = results->instance, .returned = LOG_LIST(arena, one, 1), .n_returned = 1);
}

static Log__Assigned flat_assigned(const Log__Assigned *assigned, struct arena *arena)
{
	uint64_t(*numbers)[ASSIGNMENT_NUMBERS] = arena_alloc(arena, assigned->n_calls * sizeof *numbers);
	for (size_t i = 0; i < assigned->n_calls; i++) {
		const Log__Assignment *call = assigned->calls[i];
		memcpy(numbers[i], (uint64_t[]){call->instance, call->ref, call->attempt, call->after_refusal != 0},
		       sizeof *numbers);
	}
	return LOG_ASSIGNED(.node = assigned->node, .numbers = (uint64_t *)numbers,
	                    .n_numbers = assigned->n_calls * ASSIGNMENT_NUMBERS);
}

static void expand_assigned(Log__Assigned *assigned, struct arena *arena)
{
	size_t count = assigned->n_numbers / ASSIGNMENT_NUMBERS;
	Log__Assignment *calls = arena_alloc(arena, count * sizeof *calls);
	for (size_t i = 0; i < count; i++) {
		const uint64_t *from = &assigned->numbers[i * ASSIGNMENT_NUMBERS];
		calls[i] = LOG_ASSIGNMENT(.instance = from[0], .ref = (uint32_t)from[1], .attempt = from[2],
		                          .after_refusal = from[3] != 0);
	}
	*assigned = LOG_ASSIGNED(.node = assigned->node, .calls = LOG_LIST(arena, calls, count), .n_calls = count);
}

void command_encode(const Log__Entry *command, struct arena *scratch, struct buffer *out)
{
	Log__Entry entry = *command;
	Log__Results results;
	Log__Assigned assigned;
	bool may_be_flat = entry.machine_version >= FLAT_SINCE;
	if (may_be_flat && command_kind(&entry) == COMMAND_RESULTS && entry.results->n_returned == 1 &&
	    is_plain(entry.results->returned[0])) {
		results = flat_results(entry.results);
		entry.results = &results;
	} else if (may_be_flat && command_kind(&entry) == COMMAND_ASSIGNED) {
		assigned = flat_assigned(entry.assigned, scratch);
		entry.assigned = &assigned;
	}
	message_append(out, &entry.base);
}

int command_decode(struct slice body, struct arena *arena, Log__Entry **ret_command, struct error *error)
{
	ProtobufCMessage *message;
	int code = message_unpack_known(&log__entry__descriptor, body, arena, &message, error);
	if (code == ERR_VERSION)
		return code;
	if (code != 0)
		return error_set(error, ERR_CORRUPT, "cannot decode a log entry of %zu bytes", body.size);
	Log__Entry *entry = (Log__Entry *)message;
	code = command_validate(entry, error);
	if (code != 0)
		return code;
	if (command_kind(entry) == COMMAND_RESULTS && entry->results->ref != 0)
		expand_results(entry->results, arena);
	if (command_kind(entry) == COMMAND_ASSIGNED && entry->assigned->n_numbers != 0)
		expand_assigned(entry->assigned, arena);
	*ret_command = entry;
	return 0;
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
			if (tag >> 3 == COMMAND_CONFIGURATION)
				head.configuration = true;
			break;
		default:
			return ERR_CORRUPT;
		}
	}
	*ret_head = head;
	return 0;
}

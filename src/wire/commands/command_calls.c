/* Encodes the commands that record assignments and results. They are most of the log, so from machine version 6 they have
 * flat forms without nested messages, which cost more than their fields. Both forms decode to the same command. */
#include "wire/commands/command_calls.h"

#include "wire/bytes.h"

#define FLAT_SINCE 6 /* the machine version */
#define ASSIGNMENT_NUMBERS 4

static bool is_plain(const struct command_returned *returned)
{
	return returned->ref != 0 && returned->final && !returned->failed && returned->cause == 0 &&
	       returned->metadata.size == 0 && returned->reused_instance == 0 && returned->secrets_hash == 0;
}

Clusterd__Log__Results *command_results_encode(const struct command *command, struct arena *arena)
{
	Clusterd__Log__Results *message = arena_alloc(arena, sizeof *message);
	clusterd__log__results__init(message);
	message->instance = command->results.instance;
	if (command->machine_version >= FLAT_SINCE && command->results.count == 1 &&
	    is_plain(command->results.returned)) {
		message->ref = command->results.returned->ref;
		message->attempt = command->results.returned->attempt;
		message->value = to_bytes(command->results.returned->value);
		if (command->machine_version >= FEATURE_USAGE) {
			message->cpu_ms = command->results.returned->usage.cpu_ms;
			message->peak_memory = command->results.returned->usage.peak_memory;
		}
		return message;
	}
	message->n_returned = command->results.count;
	message->returned = arena_alloc(arena, message->n_returned * sizeof *message->returned);
	for (size_t i = 0; i < message->n_returned; i++) {
		const struct command_returned *from = &command->results.returned[i];
		Clusterd__Log__Returned *to = message->returned[i] = arena_alloc(arena, sizeof *to);
		clusterd__log__returned__init(to);
		to->ref = from->ref;
		to->attempt = from->attempt;
		to->failed = from->failed;
		to->final = from->final;
		to->cause = (uint32_t)from->cause;
		to->value = to_bytes(from->value);
		to->metadata = to_bytes(from->metadata);
		if (command->machine_version >= FEATURE_USAGE) {
			to->cpu_ms = from->usage.cpu_ms;
			to->peak_memory = from->usage.peak_memory;
		}
		to->reused_instance = from->reused_instance;
		to->reused_ref = from->reused_ref;
		to->secrets_hash = from->secrets_hash;
	}
	return message;
}

Clusterd__Log__Assigned *command_assigned_encode(const struct command *command, struct arena *arena)
{
	Clusterd__Log__Assigned *message = arena_alloc(arena, sizeof *message);
	clusterd__log__assigned__init(message);
	message->node = to_bytes(command->assigned.node);
	if (command->machine_version >= FLAT_SINCE) {
		message->n_numbers = command->assigned.count * ASSIGNMENT_NUMBERS;
		message->numbers = arena_alloc(arena, message->n_numbers * sizeof *message->numbers);
		for (size_t i = 0; i < command->assigned.count; i++) {
			const struct command_assignment *from = &command->assigned.calls[i];
			uint64_t numbers[ASSIGNMENT_NUMBERS] = {from->instance, from->ref, from->attempt,
			                                        from->after_refusal};
			memcpy(&message->numbers[i * ASSIGNMENT_NUMBERS], numbers, sizeof numbers);
		}
		return message;
	}
	message->n_calls = command->assigned.count;
	message->calls = arena_alloc(arena, message->n_calls * sizeof *message->calls);
	for (size_t i = 0; i < message->n_calls; i++) {
		Clusterd__Log__Assignment *to = message->calls[i] = arena_alloc(arena, sizeof *to);
		clusterd__log__assignment__init(to);
		to->instance = command->assigned.calls[i].instance;
		to->ref = command->assigned.calls[i].ref;
		to->attempt = command->assigned.calls[i].attempt;
		to->after_refusal = command->assigned.calls[i].after_refusal &&
		                    command->machine_version >= FEATURE_CALL_LIMITS;
	}
	return message;
}

int command_results_decode(const Clusterd__Log__Results *message, struct arena *arena, struct command *command,
                           struct error *error)
{
	bool flat = message->ref != 0;
	size_t count = flat ? 1 : message->n_returned;
	struct command_returned *returned = arena_alloc(arena, count * sizeof *returned);
	if (flat && message->n_returned != 0)
		return error_set(error, ERR_CORRUPT, "a log entry has results in two forms");
	if (flat)
		*returned = (struct command_returned){
			message->ref,          message->attempt,
			.final = true,         .value = to_slice(message->value),
			.metadata = SLICE(""), .usage = {message->cpu_ms, message->peak_memory}};
	for (size_t i = 0; i < message->n_returned; i++) {
		const Clusterd__Log__Returned *from = message->returned[i];
		if (from->cause >= CAUSE_END)
			return error_set(error, ERR_VERSION, "a log entry has unknown failure cause %u", from->cause);
		returned[i] = (struct command_returned){
			.ref = from->ref,
			.attempt = from->attempt,
			.failed = from->failed != 0,
			.final = from->final != 0,
			.cause = (enum failure_cause)from->cause,
			.value = to_slice(from->value),
			.metadata = to_slice(from->metadata),
			.usage = {from->cpu_ms, from->peak_memory},
			.reused_instance = from->reused_instance,
			.reused_ref = from->reused_ref,
			.secrets_hash = from->secrets_hash,
		};
	}
	command->kind = COMMAND_RESULTS;
	command->results.instance = message->instance;
	command->results.returned = returned;
	command->results.count = count;
	return 0;
}

int command_assigned_decode(const Clusterd__Log__Assigned *message, struct arena *arena, struct command *command,
                            struct error *error)
{
	size_t count = message->n_calls + message->n_numbers / ASSIGNMENT_NUMBERS;
	struct command_assignment *calls = arena_alloc(arena, count * sizeof *calls);
	if (message->n_numbers % ASSIGNMENT_NUMBERS != 0)
		return error_set(error, ERR_CORRUPT, "a log entry has an incomplete assignment");
	for (size_t i = 0; i < message->n_calls; i++) {
		const Clusterd__Log__Assignment *from = message->calls[i];
		calls[i] = (struct command_assignment){from->instance, from->ref, from->attempt,
		                                       from->after_refusal != 0};
	}
	for (size_t i = message->n_calls; i < count; i++) {
		const uint64_t *from = &message->numbers[(i - message->n_calls) * ASSIGNMENT_NUMBERS];
		calls[i] = (struct command_assignment){from[0], (uint32_t)from[1], from[2], from[3] != 0};
	}
	command->kind = COMMAND_ASSIGNED;
	command->assigned.node = to_slice(message->node);
	command->assigned.calls = calls;
	command->assigned.count = count;
	return 0;
}

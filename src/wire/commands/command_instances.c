/* Encodes and decodes the commands that fork an instance, limit a queue and pause a process. */
#include "wire/commands/command_instances.h"

#include "base/utf8.h"
#include "wire/bytes.h"

void command_instances_encode(const struct command *command, struct arena *arena, Clusterd__Log__Entry *entry)
{
	if (command->kind == COMMAND_FORK) {
		clusterd__log__fork__init(entry->fork = arena_alloc(arena, sizeof *entry->fork));
		entry->fork->instance = command->fork.instance;
		entry->fork->from_ref = command->fork.from;
		entry->fork->force = command->fork.force;
		entry->fork->once = command->fork.once;
		return;
	}
	if (command->kind == COMMAND_PAUSE_PROCESS) {
		entry->pause_process = arena_alloc(arena, sizeof *entry->pause_process);
		clusterd__log__pause_process__init(entry->pause_process);
		entry->pause_process->name = to_bytes(command->pause_process.name);
		entry->pause_process->paused = command->pause_process.paused;
		return;
	}
	clusterd__log__queue_limit__init(entry->queue_limit = arena_alloc(arena, sizeof *entry->queue_limit));
	entry->queue_limit->pattern = to_bytes(command->queue_limit.pattern);
	entry->queue_limit->concurrency = command->queue_limit.concurrency;
}

bool command_instances_has(const Clusterd__Log__Entry *entry)
{
	return entry->command_case == CLUSTERD__LOG__ENTRY__COMMAND_FORK ||
	       entry->command_case == CLUSTERD__LOG__ENTRY__COMMAND_PAUSE_PROCESS ||
	       entry->command_case == CLUSTERD__LOG__ENTRY__COMMAND_QUEUE_LIMIT;
}

int command_instances_decode(const Clusterd__Log__Entry *entry, struct command *command, struct error *error)
{
	if (entry->command_case == CLUSTERD__LOG__ENTRY__COMMAND_FORK) {
		command->kind = COMMAND_FORK;
		command->fork.instance = entry->fork->instance;
		command->fork.from = entry->fork->from_ref;
		command->fork.force = entry->fork->force != 0;
		command->fork.once = entry->fork->once != 0;
		return 0;
	}
	if (entry->command_case == CLUSTERD__LOG__ENTRY__COMMAND_PAUSE_PROCESS) {
		struct slice name = command->pause_process.name = to_slice(entry->pause_process->name);
		command->kind = COMMAND_PAUSE_PROCESS;
		command->pause_process.paused = entry->pause_process->paused != 0;
		if (name.size == 0 || !utf8_is_text(name))
			return error_set(error, ERR_CORRUPT, "a log entry pauses a process without a valid name");
		return 0;
	}
	struct slice pattern = command->queue_limit.pattern = to_slice(entry->queue_limit->pattern);
	command->kind = COMMAND_QUEUE_LIMIT;
	command->queue_limit.concurrency = entry->queue_limit->concurrency;
	if (pattern.size == 0 || pattern.size > QUEUE_NAME_MAX || !utf8_is_text(pattern) ||
	    command->queue_limit.concurrency > QUEUE_CONCURRENCY_MAX)
		return error_set(error, ERR_CORRUPT, "a log entry has an invalid limit of a queue");
	return 0;
}

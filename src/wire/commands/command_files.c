/* Encodes and decodes the command about stored files. */
#include "wire/commands/command_files.h"

#include "records/file_mention.h"
#include "wire/bytes.h"

Clusterd__Log__StoredFiles *command_stored_files_encode(const struct command *command, struct arena *arena)
{
	Clusterd__Log__StoredFiles *message = arena_alloc(arena, sizeof *message);
	clusterd__log__stored_files__init(message);
	message->event = command->stored_files.event;
	message->prefixes = to_bytes(command->stored_files.prefixes);
	message->sizes = (uint64_t *)(uintptr_t)command->stored_files.sizes;
	message->n_sizes = command->stored_files.count;
	message->kept_ms = (uint64_t)command->stored_files.kept;
	message->instances = (uint64_t *)(uintptr_t)command->stored_files.instances;
	message->n_instances = command->stored_files.instance_count;
	return message;
}

int command_stored_files_decode(const Clusterd__Log__StoredFiles *message, struct command *command, struct error *error)
{
	bool valid = message->prefixes.len == message->n_sizes * STORED_FILE_PREFIX_DIGITS &&
	             message->kept_ms <= STORED_FILE_KEPT_MAX_MS;
	for (size_t i = 0; i < message->prefixes.len && valid; i++)
		valid = file_is_hash_digit((char)message->prefixes.data[i]);
	if (message->event >= FILE_EVENT_END)
		return error_set(error, ERR_VERSION, "a log entry has the unknown event %u of a file", message->event);
	if (!valid)
		return error_set(error, ERR_CORRUPT, "a log entry records invalid files");
	command->kind = COMMAND_STORED_FILES;
	command->stored_files.event = (enum stored_file_event)message->event;
	command->stored_files.prefixes = to_slice(message->prefixes);
	command->stored_files.sizes = message->sizes;
	command->stored_files.count = message->n_sizes;
	command->stored_files.kept = (msec)message->kept_ms;
	command->stored_files.instances = message->instances;
	command->stored_files.instance_count = message->n_instances;
	return 0;
}

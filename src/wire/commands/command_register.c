/* See command_register.h. */
#include "wire/commands/command_register.h"

#include "wire/bytes.h"

void command_register_encode(const struct command *command, struct arena *arena, Clusterd__Log__Entry *entry)
{
	Clusterd__Log__Register *message = arena_alloc(arena, sizeof *message);
	clusterd__log__register__init(message);
	message->n_files = command->registering.file_count;
	message->files = arena_alloc(arena, message->n_files * sizeof *message->files);
	for (size_t i = 0; i < message->n_files; i++) {
		Clusterd__Log__SourceFile *file = message->files[i] = arena_alloc(arena, sizeof *file);
		clusterd__log__source_file__init(file);
		file->path = to_bytes(command->registering.files[i].path);
		file->text = to_bytes(command->registering.files[i].text);
	}
	message->n_attachments = command->registering.attachment_count;
	message->attachments = arena_alloc(arena, message->n_attachments * sizeof *message->attachments);
	for (size_t i = 0; i < message->n_attachments; i++) {
		const struct command_attachment *from = &command->registering.attachments[i];
		Clusterd__Log__Attachment *to = message->attachments[i] = arena_alloc(arena, sizeof *to);
		clusterd__log__attachment__init(to);
		to->path = to_bytes(from->path);
		to->hash = to_bytes(from->hash);
		to->executable = from->executable;
		to->content = to_bytes(from->content);
	}
	message->run_jobs = command->kind == COMMAND_RUN_JOBS;
	message->check_build = command->registering.check_build;
	message->commit = to_bytes(command->registering.commit);
	message->private_files = command->registering.private_files;
	entry->register_ = message;
}

void command_register_decode(const Clusterd__Log__Register *message, struct arena *arena, struct command *command)
{
	struct command_file *files = arena_alloc(arena, message->n_files * sizeof *files);
	for (size_t i = 0; i < message->n_files; i++)
		files[i] = (struct command_file){to_slice(message->files[i]->path), to_slice(message->files[i]->text)};
	struct command_attachment *attachments = arena_alloc(arena, message->n_attachments * sizeof *attachments);
	for (size_t i = 0; i < message->n_attachments; i++) {
		const Clusterd__Log__Attachment *from = message->attachments[i];
		attachments[i] = (struct command_attachment){to_slice(from->path), to_slice(from->hash),
		                                             from->executable != 0, to_slice(from->content)};
	}
	command->kind = message->run_jobs ? COMMAND_RUN_JOBS : COMMAND_REGISTER;
	command->registering.files = files;
	command->registering.file_count = message->n_files;
	command->registering.attachments = attachments;
	command->registering.attachment_count = message->n_attachments;
	command->registering.check_build = message->check_build != 0;
	command->registering.commit = to_slice(message->commit);
	command->registering.private_files = message->private_files != 0;
}

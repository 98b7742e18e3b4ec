/* See command_register.h. */
#include "wire/commands/command_register.h"

#include "base/json.h"
#include "wire/bytes.h"

static ProtobufCBinaryData *encode_names(struct project_names names, struct arena *arena, size_t *ret_count)
{
	ProtobufCBinaryData *all = arena_alloc(arena, names.count * sizeof *all);
	for (size_t i = 0; i < names.count; i++)
		all[i] = to_bytes(names.all[i]);
	*ret_count = names.count;
	return all;
}

static Clusterd__Log__ProjectChange *encode_project(const struct project_change *from, struct arena *arena)
{
	Clusterd__Log__ProjectChange *to = arena_alloc(arena, sizeof *to);
	clusterd__log__project_change__init(to);
	to->name = to_bytes(from->name);
	to->action = from->action;
	to->conditional = from->conditional;
	to->expected = from->expected;
	to->revert_to = from->revert_to;
	to->services = encode_names(from->services, arena, &to->n_services);
	to->remove = encode_names(from->remove, arena, &to->n_remove);
	to->recreate = encode_names(from->recreate, arena, &to->n_recreate);
	to->remove_orphans = from->remove_orphans;
	to->strict = from->strict;
	to->adopt = from->adopt;
	to->release = from->release;
	to->volumes = to_bytes(from->volumes);
	to->awaited = to_bytes(from->awaited);
	to->n_items = from->item_count;
	to->items = arena_alloc(arena, to->n_items * sizeof *to->items);
	for (size_t i = 0; i < to->n_items; i++) {
		clusterd__log__project_item__init(to->items[i] = arena_alloc(arena, sizeof *to->items[i]));
		to->items[i]->name = to_bytes(from->items[i].name);
		to->items[i]->value = to_bytes(from->items[i].value);
		to->items[i]->equal = to_bytes(from->items[i].equal);
	}
	return to;
}

static struct project_names decode_names(const ProtobufCBinaryData *names, size_t count, struct arena *arena)
{
	struct slice *all = arena_alloc(arena, count * sizeof *all);
	for (size_t i = 0; i < count; i++)
		all[i] = to_slice(names[i]);
	return (struct project_names){all, count};
}

static int decode_project(const Clusterd__Log__ProjectChange *from, struct arena *arena, struct command *command,
                          struct error *error)
{
	struct project_change *change = arena_alloc(arena, sizeof *change);
	struct project_item *items = arena_alloc(arena, from->n_items * sizeof *items);
	if (from->action >= PROJECT_ACTION_END)
		return error_set(error, ERR_VERSION, "a log entry has unknown project action %u", from->action);
	if (from->awaited.len != 0 && json_check(to_slice(from->awaited), error) != 0)
		return error_set(error, ERR_CORRUPT, "a log entry has an invalid list of awaited services");
	for (size_t i = 0; i < from->n_items; i++)
		items[i] = (struct project_item){to_slice(from->items[i]->name), to_slice(from->items[i]->value),
		                                 to_slice(from->items[i]->equal)};
	*change = (struct project_change){
		.action = (enum project_action)from->action,
		.name = to_slice(from->name),
		.conditional = from->conditional != 0,
		.expected = from->expected,
		.revert_to = from->revert_to,
		.services = decode_names(from->services, from->n_services, arena),
		.remove = decode_names(from->remove, from->n_remove, arena),
		.recreate = decode_names(from->recreate, from->n_recreate, arena),
		.remove_orphans = from->remove_orphans != 0,
		.strict = from->strict != 0,
		.adopt = from->adopt != 0,
		.release = from->release != 0,
		.volumes = to_slice(from->volumes),
		.awaited = to_slice(from->awaited),
		.items = items,
		.item_count = from->n_items,
	};
	command->kind = COMMAND_PROJECT;
	command->registering.project = change;
	return 0;
}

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
	if (command->kind == COMMAND_PROJECT)
		message->project = encode_project(command->registering.project, arena);
	entry->register_ = message;
}

int command_register_decode(const Clusterd__Log__Register *message, struct arena *arena, struct command *command,
                            struct error *error)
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
	return message->project != NULL ? decode_project(message->project, arena, command, error) : 0;
}

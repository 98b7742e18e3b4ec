/* Encodes and decodes COMMAND_IMAGE. */
#include "wire/commands/command_images.h"

#include "base/utf8.h"
#include "wire/bytes.h"

void command_image_encode(const struct command *command, struct arena *arena, Clusterd__Log__Entry *entry)
{
	entry->image = arena_alloc(arena, sizeof *entry->image);
	clusterd__log__image__init(entry->image);
	entry->image->name = to_bytes(command->image.name);
	entry->image->manifests = to_bytes(command->image.manifests);
	entry->image->description = to_bytes(command->image.description);
}

int command_image_decode(const Clusterd__Log__Image *image, struct command *command, struct error *error)
{
	command->kind = COMMAND_IMAGE;
	command->image.name = to_slice(image->name);
	command->image.manifests = to_slice(image->manifests);
	command->image.description = to_slice(image->description);
	bool valid = image->name.len != 0 && utf8_is_text(command->image.name) &&
	             utf8_is_text(command->image.manifests) && utf8_is_text(command->image.description);
	return valid ? 0 : error_set(error, ERR_CORRUPT, "a log entry has an invalid record of an image");
}

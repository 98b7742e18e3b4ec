/* Keeps a function within the namespace of its instance. A worker writes names and keys without the prefix, so its
 * commands get that before they are applied. */
#include "coordinator/state/functions/code_internal.h"

#include "catalog/tables/namespaces.h"
#include "records/unknown_id.h"

#include <inttypes.h>

void command_add_prefix(struct arena *arena, const struct running *running, struct code_command *command)
{
	struct slice prefix = name_prefix(running->workflow->name);
	if (prefix.size == 0)
		return;
	if (command->op == CODE_CALL || command->op == CODE_START)
		command->name = name_with_prefix(arena, prefix, command->name);
	if (command->op == CODE_START)
		command->key = name_with_prefix(arena, prefix, command->key);
	command->queue = name_with_prefix(arena, prefix, command->queue);
	command->instance_key = name_with_prefix(arena, prefix, command->instance_key);
	command->workflow = name_with_prefix(arena, prefix, command->workflow);
}

/* Only a function of `default` can write the stored names of another namespace, but any can write an id. */
int operation_check_namespace(struct machine *machine, const struct call *call, const struct code_command *command,
                              struct error *why)
{
	struct slice prefix = name_prefix(call->owner->workflow->name);
	struct slice name = command->op == CODE_CALL || command->op == CODE_START ? command->name : command->workflow;
	const struct slice texts[] = {command->op == CODE_START ? command->key : SLICE(""), command->queue,
	                              command->instance_key};
	struct catalog_instance row;
	if (machine->version < FEATURE_NAMESPACES)
		return 0;
	if (name.size != 0 && !slice_equal(name_prefix(name), prefix))
		error_set(why, ERR_NOT_FOUND, "there is no %s %.*s", command->op == CODE_CALL ? "process" : "workflow",
		          SLICE_ARGS(name));
	for (size_t i = 0; i < sizeof texts / sizeof *texts; i++) {
		int is_own = texts[i].size != 0 ? catalog_text_is_in(machine->catalog, prefix, texts[i]) : 1;
		if (is_own < 0)
			return is_own;
		if (is_own == 0)
			error_set(why, ERR_INVALID, FOREIGN_TEXT, SLICE_ARGS(name_prefix(texts[i])));
	}
	int code = command->instance != 0 ? catalog_instance_read(machine->catalog, command->instance, &row)
	                                  : ERR_NOT_FOUND;
	if (code == 0 && !slice_equal(name_prefix(row.process), prefix))
		error_set(why, ERR_NOT_FOUND, NO_INSTANCE_STORED(machine->version), command->instance);
	return code == ERR_NOT_FOUND ? 0 : code;
}

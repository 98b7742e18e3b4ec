/* Users' secrets in the state machine. It stores envelopes and never opens one, so applying an entry does not depend on
 * the keys that a server has. */
#include "coordinator/state/secrets.h"

#include "catalog/secrets.h"
#include "coordinator/state/internal.h"

int apply_secrets(struct machine *machine, const struct command *command, struct answer *ret_answer)
{
	struct slice name = command->secret.name;
	int changed;
	if (command->kind == COMMAND_PUT_SECRET) {
		changed = catalog_secret_put(machine->catalog, name, command->secret.envelope, machine->now,
		                             USER_SECRETS_MAX);
		if (changed == 0)
			*ret_answer = answer_error(ERR_LIMIT,
			                           "the cluster has reached its limit of %d secrets; delete one",
			                           USER_SECRETS_MAX);
	} else if (command->kind == COMMAND_DELETE_SECRET) {
		changed = catalog_secret_delete(machine->catalog, name);
		if (changed == 0)
			*ret_answer = answer_error(ERR_NOT_FOUND, "there is no secret \"%.*s\"", SLICE_ARGS(name));
	} else {
		changed = catalog_envelope_replace(machine->catalog, command->secret.table, name,
		                                   command->secret.previous, command->secret.envelope);
	}
	effect_add(machine, EFFECT_SECRETS_CHANGED, 0);
	return changed < 0 ? changed : 0;
}

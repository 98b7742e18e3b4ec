/* Looks up and records idempotency keys, as part of applying a command. */
#include "coordinator/state/idempotency.h"

#include "catalog/tables/idempotency.h"
#include "coordinator/state/internal.h"
#include "records/scoped_key.h"

/* The first request may be from before the upgrade, and lack the mark that its repeat has. */
static struct slice unmarked(const struct machine *machine, struct slice fingerprint)
{
	size_t mark = machine->version >= FEATURE_KEPT_INSTANCES ? scoped_key_mark_size(fingerprint) : 0;
	return mark != 0 ? (struct slice){fingerprint.data + mark, fingerprint.size - mark} : fingerprint;
}

int idempotency_find(struct machine *machine, struct slice key, struct slice fingerprint, struct answer *ret_answer)
{
	struct catalog_idempotency row;
	int found = key.size != 0 ? catalog_idempotency_read(machine->catalog, key, &machine->scratch, &row) : 0;
	if (found != 1)
		return found;
	if (!slice_equal(unmarked(machine, row.fingerprint), unmarked(machine, fingerprint))) {
		*ret_answer = answer_error(ERR_REUSED,
		                           "idempotency key \"%.*s\" was already used for a different request",
		                           SLICE_ARGS(key));
		return 1;
	}
	*ret_answer = (struct answer){
		.number = row.number,
		.existed = row.existed,
		.text = row.text.data != NULL ? text_create(row.text) : NULL,
	};
	return 1;
}

int idempotency_record(struct machine *machine, const Log__Entry *command, const struct answer *answer)
{
	if (command->idempotency_key.len == 0 || answer->code != 0)
		return 0;
	struct catalog_idempotency row = {
		.key = to_slice(command->idempotency_key),
		.fingerprint = to_slice(command->fingerprint),
		.created_ms = machine->now,
		.number = answer->number,
		/* To a repeated start, the instance is one that already exists. */
		.existed = answer->existed || command_kind(command) == COMMAND_DISPATCH_JOB ||
	                   (command_kind(command) == COMMAND_START && command->start->signal.len == 0),
	};
	/* With `existed`, the warning of a start would mean that its arguments differ. */
	if (answer->text != NULL && (command_kind(command) != COMMAND_START || answer->existed))
		row.text = text_slice(answer->text);
	msec before = machine_time_before(machine, machine->now, IDEMPOTENCY_KEPT_MS);
	return catalog_idempotency_insert(machine->catalog, &row, before, IDEMPOTENCY_KEPT_COUNT,
	                                  machine->version < FEATURE_LASTING_KEYS);
}

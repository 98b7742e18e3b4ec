/* See types.h. Most instances have only plain values, and `has_no_types` spares them the catalog. */
#include "coordinator/state/instances/types.h"

#include "coordinator/state/internal.h"

static bool stores_types(const struct machine *machine, const struct running *running)
{
	return machine->version >= FEATURE_VALUE_TYPES && running->workflow->declared;
}

int types_put(struct machine *machine, struct running *running, enum value_kind kind, uint64_t position,
              struct slice types)
{
	if ((types.size == 0 && running->has_no_types) || !stores_types(machine, running))
		return 0;
	running->has_no_types = false;
	return catalog_types_put(machine->catalog, (struct value_place){running->id, kind, position}, types);
}

int types_read(struct machine *machine, const struct running *running, enum value_kind kind, uint64_t position,
               struct buffer *out)
{
	if (running->has_no_types || !stores_types(machine, running))
		return 0;
	return catalog_types_read(machine->catalog, (struct value_place){running->id, kind, position}, out);
}

int types_copy(struct machine *machine, struct value_place from, struct running *running, enum value_kind kind,
               uint64_t position)
{
	struct buffer types = BUFFER_EMPTY;
	if ((from.instance == running->id && running->has_no_types) || !stores_types(machine, running))
		return 0;
	int code = catalog_types_read(machine->catalog, from, &types);
	if (code == 0)
		code = types_put(machine, running, kind, position, buffer_slice(&types));
	buffer_finish(&types);
	return code;
}

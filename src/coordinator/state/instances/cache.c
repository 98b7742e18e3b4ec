/* Decides which instances stay in memory. Those that may leave are in a list, the least recently used first, and it is
 * limited by count and by bytes. Whether one must stay is examined only when its turn has come. It then leaves the list,
 * and the next change of one of its calls brings it back. */
#include "coordinator/state/functions/code_internal.h"

#define INSTANCE_BYTES 1024          /* without its values */
#define CACHED_BYTES 3072            /* for each of instances_cached */
#define CACHE_GROWTH_MAX (16U << 20) /* in one transaction */

size_t running_size(const struct running *running)
{
	return INSTANCE_BYTES + running->args->size + running->call_bytes + running->engine_bytes;
}

void cache_remove(struct machine *machine, struct running *running)
{
	if (running->cached_bytes == 0)
		return;
	TAILQ_REMOVE(&machine->cache, running, cache_link);
	machine->cache_bytes -= running->cached_bytes;
	running->cached_bytes = 0;
}

void cache_touch(struct machine *machine, struct running *running)
{
	if (running->finished)
		return;
	cache_remove(machine, running);
	TAILQ_INSERT_TAIL(&machine->cache, running, cache_link);
	running->cached_bytes = running_size(running);
	machine->cache_bytes += running->cached_bytes;
}

void cache_count_call(struct machine *machine, struct call *call)
{
	struct running *owner = call->owner;
	owner->call_bytes -= call->bytes;
	call->bytes = call->state < CALL_DONE ? sizeof *call + (call->args != NULL ? call->args->size : 0) : 0;
	owner->call_bytes += call->bytes;
	if (owner->cached_bytes != running_size(owner))
		cache_touch(machine, owner);
}

/* Loading a function with many open calls again for each outcome would make a large fan-out quadratic. */
static bool must_stay(const struct running *running)
{
	size_t count = 0;
	for (const struct call *call = running->calls; call != NULL; call = call->next) {
		const struct call_entry *entry = &call->entry;
		if (call->offered || entry->changed || entry->unwritten || entry->moved ||
		    (entry->queue != NULL && entry->queue->state == CALLS_ACTIVE) ||
		    (running->code != NULL && ++count > MANY_CALLS))
			return true;
	}
	return false;
}

static bool has_too_many_bytes(const struct machine *machine)
{
	return machine->cache_bytes > (size_t)CACHED_BYTES * machine->settings.instances_cached;
}

bool machine_cache_overflows(const struct machine *machine)
{
	return machine->cache_bytes > machine->trimmed_bytes + CACHE_GROWTH_MAX;
}

void machine_trim(struct machine *machine)
{
	struct running *running;
	if (machine->open || (machine->queues.leading && machine->effect_count != 0))
		return; /* Their rows may not be written, or the leader has yet to hear of their calls. */
	while ((running = TAILQ_FIRST(&machine->cache)) != NULL &&
	       (HASH_COUNT(machine->instances) > machine->settings.instances_cached || has_too_many_bytes(machine))) {
		cache_remove(machine, running);
		if (must_stay(running))
			continue;
		HASH_DELETE(hh, machine->instances, running);
		running_destroy(machine, running);
	}
	machine->trimmed_bytes = machine->cache_bytes;
}

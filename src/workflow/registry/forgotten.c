/* See forgotten.h. The definitions move to a registry of their own, which nothing searches. */
#include "workflow/registry/forgotten.h"

#include "base/memory.h"
#include "workflow/registry/registry_internal.h"

#include <stdio.h>

static struct registry **find_forgotten(struct registry *registry, struct slice prefix)
{
	struct registry **link = &registry->forgotten;
	while (*link != nullptr && !slice_is(prefix, (*link)->prefix))
		link = &(*link)->forgotten;
	return link;
}

static void move_released(struct unit *from, struct unit *to, struct slice prefix)
{
	size_t kept = 0;
	for (size_t i = 0; i < from->job_count; i++) {
		if (!name_has_prefix(from->jobs[i]->name, prefix)) {
			from->jobs[kept++] = from->jobs[i];
			continue;
		}
		mem_grow(to->jobs, to->job_capacity, to->job_count + 1);
		to->jobs[to->job_count++] = from->jobs[i];
	}
	from->job_count = kept;
}

void registry_forget(struct registry *registry, struct slice prefix)
{
	struct registry **holder = find_forgotten(registry, prefix);
	if (*holder == nullptr) {
		registry_create(holder);
		snprintf((*holder)->prefix, sizeof(*holder)->prefix, "%.*s", SLICE_ARGS(prefix));
	}
	struct registry *to = *holder;
	struct named *named, *next;
	HASH_ITER (hh, registry->names, named, next) {
		if (!name_has_prefix(named->name, prefix))
			continue;
		HASH_DEL(registry->names, named);
		HASH_ADD_KEYPTR(hh, to->names, named->name.data, named->name.size, named);
	}
	for (struct unit **link = &registry->units, *unit; (unit = *link) != nullptr;) {
		if (!slice_equal(unit->prefix, prefix)) {
			link = &unit->next;
			continue;
		}
		*link = unit->next;
		unit->next = to->units;
		to->units = unit;
	}
	move_released(registry->released, to->released, prefix);
}

void registry_free_forgotten(struct registry *registry, struct slice prefix)
{
	struct registry **link = find_forgotten(registry, prefix), *found = *link;
	if (found == nullptr)
		return;
	*link = found->forgotten;
	found->forgotten = nullptr;
	registry_destroy(found);
}

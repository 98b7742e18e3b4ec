/* The table of loads, and which load owns a name. See sim_load.h. */
#include "sim/sim_load.h"

#include "sim/sim_audit.h"

#include <fnmatch.h>
#include <stdio.h>

#define LIST_LOAD(ID, name) &load_of_##name,
const struct sim_load *const sim_loads[LOAD_COUNT] = {SIM_LOADS(LIST_LOAD)};

static bool matches(const char *pattern, struct slice name)
{
	char text[64];
	if (name.size == 0 || pattern[0] != name.data[0]) /* No pattern starts with a wildcard. */
		return false;
	snprintf(text, sizeof text, "%.*s", SLICE_ARGS(name));
	return fnmatch(pattern, text, 0) == 0;
}

const struct sim_load *load_owning(struct slice name)
{
	for (size_t i = 0; i < LOAD_COUNT; i++) {
		for (const char *const *pattern = sim_loads[i]->owns; pattern != NULL && *pattern != NULL; pattern++) {
			if (matches(*pattern, name))
				return sim_loads[i];
		}
	}
	return &load_of_workflows;
}

static void give_owner(sqlite3_context *context, int count, sqlite3_value **values)
{
	const char *name = (const char *)sqlite3_value_text(values[0]);
	(void)count;
	if (name != NULL)
		sqlite3_result_text(context, load_owning(slice_of(name))->name, -1, SQLITE_STATIC);
}

void loads_define_owner(struct sim *sim, sqlite3 *database)
{
	audit_define(sim, database, "owner", 1, give_owner);
}

bool load_programs_fail(const struct sim *sim, const struct sim_load *load)
{
	return sim_faulty(sim, SIM_CALLS) && !load->has_reliable_programs;
}

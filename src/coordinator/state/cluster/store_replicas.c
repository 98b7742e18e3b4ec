/* See store_replicas.h. */
#include "coordinator/state/cluster/store_replicas.h"

#include "base/json_reader.h"
#include "base/json_writer.h"
#include "coordinator/state/jobs/internal.h"

#define KEY "store_replicas"

static const char *const state_names[] = {
	[RECORD_COPYING] = "copying", [RECORD_FIRST] = "first", [RECORD_FILLED] = "filled"};

int store_replicas_load(struct machine *machine)
{
	int code = catalog_meta_text(machine->catalog, KEY, &machine->store_replicas);
	if (json_check(buffer_slice(&machine->store_replicas), NULL) != 0)
		buffer_clear(&machine->store_replicas);
	return code;
}

/* Removes the entry with this id, and those with the name `dropped` unless that is NULL. Then adds the id again, unless `state`
 * is RECORD_NONE. */
static int rewrite(struct machine *machine, uint64_t id, struct slice name, enum replica_record state,
                   const char *dropped)
{
	struct buffer text = BUFFER_EMPTY;
	struct json_writer json = {.out = &text};
	json_begin_array(&json, NULL);
	JSON_EACH (entry, buffer_slice(&machine->store_replicas)) {
		if ((uint64_t)json_get_number(entry, "id") != id &&
		    (dropped == NULL || !json_is(json_get(entry, "name"), dropped)))
			json_write_raw(&json, NULL, entry);
	}
	if (state != RECORD_NONE) {
		json_begin_object(&json, NULL);
		json_write_uint(&json, "id", id);
		json_write_slice(&json, "name", name);
		json_write_string(&json, "state", state_names[state]);
		json_end_object(&json);
	}
	json_end_array(&json);
	buffer_finish(&machine->store_replicas);
	machine->store_replicas = text;
	return catalog_meta_set_text(machine->catalog, KEY, buffer_slice(&text));
}

int store_replicas_set(struct machine *machine, const Log__JobControl *control)
{
	uint32_t record = control->task;
	if (record > RECORD_FILLED)
		return 0;
	return rewrite(machine, control->node, to_slice(control->node_name), (enum replica_record)record, NULL);
}

/* A member that leaves has handed its replica over, or was forced to leave. In the logs of release 0.10, it also gives up
 * the replicas of its predecessors. A new leader repeats its row, when the name may have a new owner, so only the first one
 * counts. */
int store_replicas_note_node(struct machine *machine, const struct catalog_node *row)
{
	const struct node_use *use = machine_node(machine, row->id);
	if (machine->version < FEATURE_COPIES || machine->store_replicas.size == 0 || use == NULL || use->left ||
	    !slice_is(row->state, "left"))
		return 0;
	return rewrite(machine, row->id, row->name, RECORD_NONE,
	               machine->version < FEATURE_KEPT_REPLICAS ? use->name : NULL);
}

void machine_store_replicas(const struct machine *machine, struct copy_inventory *inventory)
{
	JSON_EACH (entry, buffer_slice(&machine->store_replicas)) {
		uint64_t id = (uint64_t)json_get_number(entry, "id");
		struct member_facts *member = inventory_find_member(inventory, id);
		if (member == NULL) {
			member = inventory_add_member(inventory, id,
			                              slice_of(json_keep(&inventory->arena, json_get(entry, "name"))));
			member->presence = MEMBER_GONE;
		}
		for (enum replica_record state = RECORD_COPYING; state <= RECORD_FILLED; state++) {
			if (json_is(json_get(entry, "state"), state_names[state]))
				member->record = state;
		}
	}
}

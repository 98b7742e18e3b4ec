/* See former_nodes.h. The ids are one text in the table meta, the oldest first. */
#include "coordinator/state/cluster/former_nodes.h"

#include "coordinator/state/jobs/internal.h"

#include <inttypes.h>
#include <stdio.h>

#define KEY "former_nodes"
#define ENTRY "%016" PRIx64 " "
#define ENTRY_SIZE 17
#define ENTRIES_MAX 1000

static char *find(struct buffer *ids, uint64_t id)
{
	char entry[ENTRY_SIZE + 1];
	snprintf(entry, sizeof entry, ENTRY, id);
	return strstr(buffer_string(ids), entry);
}

static int set_former(struct machine *machine, uint64_t id, bool former)
{
	struct buffer ids = BUFFER_EMPTY;
	int code = catalog_meta_text(machine->catalog, KEY, &ids);
	char *entry = find(&ids, id);
	if (code == 0 && former != (entry != NULL)) {
		if (former)
			buffer_format(&ids, ENTRY, id);
		else
			memmove(ids.data + ENTRY_SIZE, ids.data, (size_t)(entry - ids.data));
		if (!former || ids.size / ENTRY_SIZE > ENTRIES_MAX)
			buffer_consume(&ids, ENTRY_SIZE);
		code = catalog_meta_set_text(machine->catalog, KEY, buffer_slice(&ids));
	}
	buffer_finish(&ids);
	return code;
}

int former_nodes_note(struct machine *machine, const struct catalog_node *row)
{
	const struct node_use *use = machine_node(machine, row->id);
	if (machine->version < FEATURE_REPLACED_NODES)
		return 0;
	if (slice_is(row->state, NODE_GONE))
		return use != NULL && !use->alive ? set_former(machine, row->id, true) : 0;
	/* Only a start takes a name. A new leader may repeat the row of a node whose failure it has not noticed. */
	bool has_started = use == NULL || row->generation > use->generation;
	if (!slice_is(row->state, "alive") || (!has_started && use->alive))
		return 0;
	int code = set_former(machine, row->id, false);
	/* In the order of ids, because that of the table differs between servers. */
	for (uint64_t last = 0; code == 0 && has_started;) {
		uint64_t next = UINT64_MAX;
		for (const struct node_use *other = machine_nodes(machine); other != NULL; other = other->hh.next) {
			if (other != use && other->id > last && other->id < next && slice_is(row->name, other->name))
				next = other->id;
		}
		if (next == UINT64_MAX)
			break;
		code = set_former(machine, next, true);
		last = next;
	}
	return code;
}

bool machine_node_is_former(const struct machine *machine, uint64_t id)
{
	struct buffer ids = BUFFER_EMPTY;
	bool former = catalog_meta_text(machine->catalog, KEY, &ids) == 0 && find(&ids, id) != NULL;
	buffer_finish(&ids);
	return former;
}

uint64_t machine_node_successor(const struct machine *machine, uint64_t id, const char *name)
{
	struct buffer ids = BUFFER_EMPTY;
	uint64_t successor = 0;
	for (const struct node_use *other = machine_nodes(machine); other != NULL; other = other->hh.next) {
		if (other->id != id && !other->left && strcmp(other->name, name) == 0 &&
		    catalog_meta_text(machine->catalog, KEY, &ids) == 0 && find(&ids, id) != NULL &&
		    find(&ids, other->id) == NULL)
			successor = other->id;
	}
	buffer_finish(&ids);
	return successor;
}

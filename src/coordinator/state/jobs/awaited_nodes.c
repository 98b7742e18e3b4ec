/* See awaited_nodes.h. The names are a JSON array in the table meta. */
#include "coordinator/state/jobs/awaited_nodes.h"

#include "base/json.h"
#include "base/json_writer.h"
#include "coordinator/state/jobs/internal.h"

#define NAMES "awaited_nodes"
#define FIRST_NEW_JOB "restored_jobs" /* the jobs of the backup have lower ids */

int machine_awaited_nodes(const struct machine *machine, struct buffer *names)
{
	return catalog_meta_text(machine->catalog, NAMES, names);
}

/* Returns 1 if `name` is awaited, 0 if not, or an ERR_ code. Appends the array of the other names to `others`. */
static int find(const struct machine *machine, struct slice name, struct buffer *others)
{
	struct buffer names = BUFFER_EMPTY;
	struct buffer one = BUFFER_EMPTY;
	struct json_writer json = {.out = others};
	struct json_iterator items;
	struct slice key;
	struct slice item;
	int result = catalog_meta_text(machine->catalog, NAMES, &names);
	json_iterate(&items, names.size != 0 ? buffer_slice(&names) : SLICE("[]"));
	json_begin_array(&json, NULL);
	while (result >= 0 && json_next(&items, &key, &item)) {
		buffer_clear(&one);
		json_unquote(&one, item);
		if (slice_equal(buffer_slice(&one), name))
			result = 1;
		else
			json_write_string(&json, NULL, buffer_string(&one));
	}
	json_end_array(&json);
	buffer_finish(&one);
	buffer_finish(&names);
	return result;
}

bool machine_awaits_node(const struct machine *machine, struct slice name)
{
	struct buffer others = BUFFER_EMPTY;
	int result = find(machine, name, &others);
	buffer_finish(&others);
	return result == 1;
}

/* The step of a workflow counts as a job of the backup, because a schedule or a restored instance may have started it. */
bool machine_awaits_volumes(const struct machine *machine, const struct job *job, struct buffer *name)
{
	struct buffer names = BUFFER_EMPTY;
	struct json_iterator items;
	struct slice key;
	struct slice item;
	uint64_t first_new = 0;
	bool unknown = catalog_meta_number(machine->catalog, FIRST_NEW_JOB, &first_new) != 0 ||
	               catalog_meta_text(machine->catalog, NAMES, &names) != 0;
	bool restored = job->call.of.ref != 0 || (job->parent != 0 ? job->parent : job->id) < first_new;
	json_iterate(&items, names.size != 0 ? buffer_slice(&names) : SLICE("[]"));
	bool awaits = restored && json_next(&items, &key, &item);
	if (awaits && name != NULL)
		json_unquote(name, item);
	buffer_finish(&names);
	return awaits || unknown;
}

int awaited_nodes_remove(struct machine *machine, struct slice name)
{
	struct buffer others = BUFFER_EMPTY;
	int result = find(machine, name, &others);
	if (result == 1)
		result = catalog_meta_set_text(machine->catalog, NAMES, buffer_slice(&others));
	buffer_finish(&others);
	return result;
}

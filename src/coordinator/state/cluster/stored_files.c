/* Applies the commands that record stored files, and that release the intermediate files of an instance. Neither deletes
 * anything: each server finds out by itself what is no longer referred to (catalog/tables/file_references.h). */
#include "coordinator/state/cluster/stored_files.h"

#include "catalog/tables/step_results.h"
#include "coordinator/state/instances/internal.h"

#include <inttypes.h>

bool stored_file_has_expired(const struct stored_file *row, msec now)
{
	return slice_is(row->state, STORED_UNUSED) && row->kept_until_ms <= now;
}

static bool set_state(struct stored_file *row, const char *state, msec kept_until)
{
	bool changes = !slice_is(row->state, state) || row->kept_until_ms != kept_until;
	row->state = slice_of(state);
	row->kept_until_ms = kept_until;
	return changes;
}

bool stored_file_change(struct stored_file *row, enum stored_file_event event, msec now, msec kept)
{
	bool referenced = slice_is(row->state, STORED_REFERENCED);
	switch (event) {
	case FILE_STORED:
		return !referenced && row->kept_until_ms < now + kept && set_state(row, STORED_UNUSED, now + kept);
	case FILE_REFERENCED:
		return set_state(row, STORED_REFERENCED, 0);
	case FILE_UNUSED:
		if (referenced)
			return set_state(row, STORED_UNUSED, now + kept);
		return row->kept_until_ms <= now && set_state(row, "", 0);
	default:
		return set_state(row, STORED_FORGOTTEN, 0);
	}
}

int apply_stored_files(struct machine *machine, const struct command *command)
{
	enum stored_file_event event = command->stored_files.event;
	int code = 0;
	for (size_t i = 0; i < command->stored_files.count && code == 0; i++) {
		const char *prefix = command->stored_files.prefixes.data + i * STORED_FILE_PREFIX_DIGITS;
		struct stored_file row;
		code = catalog_stored_file_read(machine->catalog, (struct slice){prefix, STORED_FILE_PREFIX_DIGITS},
		                                &row);
		bool changes = stored_file_change(&row, event, machine->now, command->stored_files.kept);
		if (event == FILE_STORED || event == FILE_REFERENCED) {
			changes = changes || row.size != command->stored_files.sizes[i];
			row.size = command->stored_files.sizes[i];
		}
		if (code == 0 && changes)
			code = catalog_stored_file_write(machine->catalog, &row);
	}
	for (size_t i = 0; i < command->stored_files.instance_count && code == 0; i++)
		code = catalog_file_release_delete(machine->catalog, command->stored_files.instances[i]);
	return code;
}

int release_files(struct machine *machine, uint64_t instance, struct answer *ret_answer)
{
	struct catalog_instance row;
	int code = catalog_instance_read(machine->catalog, instance, &row);
	if (code != 0)
		return code == ERR_NOT_FOUND ? refuse_finished(machine, instance, ret_answer) : code;
	if (slice_is(row.state, "completed")) {
		code = catalog_file_release_put(machine->catalog, instance);
		return code != 0 ? code : catalog_step_results_release(machine->catalog, instance);
	}
	*ret_answer = answer_error(
		ERR_CONFLICT, "workflow %" PRIu64 " is %.*s, and only the files of a completed one can be released%s",
		instance, SLICE_ARGS(row.state), row.finished_ms != 0 ? "; delete it instead" : "");
	return 0;
}

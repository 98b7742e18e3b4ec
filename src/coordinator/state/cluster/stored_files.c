/* Applies the commands that record stored files, and that release the intermediate files of an instance. Neither deletes
 * anything: each server finds out by itself what is no longer referred to (catalog/tables/file_references.h). */
#include "coordinator/state/cluster/stored_files.h"

#include "catalog/tables/retention.h"
#include "catalog/tables/step_results.h"
#include "coordinator/state/instances/keeping.h"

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

int apply_stored_files(struct machine *machine, const Log__Entry *command)
{
	enum stored_file_event event = command->stored_files->event;
	int code = 0;
	for (size_t i = 0; i < command->stored_files->n_sizes && code == 0; i++) {
		const char *prefix = to_slice(command->stored_files->prefixes).data + i * STORED_FILE_PREFIX_DIGITS;
		struct stored_file row;
		code = catalog_stored_file_read(machine->catalog, (struct slice){prefix, STORED_FILE_PREFIX_DIGITS},
		                                &row);
		bool changes = stored_file_change(&row, event, machine->now, command->stored_files->kept_ms);
		if (event == FILE_STORED || event == FILE_REFERENCED) {
			changes = changes || row.size != command->stored_files->sizes[i];
			row.size = command->stored_files->sizes[i];
		}
		if (code == 0 && changes)
			code = catalog_stored_file_write(machine->catalog, &row);
	}
	for (size_t i = 0; i < command->stored_files->n_instances && code == 0; i++)
		code = catalog_file_release_delete(machine->catalog, command->stored_files->instances[i]);
	return code;
}

/* The logs of releases up to 0.10 have releases that also end the reuse of the instance's results. */
static int drop_keys(struct machine *machine, uint64_t instance)
{
	return machine->version < FEATURE_RELEASED_KEYS ? catalog_step_results_release(machine->catalog, instance) : 0;
}

static int release(struct machine *machine, uint64_t instance)
{
	int code = catalog_file_release_put(machine->catalog, instance);
	return code != 0 ? code : drop_keys(machine, instance);
}

int release_files(struct machine *machine, uint64_t instance, struct answer *ret_answer)
{
	struct catalog_instance row;
	int code = keeping_check_delete(machine, instance, ret_answer);
	if (code != 0 || ret_answer->code != 0)
		return code;
	code = catalog_instance_read(machine->catalog, instance, &row);
	if (code != 0)
		return code == ERR_NOT_FOUND ? refuse_finished(machine, instance, ret_answer) : code;
	if (slice_is(row.state, "completed"))
		return release(machine, instance);
	*ret_answer = answer_error(
		ERR_CONFLICT, "workflow %" PRIu64 " is %.*s, and only the files of a completed one can be released%s",
		instance, SLICE_ARGS(row.state), row.finished_ms != 0 ? "; delete it instead" : "");
	return 0;
}

/* A row in file_release takes effect as soon as its instance has completed, so a kept instance must lose the row now. */
int release_files_on_completion(struct machine *machine, uint64_t instance)
{
	uint64_t keep_id = 0;
	int code = catalog_has_file_release(machine->catalog, instance);
	if (code <= 0)
		return code;
	code = machine->version >= FEATURE_KEPT_FILES ? catalog_kept_by(machine->catalog, instance, &keep_id) : 0;
	if (code != 0)
		return code;
	return keep_id != 0 ? catalog_file_release_delete(machine->catalog, instance) : drop_keys(machine, instance);
}

int release_files_of_unkept(struct machine *machine, uint64_t keep_id)
{
	uint64_t id = 0;
	int code = 0;
	while (code == 0 && (code = catalog_next_kept(machine->catalog, keep_id, id, &id)) == 0 && id != 0) {
		code = catalog_started_with_release(machine->catalog, id);
		code = code == 1 ? release(machine, id) : code;
	}
	return code;
}

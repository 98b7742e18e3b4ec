/* Only a worker can run the validators of a function, so the cluster cannot tell whether a start is valid. Until a worker
 * has accepted the arguments of an instance, the instance therefore remembers those of the starts that it stands in for.
 *
 * If the worker rejects its arguments, the instance takes those that it would have had without that start, and a new
 * instance fails in its place. The valid start thus keeps the id that its caller awaits, its key, its signals and its place
 * in the queue. */
#include "coordinator/state/instances/displaced_starts.h"

#include "catalog/tables/declared_queues.h"
#include "catalog/tables/displaced_starts.h"
#include "catalog/tables/event_log.h"
#include "catalog/tables/instance_options.h"
#include "coordinator/state/functions/code_internal.h"
#include "coordinator/state/workload.h"

#include <inttypes.h>

int displaced_remember(struct machine *machine, struct running *running, const struct instance_origin *origin,
                       bool is_skipped)
{
	struct buffer types = BUFFER_EMPTY;
	if (machine->version < FEATURE_START_RULES || !runs_code(running) || running->step > 1)
		return 0;
	int code = types_read(machine, running, VALUE_ARGS, 0, &types);
	const struct instance_origin own = {
		.workflow = running->workflow, .args = text_slice(running->args), .args_types = buffer_slice(&types)};
	const struct instance_origin *loser = is_skipped ? origin : &own;
	if (code == 0 && (origin->workflow != own.workflow || !slice_equal(origin->args, own.args) ||
	                  !slice_equal(origin->args_types, own.args_types))) {
		running->has_no_displaced = false;
		code = catalog_displaced_put(machine->catalog, running->id, !is_skipped, loser->workflow->version,
		                             loser->args, loser->args_types);
	}
	buffer_finish(&types);
	return code;
}

int displaced_forget(struct machine *machine, struct running *running)
{
	if (running->has_no_displaced)
		return 0;
	running->has_no_displaced = true;
	return catalog_displaced_delete(machine->catalog, running->id);
}

/* The copy takes no turn in the queue unless it is retried. */
static int copy_rejected(struct machine *machine, const struct running *running, struct running **ret_copy)
{
	struct buffer labels = BUFFER_EMPTY, types = BUFFER_EMPTY;
	int code = catalog_labels(machine->catalog, running->id, &labels);
	if (code >= 0)
		code = types_read(machine, running, VALUE_ARGS, 0, &types);
	const struct instance_origin origin = {
		.workflow = running->workflow,
		.args = text_slice(running->args),
		.args_types = buffer_slice(&types),
		.priority = running->priority,
		.started_by = started_by_slice(running->started_by),
		.queue = running->queue != NULL ? text_slice(running->queue) : SLICE(""),
		.labels = buffer_slice(&labels),
	};
	if (code == 0)
		code = instance_insert(machine, &origin, ret_copy);
	buffer_finish(&labels);
	buffer_finish(&types);
	if (code == 0)
		code = running_begin(machine, *ret_copy);
	if (code == 0) /* Its id does not tell which starts came after its own, so it must not overwrite their work. */
		code = catalog_replaced_put(machine->catalog, (*ret_copy)->id, running->id);
	return code != 0 ? code
	                 : history_format(machine, running->id, "rejected", 0, "{\"instance\":%" PRIu64 "}",
	                                  (*ret_copy)->id);
}

int displaced_restore(struct machine *machine, struct running *running, struct running **ret_rejected)
{
	struct catalog_displaced row = {0};
	*ret_rejected = NULL;
	int code = catalog_displaced_take(machine->catalog, running->id, &row);
	if (code == 0 && row.version != 0)
		code = catalog_merges_undo(machine->catalog, running->id);
	if (code == 0 && row.version != 0 && (code = copy_rejected(machine, running, ret_rejected)) == 0) {
		const struct definition *own = registry_find(machine->registry, running->workflow->name, row.version);
		/* An instance that has begun cannot change between a function, a task and a .flow workflow. */
		bool is_alike = own->duties != NULL && (own->step == NULL) == (running->workflow->step == NULL);
		const struct instance_origin origin = {
			.workflow = is_alike ? own : running->workflow,
			.args = buffer_slice(&row.args),
			.args_types = buffer_slice(&row.types),
		};
		code = running_take_arguments(machine, running, &origin);
	}
	buffer_finish(&row.args);
	buffer_finish(&row.types);
	return code;
}

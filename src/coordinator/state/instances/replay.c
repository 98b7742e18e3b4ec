/* Rebuilds the engine of an instance: from its last checkpoint, or from its start, the recorded outcomes of its calls are
 * posted in the steps in which they were posted before. Also takes the checkpoints. Whether one is due depends only on the
 * steps so far, so every server takes the same ones. */
#include "catalog/tables/replay.h"
#include "coordinator/state/instances/internal.h"
#include "records/unknown_id.h"

#include <assert.h>
#include <inttypes.h>

struct replay {
	uint64_t id;
	const struct definition *workflow;
	struct text *args;
	struct instance_limits limits;
	uint32_t steps_wanted; /* outcomes for a later step are posted, but not reduced, if `post_pending` */
	bool post_pending;
	struct instance *engine;
	uint32_t steps_made;
	size_t bytes; /* of the values that the engine was given */
	bool posted;  /* since the last step */
	struct error *error;
};

static int catalog_unreadable(struct machine *machine, int code, struct error *error)
{
	return error_set(error, code, "cannot read the catalog: %s", catalog_error(machine->catalog));
}

static void make_step(struct replay *replay)
{
	struct instance_step step;
	instance_reduce(replay->engine, &step);
	replay->steps_made++;
	replay->posted = false;
}

static int replay_outcome(void *context, const struct catalog_call *row)
{
	struct replay *replay = context;
	if (replay->limits.keep_going && row->step <= replay->steps_made)
		return 0; /* The checkpoint holds this failure, and lists its call only for a retry. */
	if (replay->posted && row->step > replay->steps_made + 1 && replay->steps_made < replay->steps_wanted)
		make_step(replay);
	if (replay->steps_made >= replay->steps_wanted && !replay->post_pending)
		return 0;
	enum call_state state = call_state_parse(row->state);
	struct text *result = state != CALL_CANCELLED ? text_create(row->result) : NULL;
	int code = row->step != replay->steps_made + 1 ? ERR_NOT_FOUND
	           : state == CALL_DONE                ? instance_post(replay->engine, row->ref, result)
	           : state == CALL_FAILED              ? instance_fail(replay->engine, row->ref, result)
	                                               : instance_drop(replay->engine, row->ref);
	text_release(result);
	replay->posted = true;
	replay->bytes += row->result.size;
	if (code != 0)
		return error_set(replay->error, ERR_CORRUPT,
		                 "instance %" PRIu64
		                 " has a result for call %u, which its workflow does not make in step %u",
		                 replay->id, row->ref, row->step);
	return 0;
}

/* Leaves an engine in `replay` also when it fails, unless the checkpoint is unusable. */
static int run_replay(struct machine *machine, struct replay *replay, bool *ret_from_checkpoint)
{
	struct buffer saved = BUFFER_EMPTY;
	struct instance_step step;
	uint32_t saved_step = 0;
	int code = machine_flush_calls(machine);
	if (code == 0)
		code = catalog_saved_state_read(machine->catalog, replay->id, &saved_step, &saved);
	*ret_from_checkpoint = saved_step <= replay->steps_wanted;
	replay->steps_made = saved_step != 0 && *ret_from_checkpoint ? saved_step : 1;
	if (code != 0)
		catalog_unreadable(machine, code, replay->error);
	else if (saved_step == 0 || !*ret_from_checkpoint)
		instance_create(replay->workflow, replay->args, &replay->limits, &replay->engine, &step);
	else if ((code = instance_restore(replay->workflow, &replay->limits, buffer_slice(&saved), &replay->engine,
	                                  replay->error)) != 0)
		error_prefix(replay->error, "instance %" PRIu64, replay->id);
	replay->bytes = saved.size;
	buffer_finish(&saved);
	if (code != 0)
		return code;
	code = catalog_calls(machine->catalog, replay->id,
	                     *ret_from_checkpoint ? CATALOG_CALLS_BY_STEP : CATALOG_CALLS_ALL_BY_STEP, replay_outcome,
	                     replay);
	if (code == 0 && replay->posted && replay->steps_made < replay->steps_wanted)
		make_step(replay);
	return code;
}

static void describe_calls(struct machine *machine, struct running *running)
{
	const struct call_options *options;
	for (struct call *call = running->calls; call != NULL; call = call->next)
		if (call->kind == INSTANCE_CALL_PROCESS &&
		    instance_describe_call(running->engine, call->ref, &options, &call->stop))
			call->process = registry_override(machine->registry, call->process, options);
}

int running_need_engine(struct machine *machine, struct running *running, struct error *error)
{
	bool from_checkpoint;
	if (running->engine != NULL)
		return 0;
	/* Results that came while the instance was failing wait for a step that has not been made. */
	struct replay replay = {.id = running->id,
	                        .workflow = running->workflow,
	                        .args = running->args,
	                        .limits = running->limits,
	                        .steps_wanted = running->step,
	                        .post_pending = true,
	                        .error = error};
	int code = run_replay(machine, &replay, &from_checkpoint);
	running->engine = replay.engine;
	running->pending = replay.posted;
	running->engine_bytes = replay.bytes;
	if (code == 0 && replay.steps_made != running->step)
		return error_set(error, ERR_CORRUPT, "instance %" PRIu64 " has made %u steps, but its results give %u",
		                 running->id, running->step, replay.steps_made);
	if (code == 0 && running->workflow->scoped)
		describe_calls(machine, running);
	return code;
}

int replay_instance(struct machine *machine, uint64_t id, uint32_t step, struct instance **ret_engine,
                    struct error *error)
{
	struct replay replay = {.id = id, .steps_wanted = step != 0 ? step : UINT32_MAX, .error = error};
	struct catalog_instance row;
	bool renewed;
	bool from_checkpoint;
	int code = catalog_instance_read(machine->catalog, id, &row);
	if (code == ERR_NOT_FOUND)
		return error_set(error, code, NO_INSTANCE_STORED(machine->version), id);
	if (code != 0)
		return catalog_unreadable(machine, code, error);
	replay.workflow = registry_find(machine->registry, row.process, row.version);
	assert(replay.workflow != NULL);
	if (replay.workflow->duties != NULL)
		return error_set(error, ERR_NOT_FOUND,
		                 "workflow %" PRIu64
		                 " is a function in a worker, so the cluster has only its calls and history",
		                 id);
	if (!limits_parse(row.limits, &replay.limits, &renewed))
		return error_set(error, ERR_CORRUPT, "instance %" PRIu64 " has no limits in the catalog", id);
	replay.args = text_create(row.args);
	code = run_replay(machine, &replay, &from_checkpoint);
	text_release(replay.args);
	if (!from_checkpoint && (code == ERR_CORRUPT || (code == 0 && step > replay.steps_made)))
		code = error_set(error, ERR_NOT_FOUND,
		                 "step %u of workflow %" PRIu64
		                 " precedes its last checkpoint and can no longer be replayed",
		                 step, id);
	else if (code == 0 && step > replay.steps_made)
		code = error_set(error, ERR_NOT_FOUND, "workflow %" PRIu64 " has made %u steps, not %u", id,
		                 replay.steps_made, step);
	if (code == 0)
		*ret_engine = replay.engine;
	else
		instance_destroy(replay.engine);
	return code;
}

int machine_print_instance(struct machine *machine, uint64_t id, uint32_t step, struct buffer *out, struct error *error)
{
	struct instance *engine = NULL;
	struct catalog_instance row;
	if (catalog_instance_read(machine->catalog, id, &row) == 0 && row.step == 0 &&
	    (row.queue.size != 0 || row.due_ms != 0))
		return error_set(error, ERR_NOT_FOUND, "workflow %" PRIu64 " has not made its first step", id);
	int code = replay_instance(machine, id, step, &engine, error);
	if (code == 0)
		instance_print(engine, out);
	instance_destroy(engine);
	return code;
}

/* --- checkpoints --- */

int checkpoint_write(struct machine *machine, uint64_t id, uint32_t step, const struct instance *engine,
                     struct buffer *out)
{
	instance_save(engine, out);
	buffer_clear(&machine->scratch);
	instance_print_open(engine, &machine->scratch);
	const struct catalog_saved_state row = {
		.instance = id,
		.step = step,
		.last_ref = instance_last_ref(engine),
		.open_refs = buffer_slice(&machine->scratch),
		.seq = machine->history_seq,
		.state = buffer_slice(out),
	};
	return catalog_saved_state_put(machine->catalog, &row);
}

int running_checkpoint(struct machine *machine, struct running *running, struct instance **ret_previous)
{
	struct buffer saved = BUFFER_EMPTY;
	if (machine->version < FEATURE_CHECKPOINTS ||
	    !(running->must_checkpoint || instance_wants_checkpoint(running->engine)))
		return 0;
	running->must_checkpoint = false;
	int code = checkpoint_write(machine, running->id, running->step, running->engine, &saved);
	/* Not deferred to the end of the batch: the step would then depend on how a server batches its entries. */
	if (code == 0)
		code = running_flush(machine, running);
	*ret_previous = running->engine;
	int restored = instance_restore(running->workflow, &running->limits, buffer_slice(&saved), &running->engine,
	                                NULL);
	assert(restored == 0);
	running->engine_bytes = saved.size;
	buffer_finish(&saved);
	return code;
}

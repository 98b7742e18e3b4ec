/* The replicated part of `volume move`. The client copies the files between two entries of the log:
 *
 *   begin   marks the volumes with the move's id, and stops their tasks. No task is placed with a marked volume.
 *   finish  binds all of them to the target, if they still have that mark and no task has them.
 *   cancel  removes the mark.
 *
 * Anything that could let a task write to the old copy removes the mark, and a later move replaces it. So a copy that was
 * made under the mark is complete when it is finished, however long the client or a node was stalled. No clock is involved. */
#include "coordinator/state/jobs/internal.h"

#include "base/json_reader.h"
#include "base/memory.h"
#include "catalog/tables/jobs/job_volumes.h"

struct moved {
	struct catalog_volume volume;
	struct catalog_volume_row row;
	struct slice from, stamp; /* as the client says */
};

struct move {
	const Log__JobControl *control;
	struct moved *all;
	size_t count, capacity;
};

static bool is_writer(const struct move *move, const struct allocation *one)
{
	for (size_t i = 0; i < move->count; i++) {
		if (task_has_volume(one->definition, one->task, &move->all[i].volume))
			return true;
	}
	return false;
}

static bool keeps_enough(const struct machine *machine, const struct move *move,
                         bool (*counts)(const struct allocation *), struct answer *ret_answer)
{
	for (const struct job *job = machine->jobs; job != NULL; job = job->hh.next) {
		const struct job_settings *settings = job->definition->job;
		uint32_t down = job->count;
		bool stops = false;
		if (settings->serves.kind == JOB_CHECK_NONE || job_kind(job) != JOB_SERVICE)
			continue;
		for (const struct allocation *one = job->allocations; one != NULL; one = one->by_task.next) {
			bool is_up = counts(one) && one->use->drain == DRAIN_NONE;
			stops = stops || (is_up && is_writer(move, one));
			down -= is_up && !is_writer(move, one);
		}
		if (!stops || down <= settings->update.max_parallel)
			continue;
		*ret_answer = answer_error(ERR_CONFLICT,
		                           "the move would leave %u of the %u replicas of %.*s down, and its "
		                           "max_parallel is %u; bring the others back first, or use --force",
		                           down, job->count, SLICE_ARGS(job->definition->name),
		                           settings->update.max_parallel);
		return false;
	}
	return true;
}

/* The rule of a drain: a service that has `serves` loses no more than max_parallel replicas, now or once all are healthy. */
static bool keeps_replicas(const struct machine *machine, const struct move *move, struct answer *ret_answer)
{
	return keeps_enough(machine, move, allocation_is_up, ret_answer) &&
	       (machine->version < FEATURE_FAILOVER_DRAINS ||
	        keeps_enough(machine, move, allocation_keeps_running, ret_answer));
}

/* NULL if the move may begin or finish. */
static const char *find_conflict(const struct machine *machine, const struct move *move)
{
	const Log__JobControl *control = move->control;
	bool finishes = control->action == JOB_ACTION_FINISH_MOVE;
	for (const struct moved *one = move->all; one < move->all + move->count; one++) {
		if (one->from.size == 0 || !slice_is(one->from, one->row.node) ||
		    slice_equal(one->from, to_slice(control->node_name)))
			return "a volume has been moved or deleted meanwhile";
		if (finishes && (one->row.move_id != control->position ||
		                 !slice_is(to_slice(control->node_name), one->row.moving_to)))
			return "another command has cancelled the move, or has taken it over";
		if (finishes && one->row.created && volume_stamp_parse(one->stamp).versions[0].id == 0)
			return "a volume has not been copied";
	}
	for (const struct allocation *one = machine->allocations; finishes && one != NULL; one = one->hh.next) {
		if (is_writer(move, one))
			return "a task still has the volume";
	}
	for (const struct node_use *use = machine->nodes; use != NULL; use = use->hh.next) {
		if (use->alive && slice_is(to_slice(control->node_name), use->name))
			return use->drain == DRAIN_NONE && use->eligible ? NULL
			                                                 : "the target is drained or not eligible";
	}
	return "the target node is down";
}

static int apply_step(struct machine *machine, const struct move *move, struct answer *ret_answer)
{
	const Log__JobControl *control = move->control;
	bool begins = control->action == JOB_ACTION_BEGIN_MOVE;
	const char *conflict = control->action != JOB_ACTION_CANCEL_MOVE ? find_conflict(machine, move) : NULL;
	int code = 0;
	if (conflict != NULL)
		*ret_answer = answer_error(ERR_CONFLICT, "%s", conflict);
	bool is_forced = control->task != 0;
	if (conflict != NULL || (begins && !is_forced && !keeps_replicas(machine, move, ret_answer)))
		return 0;
	for (struct allocation *one = machine->allocations; begins && one != NULL; one = one->hh.next) {
		if (is_writer(move, one))
			allocation_stop(machine, one);
	}
	for (const struct moved *one = move->all; one < move->all + move->count && code == 0; one++) {
		if (control->action == JOB_ACTION_FINISH_MOVE)
			code = volume_switch(machine, &one->volume, one->row.node, to_slice(control->node_name),
			                     one->stamp);
		else if (begins || control->position == 0 || control->position == one->row.move_id)
			code = catalog_volume_set_move(machine->catalog, &one->volume, to_slice(control->node_name),
			                               begins ? control->position : 0);
		volume_wake_jobs(machine, &one->volume);
	}
	return code;
}

int volume_move_control(struct machine *machine, const Log__JobControl *control, struct answer *ret_answer)
{
	struct arena arena = {0};
	struct move move = {.control = control};
	int code = 0;
	JSON_EACH (entry, json_check(to_slice(control->text), NULL) == 0 ? to_slice(control->text) : SLICE("")) {
		mem_grow(move.all, move.capacity, move.count + 1);
		struct moved *one = &move.all[move.count++];
		one->volume = catalog_volume_of_entry(&arena, entry);
		one->from = slice_of(json_keep(&arena, json_get(entry, "node")));
		one->stamp = slice_of(json_keep(&arena, json_get(entry, "stamp")));
		int found = catalog_volume_read(machine->catalog, &one->volume, &one->row);
		code = found != 0 && found != ERR_NOT_FOUND ? found : code;
	}
	if (move.count == 0)
		*ret_answer = answer_error(ERR_INVALID, "the move names no volume");
	else if (code == 0)
		code = apply_step(machine, &move, ret_answer);
	mem_free(move.all);
	arena_finish(&arena);
	return code;
}

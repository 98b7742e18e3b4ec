/* Brings a .flow instance to the point at which its origin made a call, without dispatching anything.
 *
 * An engine gets the origin's outcomes in their original steps until it makes that call. It takes the same checkpoints as
 * the origin did, because those can change the order of references. After that it gets the results of earlier calls that
 * came later, one in each step, until one of them would stop a call or end the instance. The first run only checks this,
 * and the second one writes the rows. */
#include "coordinator/state/instances/fork.h"

#include "coordinator/state/instances/internal.h"
#include "base/json.h"

#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>

struct outcome {
	uint32_t step, ref;
};

struct flow_plan {
	struct outcome *outcomes; /* of the calls before `from`, in their order */
	size_t count;
};

struct rerun {
	struct fork *fork;
	struct running *running; /* NULL in the first run */
	struct instance *engine;
	uint32_t steps;
	bool reached;  /* the call `from` has been made */
	bool diverged; /* from the origin */
	int code;      /* of the catalog */
};

static struct catalog_call row_of(const struct machine *machine, const struct instance_call *call,
                                  const struct definition *process)
{
	struct catalog_call row = {.ref = call->ref, .args = text_slice(call->args), .called_ms = machine->now};
	long long duration = 0;
	if (call->kind == INSTANCE_CALL_PROCESS) {
		row.kind = SLICE("process");
		row.process = process->name;
		row.version = definition_version(process);
	} else if (call->kind == INSTANCE_CALL_SLEEP) {
		row.kind = row.process = SLICE("sleep");
		json_integer(row.args, 0, INT64_MAX / 4, &duration);
		row.due_ms = machine->now + duration;
	} else {
		row.kind = SLICE("signal");
		row.process = call->signal;
	}
	return row;
}

static void note_call(struct rerun *rerun, const struct instance_call *call)
{
	struct fork *fork = rerun->fork;
	const struct definition *process = NULL;
	if (call->kind == INSTANCE_CALL_PROCESS)
		process = registry_resolve_call(fork->machine->registry, call->process, call->options, true);
	const struct catalog_call row = row_of(fork->machine, call, process);
	if (call->ref <= fork->from) {
		const struct catalog_call *old = &fork_call(fork, call->ref)->row;
		rerun->diverged |= !slice_equal(old->process, row.process) || !slice_equal(old->args, row.args);
	}
	rerun->reached |= call->ref == fork->from;
	if (rerun->running == NULL || rerun->code != 0)
		return;
	rerun->code = fork_write_call(fork, rerun->running, row, false);
	if (rerun->code == 0)
		rerun->code = history_call(fork->machine, rerun->running->id, call, process);
}

static void take_checkpoint(struct rerun *rerun)
{
	struct fork *fork = rerun->fork;
	struct instance *previous = rerun->engine;
	struct buffer saved = BUFFER_EMPTY;
	if (rerun->running != NULL && rerun->code == 0)
		rerun->code = checkpoint_write(fork->machine, rerun->running->id, rerun->steps, previous, &saved);
	else
		instance_save(previous, &saved);
	int restored = instance_restore(fork->workflow, &fork->limits, buffer_slice(&saved), &rerun->engine, NULL);
	assert(restored == 0);
	instance_destroy(previous);
	buffer_finish(&saved);
}

static void note_step(struct rerun *rerun, const struct instance_step *step)
{
	rerun->steps++;
	for (uint32_t i = 0; i < step->call_count; i++)
		note_call(rerun, &step->calls[i]);
	if (instance_wants_checkpoint(rerun->engine))
		take_checkpoint(rerun);
}

static void post(struct rerun *rerun, struct fork_call *call)
{
	struct catalog_call row = call->row;
	enum call_state state = call_state_parse(row.state);
	struct text *result = state != CALL_CANCELLED ? text_create(row.result) : NULL;
	int code = state == CALL_DONE     ? instance_post(rerun->engine, row.ref, result)
	           : state == CALL_FAILED ? instance_fail(rerun->engine, row.ref, result)
	                                  : instance_drop(rerun->engine, row.ref);
	text_release(result);
	rerun->diverged |= code != 0;
	call->reused = true;
	if (rerun->running == NULL || rerun->code != 0)
		return;
	row.step = rerun->steps + 1;
	const char *event = state == CALL_DONE ? "return" : state == CALL_FAILED ? "call_failed" : "call_cancelled";
	rerun->code = fork_write_call(rerun->fork, rerun->running, row, true);
	if (rerun->code == 0)
		rerun->code = history_format(rerun->fork->machine, rerun->running->id, event, row.ref, "{\"step\":%u}",
		                             row.step);
}

/* Returns the index of the first outcome that came after the call `from`. */
static size_t run_to_call(struct rerun *rerun, const struct flow_plan *plan)
{
	struct fork *fork = rerun->fork;
	struct text *args = text_create(fork->origin.args);
	struct instance_step step;
	size_t at = 0;
	instance_create(fork->workflow, args, &fork->limits, &rerun->engine, &step);
	text_release(args);
	note_step(rerun, &step);
	while (!rerun->reached && !rerun->diverged) {
		size_t first = at;
		for (; at < plan->count && plan->outcomes[at].step == rerun->steps + 1; at++)
			post(rerun, fork_call(fork, plan->outcomes[at].ref));
		rerun->diverged |= at == first;
		instance_reduce(rerun->engine, &step);
		note_step(rerun, &step);
	}
	rerun->diverged |= instance_state(rerun->engine) != INSTANCE_RUNNING;
	return at;
}

/* Shortens the plan so that it ends before the result that would stop something. */
static void run(struct rerun *rerun, struct flow_plan *plan)
{
	for (size_t at = run_to_call(rerun, plan); at < plan->count && !rerun->diverged; at++) {
		struct fork_call *call = fork_call(rerun->fork, plan->outcomes[at].ref);
		struct instance_step step;
		if (!slice_is(call->row.state, "done") || slice_is(call->row.kind, "sleep") ||
		    !instance_call_open(rerun->engine, call->row.ref))
			continue;
		post(rerun, call);
		instance_reduce(rerun->engine, &step);
		if (step.state == INSTANCE_RUNNING && step.stop_count == 0) {
			note_step(rerun, &step);
			continue;
		}
		assert(rerun->running == NULL);
		call->reused = false;
		plan->count = at;
	}
	instance_destroy(rerun->engine);
}

static int by_step(const void *left, const void *right)
{
	const struct outcome *one = left;
	const struct outcome *other = right;
	if (one->step != other->step)
		return one->step < other->step ? -1 : 1;
	return one->ref < other->ref ? -1 : 1;
}

/* Whether it has handled its failure, so that a retry is refused. */
static int find_compensation(struct fork *fork, struct error *error)
{
	const Log__Entry retry = ENTRY_RETRY(.instance = fork->origin.id);
	struct answer refusal = {0};
	if (!fork->workflow->scoped || !slice_is(fork->origin.state, "failed") || fork->origin.step == 0)
		return 0;
	int code = scopes_prepare_retry(fork->machine, &retry, fork->origin.step, &refusal, error);
	fork->compensated = refusal.code != 0;
	text_release(refusal.text);
	return code;
}

int fork_plan_flow(struct fork *fork, struct error *error)
{
	struct flow_plan *plan = fork->plan = arena_alloc(&fork->arena, sizeof *plan);
	struct rerun rerun = {.fork = fork};
	bool renewed;
	if (!limits_parse(fork->origin.limits, &fork->limits, &renewed))
		return error_set(error, ERR_CORRUPT, "instance %" PRIu64 " has no limits in the catalog",
		                 fork->origin.id);
	int code = fork_read_calls(fork, 1);
	if (code != 0)
		return error_set(error, code, "the catalog failed: %s", catalog_error(fork->machine->catalog));
	if (fork->answer->code != 0)
		return 0;
	plan->outcomes = arena_alloc(&fork->arena, fork->from * sizeof *plan->outcomes);
	for (uint32_t ref = 1; ref < fork->from; ref++) {
		uint32_t step = fork_call(fork, ref)->row.step;
		if (step != 0)
			plan->outcomes[plan->count++] = (struct outcome){step, ref};
	}
	qsort(plan->outcomes, plan->count, sizeof *plan->outcomes, by_step);
	run(&rerun, plan);
	if (!rerun.diverged)
		return find_compensation(fork, error);
	*fork->answer = answer_error(ERR_CONFLICT,
	                             "the results of workflow %" PRIu64
	                             " alone do not lead to operation %u, because it was cancelled or retried before "
	                             "that; fork it from an earlier operation",
	                             fork->origin.id, fork->from);
	return 0;
}

int fork_copy_flow(struct fork *fork, struct running *running)
{
	struct rerun rerun = {.fork = fork, .running = running};
	run(&rerun, fork->plan);
	assert(!rerun.diverged);
	running->step = rerun.steps;
	return rerun.code;
}

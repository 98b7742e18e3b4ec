/* See forecast.h. */
#include "coordinator/forecast.h"

#include "base/memory.h"
#include "base/name_map.h"
#include "coordinator/simulation_internal.h"
#include "coordinator/state/internal.h"
#include "workflow/engine/outlook.h"
#include "workflow/engine/timers.h"

#define REDUCTIONS_MAX 100000000U /* of one step, which here begins all elements of every `each` */

/* What forecast_run has found so far. */
struct progress {
	uint32_t last_ref;
	bool has_unknown; /* a call is open whose result is not known */
	bool reads_clock;
	struct name_map computed; /* the keys of the calls with `cache` that would run */
	struct reuse_search search;
};

static int catalog_failed(const struct forecast *forecast, int code)
{
	const struct simulation *simulation = forecast->simulation;
	return code < 0 ? error_set(simulation->error, code, "%s", catalog_error(simulation->catalog)) : 0;
}

int forecast_open(struct forecast *forecast, struct catalog *scratch, msec now, uint32_t value_max, struct error *error)
{
	forecast->simulation = mem_alloc(sizeof *forecast->simulation);
	int code = simulation_open(forecast->simulation, scratch, now, error);
	if (code != 0)
		return code;
	struct machine_settings *settings = &forecast->simulation->machine->settings;
	settings->value_max = value_max != 0 ? value_max : settings->value_max;
	settings->each_window = EACH_WINDOW_ALL;
	settings->reductions_max = REDUCTIONS_MAX;
	forecast->simulation->machine->is_forecast = true;
	return 0;
}

struct registry *forecast_registry(const struct forecast *forecast)
{
	return machine_registry(forecast->simulation->machine);
}

/* The ids of the cluster's instances are moved past that of the simulated one. */
int forecast_add_result(struct forecast *forecast, struct step_result row, struct slice value)
{
	row.instance += SIMULATION_INSTANCE;
	row.source_instance += SIMULATION_INSTANCE;
	const struct catalog_call call = {
		.instance = row.instance, .ref = row.ref, .state = SLICE("done"), .result = value};
	int code = catalog_step_result_put(forecast->simulation->catalog, &row);
	return catalog_failed(forecast, code != 0 ? code : catalog_call_put(forecast->simulation->catalog, &call));
}

static struct forecast_step *add_step(struct forecast *forecast, enum forecast_action action,
                                      const struct definition *process)
{
	mem_grow(forecast->steps, forecast->capacity, forecast->count + 1);
	forecast->steps[forecast->count] = (struct forecast_step){.action = action, .process = process, .calls = 1};
	return &forecast->steps[forecast->count++];
}

static void add_new_calls(struct forecast *forecast, struct progress *progress, const struct running *running)
{
	struct machine *machine = forecast->simulation->machine;
	while (progress->last_ref < forecast->simulation->last_ref) {
		const struct call *call = machine_call(machine, running->id, ++progress->last_ref);
		if (call == NULL)
			continue;
		progress->has_unknown |= call->kind == INSTANCE_CALL_SIGNAL;
		progress->reads_clock |= call->kind == INSTANCE_CALL_SLEEP &&
		                         instance_timer_is_clock(running->engine, call->ref);
		if (call->kind != INSTANCE_CALL_PROCESS)
			continue;
		struct forecast_step *step = add_step(forecast, FORECAST_RUN, call->process);
		step->ref = call->ref;
		step->args = text_hold(call->args);
		step->reason = reuse_why_not(machine, call);
		if (step->reason == NULL && !reuse_key_now(machine, call, &step->key))
			step->reason = "its command cannot be evaluated";
	}
}

static void depends_on(struct forecast_step *step, const char *reason)
{
	step->action = FORECAST_DEPENDS;
	step->reason = reason;
}

static int look_up(struct forecast *forecast, struct progress *progress, struct forecast_step *step)
{
	struct simulation *simulation = forecast->simulation;
	const struct call *call = machine_call(simulation->machine, SIMULATION_INSTANCE, step->ref);
	struct step_result row;
	struct text *value;
	int found = call != NULL && step->reason == NULL ? reuse_search(&progress->search, simulation->machine, call,
	                                                                &step->key, simulation->now, &row, &value)
	                                                 : 0;
	if (found != 1) {
		progress->has_unknown = true;
		if (step->reason == NULL && step->process->settings.cache != 0 &&
		    !name_map_add(&progress->computed, slice_of(step->key.hash), step->process))
			depends_on(step, "an equal call may finish before it begins");
		return catalog_failed(forecast, found);
	}
	step->action = FORECAST_REUSE;
	step->source_instance = row.source_instance - SIMULATION_INSTANCE;
	step->source_ref = row.source_ref;
	const Log__Returned hit = LOG_RETURNED(.ref = call->ref, .attempt = call->process->version,
	                                       .value = to_bytes(text_slice(value)), .reused_instance = row.instance,
	                                       .reused_ref = row.ref);
	int code = simulation_apply(simulation, &ENTRY_RESULTS(.instance = SIMULATION_INSTANCE,
	                                                       .returned = LOG_ONE(&hit), .n_returned = 1));
	text_release(value);
	return code;
}

/* Time passes only while nothing else could happen first. Returns 1 if a timer has fired, 0, or an ERR_ code. */
static int fire_timer(struct forecast *forecast, const struct progress *progress)
{
	struct simulation *simulation = forecast->simulation;
	msec due;
	int code = catalog_failed(forecast, catalog_timer_next(simulation->catalog, &due));
	if (code != 0 || due > SIMULATION_END_MS || progress->reads_clock ||
	    (progress->has_unknown && due > simulation->now))
		return code;
	simulation->now = due > simulation->now ? due : simulation->now;
	code = simulation_apply(simulation, &ENTRY_TIMERS());
	return code != 0 ? code : 1;
}

/* Returns 1 if there is more to do, 0, or an ERR_ code. */
static int advance(struct forecast *forecast, struct progress *progress)
{
	const struct running *running = machine_find(forecast->simulation->machine, SIMULATION_INSTANCE);
	size_t first = forecast->count;
	if (running == NULL)
		return 0;
	add_new_calls(forecast, progress, running);
	int code = first < forecast->count
	                   ? forecast->fetch(forecast->context, forecast->steps + first, forecast->count - first)
	                   : 0;
	for (size_t i = first; i < forecast->count && code == 0; i++)
		code = look_up(forecast, progress, &forecast->steps[i]);
	forecast->is_cut = progress->last_ref >= FORECAST_CALLS_MAX;
	if (code != 0 || forecast->is_cut)
		return code;
	return first < forecast->count ? 1 : fire_timer(forecast, progress);
}

static void add_later_call(void *context, const struct definition *process, bool waits)
{
	struct forecast *forecast = context;
	for (size_t i = forecast->count; i-- > 0 && forecast->steps[i].ref == 0;) {
		struct forecast_step *step = &forecast->steps[i];
		if (slice_equal(step->process->name, process->name)) {
			step->calls = waits && step->calls != 0 ? step->calls + 1 : 0;
			return;
		}
	}
	struct forecast_step *step = add_step(forecast, FORECAST_DEPENDS, process);
	step->calls = waits;
	struct machine *machine = forecast->simulation->machine;
	step->reason = reuse_why_no_call(machine, machine_find(machine, SIMULATION_INSTANCE), process) != NULL
	                       ? "it comes later, and is not reused"
	                       : "its inputs are not known yet";
}

int forecast_run(struct forecast *forecast, const struct definition *workflow, struct slice args, struct slice options)
{
	struct simulation *simulation = forecast->simulation;
	struct progress progress = {0};
	Log__Entry start = ENTRY_START(.process = to_bytes(workflow->name), .version = workflow->version,
	                               .args = to_bytes(args), .reuse = to_bytes(options));
	if (args.size > simulation->machine->settings.value_max)
		return error_set(simulation->error, ERR_LIMIT,
		                 "the arguments are larger than %u bytes (setting value_max)",
		                 simulation->machine->settings.value_max);
	int code = simulation_apply(simulation, &start);
	while (code >= 0 && (code = advance(forecast, &progress)) == 1)
		continue;
	for (size_t i = 0; i < forecast->count; i++) {
		struct forecast_step *step = &forecast->steps[i];
		if (step->action == FORECAST_RUN &&
		    machine_call(simulation->machine, SIMULATION_INSTANCE, step->ref) == NULL)
			depends_on(step, "it may be stopped before it begins");
	}
	const struct running *running = machine_find(simulation->machine, SIMULATION_INSTANCE);
	if (code == 0 && running != NULL && running->engine != NULL)
		outlook_of_instance(running->engine, add_later_call, forecast);
	reuse_search_finish(&progress.search);
	name_map_finish(&progress.computed);
	return code != 0 ? code : machine_commit(simulation->machine, simulation->error);
}

struct slice forecast_failure(const struct forecast *forecast)
{
	struct catalog_instance row;
	return catalog_instance_read(forecast->simulation->catalog, SIMULATION_INSTANCE, &row) == 0 ? row.error
	                                                                                            : SLICE("");
}

void forecast_finish(struct forecast *forecast)
{
	for (size_t i = 0; i < forecast->count; i++)
		text_release(forecast->steps[i].args);
	mem_free(forecast->steps);
	if (forecast->simulation != NULL)
		simulation_finish(forecast->simulation);
	mem_free(forecast->simulation);
}

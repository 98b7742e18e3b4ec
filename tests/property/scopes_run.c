/* Runs random workflows with scopes and expressions in the engine, in virtual time, and compares them with their direct
 * evaluation: the outcome, and the start and end of every call and undo. That covers the order of the undos and what is
 * still running when a scope ends. Some runs are cancelled, and some continue from a checkpoint after every few steps.
 *
 *   clusterd-property-scopes FIRST_SEED RUNS */
#include "records/version.h"
#include "base/json.h"
#include "base/memory.h"
#include "scopes.h"
#include "workflow/engine/instance.h"
#include "workflow/engine/timers.h"
#include "workflow/registry/registry.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

struct open_call {
	uint32_t ref;
	enum callee callee;
	int64_t key;
	int64_t argument;
	int64_t start;
	struct behaviour behaviour;
};

struct run {
	const struct definition *workflow;
	struct instance *instance;
	struct instance_step step;
	struct open_call *open;
	size_t open_count;
	size_t open_capacity;
	struct outcome outcome; /* its time is the clock */
	struct buffer text;
	uint64_t undos;
};

static int64_t number_of(struct slice json)
{
	long long number = 0;
	json_integer(json, INT64_MIN, INT64_MAX, &number);
	return number;
}

static int64_t member_of(struct slice object, const char *name)
{
	struct slice value = SLICE("0");
	json_member(object, slice_of(name), &value);
	return number_of(value);
}

/* now() and W@latest each wait for a timer of no length, which the direct evaluation does not have. */
static bool is_instant(const struct open_call *call)
{
	return call->callee == CALLEE_SLEEP && call->key == 0;
}

static void open_call(struct run *run, const struct instance_call *call)
{
	struct slice args = text_slice(call->args);
	struct open_call open = {.ref = call->ref, .callee = CALLEE_SLEEP, .start = run->outcome.time};
	if (call->kind == INSTANCE_CALL_PROCESS) {
		open.callee = slice_is(call->process->name, "P") ? CALLEE_PROCESS : CALLEE_UNDO;
		open.argument = member_of(args, "x");
	}
	open.key = open.callee == CALLEE_SLEEP ? number_of(args) : member_of(args, "key");
	if (!is_instant(&open))
		open.behaviour = behaviour_of(open.callee, open.key, open.argument);
	run->undos += open.callee == CALLEE_UNDO;
	mem_grow(run->open, run->open_capacity, run->open_count + 1);
	run->open[run->open_count++] = open;
}

static struct open_call close_call(struct run *run, size_t index)
{
	struct open_call call = run->open[index];
	if (!is_instant(&call))
		run->outcome.calls += call_digest(call.callee, call.key, call.argument, call.start, run->outcome.time);
	run->open[index] = run->open[--run->open_count];
	return call;
}

/* Every call starts when it is opened, so none is dropped, and one that is awaited just runs on. */
static void take_step(struct run *run)
{
	for (uint32_t i = 0; i < run->step.call_count; i++)
		open_call(run, &run->step.calls[i]);
	for (uint32_t i = 0; i < run->step.stop_count; i++) {
		size_t index = 0;
		while (run->open[index].ref != run->step.stops[i].ref)
			index++;
		if (run->step.stops[i].kind == INSTANCE_STOP_KILL)
			close_call(run, index);
	}
	assert(instance_open_count(run->instance) == run->open_count);
}

static int64_t end_of(const struct open_call *call)
{
	return call->start + call->behaviour.duration;
}

static void post(struct run *run, struct open_call call)
{
	buffer_clear(&run->text);
	buffer_append_decimal(&run->text, call.behaviour.fails ? call.key : call.behaviour.value);
	struct slice number = buffer_slice(&run->text);
	struct text *text = call.behaviour.fails ? instance_failure(SLICE("P"), "error", number)
	                    : call.callee == CALLEE_SLEEP
	                            ? instance_timer_result(run->instance, call.ref, call.start)
	                            : text_create(call.callee == CALLEE_PROCESS ? number : SLICE("null"));
	int code = call.behaviour.fails ? instance_fail(run->instance, call.ref, text)
	                                : instance_post(run->instance, call.ref, text);
	assert(code == 0);
	text_release(text);
}

static void next_event(struct run *run, int64_t *cancel_at)
{
	size_t first = 0;
	for (size_t i = 1; i < run->open_count; i++)
		first = end_of(&run->open[i]) < end_of(&run->open[first]) ? i : first;
	if (*cancel_at < end_of(&run->open[first])) {
		run->outcome.time = *cancel_at;
		*cancel_at = NEVER;
		instance_cancel(run->instance);
	} else {
		run->outcome.time = end_of(&run->open[first]);
		post(run, close_call(run, first));
	}
}

static void continue_from_checkpoint(struct run *run)
{
	buffer_clear(&run->text);
	instance_save(run->instance, &run->text);
	instance_destroy(run->instance);
	int code = instance_restore(run->workflow, NULL, buffer_slice(&run->text), &run->instance, NULL);
	assert(code == 0);
}

static void read_outcome(struct run *run)
{
	buffer_clear(&run->text);
	if (run->step.state == INSTANCE_COMPLETED) {
		struct text *result = instance_result(run->instance);
		run->outcome.value = number_of(text_slice(result));
		text_release(result);
	} else if (run->step.state == INSTANCE_CANCELLED) {
		run->outcome.ending = ENDING_CANCELLED;
	} else {
		assert(run->step.state == INSTANCE_FAILED);
		instance_error(run->instance, &run->text);
		const char *error = buffer_string(&run->text);
		run->outcome.ending = ENDING_FAILED;
		bool unwinding = strstr(error, "an undo failed") == error || strstr(error, "a cleanup failed") == error;
		run->outcome.value = unwinding ? -1
		                     : strstr(error, "division by zero") != NULL
		                             ? DIVISION_CODE
		                             : number_of(slice_of(strrchr(error, ' ') + 1));
	}
	assert(run->open_count == 0);
}

/* A checkpoint is taken after every `interval` steps; 0: never. */
static struct outcome run_in_engine(const struct definition *workflow, int64_t cancel_at, uint64_t interval,
                                    uint64_t *undos)
{
	struct run run = {.workflow = workflow};
	struct text *args = text_create(SLICE("{}"));
	instance_create(workflow, args, NULL, &run.instance, &run.step);
	text_release(args);
	take_step(&run);
	for (uint64_t steps = 1; run.step.state == INSTANCE_RUNNING; steps++) {
		if (interval != 0 && steps % interval == 0)
			continue_from_checkpoint(&run);
		next_event(&run, &cancel_at);
		instance_reduce(run.instance, &run.step);
		take_step(&run);
	}
	read_outcome(&run);
	*undos += run.undos;
	instance_destroy(run.instance);
	buffer_finish(&run.text);
	mem_free(run.open);
	return run.outcome;
}

struct counts {
	uint64_t endings[ENDING_CANCELLED + 1];
	uint64_t undos;
};

static void print_outcome(const char *by, struct outcome outcome)
{
	printf("%s: ending %d, value %" PRId64 ", time %" PRId64 ", calls %016" PRIx64 "\n", by, outcome.ending,
	       outcome.value, outcome.time, outcome.calls);
}

static bool agrees(const struct node *root, const struct definition *workflow, int64_t cancel_at, uint64_t interval,
                   struct counts *counts)
{
	struct outcome expected = scopes_evaluate(root, cancel_at);
	struct outcome found = run_in_engine(workflow, cancel_at, interval, &counts->undos);
	counts->endings[found.ending]++;
	if (expected.ending == found.ending && expected.value == found.value && expected.time == found.time &&
	    expected.calls == found.calls)
		return true;
	printf("cancelled at %" PRId64 ", a checkpoint every %" PRIu64 " steps\n", cancel_at, interval);
	print_outcome("evaluation", expected);
	print_outcome("engine", found);
	return false;
}

static bool try_seed(uint64_t seed, struct counts *counts)
{
	struct random random = {seed};
	struct arena arena = {0};
	struct buffer source = BUFFER_EMPTY;
	struct buffer diagnostics = BUFFER_EMPTY;
	struct registry *registry;
	struct registration registration;
	const struct node *root = scopes_generate(&random, &arena, &source);
	const struct source_file file = {.path = SLICE("random.flow"), .text = buffer_slice(&source)};
	registry_create(&registry);
	/* Only a version of an earlier release may have a `_ =` that guards nothing, and the engine must still run it. */
	bool fine = registry_register_at(registry, FEATURE_SCRIPTS - 1, &file, 1, NULL, 0, false, &registration,
	                                 &diagnostics, NULL) == 0;
	if (fine) {
		const struct definition *workflow = registry_find(registry, SLICE("Main"), 0);
		int64_t cancel_at = (int64_t)random_below(&random, (uint64_t)scopes_evaluate(root, NEVER).time);
		fine = agrees(root, workflow, NEVER, 0, counts) &&
		       agrees(root, workflow, NEVER, 1 + seed % 3, counts) &&
		       agrees(root, workflow, cancel_at, seed % 3, counts);
		registration_finish(&registration);
	}
	if (!fine)
		printf("seed %" PRIu64 " fails:\n%s%s", seed, buffer_string(&source), buffer_string(&diagnostics));
	registry_destroy(registry);
	buffer_finish(&diagnostics);
	buffer_finish(&source);
	arena_finish(&arena);
	return fine;
}

int main(int argc, char **argv)
{
	struct counts counts = {.undos = 0};
	if (argc != 3) {
		fprintf(stderr, "usage: %s FIRST_SEED RUNS\n", argv[0]);
		return 2;
	}
	uint64_t first = strtoull(argv[1], NULL, 10);
	uint64_t runs = strtoull(argv[2], NULL, 10);
	for (uint64_t seed = first; seed < first + runs; seed++)
		if (!try_seed(seed, &counts))
			return EXIT_FAILURE;
	printf("%" PRIu64 " programs: %" PRIu64 " runs completed, %" PRIu64 " failed, %" PRIu64
	       " were cancelled; %" PRIu64 " undos\n",
	       runs, counts.endings[ENDING_COMPLETED], counts.endings[ENDING_FAILED], counts.endings[ENDING_CANCELLED],
	       counts.undos);
	return EXIT_SUCCESS;
}

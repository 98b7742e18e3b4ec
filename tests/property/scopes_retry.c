/* Runs random workflows whose cleanups use no results, fails calls at random, and retries the instance whenever the engine
 * allows it. No step may be opened twice, no result may be lost, and a cleanup that was opened must run to its end.
 * Each workflow also runs with `keep_going`.
 *
 *   clusterd-property-retries FIRST_SEED RUNS */
#include "records/version.h"
#include "base/json.h"
#include "base/memory.h"
#include "scopes.h"
#include "workflow/engine/instance.h"
#include "workflow/registry/registry.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define FAILURE_PERCENT 8
#define RETRIES_MAX 20

struct seen_call {
	char kind; /* 'P', 'U', or 's' for a sleep */
	long long key;
	bool returned;
};

struct run {
	struct random *random;
	struct instance_limits limits;
	struct instance *instance;
	struct instance_step step;
	struct seen_call *calls; /* by reference, from 1 */
	size_t count;
	size_t capacity;
};

static bool is_open(const struct run *run, size_t index)
{
	return instance_call_open(run->instance, (uint32_t)index + 1);
}

static void note_call(struct run *run, const struct instance_call *call)
{
	struct seen_call seen = {.kind = call->kind == INSTANCE_CALL_PROCESS ? call->process->name.data[0] : 's'};
	struct slice key;
	if (seen.kind == 'P' && json_member(text_slice(call->args), SLICE("key"), &key))
		json_integer(key, 0, INT64_MAX, &seen.key);
	for (size_t i = 0; i < run->count && seen.kind == 'P'; i++)
		assert(run->calls[i].kind != 'P' || run->calls[i].key != seen.key);
	assert(call->ref == run->count + 1);
	mem_grow(run->calls, run->capacity, run->count + 1);
	run->calls[run->count++] = seen;
}

static void take_step(struct run *run)
{
	for (uint32_t i = 0; i < run->step.call_count; i++)
		note_call(run, &run->step.calls[i]);
	for (uint32_t i = 0; i < run->step.stop_count; i++)
		assert(run->calls[run->step.stops[i].ref - 1].kind != 'U');
	for (size_t i = 0; i < run->count; i++)
		assert(!run->calls[i].returned || !is_open(run, i));
}

static void end_a_call(struct run *run)
{
	assert(run->count > 0);
	size_t index = random_below(run->random, run->count);
	while (!is_open(run, index))
		index = (index + 1) % run->count;
	struct seen_call *call = &run->calls[index];
	char number[8];
	snprintf(number, sizeof number, "%u", (unsigned)random_below(run->random, VALUE_MODULUS));
	call->returned = call->kind == 's' || random_below(run->random, 100) >= FAILURE_PERCENT;
	struct text *text = call->returned ? text_create(call->kind == 'P' ? slice_of(number) : SLICE("null"))
	                                   : instance_failure(SLICE("P"), "error", SLICE("broken"));
	int code = (call->returned ? instance_post : instance_fail)(run->instance, (uint32_t)index + 1, text);
	assert(code == 0);
	text_release(text);
}

/* As the state machine does after a retry. */
static void continue_from_checkpoint(struct run *run, const struct definition *workflow)
{
	struct buffer saved = BUFFER_EMPTY;
	instance_save(run->instance, &saved);
	instance_destroy(run->instance);
	int code = instance_restore(workflow, &run->limits, buffer_slice(&saved), &run->instance, NULL);
	assert(code == 0);
	buffer_finish(&saved);
}

/* Returns whether it completed after at least one retry. */
static bool run_with_retries(const struct definition *workflow, struct random *random, bool keep_going)
{
	struct run run = {.random = random, .limits.keep_going = keep_going};
	struct text *args = text_create(SLICE("{}"));
	int retries = 0;
	instance_create(workflow, args, &run.limits, &run.instance, &run.step);
	text_release(args);
	take_step(&run);
	for (;;) {
		bool has_ended = run.step.state != INSTANCE_RUNNING || instance_gives_up(run.instance);
		bool retried = has_ended && retries < RETRIES_MAX && instance_retry_undos(run.instance);
		if (!retried && has_ended)
			break;
		if (!retried)
			end_a_call(&run);
		instance_reduce(run.instance, &run.step);
		take_step(&run);
		if (retried && run.step.state != INSTANCE_COMPLETED)
			continue_from_checkpoint(&run, workflow);
		retries += retried;
	}
	assert(run.step.state == INSTANCE_COMPLETED || run.step.state == INSTANCE_FAILED ||
	       instance_gives_up(run.instance));
	instance_destroy(run.instance);
	mem_free(run.calls);
	return run.step.state == INSTANCE_COMPLETED && retries > 0;
}

static bool try_seed(uint64_t seed, bool keep_going)
{
	struct random random = {seed};
	struct arena arena = {0};
	struct buffer source = BUFFER_EMPTY;
	struct registry *registry;
	struct registration registration;
	scopes_generate_retryable(&random, &arena, &source);
	const struct source_file file = {.path = SLICE("random.flow"), .text = buffer_slice(&source)};
	registry_create(&registry);
	/* Only a version of an earlier release may have a `_ =` that guards nothing, and the engine must still run it. */
	int code = registry_register_at(registry, FEATURE_SCRIPTS - 1, &file, 1, NULL, 0, false, &registration, NULL,
	                                NULL);
	assert(code == 0);
	bool recovered = run_with_retries(registry_find(registry, SLICE("Main"), 0), &random, keep_going);
	registration_finish(&registration);
	registry_destroy(registry);
	buffer_finish(&source);
	arena_finish(&arena);
	return recovered;
}

int main(int argc, char **argv)
{
	if (argc != 3) {
		fprintf(stderr, "usage: %s FIRST_SEED RUNS\n", argv[0]);
		return 2;
	}
	uint64_t first = strtoull(argv[1], NULL, 10);
	uint64_t runs = strtoull(argv[2], NULL, 10);
	uint64_t recovered = 0, kept_going = 0;
	for (uint64_t seed = first; seed < first + runs; seed++) {
		recovered += try_seed(seed, false);
		kept_going += try_seed(seed, true);
	}
	printf("%" PRIu64 " programs: %" PRIu64 " completed after a retry, and %" PRIu64 " with keep_going\n", runs,
	       recovered, kept_going);
	return recovered >= runs / 20 && kept_going >= runs / 20 ? EXIT_SUCCESS : EXIT_FAILURE;
}

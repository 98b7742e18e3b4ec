#include "executor/calls/command_line.h"
#include "executor/calls/variables.h"
#include "wire/crypto/digest.h"

#include <inttypes.h>
#include <stdio.h>

#define OWN_VARIABLES 13
#define IDEMPOTENCY_KEY_SIZE 32

/* The SDKs derive the same key. Users store it, so the formula must never change. */
static void set_idempotency_key(struct variables *variables, const struct environment *environment)
{
	struct digest *digest = digest_create();
	char numbers[40];
	char hex[DIGEST_SIZE];
	snprintf(numbers, sizeof numbers, " %" PRIu64 " %" PRIu32 " ", environment->key->instance, environment->key->ref);
	digest_add(digest, slice_of(environment->lineage));
	digest_add(digest, slice_of(numbers));
	digest_add(digest, environment->process);
	digest_end(digest, hex);
	digest_destroy(digest);
	variables_set(variables, SLICE("CLUSTERD_IDEMPOTENCY_KEY"), (struct slice){hex, IDEMPOTENCY_KEY_SIZE});
}

void command_line_set_variables(struct variables *variables, const struct environment *environment)
{
	if (!environment->in_image)
		variables_set_host(variables, environment->home, environment->switches_user);
	if (environment->key != NULL) {
		variables_set_number(variables, "CLUSTERD_INSTANCE", environment->key->instance);
		variables_set_number(variables, "CLUSTERD_CALL", environment->key->ref);
		variables_set_number(variables, "CLUSTERD_ATTEMPT", environment->key->attempt & EXECUTOR_ATTEMPT_MASK);
		if (environment->lineage != NULL)
			set_idempotency_key(variables, environment);
	}
	if (environment->traceparent[0] != '\0')
		variables_set(variables, SLICE("TRACEPARENT"), slice_of(environment->traceparent));
	/* Who answers line by line must not keep answers back until there are many, as Python does into a pipe. */
	if (environment->key == NULL)
		variables_set(variables, SLICE("PYTHONUNBUFFERED"), SLICE("1"));
	if (environment->key == NULL)
		variables_set(variables, SLICE("CLUSTERD_POOL"), SLICE("1"));
	variables_set(variables, SLICE("CLUSTERD_PROCESS"), name_short(environment->process));
	if (name_prefix(environment->process).size != 0)
		variables_set(variables, SLICE(NAMESPACE_VARIABLE), name_namespace(environment->process));
	variables_set(variables, SLICE("CLUSTERD_NODE"), slice_of(environment->node));
	if (environment->hides_gpus)
		variables_set(variables, SLICE("CUDA_VISIBLE_DEVICES"), SLICE(""));
	for (uint32_t i = 0; i < environment->variable_count; i++)
		variables_set(variables, environment->variables[i].name, environment->variables[i].value);
}

const char *const *command_line_environment(const struct environment *environment, struct arena *arena)
{
	size_t most = OWN_VARIABLES + environment->variable_count;
	struct variables variables = {.arena = arena, .list = arena_alloc(arena, (most + 1) * sizeof(char *))};
	command_line_set_variables(&variables, environment);
	return variables.list;
}

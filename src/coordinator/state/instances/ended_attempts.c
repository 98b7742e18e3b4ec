/* Lists the attempts that a command ends, with the names of their steps, which may be gone once it has been applied. */
#include "coordinator/state/functions/code_hooks.h"
#include "coordinator/state/internal.h"

#include "base/memory.h"

const struct ended_attempts *machine_ended_attempts(const struct machine *machine)
{
	return &machine->ended_attempts;
}

void ended_attempts_clear(struct ended_attempts *attempts)
{
	while (attempts->count > 0)
		text_release(attempts->all[--attempts->count].run);
}

void ended_attempts_add(struct machine *machine, const struct call *call, uint64_t attempt,
                        enum attempt_outcome outcome)
{
	struct ended_attempts *attempts = &machine->ended_attempts;
	bool is_run = call->process != NULL && call->process->duty != DUTY_CALL && call->own_name != NULL;
	mem_grow(attempts->all, attempts->capacity, attempts->count + 1);
	attempts->all[attempts->count++] = (struct ended_attempt){call->key.instance,
	                                                          call->ref,
	                                                          attempt,
	                                                          call->process,
	                                                          is_run ? text_hold(call->own_name) : NULL,
	                                                          outcome};
}

enum attempt_outcome attempt_outcome_of(const Log__Returned *returned)
{
	if (!returned->failed)
		return ATTEMPT_SUCCEEDED;
	if (returned->cause == CAUSE_TIMEOUT)
		return ATTEMPT_TIMED_OUT;
	return returned->cause == CAUSE_TYPE || returned->cause == CAUSE_LIMIT ? ATTEMPT_INVALID_RESULT
	                                                                       : ATTEMPT_FAILED;
}

void ended_attempts_begin(struct machine *machine, const Log__Entry *results)
{
	ended_attempts_clear(&machine->ended_attempts);
	for (size_t i = 0; i < results->results->n_returned; i++) {
		const Log__Returned *returned = results->results->returned[i];
		if (ref_is_activation(returned->ref) || returned->reused_instance != 0)
			continue;
		const struct call closed = {.ref = returned->ref, .key = {results->results->instance, returned->ref}};
		const struct call *call = machine_call(machine, results->results->instance, returned->ref);
		ended_attempts_add(machine, call != NULL ? call : &closed, returned->attempt,
		                   attempt_outcome_of(returned));
	}
}

void ended_attempts_finish(struct ended_attempts *attempts)
{
	ended_attempts_clear(attempts);
	mem_free(attempts->all);
}

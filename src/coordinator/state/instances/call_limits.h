/* What the dispatcher needs from the state machine to apply `concurrency`, `rate` and `limit_by`. */
#ifndef CLUSTERD_COORDINATOR_STATE_CALL_LIMITS_H
#define CLUSTERD_COORDINATOR_STATE_CALL_LIMITS_H

#include "coordinator/limit_value.h"
#include "coordinator/state/machine.h"
#include "records/version.h"

/* The definition whose limits apply to the calls of `process`: the newest version of its name. If that is a workflow,
 * there are no limits. The activations and runs of a function never have those of a process that has taken its name. */
static inline const struct definition *machine_limiting_version(struct machine *machine,
                                                                const struct definition *process)
{
	const struct definition *newest = definition_to_call(
		registry_find(machine_registry(machine), process->name, 0));
	if (machine_version(machine) >= FEATURE_CHANGED_KINDS && process->duty != DUTY_CALL)
		return process;
	if (machine_version(machine) >= FEATURE_CHANGED_KINDS && newest != NULL && newest->kind == DEFINITION_WORKFLOW)
		return newest;
	return newest != NULL && newest->kind == DEFINITION_PROCESS ? newest : process;
}

/* False unless the call is a run with limits. `call` may be NULL. */
static inline bool call_run_limits(const struct call *call, struct run_limits *ret_limits)
{
	return call != NULL && call->process != NULL && call->args != NULL &&
	       run_limits_read(call->process, call->name, text_slice(call->args), ret_limits);
}

/* The calls of a workflow with `limit_by` take turns by that value, unless limits of their own divide them. This returns a
 * hash of the value, or 0 for any other workflow. `call` may be NULL. */
uint64_t call_tenant(const struct machine *machine, const struct call *call);

static inline struct slice machine_call_arguments(const struct machine *machine, uint64_t instance, uint32_t ref)
{
	const struct call *call = machine_call(machine, instance, ref);
	return call != NULL ? text_slice(call->args) : SLICE("{}");
}

#endif

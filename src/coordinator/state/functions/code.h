/* Instances of workflows that are functions in a worker, as the rest of the node sees them. code_internal.h describes
 * the design. */
#ifndef CLUSTERD_COORDINATOR_STATE_CODE_H
#define CLUSTERD_COORDINATOR_STATE_CODE_H

#include "coordinator/state/instances/paused_processes.h"
#include "coordinator/state/machine.h"

/* Activations are numbered from here on, so that they take no references from operations. */
#define ACTIVATION_REF_FIRST 0x80000000u

static inline bool ref_is_activation(uint32_t ref)
{
	return ref >= ACTIVATION_REF_FIRST;
}

/* The form of a worker's id that the state machine keeps. The metadata of an answer is {"worker": THIS}. */
static inline uint64_t worker_hint(uint64_t id)
{
	return id & INT64_MAX;
}

/* A run that its worker has begun cannot be held back any more. */
static inline bool call_is_paused_by_instance(const struct call *call)
{
	return call->owner->paused && (call->process == NULL || call->process->duty != DUTY_STARTED);
}

static inline bool call_is_paused(const struct machine *machine, const struct call *call)
{
	return call_is_paused_by_instance(call) || process_is_paused(machine, call->process);
}

/* Whether the function has said that this step is part of a cleanup, or has been cancelled, so that it may be. */
bool code_call_is_cleanup(const struct call *call);
/* The same for any step: in a .flow workflow, those of an `undo` or a `finally`. */
static inline bool call_is_cleanup(const struct call *call)
{
	const struct running *owner = call->owner;
	if (owner->code != NULL)
		return code_call_is_cleanup(call);
	return owner->engine != NULL && instance_call_purpose(owner->engine, call->ref) != NULL;
}

static inline bool running_may_clean_up(const struct running *running)
{
	return running->workflow->scoped || running->code != NULL;
}

/* Whether the step must not start until the function has answered its cancellation, which may cancel the step. */
bool code_call_awaits_answer(const struct call *call);
/* Whether a cancellation waits for the call, unless the leader reports that no worker was given it. */
bool code_call_delays_cancel(const struct call *call);
/* Whether it is a run of a function whose cancellation is pending, is no part of a cleanup, and can have begun only by
 * being dispatched. */
bool code_run_is_unwanted(const struct call *call);
bool code_cancel_is_unanswered(const struct running *running);
/* The open activation of a function for which no operation, answer or failed attempt is recorded, or else NULL. */
const struct call *code_first_activation(const struct running *running);
/* Whether a cancellation ends the function without a worker, because it is delayed, queued or paused since its start. */
bool code_is_unstarted(const struct running *running);
/* Whether the function is blocked by an error while it has yet to answer a signal, which a cancellation then drops. */
bool code_is_blocked_at_signal(const struct machine *machine, const struct running *running);

/* Which worker should get an activation or a run. */
struct code_affinity {
	uint64_t worker; /* the one that probably has the function in its cache; 0: none */
	uint32_t turn;   /* not 0: earlier attempts got nowhere, so try the workers in turn */
};

struct code_affinity code_affinity_of(const struct call *call);
/* The metadata of a failed result whose worker has vanished. */
#define CRASH_METADATA "{\"crashed\":true}"
/* Whether the next attempt of a call must have a worker to itself, to show whether it is the call that crashes. */
bool call_runs_alone(const struct call *call);
/* How many attempts may follow the next one, or the one that is recorded as running and so has been lost. */
uint32_t call_retries_left(const struct call *call);
/* The input that a worker gets with a call. The caller releases it. */
struct text *code_call_input(const struct call *call);
/* Why the last attempt of an activation got nowhere, or NULL. Appends the details to `message`. */
const char *code_obstacle(const struct call *activation, struct buffer *message);
/* Whether it is an activation that only asks if the arguments are valid. The worker must start no run within it. */
bool code_call_is_probe(const struct call *call);
/* Whether the call's last attempt could not decode a value. This holds for one call of an instance at a time. */
bool code_call_is_unreadable(const struct call *call);

/* Appends a page of the journal as JSON. ERR_NOT_FOUND or ERR_INVALID for the client; other errors end the node. */
int machine_read_journal(struct machine *machine, uint64_t id, uint64_t after, struct buffer *out, struct error *error);
/* The same for a trial, which also compares what each operation was given. */
int machine_read_trial_journal(struct machine *machine, uint64_t id, uint64_t after, struct buffer *out,
                               struct error *error);

#endif

/* What the metrics and the problems need to know about each process, and could otherwise find only by visiting its calls:
 * which of them wait for a job to start, and whether its last attempts have failed. A workflow has its backlog here.
 *
 * These facts are not stored, so apply must not read them. The waits are those of the calls in memory, which on the leader
 * include all that have a job. The failures are those that this server has applied since it started. */
#ifndef CLUSTERD_COORDINATOR_STATE_PROCESS_FACTS_H
#define CLUSTERD_COORDINATOR_STATE_PROCESS_FACTS_H

#include "base/heap.h"
#include "coordinator/state/machine.h"

struct process_facts {
	struct slice name;
	uint64_t delayed, queued;         /* These count the instances of a workflow, in memory or not. */
	const struct definition *process; /* some version of it; NULL until it has a call */
	size_t job_waits;                 /* calls that wait for their job to start, or to get one */
	struct heap unpaused_waits;       /* those whose instance is not paused */
	uint64_t failures;                /* attempts since the last one that succeeded */
	msec failed_ms;                   /* these three are of the last failure */
	uint64_t failed_instance;
	struct text *error;
	UT_hash_handle hh;
};

const struct process_facts *machine_process_facts(const struct machine *machine); /* continue with hh.next */
const struct process_facts *machine_facts_of(const struct machine *machine, struct slice process); /* or NULL */
/* When the oldest of `job_waits` that is not paused began, or MSEC_NEVER. */
msec process_oldest_job_wait(const struct machine *machine, const struct process_facts *facts);
/* When a call became ready, or else was last resumed. */
msec call_waits_since(const struct machine *machine, const struct call *call);

/* For the other files of the state machine. */
int process_facts_load(struct machine *machine, struct error *error);
/* Changes the phase of an instance, and the backlog of its workflow with it. */
void running_set_phase(struct machine *machine, struct running *running, enum phase phase);
void process_facts_call_changed(struct machine *machine, struct call *call);
void process_facts_call_gone(struct call *call); /* it is closed, or leaves memory */
void process_facts_attempt_ended(struct machine *machine, const struct call *call, const Log__Returned *returned);
void process_facts_release(struct machine *machine);
void process_facts_forget_namespace(struct machine *machine, struct slice prefix); /* It has no calls. */

#endif

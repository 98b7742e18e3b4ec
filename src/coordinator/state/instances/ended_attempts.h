/* The attempts that the last command of results or allocations has ended, for the metrics. They are not replicated state. */
#ifndef CLUSTERD_COORDINATOR_STATE_ENDED_ATTEMPTS_H
#define CLUSTERD_COORDINATOR_STATE_ENDED_ATTEMPTS_H

#include "coordinator/command.h"
#include "base/text.h"
#include "workflow/definitions/definition.h"

struct call;
struct machine;

enum attempt_outcome { ATTEMPT_SUCCEEDED, ATTEMPT_FAILED, ATTEMPT_TIMED_OUT, ATTEMPT_INVALID_RESULT };

struct ended_attempt {
	uint64_t instance;
	uint32_t ref;
	uint64_t attempt;                 /* 0: a run that ended within an activation, and was never dispatched */
	const struct definition *process; /* NULL if the call was already closed */
	struct text *run;                 /* the name of a ctx.run, whose process has the workflow's name; else NULL */
	enum attempt_outcome outcome;
};

struct ended_attempts {
	struct ended_attempt *all;
	size_t count;
	size_t capacity;
};

const struct ended_attempts *machine_ended_attempts(const struct machine *machine);

/* For the state machine. The first replaces the list with the attempts that the command reports. */
void ended_attempts_begin(struct machine *machine, const Log__Entry *results);
void ended_attempts_add(struct machine *machine, const struct call *call, uint64_t attempt,
                        enum attempt_outcome outcome);
enum attempt_outcome attempt_outcome_of(const Log__Returned *returned);
void ended_attempts_clear(struct ended_attempts *attempts);
void ended_attempts_finish(struct ended_attempts *attempts);

#endif

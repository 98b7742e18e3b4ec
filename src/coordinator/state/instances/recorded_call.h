/* Reads a call of a process from the catalog, with the settings that it ran with, whether or not its instance has ended. */
#ifndef CLUSTERD_COORDINATOR_STATE_RECORDED_CALL_H
#define CLUSTERD_COORDINATOR_STATE_RECORDED_CALL_H

#include "coordinator/state/machine.h"

struct recorded_call {
	const struct definition *process; /* NULL: it is a sleep, a wait, or a step inside a function */
	struct slice args, node;
	uint32_t attempt; /* the number of the last one; 0: none has started */
	uint32_t step;    /* of the engine, which took its outcome; 0: none */
	enum word_form form;
};

/* The texts are in the arena. ERR_NOT_FOUND. */
int recorded_call_read(struct machine *machine, uint64_t instance, uint32_t ref, struct arena *arena,
                       struct recorded_call *ret_call, struct error *error);
/* The catalog does not have a call's `with`, so this replays the instance to find it, and applies it to `process`.
 * False: that part of the instance can no longer be replayed. */
bool recorded_call_apply_with(struct machine *machine, uint64_t instance, uint32_t ref, struct recorded_call *call);

#endif

/* The workflows that the simulator runs, the pure functions that their processes are, and what must come of each. */
#ifndef CLUSTERD_SIM_FLOWS_H
#define CLUSTERD_SIM_FLOWS_H

#include "base/buffer.h"

#include <stdbool.h>
#include <stdint.h>

enum flow {
	FLOW_PAIR,
	FLOW_CHOICE,
	FLOW_LOOP,
	FLOW_EACH,
	FLOW_SLOWLY,  /* an each of sleeps: as many at once as the setting says */
	FLOW_SLEEP,
	FLOW_SIGNAL,
	FLOW_LETTERS, /* two signals of one key, awaited at once */
	FLOW_TURNS,   /* one after the other */
	FLOW_NESTED,
	FLOW_BRITTLE, /* its call fails for good now and then, another one beside it running */
	FLOW_JOBS,    /* its calls are batch jobs */
	FLOW_VERSIONED, /* each version doubles a different number of times */
	/* These need state machine version 3. */
	FLOW_SAGA,    /* a try fails with three bookings in any state */
	FLOW_RACE,    /* the loser has a booking */
	FLOW_ROUNDS,  /* a loop in scopes, long enough for checkpoints */
	FLOW_TASK,    /* a plain task with limits for each tenant, which is declared with the functions */
	FLOW_FUNCTION, /* a function in a worker, which needs version 4; see sim_code.c */
	FLOW_CART,     /* a function with signals of two names and a cleanup, which needs version 5; see sim_cart.c */
	FLOW_COUNT
};

#define CART_ITEMS 3

static inline bool flow_is_function(enum flow flow)
{
	return flow >= FLOW_FUNCTION;
}

const char *flow_name(enum flow flow);
void flow_arguments(enum flow flow, uint64_t x, struct buffer *out);
uint32_t flow_signal_count(enum flow flow);
const char *flow_signal_name(enum flow flow, uint32_t number);
void flow_signal_value(enum flow flow, uint64_t x, uint32_t number, struct buffer *out); /* number: 0, 1, … */

#define FLOWS_FILE "split"       /* that one of the processes needs */
#define FLOWS_FILE_TEXT "#!/bin/sh\n"

void flows_source(uint32_t latency_ms, struct buffer *out); /* for a network on which messages take up to so long */
#define FLOWS_SCOPED_SOURCE 100 /* in place of a depth, in a request to register */
void flows_scoped_source(struct buffer *out);
void flows_versioned_source(uint32_t depth, struct buffer *out);
uint32_t flows_depth(struct slice source); /* of a version, from its source */

/* The result of a workflow started with {"x":x}. */
void flow_expected(enum flow flow, uint64_t x, uint32_t depth, struct buffer *out);
/* What a process returns for its arguments; false: there is no such process. */
bool flows_compute(struct slice process, struct slice args, struct buffer *out);

#endif

/* The state of a simulation, private to simulation.c (the event loop), simulation_setup.c and forecast.c. */
#ifndef CLUSTERD_COORDINATOR_SIMULATION_INTERNAL_H
#define CLUSTERD_COORDINATOR_SIMULATION_INTERNAL_H

#include "base/heap.h"
#include "coordinator/dispatcher/dispatch.h"
#include "coordinator/simulation.h"
#include "coordinator/state/machine.h"

#define SIMULATION_START_MS 1000000000000ll /* any time but 0, which the catalog stores as NULL */
#define SIMULATION_END_MS \
	(SIMULATION_START_MS + 1000 * 31557600000ll) /* a thousand years later; timestamps have 48 bits */

/* The rules for one name, and their progress. */
struct behavior {
	struct slice name;
	msec duration;
	uint32_t failures_left;
	struct text **results;
	size_t result_count;
	size_t result_capacity;
	size_t next_result;
};

struct simulation {
	struct catalog *catalog;
	struct machine *machine;
	struct dispatch *dispatch;
	const struct definition *workflow;
	struct behavior *behaviors;
	size_t behavior_count;
	struct heap events;
	uint64_t event_count;
	msec now;
	uint32_t last_ref; /* calls up to this one have been seen */
	uint64_t last_job;
	uint64_t retries;
	size_t value_bytes;
	bool finished;
	struct error *error;
};

/* simulation.c */
int simulation_open(struct simulation *simulation, struct catalog *catalog, msec now, struct error *error);
void simulation_finish(struct simulation *simulation); /* also after a failure to open it */
/* Applies a command at the current virtual time, and acts on its effects. */
int simulation_apply(struct simulation *simulation, Log__Entry *command);

/* simulation_setup.c */
/* Registers the files, checks the rules, and starts the workflow. */
int simulation_start(struct simulation *simulation, const struct simulation_options *options,
                     struct buffer *diagnostics);
struct behavior *simulation_behavior(const struct simulation *simulation, struct slice name); /* NULL: no rules */
const struct type *simulation_signal_type(const struct simulation *simulation, struct slice name);
int simulation_make_up(const struct simulation *simulation, struct slice name, const struct type *type,
                       struct buffer *out);

#endif

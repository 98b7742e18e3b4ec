/* Runs one workflow in virtual time, without a node. The real state machine and dispatcher do the work on a scratch
 * catalog, so retries, timeouts, scopes, undo, `concurrency` and `rate` behave as in a cluster with unlimited capacity.
 * Only the steps and signals are simulated. Afterwards the catalog holds the run as instance SIMULATION_INSTANCE. */
#ifndef CLUSTERD_COORDINATOR_SIMULATION_H
#define CLUSTERD_COORDINATOR_SIMULATION_H

#include "catalog/catalog.h"
#include "workflow/registry/registry.h"

#define SIMULATION_INSTANCE 1
#define SIMULATION_ALWAYS UINT32_MAX

enum simulation_rule_kind { SIMULATION_DURATION, SIMULATION_RESULT, SIMULATION_FAILURE };

/* How a process or signal behaves. Without rules it takes no time, succeeds, and has a made-up value. */
struct simulation_rule {
	enum simulation_rule_kind kind;
	struct slice name;
	msec duration;     /* of each attempt; for a signal, from the start of the wait */
	struct slice word; /* a result, as typed. Several are returned in order, and the last one repeats */
	uint32_t failures; /* how many of the first attempts fail. A signal that fails never arrives */
};

struct simulation_options {
	const struct source_file *files;
	size_t file_count;
	const char *workflow;     /* NULL: Main, or the only one */
	const char *const *words; /* the arguments; missing ones are made up */
	size_t word_count;
	const struct simulation_rule *rules;
	size_t rule_count;
	uint32_t calls_max; /* the simulation stops after this many calls and retries */
};

struct simulation_outcome {
	msec end_ms;         /* the virtual time at the end, on the clock of the catalog's rows */
	const char *stopped; /* why the workflow did not finish; NULL if it did */
};

/* `catalog` must be empty. Errors and warnings about the files are appended to `diagnostics`. A workflow that fails is
 * not an error. */
int simulation_run(struct catalog *catalog, const struct simulation_options *options,
                   struct simulation_outcome *ret_outcome, struct buffer *diagnostics, struct error *error);

#endif

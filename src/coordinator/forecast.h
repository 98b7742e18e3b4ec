/* Says which steps a start would reuse, and which would run. It is a simulation (simulation.h) on a scratch catalog that has
 * the cluster's definitions and the versions of its secrets. The results that the workflow asks for are copied there, so the
 * leader's own search chooses among them.
 *
 * It makes up no value. When only calls that would run are left, it lists the processes that the rest of the workflow can
 * reach. Whether those run depends on results that do not exist yet. */
#ifndef CLUSTERD_COORDINATOR_FORECAST_H
#define CLUSTERD_COORDINATOR_FORECAST_H

#include "coordinator/state/instances/reuse.h"

#define FORECAST_CALLS_MAX 500000U

enum forecast_action { FORECAST_REUSE, FORECAST_RUN, FORECAST_DEPENDS };

struct forecast_step {
	enum forecast_action action;
	const struct definition *process;
	uint32_t ref;   /* 0: the calls have not been made, and have no arguments yet */
	uint32_t calls; /* 0: any number */
	struct text *args;
	const char *reason; /* NULL: it has a key, and was looked up */
	struct step_key key;
	uint64_t source_instance;
	uint32_t source_ref;
};

struct forecast {
	struct simulation *simulation;
	struct forecast_step *steps;
	size_t count, capacity;
	bool is_cut; /* at FORECAST_CALLS_MAX */
	/* Calls forecast_add_result for the cluster's results with the keys of these steps. Returns 0 or an ERR_ code. */
	int (*fetch)(void *context, const struct forecast_step *steps, size_t count);
	void *context;
};

/* The functions return 0, or an ERR_ code with its message in `error`. `now` and `value_max` are the cluster's. */
int forecast_open(struct forecast *forecast, struct catalog *scratch, msec now, uint32_t value_max,
                  struct error *error);
struct registry *forecast_registry(const struct forecast *forecast);
/* `args` are accepted ones, and `options` come from reuse_options_write. */
int forecast_run(struct forecast *forecast, const struct definition *workflow, struct slice args, struct slice options);
int forecast_add_result(struct forecast *forecast, struct step_result row, struct slice value);
struct slice forecast_failure(const struct forecast *forecast); /* empty unless the workflow itself would fail */
void forecast_finish(struct forecast *forecast);

#endif

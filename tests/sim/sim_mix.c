/* A seed chooses the loads of its run, the faults and their weights, how long those last, and whether the cluster is
 * upgraded meanwhile. An option overrides the seed's choice. Runs that leave out some faults reach states that those
 * faults would destroy too early.
 *
 * An injected bug gets the loads that can find it, and all faults with equal weights. */
#define SIM_STREAM STREAM_MIX
#include "sim/sim_mix.h"

#include "base/table.h"
#include "sim/sim_load.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>

#define ONE_SERVER_TICKS 3000
#define KEY_OPERATIONS 1000 /* in a long run; where almost everything fails, they make it longer */
#define OPERATED_MS 60000
#define EPOCH_2023 1700000000000LL
#define EPOCH_2026 1780000000000LL /* A restore takes a clock that is before 2025 for a wrong one. */

static unsigned int draw_loads(struct sim *sim, bool sessions_short)
{
	unsigned int loads = 0;
	while (loads == 0) {
		for (unsigned int id = 0; id < LOAD_FIRST_NOT_DRAWN; id++) {
			if (sim_chance(sim, sessions_short ? 80 : 50) &&
			    sim->founder_count >= sim_loads[id]->nodes_min &&
			    (!sessions_short || sim_loads[id]->survives_lost_sessions))
				loads |= 1U << id;
		}
	}
	return loads;
}

static void choose_loads(struct sim *sim)
{
	struct sim_options *options = &sim->options;
	size_t count = 0;
	if (options->loads == 0)
		options->loads = sim_plants[options->plant].loads;
	if (options->loads == 0 && options->seed % 8 == 7 && !options->restless)
		options->loads = LOAD(OPERATED);
	sim->sessions_short = sim_chance(sim, options->loads == 0 ? 12 : 25) && sim->founder_count > 1;
	if (options->loads == 0)
		options->loads = draw_loads(sim, sim->sessions_short);
	if ((options->loads & SEPARATE_LOADS) == 0)
		options->loads |= LOAD(SETTINGS) | (options->restless ? LOAD(JOBS) : 0);
	for (enum load_id id = 0; id < LOAD_COUNT; id++) {
		if (!sim_has_load(sim, id))
			continue;
		sim->loads[count++] = sim_loads[id];
		sim->sessions_short &= sim_loads[id]->survives_lost_sessions;
	}
}

static void choose_faults(struct sim *sim)
{
	bool is_even = sim_chance(sim, 25) || sim->options.plant != PLANT_NONE;
	sim->options.faults &= ~sim_plants[sim->options.plant].excluded_faults;
	FOR_LOADS_WITH (excluded_faults, load, sim)
		sim->options.faults &= ~load->excluded_faults;
	for (unsigned int i = 0; i < SIM_FAULT_KINDS; i++) {
		uint32_t weight = is_even ? 1 : (uint32_t[]){0, 0, 1, 1, 1, 2, SIM_FAULT_WEIGHT_MAX}[sim_below(sim, 7)];
		if (weight == 0 && !sim->options.names_faults)
			sim->options.faults &= ~(1U << i);
		/* Programs, workers and clients fail at rates of their own. */
		bool is_scheduled = ((SIM_CALLS | SIM_WORKERS | SIM_CLIENTS) >> i & 1) == 0;
		sim->fault_weights[i] = weight != 0 && is_scheduled ? weight : 1;
	}
}

/* Most loads do their work within the first minutes. The long runs are for what builds up, such as replaced machines. */
static void choose_duration(struct sim *sim)
{
	struct sim_options *options = &sim->options;
	msec duration = (msec[]){40000, 40000, 90000, 150000, SIM_LONG_RUN_MS}[sim_below(sim, 5)];
	if (options->plant != PLANT_NONE)
		duration = 1000 * (msec)sim_plants[options->plant].seconds;
	if (options->ticks == 0 && options->duration_ms == 0) {
		options->ticks = sim->founder_count == 1 && !sim_has_load(sim, LOAD_OPERATED) ? ONE_SERVER_TICKS : 0;
		options->duration_ms = sim_has_load(sim, LOAD_OPERATED) ? OPERATED_MS : duration;
		if (options->operations == 0 && sim->founder_count > 1 && duration == SIM_LONG_RUN_MS)
			options->operations = KEY_OPERATIONS;
	}
	if (!sim_has_load(sim, LOAD_KEYS))
		options->operations = 0;
}

void mix_choose(struct sim *sim, const struct sim_options *options)
{
	sim->options = *options;
	for (size_t i = 0; i < STREAM_COUNT; i++)
		sim->streams[i].state = table_mix(table_mix(options->seed) + i + 1);
	uint32_t nodes = (uint32_t[]){1, 3, 3, 5}[sim_below(sim, 4)];
	sim->founder_count = options->nodes != 0 ? options->nodes : nodes;
	assert(sim->founder_count <= SIM_NODES_MAX);
	sim->forms = sim_chance(sim, 50) && sim->founder_count > 1;
	sim->remote = options->seed % 8 == 5;
	bool is_upgraded = sim_chance(sim, 35) || options->upgrade;
	choose_loads(sim);
	choose_faults(sim);
	choose_duration(sim);
	sim->first_version = is_upgraded && !sim_has_load(sim, LOAD_LIVENESS) ? MACHINE_VERSION_OLDEST
	                                                                      : MACHINE_VERSION;
	sim->epoch = sim_has_load(sim, LOAD_OPERATED) && sim_chance(sim, 75) ? EPOCH_2026 : EPOCH_2023;
}

void mix_print(const struct sim *sim)
{
	printf("seed %" PRIu64 "; loads", sim->options.seed);
	FOR_LOADS_WITH (name, load, sim)
		printf(" %s", load->name);
	printf("; faults");
	for (unsigned int i = 0; i < SIM_FAULT_KINDS; i++) {
		if ((sim->options.faults >> i & 1) != 0)
			printf(" %s=%u", sim_fault_names[i], sim->fault_weights[i]);
	}
	if (sim->options.ticks != 0)
		printf("; %" PRIu64 " events", sim->options.ticks);
	else
		printf("; %lld s", (long long)sim->options.duration_ms / 1000);
	if (sim->first_version < MACHINE_VERSION)
		printf("; upgrade from version %u", sim->first_version);
	printf("\n");
}

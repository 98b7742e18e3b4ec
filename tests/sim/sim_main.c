#include "sim/sim_load.h"

#include <inttypes.h>
#include <malloc.h>
#include <signal.h>
#include <sqlite3.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

/* clusterd-sim: runs seeds, each in a process of its own. */

#define LARGE_PAGE (2u << 20)

static const char usage[] =
	"usage: clusterd-sim [--seed N] [--seeds COUNT] [--nodes N] [--seconds N | --ticks N] [--operations N]\n"
	"                    [--LOAD...] [--faults LIST] [--upgrade] [--restless] [--plant NAME] [--plan | --trace | --tail N]\n"
	"       clusterd-sim --bite COUNT [--seed N]\n"
	"\n"
	"  --seed N        the first seed (1)\n"
	"  --seeds COUNT   how many seeds, one after the other (1)\n"
	"  --nodes N       servers: 1 to 7, or mix: 1, 3 or 5, as the seed says (3). With several, a third of the seeds have one or\n"
	"                  two agents beside them\n"
	"  --seconds N     how long things go wrong, in virtual time (40 to 600, as the seed says)\n"
	"  --ticks N       the same in events (3000 for one node)\n"
	"  --operations N  the least number of operations on keys (1000 if the seed chooses 600 s)\n"
	"  --faults LIST   what goes wrong, of power,kill,stop,io,space,clock,calls,workers,clients,partition,net,pause,slow,\n"
	"                  members,flip; or none, or all (as the seed says)\n"
	"  --restless      most jobs are services that change again and again, which some seeds choose by themselves\n"
	"  --LOAD          run this load, and no others than those that are named (as the seed says); see below\n"
	"  --upgrade       upgrade the cluster meanwhile, which a third of the seeds choose by themselves\n"
	"  --plan          only print what each seed chooses\n"
	"  --plant NAME    a mistake to be made, to see that it is found\n"
	"  --trace         tell on stderr what happens\n"
	"  --tail N        of what happened before a failure, tell so much (40)\n"
	"  --bite COUNT    make each mistake in up to COUNT seeds: each must be found. With --nodes: those of several servers.\n"
	"                  With loads: those of these loads. With --plant: that one\n"
	"\n"
	"Exit code 0: all that must hold held. 1: it did not; the seed says where. 2: wrong usage.\n"
	"\n"
	"  clusterd-sim --seed 7 --trace\n";

struct arguments {
	struct sim_options options;
	uint64_t seeds;
	uint64_t bite;
	bool several; /* servers were asked for */
	uint32_t tail;
	char **words; /* as they were given; ends with NULL */
};

static void refuse(const char *what)
{
	fprintf(stderr, "clusterd-sim: %s\n%s", what, usage);
	exit(2);
}

static uint64_t number(const char *text)
{
	char *end;
	uint64_t value = strtoull(text, &end, 10);
	if (*text == '\0' || *end != '\0')
		refuse("a number is wanted");
	return value;
}

static uint32_t nodes_of(const char *text)
{
	uint64_t nodes = strcmp(text, "mix") == 0 ? 0 : number(text);
	if (nodes > SIM_NODES_MAX || (nodes == 0 && strcmp(text, "mix") != 0))
		refuse("1 to 7 nodes are possible");
	return (uint32_t)nodes;
}

static unsigned int faults_of(const char *list)
{
	unsigned int faults = 0;
	if (strcmp(list, "none") == 0)
		return 0;
	if (strcmp(list, "all") == 0)
		return SIM_ALL;
	while (*list != '\0') {
		size_t size = strcspn(list, ",");
		size_t i = 0;
		while (sim_fault_names[i] != NULL &&
		       (strlen(sim_fault_names[i]) != size || strncmp(sim_fault_names[i], list, size) != 0))
			i++;
		if (sim_fault_names[i] == NULL)
			refuse("an unknown fault");
		faults |= 1u << i;
		list += size + (list[size] == ',');
	}
	return faults;
}

static enum sim_plant plant_of(const char *name)
{
	for (int i = 0; i < PLANT_COUNT; i++) {
		if (strcmp(sim_plants[i].name, name) == 0)
			return (enum sim_plant)i;
	}
	refuse("an unknown plant");
	return PLANT_NONE;
}

/* Returns 0 if the option names no load. */
static unsigned int load_of(const char *option)
{
	for (unsigned int id = 0; id < LOAD_COUNT && strncmp(option, "--", 2) == 0; id++) {
		if (strcmp(option + 2, sim_loads[id]->name) == 0)
			return 1u << id;
	}
	return 0;
}

static void check_loads(const struct sim_options *options)
{
	if ((options->loads & SEPARATE_LOADS) != 0 && (__builtin_popcount(options->loads) > 1 || options->restless))
		refuse("--operated, --liveness and --replacing cannot be combined with other loads");
	if (options->loads == LOAD(LIVENESS) && options->upgrade)
		refuse("--liveness cannot be combined with --upgrade");
	for (unsigned int id = 0; id < LOAD_COUNT; id++) {
		if ((options->loads >> id & 1) != 0 && options->nodes < sim_loads[id]->nodes_min) {
			fprintf(stderr, "clusterd-sim: --%s needs at least %u nodes\n", sim_loads[id]->name, sim_loads[id]->nodes_min);
			exit(2);
		}
	}
}

static void parse(int count, char **words, struct arguments *ret)
{
	*ret = (struct arguments){.options = {.seed = 1, .nodes = 3, .faults = SIM_ALL}, .seeds = 1, .tail = 40};
	ret->words = words + 1;
	for (int i = 1; i < count; i++) {
		const char *word = words[i];
		const char *value = i + 1 < count ? words[i + 1] : "";
		if (strcmp(word, "--help") == 0) {
			printf("%s\nLoads:\n", usage);
			for (size_t id = 0; id < LOAD_COUNT; id++)
				printf("  --%-13s %s\n", sim_loads[id]->name, sim_loads[id]->summary);
			exit(0);
		}
		if (strcmp(word, "--trace") == 0) {
			ret->options.trace = true;
			continue;
		}
		if (strcmp(word, "--restless") == 0) {
			ret->options.restless = true;
			continue;
		}
		if (strcmp(word, "--upgrade") == 0) {
			ret->options.upgrade = true;
			continue;
		}
		if (strcmp(word, "--plan") == 0) {
			ret->options.only_plan = true;
			continue;
		}
		if (load_of(word) != 0) {
			ret->options.loads |= load_of(word);
			continue;
		}
		i++;
		ret->options.names_faults |= strcmp(word, "--faults") == 0;
		if (strcmp(word, "--seed") == 0)
			ret->options.seed = number(value);
		else if (strcmp(word, "--seeds") == 0)
			ret->seeds = number(value);
		else if (strcmp(word, "--nodes") == 0)
			ret->several = (ret->options.nodes = nodes_of(value)) != 1;
		else if (strcmp(word, "--seconds") == 0)
			ret->options.duration_ms = 1000 * (int64_t)number(value);
		else if (strcmp(word, "--tail") == 0)
			ret->tail = (uint32_t)number(value);
		else if (strcmp(word, "--ticks") == 0)
			ret->options.ticks = number(value);
		else if (strcmp(word, "--operations") == 0)
			ret->options.operations = number(value);
		else if (strcmp(word, "--faults") == 0)
			ret->options.faults = faults_of(value);
		else if (strcmp(word, "--plant") == 0)
			ret->options.plant = plant_of(value);
		else if (strcmp(word, "--bite") == 0)
			ret->bite = number(value);
		else
			refuse("an unknown option");
	}
	check_loads(&ret->options);
}

/* In a process of its own, for it ends at the first thing that is wrong. true: all held, or, if `quiet`, the injected bug
 * was not found by its own check. */
static bool run_seed(const struct sim_options *options, bool quiet)
{
	int status = 0;
	fflush(stdout);
	pid_t child = fork();
	if (child < 0) {
		perror("clusterd-sim: fork");
		exit(3);
	}
	if (child == 0) {
		prctl(PR_SET_PDEATHSIG, SIGKILL); /* who ends the simulator ends its run */
		if (quiet && (freopen("/dev/null", "w", stdout) == NULL || freopen("/dev/null", "w", stderr) == NULL))
			_exit(3);
		simulation_run(options);
		fflush(stdout);
		exit(0);
	}
	if (waitpid(child, &status, 0) != child)
		exit(3);
	if (WIFSIGNALED(status))
		fprintf(stderr, "seed %" PRIu64 " ended with signal %d\n", options->seed, WTERMSIG(status));
	return WIFEXITED(status) && (WEXITSTATUS(status) == 0 || (quiet && WEXITSTATUS(status) == SIM_OTHER_FINDING));
}

/* The same run fails again: this time with what happened before. */
static void tell_again(const struct arguments *arguments)
{
	struct sim_options options = arguments->options;
	if (!options.trace && arguments->tail > 0) {
		options.tail = arguments->tail;
		if (run_seed(&options, false))
			fprintf(stderr, "seed %" PRIu64 " does NOT fail again: a run does not follow from its seed alone\n", options.seed);
	}
	fprintf(stderr, "to see it: clusterd-sim --seed %" PRIu64, options.seed);
	for (char **word = arguments->words; *word != NULL; word++) {
		if (strcmp(*word, "--seed") == 0 || strcmp(*word, "--seeds") == 0 || strcmp(*word, "--tail") == 0)
			word++;
		else if (strcmp(*word, "--trace") != 0)
			fprintf(stderr, " %s", *word);
	}
	fprintf(stderr, " --trace\n");
}

/* Without loads in the options, the search leaves out the bugs of those loads that have a test of their own. */
static bool concerns(enum sim_plant plant, bool several, const struct sim_options *options)
{
	const struct sim_plant_row *row = &sim_plants[plant];
	if (options->loads != 0)
		return (row->loads & options->loads) != 0;
	return (row->loads & (LOAD(LIVENESS) | LOAD(DEPLOYMENTS) | LOAD(FILES) | LOAD(STEPS))) == 0 &&
	       (row->servers & (several ? SEVERAL_SERVERS : ONE_SERVER)) != 0;
}

/* Every planted mistake is found. */
static int bite(const struct arguments *arguments)
{
	int missed = 0;
	for (int plant = PLANT_NONE + 1; plant < PLANT_COUNT; plant++) {
		bool named = arguments->options.plant == (enum sim_plant)plant;
		if (!named && (arguments->options.plant != PLANT_NONE ||
		               !concerns((enum sim_plant)plant, arguments->several, &arguments->options)))
			continue;
		struct sim_options options = arguments->options;
		uint64_t tried = 0;
		bool held = true;
		options.plant = (enum sim_plant)plant;
		options.loads |= sim_plants[plant].loads;
		if (!arguments->several && (sim_plants[plant].servers & ONE_SERVER) != 0)
			options.nodes = 1;
		for (; tried < arguments->bite && held; tried++) {
			options.seed = arguments->options.seed + (sim_plants[plant].skipped_seeds + tried) % arguments->bite;
			held = run_seed(&options, true);
		}
		if (held)
			printf("%-22s NOT found in %" PRIu64 " seeds\n", sim_plants[plant].name, tried);
		else
			printf("%-22s found by seed %" PRIu64 "\n", sim_plants[plant].name, options.seed);
		missed += held;
	}
	return missed == 0 ? 0 : 1;
}

/* A run uses all of its memory all the time. The heap gets its room at once, in large pages where the system has them; what is not used
 * costs nothing. */
static void set_up_memory(void)
{
	/* Memory that was given back would only be asked for again. */
	mallopt(M_MMAP_THRESHOLD, 32 << 20);
	mallopt(M_TRIM_THRESHOLD, 1 << 30);
	mallopt(M_TOP_PAD, 256 << 20);
	char *first = malloc(LARGE_PAGE);
	uintptr_t begin = ((uintptr_t)first + LARGE_PAGE - 1) / LARGE_PAGE * LARGE_PAGE;
	uintptr_t end = (uintptr_t)sbrk(0);
	if (begin < end)
		madvise((void *)begin, end - begin, MADV_HUGEPAGE); /* or not: it only takes longer */
	free(first);
	/* There is one thread, and SQLite need not lock or count anything. */
	sqlite3_config(SQLITE_CONFIG_SINGLETHREAD);
	sqlite3_config(SQLITE_CONFIG_MEMSTATUS, 0);
}

int main(int count, char **words)
{
	set_up_memory();
	struct arguments arguments;
	int failed = 0;
	parse(count, words, &arguments);
	if (arguments.bite > 0)
		return bite(&arguments);
	uint64_t first = arguments.options.seed;
	for (uint64_t seed = first; seed < first + arguments.seeds; seed++) {
		arguments.options.seed = seed;
		if (!run_seed(&arguments.options, false)) {
			failed++;
			tell_again(&arguments);
		}
	}
	if (arguments.seeds > 1 && !arguments.options.only_plan)
		printf("%" PRIu64 " seeds, %d failed\n", arguments.seeds, failed);
	return failed == 0 ? 0 : 1;
}

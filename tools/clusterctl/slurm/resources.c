/* Computes the CPUs, memory, GPUs and time that options ask for, both for a job and for a step. See request.h. */
#include "request.h"

#include <stdckdint.h>
#include <string.h>

#define COUNT_MAX 1000000

static int refuse_value(const char *name)
{
	slurm_error("Invalid --%s specification", name);
	return EXIT_BAD_VALUE;
}

/* Reads [TYPE:]N, or TYPE alone, which means 1. */
static bool read_typed(const char *text, struct slurm_resources *resources, uint64_t *ret_count)
{
	struct slurm_list parts = list_split(text, ":");
	bool has_count = parts.count > 0 && slurm_read_number(parts.all[parts.count - 1], COUNT_MAX, ret_count);
	*ret_count = has_count ? *ret_count : 1;
	if (parts.count > (has_count ? 1U : 0U))
		list_add(&resources->tags, parts.all[0]);
	return parts.count <= (has_count ? 2U : 1U);
}

static bool read_gres(const char *text, struct slurm_resources *resources)
{
	LIST_EACH (item, list_split(text != NULL && !is_among(text, "none,NONE") ? text : NULL, ",")) {
		const char *start = item + (strncmp(item, "gres:", 5) == 0 || strncmp(item, "gres/", 5) == 0 ? 5 : 0);
		const char *name = slurm_text("%.*s", (int)strcspn(start, ":"), start);
		uint64_t count;
		if (!read_typed(start + strlen(name), resources, &count))
			return false;
		if (strcmp(name, "gpu") == 0) {
			resources->gpus += count;
		} else if (count > 0) {
			list_add(&resources->other_names, name);
			list_add(&resources->other_counts, slurm_text("%s", DECIMAL(count)));
		}
	}
	return true;
}

static int read_gpus(const struct slurm_arguments *arguments, struct slurm_resources *resources)
{
	static const char *const names[] = {"gpus", "gpus-per-node", "gpus-per-task"};
	uint64_t counts[3] = {0};
	if (!read_gres(slurm_option(arguments, "gres"), resources))
		return slurm_error("Invalid generic resource (gres) specification");
	for (size_t i = 0; i < 3; i++) {
		const char *value = slurm_option(arguments, names[i]);
		if (value != NULL && (value[0] == '\0' || !read_typed(value, resources, &counts[i])))
			return refuse_value(names[i]);
	}
	resources->gpus = counts[1] != 0 ? counts[1] : resources->gpus;
	resources->all_gpus = counts[0];
	resources->gpus_per_task = counts[2];
	return 0;
}

static uint64_t larger(uint64_t one, uint64_t other)
{
	return one > other ? one : other;
}

static uint64_t smaller(uint64_t one, uint64_t other)
{
	return one < other ? one : other;
}

/* Returns how many nodes `total` needs, or 0 if either number is 0. */
static uint64_t divide(uint64_t total, uint64_t each)
{
	return each != 0 ? (total + each - 1) / each : 0;
}

/* Without --nodes, the least number is that of the named nodes, and the most is that of the tasks. */
static int read_range(const struct slurm_arguments *arguments, uint64_t *ret_least, uint64_t *ret_most)
{
	const char *text = slurm_option(arguments, "nodes"), *dash = text != NULL ? strchr(text, '-') : NULL;
	struct slurm_list named;
	*ret_least = slurm_read_hosts(slurm_option(arguments, "nodelist"), &named) ? larger(named.count, 1) : 1;
	*ret_most = COUNT_MAX;
	bool is_valid = text == NULL ||
	                (slurm_read_number(slurm_text("%.*s", (int)strcspn(text, "-"), text), COUNT_MAX, ret_least) &&
	                 slurm_read_number(dash != NULL ? dash + 1 : text, COUNT_MAX, ret_most));
	return is_valid && *ret_least > 0 && *ret_least <= *ret_most ? 0 : refuse_value("nodes");
}

/* `resources->nodes` has the wish. `tasks` is 0 if their number depends on the nodes. */
static int choose_nodes(const struct slurm_arguments *arguments, uint64_t tasks, uint64_t per_node,
                        struct slurm_resources *resources)
{
	uint64_t least, most, needed = larger(divide(tasks, per_node), divide(resources->all_gpus, resources->gpus));
	int code = read_range(arguments, &least, &most);
	if (code != 0)
		return code;
	if (resources->has_tasks && tasks < least && slurm_option(arguments, "nodes") == NULL)
		return slurm_error("--nodelist has more nodes than there are tasks; add --nodes to use any of them");
	if (resources->has_tasks && tasks < least)
		least = tasks;
	most = larger(least, smaller(most, needed != 0                ? needed
	                                   : tasks != 0               ? tasks
	                                   : resources->all_gpus != 0 ? resources->all_gpus
	                                                              : most));
	if (needed > most || (resources->has_tasks && needed > tasks))
		return slurm_error("the tasks or the GPUs need %s nodes, which is more than the other options allow",
		                   DECIMAL(needed));
	resources->nodes = smaller(larger(resources->nodes, larger(least, needed)), most);
	resources->most_nodes = most;
	return 0;
}

static int read_tasks(const struct slurm_arguments *arguments, uint64_t otherwise, struct slurm_resources *resources)
{
	uint64_t tasks = 0, per_node = 0, per_gpu = 0, per_task = resources->gpus_per_task;
	if (!slurm_option_count(arguments, "ntasks", &tasks) ||
	    !slurm_option_count(arguments, "ntasks-per-node", &per_node) ||
	    !slurm_option_count(arguments, "ntasks-per-gpu", &per_gpu))
		return EXIT_FAILED;
	if (resources->gpus == 0 && resources->all_gpus == 0)
		resources->all_gpus = divide(tasks, per_gpu);
	if (tasks == 0 && per_node == 0)
		tasks = per_gpu != 0 || per_task == 0 ? per_gpu * resources->all_gpus : resources->all_gpus / per_task;
	if (tasks == 0 && per_node == 0)
		per_node = per_gpu != 0 || per_task == 0 ? per_gpu * resources->gpus : resources->gpus / per_task;
	resources->has_tasks = tasks != 0;
	int code = choose_nodes(arguments, tasks != 0 || per_node != 0 ? tasks : otherwise, per_node, resources);
	if (code != 0)
		return code;
	resources->has_tasks |= per_node != 0;
	resources->tasks = tasks != 0      ? tasks
	                   : per_node != 0 ? per_node * resources->nodes
	                                   : larger(otherwise, resources->nodes);
	resources->gpus = larger(resources->all_gpus != 0 ? divide(resources->all_gpus, resources->nodes)
	                                                  : resources->gpus,
	                         divide(resources->tasks, resources->nodes) * per_task);
	return 0;
}

static int read_cpus(const struct slurm_arguments *arguments, struct slurm_resources *resources)
{
	uint64_t per_gpu = 0, least = 0;
	if (!slurm_option_count(arguments, "cpus-per-task", &resources->cpus_per_task) ||
	    !slurm_option_count(arguments, "cpus-per-gpu", &per_gpu) ||
	    !slurm_option_count(arguments, "mincpus", &least))
		return EXIT_FAILED;
	resources->cpus = divide(resources->tasks, resources->nodes) *
	                  (resources->cpus_per_task != 0 ? resources->cpus_per_task : 1);
	least = per_gpu * resources->gpus > least ? per_gpu * resources->gpus : least;
	resources->cpus = least > resources->cpus ? least : resources->cpus;
	return 0;
}

/* The three options replace each other, unless they come from the same source. */
static int read_memory(const struct slurm_arguments *arguments, struct slurm_resources *resources)
{
	static const char *const names[] = {"mem", "mem-per-cpu", "mem-per-gpu"};
	const uint64_t factors[] = {1, resources->cpus, resources->gpus};
	for (enum option_source source = FROM_COMMAND_LINE; source != NOT_GIVEN; source--) {
		int found = 0;
		for (size_t i = 0; i < 3; i++) {
			uint64_t size;
			if (slurm_option_source(arguments, names[i]) != source)
				continue;
			if (!slurm_read_megabytes(slurm_option(arguments, names[i]), &size) ||
			    ckd_mul(&resources->megabytes, size, factors[i]))
				return refuse_value(names[i]);
			if (found++ > 0)
				return slurm_error("--mem, --mem-per-cpu, and --mem-per-gpu are mutually exclusive.");
			if (factors[i] == 0)
				return slurm_error("--mem-per-gpu needs --gpus or --gres");
			resources->wants_all_memory = size == 0;
			resources->megabytes_per_cpu = i == 1 ? size : 0;
			resources->megabytes_per_gpu = i == 2 ? size : 0;
		}
		if (found > 0)
			break;
	}
	return 0;
}

int slurm_resources_read(const struct slurm_arguments *arguments, uint64_t tasks, uint64_t nodes,
                         struct slurm_resources *ret_resources)
{
	const char *time = slurm_option(arguments, "time");
	*ret_resources = (struct slurm_resources){.nodes = nodes};
	if (time != NULL && !slurm_read_minutes(time, &ret_resources->minutes))
		return refuse_value("time");
	int code = read_gpus(arguments, ret_resources);
	code = code != 0 ? code : read_tasks(arguments, tasks, ret_resources);
	code = code != 0 ? code : read_cpus(arguments, ret_resources);
	return code != 0 ? code : read_memory(arguments, ret_resources);
}

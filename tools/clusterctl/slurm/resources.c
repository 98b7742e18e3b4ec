/* Computes the CPUs, memory, GPUs and time that options ask for, both for a job and for a step. See request.h. */
#include "request.h"

#include <string.h>

#define EXIT_BAD_VALUE 255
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
	uint64_t per_node = counts[1] != 0 ? counts[1] : resources->gpus;
	if (per_node != 0 && counts[0] > per_node)
		return slurm_error("these GPUs need several nodes, but a job runs on one node; submit an array");
	resources->gpus = counts[0] != 0 ? counts[0] : per_node;
	resources->gpus_per_task = counts[2];
	return 0;
}

static int read_tasks(const struct slurm_arguments *arguments, uint64_t otherwise, struct slurm_resources *resources)
{
	const char *nodes = slurm_option(arguments, "nodes");
	uint64_t tasks = 0, per_node = 0, per_gpu = 0, least_nodes = 1;
	if (!slurm_option_count(arguments, "ntasks", &tasks) ||
	    !slurm_option_count(arguments, "ntasks-per-node", &per_node) ||
	    !slurm_option_count(arguments, "ntasks-per-gpu", &per_gpu))
		return EXIT_FAILED;
	if (nodes != NULL &&
	    (!slurm_read_number(slurm_text("%.*s", (int)strcspn(nodes, "-"), nodes), COUNT_MAX, &least_nodes) ||
	     least_nodes == 0))
		return refuse_value("nodes");
	if (least_nodes > 1 || (per_node != 0 && tasks > per_node))
		return slurm_error(
			"--%s asks for several nodes, but a job runs on one node; submit an array, or a task group "
			"with `clusterctl submit --group`",
			least_nodes > 1 ? "nodes" : "ntasks-per-node");
	if (per_gpu != 0 && resources->gpus == 0)
		resources->gpus = (tasks + per_gpu - 1) / per_gpu;
	tasks = tasks != 0 ? tasks : per_node != 0 ? per_node : per_gpu * resources->gpus;
	if (tasks == 0 && resources->gpus_per_task != 0)
		tasks = resources->gpus / resources->gpus_per_task;
	resources->has_tasks = tasks != 0;
	resources->tasks = tasks != 0 ? tasks : otherwise;
	if (resources->tasks * resources->gpus_per_task > resources->gpus)
		resources->gpus = resources->tasks * resources->gpus_per_task;
	return 0;
}

static int read_cpus(const struct slurm_arguments *arguments, struct slurm_resources *resources)
{
	uint64_t per_gpu = 0, least = 0;
	if (!slurm_option_count(arguments, "cpus-per-task", &resources->cpus_per_task) ||
	    !slurm_option_count(arguments, "cpus-per-gpu", &per_gpu) ||
	    !slurm_option_count(arguments, "mincpus", &least))
		return EXIT_FAILED;
	resources->cpus = resources->tasks * (resources->cpus_per_task != 0 ? resources->cpus_per_task : 1);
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
			    __builtin_mul_overflow(size, factors[i], &resources->megabytes))
				return refuse_value(names[i]);
			if (found++ > 0)
				return slurm_error("--mem, --mem-per-cpu, and --mem-per-gpu are mutually exclusive.");
			if (factors[i] == 0)
				return slurm_error("--mem-per-gpu needs --gpus or --gres");
			resources->wants_all_memory = size == 0;
			resources->megabytes_per_cpu = i == 1 ? size : 0;
		}
		if (found > 0)
			break;
	}
	return 0;
}

int slurm_resources_read(const struct slurm_arguments *arguments, uint64_t tasks, struct slurm_resources *ret_resources)
{
	const char *time = slurm_option(arguments, "time");
	*ret_resources = (struct slurm_resources){0};
	if (time != NULL && !slurm_read_minutes(time, &ret_resources->minutes))
		return refuse_value("time");
	int code = read_gpus(arguments, ret_resources);
	code = code != 0 ? code : read_tasks(arguments, tasks, ret_resources);
	code = code != 0 ? code : read_cpus(arguments, ret_resources);
	return code != 0 ? code : read_memory(arguments, ret_resources);
}

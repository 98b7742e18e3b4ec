/* `sinfo` lists the partitions and their nodes. Nodes share a line if all of its fields that are not sums are equal. */
#include "columns.h"
#include "partitions.h"

#include <ctype.h>
#include <inttypes.h>
#include <string.h>
#include <strings.h>

/* The values from NODE_NAMES on are summed over the nodes of a line. */
/* clang-format off */
enum node_value {
	NODE_PARTITION, NODE_PARTITION_NAME, NODE_AVAILABLE, NODE_LIMIT, NODE_DEFAULT_TIME, NODE_STATE,
	NODE_LONG_STATE, NODE_NAME, NODE_CPUS, NODE_MEMORY,
	NODE_USED_MEMORY, NODE_FEATURES, NODE_GRES, NODE_USED_GRES, NODE_REASON,
	NODE_NAMES, NODE_COUNT, NODE_COUNTS, NODE_SHORT_COUNTS, NODE_CPU_COUNTS,
};

const struct slurm_field sinfo_fields[] = {
	{"Partition", 'P', "PARTITION", NODE_PARTITION, 0},
	{"PartitionName", 'R', "PARTITION", NODE_PARTITION_NAME, 0},
	{"Available", 'a', "AVAIL", NODE_AVAILABLE, 0},
	{"Time", 'l', "TIMELIMIT", NODE_LIMIT, 0},
	{"DefaultTime", 'L', "DEFAULTTIME", NODE_DEFAULT_TIME, 0},
	{"StateCompact", 't', "STATE", NODE_STATE, 0},
	{"StateLong", 'T', "STATE", NODE_LONG_STATE, 0},
	{"NodeHost", 'n', "HOSTNAMES", NODE_NAME, 0},
	{"CPUs", 'c', "CPUS", NODE_CPUS, 0},
	{"Memory", 'm', "MEMORY", NODE_MEMORY, 0},
	{"AllocMem", 0, "ALLOCMEM", NODE_USED_MEMORY, 0},
	{"Features", 'f', "AVAIL_FEATURES", NODE_FEATURES, 0},
	{"Gres", 'G', "GRES", NODE_GRES, 0},
	{"GresUsed", 0, "GRES_USED", NODE_USED_GRES, 0},
	{"Reason", 'E', "REASON", NODE_REASON, 0},
	{"NodeList", 'N', "NODELIST", NODE_NAMES, 0},
	{"Nodes", 'D', "NODES", NODE_COUNT, 0},
	{"NodeAIOT", 'F', "NODES(A/I/O/T)", NODE_COUNTS, 0},
	{"NodeAI", 'A', "NODES(A/I)", NODE_SHORT_COUNTS, 0},
	{"CPUsState", 'C', "CPUS(A/I/O/T)", NODE_CPU_COUNTS, 0},
	{0},
};
/* clang-format on */

enum { ALLOCATED, IDLE, OTHER };

struct line {
	const char *key;
	const struct partition *partition;
	const struct slurm_node *first;
	struct slurm_list names;
	uint64_t nodes[3], cpus[3];
};

struct lines {
	struct line *all;
	size_t count;
};

static const char *state_of(const struct slurm_node *node, bool is_long)
{
	static const char *const names[][2] = {{"down*", "down*"}, {"drain", "drained"},   {"drng", "draining"},
	                                       {"idle", "idle"},   {"alloc", "allocated"}, {"mix", "mixed"}};
	bool is_used = node->used_cpus > 0;
	return names[!node->is_up                    ? 0
	             : !node->takes_work             ? 1 + is_used
	             : !is_used                      ? 3
	             : node->used_cpus >= node->cpus ? 4
	                                             : 5][is_long];
}

static const char *list_resources(const struct slurm_node *node, bool only_used)
{
	struct slurm_list list = {0};
	struct json_iterator members;
	struct slice key, ids;
	for (json_iterate(&members, node->resources); json_next(&members, &key, &ids);) {
		const char *name = arena_string(&slurm_arena, key);
		long long unused = only_used ? json_get_number(node->free_resources, name) : 0;
		list_add(&list, slurm_text("%s:%lld", name, (long long)json_count(ids) - unused));
	}
	return list.count > 0 ? list_join(list, ",") : "(null)";
}

static const char *time_text(int64_t time, const char *otherwise, bool has_hours)
{
	int seconds = (int)((time + 999) / 1000 % 86400), hours = seconds / 3600, minutes = seconds / 60 % 60;
	int64_t days = (time + 999) / 1000 / 86400;
	return time == POLICY_NONE ? otherwise
	       : days > 0          ? slurm_text("%" PRId64 "-%02d:%02d:%02d", days, hours, minutes, seconds % 60)
	       : has_hours         ? slurm_text("%02d:%02d:%02d", hours, minutes, seconds % 60)
	       : hours > 0         ? slurm_text("%d:%02d:%02d", hours, minutes, seconds % 60)
	                           : slurm_text("%d:%02d", minutes, seconds % 60);
}

static const char *value_of(const struct line *line, const struct slurm_field *field)
{
	const struct slurm_node *node = line->first;
	const uint64_t *sums = field != NULL && field->value == NODE_CPU_COUNTS ? line->cpus : line->nodes;
	switch (field != NULL ? field->value : -1) {
	case NODE_PARTITION:
		return slurm_text("%s%s", line->partition->name, line->partition->is_default ? "*" : "");
	case NODE_PARTITION_NAME:
		return line->partition->name;
	case NODE_AVAILABLE:
		return "up";
	case NODE_LIMIT:
		return time_text(line->partition->max_time_ms, "infinite", false);
	case NODE_DEFAULT_TIME:
		return time_text(line->partition->default_time_ms, "n/a", false);
	case NODE_STATE:
	case NODE_LONG_STATE:
		return state_of(node, field->value == NODE_LONG_STATE);
	case NODE_NAME:
		return node->name;
	case NODE_CPUS:
		return slurm_text("%" PRIu64, node->cpus);
	case NODE_MEMORY:
	case NODE_USED_MEMORY:
		return slurm_text("%" PRIu64, field->value == NODE_MEMORY ? node->megabytes : node->used_megabytes);
	case NODE_FEATURES:
		return node->tags.count > 0 ? list_join(node->tags, ",") : "(null)";
	case NODE_GRES:
	case NODE_USED_GRES:
		return list_resources(node, field->value == NODE_USED_GRES);
	case NODE_REASON:
		return !node->is_up ? "Not responding" : !node->takes_work ? "Drained" : "none";
	case NODE_NAMES:
		return list_join(line->names, ",");
	case NODE_COUNT:
		return slurm_text("%zu", line->names.count);
	case NODE_SHORT_COUNTS:
		return slurm_text("%" PRIu64 "/%" PRIu64, sums[ALLOCATED], sums[IDLE]);
	case NODE_COUNTS:
	case NODE_CPU_COUNTS:
		return slurm_text("%" PRIu64 "/%" PRIu64 "/%" PRIu64 "/%" PRIu64, sums[ALLOCATED], sums[IDLE],
		                  sums[OTHER], sums[ALLOCATED] + sums[IDLE] + sums[OTHER]);
	default:
		return "";
	}
}

static void add_node(struct lines *lines, const struct slurm_columns *columns, struct line own, bool is_alone)
{
	const struct slurm_node *node = own.first;
	own.key = is_alone ? slurm_text("%s\n%s", node->name, own.partition->name) : "";
	for (size_t i = 0; i < columns->count; i++) {
		if (columns->all[i].field != NULL && columns->all[i].field->value < NODE_NAMES)
			own.key = slurm_text("%s\n%s", own.key, value_of(&own, columns->all[i].field));
	}
	size_t at = 0;
	while (at < lines->count && strcmp(lines->all[at].key, own.key) != 0)
		at++;
	if (at == lines->count) {
		lines->all = slurm_grow(lines->all, lines->count, sizeof *lines->all);
		lines->all[lines->count++] = own;
	}
	struct line *line = &lines->all[at];
	if (list_has(line->names, node->name))
		return;
	bool is_usable = node->is_up && node->takes_work;
	uint64_t used = node->used_cpus < node->cpus ? node->used_cpus : node->cpus;
	list_add(&line->names, node->name);
	line->nodes[used > 0 && node->is_up ? ALLOCATED : is_usable ? IDLE : OTHER]++;
	line->cpus[ALLOCATED] += used;
	line->cpus[is_usable ? IDLE : OTHER] += node->cpus - used;
}

static bool has_state(const struct slurm_node *node, struct slurm_list states)
{
	LIST_EACH (state, states) {
		if (strcasecmp(state, "all") == 0 || strncasecmp(state, state_of(node, true), strlen(state)) == 0 ||
		    strcasecmp(state, state_of(node, false)) == 0)
			return true;
	}
	return states.count == 0;
}

/* The default formats make the columns of names as wide as the longest name. */
static const char *default_format(const struct slurm_arguments *arguments, const struct slurm_node *nodes,
                                  struct slurm_partitions partitions)
{
	size_t node_width = strlen("NODELIST"), width = strlen("PARTITION");
	bool is_long = slurm_option(arguments, "long") != NULL;
	for (; nodes->name != NULL; nodes++)
		node_width = strlen(nodes->name) > node_width ? strlen(nodes->name) : node_width;
	PARTITION_EACH (one, partitions)
		width = strlen(one->name) + one->is_default > width ? strlen(one->name) + one->is_default : width;
	if (slurm_option(arguments, "list-reasons") != NULL)
		return "%20E %N";
	if (slurm_option(arguments, "Node") != NULL)
		return slurm_text("%%%zuN %%.7D %%.%zuP %s", node_width, width,
		                  is_long ? "%.11T %4c %.6m %.8f %20E" : "%6t");
	return slurm_text("%%%zuP %%.5a %%.10l %s %%N", width,
	                  slurm_option(arguments, "summarize") != NULL ? "%.16F"
	                  : is_long                                    ? "%.6D %.11T"
	                                                               : "%.6D %.6t");
}

static void show_node(const struct slurm_node *node, struct slurm_partitions all, const char *next)
{
	struct slurm_list partitions = {0};
	char *state = unconst(slurm_text("%s", node->is_up ? state_of(node, true) : "down"));
	for (char *at = state; *at != '\0'; at++)
		*at = (char)toupper((unsigned char)*at);
	PARTITION_EACH (one, all) {
		if (slurm_partition_has(one, node))
			list_add(&partitions, one->name);
	}
	printf("NodeName=%s%sCPUAlloc=%" PRIu64 " CPUTot=%" PRIu64
	       "%sAvailableFeatures=%s%sGres=%s%sGresUsed=%s%sRealMemory=%" PRIu64 " AllocMem=%" PRIu64
	       "%sState=%s%sPartitions=%s\n",
	       node->name, next, node->used_cpus, node->cpus, next,
	       node->tags.count > 0 ? list_join(node->tags, ",") : "(null)", next, list_resources(node, false), next,
	       list_resources(node, true), next, node->megabytes, node->used_megabytes, next, state, next,
	       list_join(partitions, ","));
}

static const char *memory_text(const char *name, int64_t bytes, const char *otherwise)
{
	return bytes != POLICY_NONE ? slurm_text("%s=%" PRIu64, name, (uint64_t)bytes / MEBIBYTE) : otherwise;
}

static void show_partition(const struct slurm_node *nodes, const struct partition *partition, const char *next)
{
	struct slurm_list members = {0};
	uint64_t cpus = 0;
	for (; nodes->name != NULL; nodes++) {
		if (slurm_partition_has(partition, nodes)) {
			list_add(&members, nodes->name);
			cpus += nodes->cpus;
		}
	}
	printf("PartitionName=%s%sDefault=%s%sDefaultTime=%s%sMaxNodes=UNLIMITED MaxTime=%s%sNodes=%s%sState=UP "
	       "TotalCPUs=%" PRIu64 " TotalNodes=%zu%s%s %s\n",
	       partition->name, next, partition->is_default ? "YES" : "NO", next,
	       time_text(partition->default_time_ms, "NONE", true), next,
	       time_text(partition->max_time_ms, "UNLIMITED", true), next,
	       members.count > 0 ? list_join(members, ",") : "(null)", next, cpus, members.count, next,
	       memory_text("DefMemPerCPU", partition->memory_per_cpu, "DefMemPerNode=UNLIMITED"),
	       memory_text("MaxMemPerNode", partition->max_memory, "MaxMemPerNode=UNLIMITED"));
}

static struct slurm_list names_of(struct slurm_partitions partitions)
{
	struct slurm_list names = {0};
	PARTITION_EACH (one, partitions)
		list_add(&names, one->name);
	return names;
}

int slurm_nodes_show(struct context *context, bool by_node, const char *names, bool is_one_line)
{
	const struct slurm_node *nodes = slurm_nodes_load(context);
	const char *next = is_one_line ? " " : "\n   ";
	struct slurm_partitions partitions;
	struct slurm_list wanted;
	if (nodes == NULL || slurm_partitions_load(context, nodes, &partitions) != 0)
		return EXIT_FAILED;
	if (!slurm_read_hosts(names, &wanted))
		return slurm_error("Invalid hostlist: %s", names);
	for (const struct slurm_node *node = nodes; by_node && names == NULL && node->name != NULL; node++)
		list_add(&wanted, node->name);
	LIST_EACH (name, by_node || names != NULL ? wanted : names_of(partitions)) {
		const struct partition *partition = by_node ? NULL : slurm_partition_named(&partitions, nodes, name);
		const struct slurm_node *node = nodes;
		while (node->name != NULL && strcmp(node->name, name) != 0)
			node++;
		if (by_node && node->name != NULL)
			show_node(node, partitions, next);
		else if (partition != NULL)
			show_partition(nodes, partition, next);
		else
			return slurm_error("%s %s not found", by_node ? "Node" : "Partition", name);
		fputs(is_one_line ? "" : "\n", stdout);
	}
	return 0;
}

int run_sinfo(struct context *context, const struct slurm_arguments *arguments)
{
	struct slurm_list named, wanted = list_split(slurm_option(arguments, "partition"), ",");
	struct slurm_columns columns;
	struct lines lines = {0};
	if (arguments->word_count > 0 || !slurm_read_hosts(slurm_option(arguments, "nodes"), &named))
		return slurm_error("Invalid argument: %s", arguments->word_count > 0 ? arguments->words[0] : "--nodes");
	const struct slurm_node *nodes = slurm_nodes_load(context);
	struct slurm_partitions partitions;
	if (nodes == NULL || slurm_partitions_load(context, nodes, &partitions) != 0 ||
	    columns_read(arguments, sinfo_fields, default_format(arguments, nodes, partitions), &columns) != 0)
		return EXIT_FAILED;
	LIST_EACH (name, wanted.count > 0 ? wanted : names_of(partitions)) {
		const struct partition *partition = slurm_partition_named(&partitions, nodes, name);
		for (const struct slurm_node *node = nodes; partition != NULL && node->name != NULL; node++) {
			if (slurm_partition_has(partition, node) &&
			    (slurm_option(arguments, "list-reasons") == NULL || !node->is_up || !node->takes_work) &&
			    (named.count == 0 || list_has(named, node->name)) &&
			    has_state(node, list_split(slurm_option(arguments, "states"), ",")))
				add_node(&lines, &columns, (struct line){.partition = partition, .first = node},
				         slurm_option(arguments, "Node") != NULL);
		}
	}
	columns_print_header(arguments, &columns);
	for (size_t i = 0; i < lines.count; i++) {
		struct buffer text = BUFFER_EMPTY;
		for (size_t j = 0; j < columns.count; j++)
			columns_append(&columns, j, value_of(&lines.all[i], columns.all[j].field), &text);
		puts(slurm_keep(&text));
	}
	return 0;
}

/* Translates partitions, constraints and lists of nodes into the settings `on` and `nodes`. See request.h. */
#include "request.h"

#include "apps/job_text.h"

#include <stdlib.h>
#include <string.h>

struct wishes {
	const struct slurm_node *nodes;
	const struct slurm_resources *resources;
	struct slurm_list all_tags, any_tags, named, excluded;
	bool is_exclusive;
	struct slurm_partitions partitions;
};

static bool fits(const struct wishes *wishes, const struct partition *partition, const struct slurm_node *node)
{
	const struct slurm_resources *resources = wishes->resources;
	bool has_any = wishes->any_tags.count == 0;
	bool is_selected = !wishes->partitions.are_declared && partition->is_default &&
	                   wishes->all_tags.count + wishes->any_tags.count + wishes->named.count > 0;
	bool fits = (is_selected || slurm_partition_has(partition, node)) &&
	            (wishes->named.count == 0 || list_has(wishes->named, node->name)) &&
	            !list_has(wishes->excluded, node->name) && node->cpus >= resources->cpus &&
	            node->megabytes >= resources->megabytes && slurm_node_count(node, "gpu") >= resources->gpus;
	for (size_t i = 0; i < resources->other_names.count; i++) {
		fits = fits && slurm_node_count(node, resources->other_names.all[i]) >=
		                       strtoull(resources->other_counts.all[i], NULL, 10);
	}
	LIST_EACH (tag, wishes->all_tags)
		fits = fits && slurm_node_has(node, tag);
	LIST_EACH (tag, wishes->any_tags)
		has_any = has_any || slurm_node_has(node, tag);
	return fits && has_any;
}

/* Returns the first of the words that no node has as its name or, with `are_tags`, as a tag. */
static const char *find_unknown(const struct slurm_node *nodes, struct slurm_list words, bool are_tags)
{
	LIST_EACH (word, words) {
		const struct slurm_node *node = nodes;
		while (node->name != NULL && !(are_tags ? slurm_node_has(node, word) : strcmp(node->name, word) == 0))
			node++;
		if (node->name == NULL && !(are_tags && strcmp(word, DEFAULT_PARTITION) == 0))
			return word;
	}
	return NULL;
}

static int read_wishes(const struct slurm_arguments *arguments, struct wishes *wishes)
{
	const char *constraint = slurm_option(arguments, "constraint"), *unknown;
	bool is_choice = constraint != NULL && strchr(constraint, '|') != NULL;
	if (constraint != NULL && strpbrk(constraint, is_choice ? "&,[]()*!" : "[]()*!") != NULL)
		return slurm_error("--constraint can join tags either with & or with |, and has no other operator");
	LIST_EACH (tag, list_split(constraint, "&,|"))
		list_add(is_choice ? &wishes->any_tags : &wishes->all_tags, tag);
	LIST_EACH (tag, wishes->resources->tags)
		list_add(&wishes->all_tags, tag);
	if ((unknown = find_unknown(wishes->nodes, wishes->all_tags, true)) != NULL)
		return slurm_error("no node has the tag %s\n%s: error: " SUBMISSION_FAILED
		                   "Invalid feature specification",
		                   unknown, slurm_name);
	if (!slurm_read_hosts(slurm_option(arguments, "nodelist"), &wishes->named) ||
	    !slurm_read_hosts(slurm_option(arguments, "exclude"), &wishes->excluded) ||
	    find_unknown(wishes->nodes, wishes->named, false) != NULL ||
	    find_unknown(wishes->nodes, wishes->excluded, false) != NULL)
		return slurm_error(SUBMISSION_FAILED "Invalid node name specified");
	if (wishes->named.count > 0 && wishes->named.count < wishes->resources->nodes)
		return slurm_error("--nodelist must name all nodes of the job, or more; use --exclude or --constraint "
		                   "to leave a choice");
	return 0;
}

static bool is_equal(const struct slurm_node *one, const struct slurm_node *other)
{
	return one->cpus == other->cpus && slurm_node_count(one, "gpu") == slurm_node_count(other, "gpu");
}

/* An exclusive job reserves the same on all its nodes, so they must be equal. */
static bool has_enough(const struct wishes *wishes, const struct partition *partition, const struct slurm_node *example)
{
	uint64_t count = 0;
	for (const struct slurm_node *node = wishes->nodes; node->name != NULL && count < wishes->resources->nodes;
	     node++)
		count += fits(wishes, partition, node) && (!wishes->is_exclusive || is_equal(node, example));
	return count == wishes->resources->nodes;
}

/* Returns the fitting node with the fewest CPUs, and of those the one with the least memory. Returns NULL if too few fit. */
static const struct slurm_node *find_smallest(const struct wishes *wishes, const struct partition *partition)
{
	const struct slurm_node *smallest = NULL;
	for (const struct slurm_node *node = wishes->nodes; node->name != NULL; node++) {
		if (fits(wishes, partition, node) &&
		    (smallest == NULL || node->cpus < smallest->cpus ||
		     (node->cpus == smallest->cpus && node->megabytes < smallest->megabytes)) &&
		    has_enough(wishes, partition, node))
			smallest = node;
	}
	return smallest;
}

/* Gives the job more nodes, as far as its options allow, until its share of each one fits. */
static const struct slurm_node *spread(struct slurm_request *request, const struct wishes *wishes)
{
	struct slurm_resources *resources = &request->resources;
	const struct slurm_node *smallest = NULL;
	uint64_t count = 0;
	while (wishes->nodes[count].name != NULL)
		count++;
	count = slurm_option(request->arguments, "array") != NULL ? 1 : count;
	for (uint64_t nodes = 1; smallest == NULL && nodes <= count && nodes <= resources->most_nodes;
	     nodes = resources->nodes + 1) {
		if (slurm_resources_read(request->arguments, 0, nodes, resources) != 0)
			return NULL;
		smallest = find_smallest(wishes, request->partition);
	}
	return smallest;
}

static void write_settings(struct slurm_request *request, const struct wishes *wishes,
                           const struct slurm_node *smallest)
{
	struct slurm_list tags = {0}, names = {0};
	if (wishes->partitions.are_declared)
		job_text_set(request->settings, "partition", "\"%s\"", request->partition->name);
	else if (!request->partition->is_default)
		list_add(&tags, request->partition->tag); /* Listings take the first tag for the partition. */
	LIST_EACH (tag, wishes->all_tags) {
		if (!list_has(tags, tag))
			list_add(&tags, tag);
	}
	if (tags.count > 0)
		job_text_set_list(request->settings, "on", tags.all, tags.count);
	if (!wishes->is_exclusive && wishes->any_tags.count + wishes->named.count + wishes->excluded.count == 0)
		return;
	for (const struct slurm_node *node = wishes->nodes; node->name != NULL; node++) {
		if (fits(wishes, request->partition, node) && (!wishes->is_exclusive || is_equal(node, smallest)))
			list_add(&names, node->name);
	}
	job_text_set_list(request->settings, "nodes", names.all, names.count);
	job_text_set(request->settings, "placement", "pack");
}

static bool is_within_ceilings(const struct slurm_request *request)
{
	const struct partition *partition = request->partition;
	return (partition->max_time_ms == POLICY_NONE || request->time_limit <= partition->max_time_ms) &&
	       (partition->max_memory == POLICY_NONE ||
	        request->resources.megabytes <= (uint64_t)partition->max_memory / MEBIBYTE);
}

/* Takes the first partition with a node that fits. The leader refuses an excess, so that decides only among several. */
static int choose_partition(struct slurm_request *request, const struct wishes *wishes,
                            const struct slurm_node **ret_smallest)
{
	struct slurm_list names = list_split(slurm_option(request->arguments, "partition"), ",");
	const struct partition *usual = slurm_partition_named(&wishes->partitions, wishes->nodes, NULL);
	if (names.count == 0 && usual == NULL)
		return slurm_error(SUBMISSION_FAILED "No partition specified or system default partition");
	if (names.count == 0)
		list_add(&names, usual->name);
	LIST_EACH (name, names) {
		if (slurm_partition_named(&wishes->partitions, wishes->nodes, name) != NULL)
			continue;
		slurm_error("invalid partition specified: %s", name);
		return slurm_error(SUBMISSION_FAILED "Invalid partition name specified");
	}
	for (size_t i = 0; i < 2 * names.count; i++) {
		request->partition = slurm_partition_named(&wishes->partitions, wishes->nodes,
		                                           names.all[i % names.count]);
		*ret_smallest = spread(request, wishes);
		if (*ret_smallest != NULL && is_within_ceilings(request))
			return 0;
		if (*ret_smallest != NULL && i >= names.count)
			return slurm_option(request->arguments, "test-only") == NULL
			               ? 0
			               : slurm_error("the job exceeds a ceiling; see scontrol show partition %s",
			                             request->partition->name);
	}
	slurm_error(
		"too few suitable nodes have that many CPUs, GPUs or so much memory; see sinfo -N -o \"%%N %%P %%c %%m "
		"%%G\"");
	return slurm_error(SUBMISSION_FAILED "Requested node configuration is not available");
}

int slurm_request_place(struct context *context, struct slurm_request *request)
{
	struct slurm_resources *resources = &request->resources;
	struct wishes wishes = {.nodes = slurm_nodes_load(context), .resources = resources};
	const struct slurm_node *smallest = NULL;
	bool is_exclusive = wishes.is_exclusive = slurm_option(request->arguments, "exclusive") != NULL;
	if (wishes.nodes == NULL || slurm_partitions_load(context, wishes.nodes, &wishes.partitions) != 0 ||
	    read_wishes(request->arguments, &wishes) != 0 || choose_partition(request, &wishes, &smallest) != 0)
		return EXIT_FAILED;
	request->is_in_policy = wishes.partitions.are_declared;
	resources->cpus = is_exclusive ? smallest->cpus : resources->cpus;
	resources->gpus = is_exclusive ? slurm_node_count(smallest, "gpu") : resources->gpus;
	if (is_exclusive && resources->megabytes_per_cpu + resources->megabytes_per_gpu != 0)
		resources->megabytes = resources->megabytes_per_cpu * resources->cpus +
		                       resources->megabytes_per_gpu * resources->gpus;
	if (resources->wants_all_memory || resources->megabytes > smallest->megabytes)
		resources->megabytes = smallest->megabytes;
	if (resources->wants_all_memory && request->partition->max_memory != POLICY_NONE &&
	    resources->megabytes > (uint64_t)request->partition->max_memory / MEBIBYTE)
		resources->megabytes = (uint64_t)request->partition->max_memory / MEBIBYTE;
	write_settings(request, &wishes, smallest);
	return 0;
}

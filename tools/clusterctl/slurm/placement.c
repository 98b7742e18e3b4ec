/* Translates partitions, constraints and lists of nodes into the settings `on` and `nodes`. See request.h. */
#include "nodes.h"
#include "request.h"

#include "apps/job_text.h"

#include <stdlib.h>
#include <string.h>

struct wishes {
	const struct slurm_node *nodes;
	const struct slurm_resources *resources;
	struct slurm_list all_tags, any_tags, named, excluded;
};

static bool fits(const struct wishes *wishes, const char *partition, const struct slurm_node *node)
{
	const struct slurm_resources *resources = wishes->resources;
	bool is_default = strcmp(partition, DEFAULT_PARTITION) == 0, has_any = wishes->any_tags.count == 0;
	bool is_selected = !is_default || wishes->all_tags.count + wishes->any_tags.count + wishes->named.count > 0;
	bool fits = (is_default || slurm_node_has(node, partition)) && (is_selected || !node->only_selected) &&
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
	if (wishes->named.count > 1 && slurm_option(arguments, "nodes") == NULL)
		return slurm_error("--nodelist asks for several nodes, but a job runs on one node; add --nodes=1 to "
		                   "use any of them");
	return 0;
}

/* Returns the fitting node with the fewest CPUs, and of those the one with the least memory, or NULL. */
static const struct slurm_node *find_smallest(const struct wishes *wishes, const char *partition)
{
	const struct slurm_node *smallest = NULL;
	for (const struct slurm_node *node = wishes->nodes; node->name != NULL; node++) {
		if (fits(wishes, partition, node) &&
		    (smallest == NULL || node->cpus < smallest->cpus ||
		     (node->cpus == smallest->cpus && node->megabytes < smallest->megabytes)))
			smallest = node;
	}
	return smallest;
}

static void write_settings(struct slurm_request *request, const struct wishes *wishes, bool is_exclusive)
{
	struct slurm_list tags = {0}, names = {0};
	if (strcmp(request->partition, DEFAULT_PARTITION) != 0)
		list_add(&tags, request->partition); /* Listings take the first tag for the partition. */
	LIST_EACH (tag, wishes->all_tags) {
		if (!list_has(tags, tag))
			list_add(&tags, tag);
	}
	if (tags.count > 0)
		job_text_set_list(request->settings, "on", tags.all, tags.count);
	if (!is_exclusive && wishes->any_tags.count + wishes->named.count + wishes->excluded.count == 0)
		return;
	for (const struct slurm_node *node = wishes->nodes; node->name != NULL; node++) {
		if (fits(wishes, request->partition, node) && (!is_exclusive || node->cpus == request->resources.cpus))
			list_add(&names, node->name);
	}
	job_text_set_list(request->settings, "nodes", names.all, names.count);
	job_text_set(request->settings, "placement", "pack");
}

int slurm_request_place(struct context *context, struct slurm_request *request)
{
	struct slurm_resources *resources = &request->resources;
	struct slurm_list partitions = list_split(slurm_option(request->arguments, "partition"), ",");
	struct wishes wishes = {.nodes = slurm_nodes_load(context), .resources = resources};
	const struct slurm_node *smallest = NULL;
	bool is_exclusive = slurm_option(request->arguments, "exclusive") != NULL;
	if (wishes.nodes == NULL || read_wishes(request->arguments, &wishes) != 0)
		return EXIT_FAILED;
	const char *unknown = find_unknown(wishes.nodes, partitions, true);
	if (unknown != NULL) {
		slurm_error("invalid partition specified: %s", unknown);
		return slurm_error(SUBMISSION_FAILED "Invalid partition name specified");
	}
	if (partitions.count == 0)
		list_add(&partitions, DEFAULT_PARTITION);
	for (size_t i = 0; i < partitions.count && smallest == NULL; i++)
		smallest = find_smallest(&wishes, request->partition = partitions.all[i]);
	if (smallest == NULL) {
		slurm_error("no suitable node has that many CPUs, GPUs or so much memory; see sinfo -N -o \"%%N %%P "
		            "%%c %%m %%G\"");
		return slurm_error(SUBMISSION_FAILED "Requested node configuration is not available");
	}
	resources->cpus = is_exclusive ? smallest->cpus : resources->cpus;
	if (is_exclusive && resources->megabytes_per_cpu != 0)
		resources->megabytes = resources->megabytes_per_cpu * resources->cpus;
	if (resources->wants_all_memory || resources->megabytes > smallest->megabytes)
		resources->megabytes = smallest->megabytes;
	write_settings(request, &wishes, is_exclusive);
	return 0;
}

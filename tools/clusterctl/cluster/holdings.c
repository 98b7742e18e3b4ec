/* See holdings.h. This also has `node holdings`. */
#include "holdings.h"

#include "ask.h"

#include "queries/volumes.h"

#define RESPONSE_MS 5000

struct slice holdings_of(struct context *context, const char *node)
{
	struct slice json;
	client_set_timeout(context->client, msec_earlier(context->timeout, RESPONSE_MS));
	int code = try_json(context, REQUEST(list_holdings, ListHoldings, .member = unconst(node)), &json);
	if (code == ERR_NOT_FOUND) { /* The volumes may have outlasted their node. */
		try_row(context, SQL(VOLUMES_OF_NODE, node), &json);
		json = slice_of(cell_text(context, json, 0));
	}
	client_set_timeout(context->client, context->timeout);
	return json;
}

const char *holdings_names(struct context *context, struct slice holdings, const char *list)
{
	struct buffer names = BUFFER_EMPTY;
	struct arena *arena = &context->arena;
	JSON_EACH (item, json_get(holdings, list)) {
		const char *job = json_keep(arena, json_get(item, "job"));
		const char *name = json_keep(arena, json_kind(item) == JSON_STRING ? item : json_get(item, "name"));
		buffer_append_string(&names, names.size != 0 ? ", " : "");
		if (json_get_number(item, "instance") != 0)
			buffer_format(&names, "%s of instance %lld", json_keep(arena, json_get(item, "process")),
			              json_get_number(item, "instance"));
		else if (job[0] == '\0' || strcmp(job, "all-jobs") == 0)
			buffer_append_string(&names, name);
		else
			buffer_format(&names, "%s%s%s.%lld", job, name[0] != '\0' ? "/" : "", name,
			              json_get_number(item, "task"));
		if (strcmp(list, "copies") == 0)
			buffer_format(&names, " (%s)", json_keep(arena, json_get(item, "state")));
	}
	const char *text = arena_string(arena, buffer_slice(&names));
	buffer_finish(&names);
	return text;
}

void holdings_print(struct context *context, struct slice holdings, const char *list, const char *what)
{
	const char *names = holdings_names(context, holdings, list);
	if (names[0] != '\0')
		fprintf(stderr, "%s: %s: %s\n", json_keep(&context->arena, json_get(holdings, "name")), what, names);
}

/* The warning about volumes has already said that their jobs cannot run elsewhere. */
static bool binds_other_jobs(struct slice holdings)
{
	JSON_EACH (job, json_get(holdings, "bound_jobs")) {
		bool has_volume = false;
		JSON_EACH (volume, json_get(holdings, "volumes"))
			has_volume = has_volume || slice_equal(json_get(volume, "job"), job);
		if (!has_volume)
			return true;
	}
	return false;
}

void holdings_warn(struct context *context, const char *node, struct slice holdings)
{
	const char *volumes = holdings_names(context, holdings, "volumes");
	if (holdings.size == 0)
		print_error("warning: cannot tell whether %s has volumes; see clusterctl volume list", node);
	else if (volumes[0] != '\0')
		print_error("warning: these volumes exist only on %s, so their tasks cannot run elsewhere: %s", node,
		            volumes);
	holdings_print(context, holdings, "host_paths", "writable paths whose files stay behind");
	holdings_print_leftovers(context, holdings);
}

void holdings_print_leftovers(struct context *context, struct slice holdings)
{
	holdings_print(context, holdings, "copies", "other copies of volumes on its disk");
	if (binds_other_jobs(holdings))
		holdings_print(context, holdings, "bound_jobs", "jobs whose settings allow no other available node");
}

int run_node_holdings(struct context *context, const struct arguments *arguments)
{
	static const char *const flags[] = {"vote", "stored_files", "store"};
	static const char *const lists[] = {"tasks",   "steps",  "only_here", "bound_jobs",
	                                    "volumes", "copies", "host_paths"};
	struct slice json;
	if (!check_text(arguments->values[0], "the node name"))
		return EXIT_USAGE;
	int code = ask_json(context, REQUEST(list_holdings, ListHoldings, .member = unconst(arguments->values[0])),
	                    &json);
	if (code == 0 && context->form != OUTPUT_TABLE)
		output_object(context->form, json, stdout);
	if (code != 0 || context->form != OUTPUT_TABLE)
		return code;
	for (size_t i = 0; i < sizeof flags / sizeof *flags; i++)
		printf("%-14s%s\n", flags[i], json_get_bool(json, flags[i]) ? "yes" : "no");
	for (size_t i = 0; i < sizeof lists / sizeof *lists; i++) {
		const char *names = holdings_names(context, json, lists[i]);
		printf("%-14s%s\n", lists[i],
		       names[0] != '\0'                                    ? names
		       : json_kind(json_get(json, lists[i])) == JSON_ARRAY ? "none"
		                                                           : "unknown");
	}
	if (!json_get_bool(json, "steps_known"))
		print_error("warning: the node has not told the leader which steps it runs");
	if (!json_get_bool(json, "copies_known"))
		print_error("warning: the node has not told the leader which copies of volumes it has");
	return EXIT_DONE;
}

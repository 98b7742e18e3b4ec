/* `node drain`: starts or cancels a drain, and follows it until the node is empty and the service tasks that left it
 * are healthy elsewhere. */
#include "ask.h"
#include "cluster/holdings.h"
#include "interrupt.h"
#include "job_query.h"

#include "base/json_reader.h"
#include "lang/parser.h"
#include "queries/jobs.h"
#include "queries/volumes.h"
#include "queries/cluster.h"

#include <string.h>

#define DEFAULT_DEADLINE_MS (3600 * 1000)
#define POLL_MS 200
#define STILL_DRAINING \
	"clusterctl: %s is still draining; the drain continues in the background\nSee: clusterctl node status\n"

enum column { DRAIN, NODE, FIRST_ALLOCATION, SERVICES, BATCH, SYSTEM };

struct drain {
	struct context *context;
	const char *name;
	struct waiting waiting;
	msec deadline;              /* by --deadline; this and the next are waiting times */
	msec explain_at;            /* once, when the progress has not changed for a while */
	const char *node;           /* its id */
	long long first_allocation; /* the oldest one that was on the node; 0: there was none */
	char shown[160];
};

/* Says what each service that is still on the node waits for. */
static void explain_services(struct drain *drain)
{
	struct slice rows;
	drain->explain_at = MSEC_NEVER;
	try_json(drain->context, SQL(SERVICES_ON_NODE, drain->node), &rows);
	JSON_EACH (row, rows) {
		struct buffer told = BUFFER_EMPTY;
		tell_any_obstacle(drain->context, (uint64_t)cell_number(row, 0), cell_text(drain->context, row, 1),
		                  &told);
		buffer_finish(&told);
	}
}

/* Prints the progress if it has changed, and waits for the next poll. */
static int show_and_wait(struct drain *drain, const char *progress)
{
	if (strcmp(progress, drain->shown) != 0) {
		fprintf(stderr, "%s: %s\n", drain->name, progress);
		drain->explain_at = waiting_time(&drain->waiting) + OBSTACLE_MS;
	} else if (waiting_time(&drain->waiting) >= drain->explain_at) {
		explain_services(drain);
	}
	snprintf(drain->shown, sizeof drain->shown, "%s", progress);
	if (wait_more(&drain->waiting, NULL) == 0)
		return 0;
	fprintf(stderr, STILL_DRAINING, drain->name);
	return EXIT_TIME;
}

static int await_empty(struct drain *drain)
{
	struct slice row;
	char progress[sizeof drain->shown];
	int code;
	while ((code = ask_row(drain->context, SQL(DRAIN_PROGRESS, drain->name), &row)) == 0 &&
	       cell_is(row, DRAIN, "draining")) {
		snprintf(progress, sizeof progress, "draining; tasks left: %lld service, %lld batch, %lld system",
		         cell_number(row, SERVICES), cell_number(row, BATCH), cell_number(row, SYSTEM));
		if ((code = show_and_wait(drain, progress)) != 0)
			return code;
	}
	if (code == 0 && !cell_is(row, DRAIN, "drained"))
		return FAIL_WITH(EXIT_FAILED, "the drain of %s was cancelled", drain->name);
	return code;
}

/* A task that had to stop before its replacement started may still be unavailable when the node is empty. */
static int await_replacements(struct drain *drain)
{
	struct slice row;
	const char *first = DECIMAL(drain->first_allocation);
	char progress[sizeof drain->shown];
	int code = ask_row(drain->context, SQL(DRAINED_BOUND, drain->node, first), &row);
	long long bound = cell_number(row, 0);
	if (bound > 0)
		fprintf(stderr, "%s: tasks that stay stopped because their volumes are on this node: %lld\n",
		        drain->name, bound);
	while (code == 0 && drain->first_allocation != 0) {
		code = ask_row(drain->context, SQL(DRAINED_UNHEALTHY, drain->node, first), &row);
		long long unhealthy = cell_number(row, 0) - bound;
		if (unhealthy <= 0)
			break;
		if (waiting_time(&drain->waiting) >= drain->deadline) {
			print_error(
				"warning: the deadline has passed; service tasks without a healthy replacement: %lld",
				unhealthy);
			break;
		}
		snprintf(progress, sizeof progress, "empty; replacements that are not healthy yet: %lld", unhealthy);
		code = show_and_wait(drain, progress);
	}
	return code;
}

/* A step that can run only here and has started since `first` does not count, because there may always be one. */
static size_t count_awaited_steps(struct slice holdings, struct slice first)
{
	size_t count = 0;
	JSON_EACH (step, json_get(holdings, "steps")) {
		bool awaited = !json_get_bool(step, "only_here");
		JSON_EACH (old, awaited ? SLICE("") : json_get(first, "steps"))
			awaited = awaited || (json_get_number(old, "instance") == json_get_number(step, "instance") &&
			                      json_get_number(old, "ref") == json_get_number(step, "ref"));
		count += awaited;
	}
	return count;
}

static int await_steps(struct drain *drain)
{
	struct context *context = drain->context;
	struct slice holdings, first = {0};
	char progress[sizeof drain->shown];
	int code;
	while ((code = ask_json(context, REQUEST(list_holdings, ListHoldings, .member = unconst(drain->name)),
	                        &holdings)) == 0) {
		bool known = json_get_bool(holdings, "steps_known");
		first = first.size == 0 && known ? holdings : first;
		size_t count = count_awaited_steps(holdings, first);
		if (json_is(json_get(holdings, "drain"), ""))
			return FAIL_WITH(EXIT_FAILED, "the drain of %s was cancelled", drain->name);
		if (known && count == 0)
			break;
		if (waiting_time(&drain->waiting) >= drain->deadline)
			return FAIL_WITH(EXIT_TIME, "the deadline has passed, and steps continue on %s: %s",
			                 drain->name,
			                 known ? holdings_names(context, holdings, "steps") : "it has not said which");
		snprintf(progress, sizeof progress, "steps left: %zu", count);
		if ((code = show_and_wait(drain, known ? progress : "waiting for the node to list its steps")) != 0)
			break;
	}
	return code;
}

static void name_steps(struct context *context, const char *node)
{
	struct slice holdings = holdings_of(context, node);
	holdings_print(context, holdings, "steps", "steps that are still running");
	holdings_print(context, holdings, "only_here",
	               "steps that still start here, because no other node can run them");
}

static void name_volumes(struct context *context, const char *node)
{
	struct slice holdings = holdings_of(context, node);
	holdings_warn(context, node, holdings);
	JSON_EACH (volume, json_get(holdings, "volumes"))
		fprintf(stderr, "To move it: clusterctl volume move %s %s --task %lld --node OTHER\n",
		        json_keep(&context->arena, json_get(volume, "job")),
		        json_keep(&context->arena, json_get(volume, "name")), json_get_number(volume, "task"));
}

static int drain_and_wait(struct context *context, Clusterd__Wire__Request *request, bool awaits_steps)
{
	struct drain drain = {
		.context = context,
		.name = request->drain_node->member,
		.waiting = {.context = context, .interval = POLL_MS},
		.deadline = (msec)request->drain_node->within_ms,
	};
	struct slice row;
	waiting_time(&drain.waiting); /* the deadline counts from here */
	int code = ask_row(context, SQL(DRAIN_PROGRESS, drain.name), &row);
	drain.node = cell_text(context, row, NODE);
	drain.first_allocation = cell_number(row, FIRST_ALLOCATION);
	if (code == 0)
		code = ask_simple(context, request, SLICE(""));
	if (code == 0) {
		if (try_row(context, SQL(CLUSTER_IS_PAUSED), &row) == 0 && row.size != 0)
			print_error("warning: the cluster is paused, so the drain waits until you run: clusterctl "
			            "setting set paused false");
		interrupt_say(STILL_DRAINING, drain.name);
		code = await_empty(&drain);
	}
	if (code == 0)
		code = await_replacements(&drain);
	if (code == 0)
		name_steps(context, drain.name);
	if (code == 0 && awaits_steps)
		code = await_steps(&drain);
	if (code == 0 && drain.shown[0] != '\0')
		fprintf(stderr, "%s: drained\n", drain.name);
	return code;
}

int run_node_drain(struct context *context, const struct arguments *arguments)
{
	Clusterd__Wire__DrainNode body = CLUSTERD__WIRE__DRAIN_NODE__INIT;
	const char *deadline = flag_value(arguments, "--deadline");
	msec within = DEFAULT_DEADLINE_MS;
	if (deadline != NULL && parser_duration(slice_of(deadline), &within) != 0)
		return FAIL_WITH(EXIT_USAGE, "--deadline must be a duration such as 30s or 1h, not \"%s\"", deadline);
	body.member = unconst(arguments->values[0]);
	body.within_ms = (uint64_t)within;
	body.awaits_people = deadline == NULL;
	body.cancel = flag_given(arguments, "--cancel");
	body.force = flag_given(arguments, "--force");
	bool waits = !body.cancel && !flag_given(arguments, "--detach");
	if (!waits && flag_given(arguments, "--steps"))
		return FAIL_WITH(EXIT_USAGE, "--steps waits, so it cannot be combined with --detach or --cancel");
	Clusterd__Wire__Request *request = REQUEST_WITH(drain_node, &body);
	int code = need_client(context);
	if (code != 0)
		return code;
	if (!body.cancel)
		name_volumes(context, body.member);
	if (waits)
		return drain_and_wait(context, request, flag_given(arguments, "--steps"));
	code = ask_simple(context, request, SLICE(""));
	if (code == 0 && !body.cancel)
		name_steps(context, body.member);
	return code;
}

/* `node drain`: starts or cancels a drain, and follows it until the node is empty and the service tasks that left it
 * are healthy elsewhere. */
#include "ask.h"
#include "interrupt.h"
#include "job_query.h"

#include "base/json_reader.h"
#include "lang/parser.h"
#include "queries/listings.h"

#include <string.h>

#define DEFAULT_DEADLINE_MS (3600 * 1000)
#define POLL_MS 200
#define STILL_DRAINING \
	"clusterctl: %s is still draining; the drain continues in the background\nSee: clusterctl node status\n"

/* Of several nodes that have had the name, this is the one that is alive, or else the one that was drained last. */
static const char node_sql[] =
	"SELECT coalesce(n.drain, ''), CAST(n.id AS TEXT), min(a.id), sum(j.type = 'service'), sum(j.type = 'batch'),"
	" sum(j.type = 'system')"
	" FROM (SELECT * FROM node WHERE name = ?1 OR CAST(id AS TEXT) = ?1"
	"  ORDER BY name = ?1 DESC, state = 'alive' DESC, drain_until_ms DESC LIMIT 1) AS n"
	" LEFT JOIN allocation AS a INDEXED BY allocation_finished ON a.finished_ms IS NULL AND a.node = n.id"
	" LEFT JOIN job AS j ON j.id = a.job";

enum column { DRAIN, NODE, FIRST_ALLOCATION, SERVICES, BATCH, SYSTEM };

/* Tasks of active services that ran on node ?1 as allocation ?2 or later, and have no healthy allocation now. */
static const char unhealthy_sql[] = "SELECT count(*) FROM (SELECT DISTINCT a.job, a.task FROM rollout AS r"
				    " CROSS JOIN job AS j ON j.id = r.job CROSS JOIN allocation AS a ON a.job = j.id"
				    " WHERE j.type = 'service' AND j.state <> 'stopping' AND a.task < j.count"
				    " AND a.node = CAST(?1 AS INTEGER) AND a.id >= CAST(?2 AS INTEGER)"
				    " EXCEPT SELECT job_id, task FROM " HEALTHY_ENDPOINTS ")";

/* Those of them that cannot leave the node. A server of an earlier release lacks the table. */
static const char bound_sql[] = "SELECT count(*) FROM (SELECT DISTINCT a.job, a.task FROM rollout AS r"
				" CROSS JOIN job AS j ON j.id = r.job CROSS JOIN allocation AS a ON a.job = j.id"
				" JOIN volume AS v ON v.job IN (j.name, 'all-jobs') AND " VOLUME_IS_OF_TASK
				" WHERE j.type = 'service' AND j.state <> 'stopping' AND a.task < j.count"
				" AND a.node = CAST(?1 AS INTEGER) AND a.id >= CAST(?2 AS INTEGER)"
				" AND v.node = (SELECT name FROM node WHERE id = a.node)"
				" EXCEPT SELECT job_id, task FROM " HEALTHY_ENDPOINTS ")";

struct drain {
	struct context *context;
	const char *name;
	msec give_up_at;  /* by --timeout */
	msec deadline_at; /* by --deadline */
	msec explain_at;  /* once, when the progress has not changed for a while */
	struct buffer node;
	long long first_allocation; /* the oldest one that was on the node; 0: there was none */
	char shown[160];
};

/* Says what each service that is still on the node waits for. */
static void explain_services(struct drain *drain)
{
	static const char sql[] =
		"SELECT DISTINCT j.id, j.name FROM allocation AS a INDEXED BY allocation_finished"
		" JOIN job AS j ON j.id = a.job"
		" WHERE a.finished_ms IS NULL AND a.node = CAST(?1 AS INTEGER) AND j.type = 'service'";
	const char *node = buffer_string(&drain->node);
	struct buffer name = BUFFER_EMPTY;
	struct reply reply;
	drain->explain_at = MSEC_NEVER;
	if (try_ask(drain->context, QUERY(sql, &node, 1), &reply) != 0)
		return;
	JSON_EACH (row, reply.payload) {
		struct buffer told = BUFFER_EMPTY;
		tell_any_obstacle(drain->context, (uint64_t)json_number(json_at(row, 0)),
		                  json_text(json_at(row, 1), &name), &told);
		buffer_finish(&told);
	}
	reply_finish(&reply);
	buffer_finish(&name);
}

/* Prints the progress if it has changed, and waits for the next poll. */
static int show_and_wait(struct drain *drain, const char *progress)
{
	struct client *client = drain->context->client;
	if (strcmp(progress, drain->shown) != 0) {
		fprintf(stderr, "%s: %s\n", drain->name, progress);
		drain->explain_at = client_clock(client) + OBSTACLE_MS;
	} else if (client_clock(client) >= drain->explain_at) {
		explain_services(drain);
	}
	snprintf(drain->shown, sizeof drain->shown, "%s", progress);
	if (client_clock(client) >= drain->give_up_at) {
		fprintf(stderr, STILL_DRAINING, drain->name);
		return EXIT_TIME;
	}
	client_idle(client, client_clock(client) + POLL_MS);
	return 0;
}

static int await_empty(struct drain *drain)
{
	struct buffer row = BUFFER_EMPTY;
	struct buffer state = BUFFER_EMPTY;
	char progress[sizeof drain->shown];
	int code = 0;
	while (code == 0) {
		if (query_row(drain->context, node_sql, &drain->name, 1, &row) != 0)
			code = report(drain->context);
		if (code != 0 || strcmp(row_text(&row, DRAIN, &state), "draining") != 0)
			break;
		snprintf(progress, sizeof progress, "draining; tasks left: %lld service, %lld batch, %lld system",
		         row_number(&row, SERVICES), row_number(&row, BATCH), row_number(&row, SYSTEM));
		code = show_and_wait(drain, progress);
	}
	if (code == 0 && strcmp(buffer_string(&state), "drained") != 0) {
		fprintf(stderr, "clusterctl: the drain of %s was cancelled\n", drain->name);
		code = EXIT_FAILED;
	}
	buffer_finish(&state);
	buffer_finish(&row);
	return code;
}

/* A task that had to stop before its replacement started may still be unavailable when the node is empty. */
static int await_replacements(struct drain *drain)
{
	struct buffer row = BUFFER_EMPTY;
	char first[24];
	char progress[sizeof drain->shown];
	const char *parameters[] = {buffer_string(&drain->node), first};
	int code = 0;
	snprintf(first, sizeof first, "%lld", drain->first_allocation);
	long long bound = query_row(drain->context, bound_sql, parameters, 2, &row) == 0 ? row_number(&row, 0) : 0;
	if (bound > 0)
		fprintf(stderr, "%s: tasks that stay stopped because their volumes are on this node: %lld\n",
		        drain->name, bound);
	while (code == 0 && drain->first_allocation != 0) {
		int asked = query_row(drain->context, unhealthy_sql, parameters, 2, &row);
		if (asked != 0 && asked != ERR_INVALID) /* a server of the previous release lacks the tables */
			code = report(drain->context);
		long long unhealthy = row_number(&row, 0) - bound;
		if (unhealthy <= 0)
			break;
		if (client_clock(drain->context->client) >= drain->deadline_at) {
			fprintf(stderr,
			        "clusterctl: warning: the deadline has passed; service tasks without a healthy "
			        "replacement: %lld\n",
			        unhealthy);
			break;
		}
		snprintf(progress, sizeof progress, "empty; replacements that are not healthy yet: %lld", unhealthy);
		code = show_and_wait(drain, progress);
	}
	buffer_finish(&row);
	return code;
}

static int note_tasks(struct drain *drain)
{
	struct buffer row = BUFFER_EMPTY;
	int code = query_row(drain->context, node_sql, &drain->name, 1, &row) != 0 ? report(drain->context) : 0;
	row_text(&row, NODE, &drain->node);
	drain->first_allocation = row_number(&row, FIRST_ALLOCATION);
	buffer_finish(&row);
	return code;
}

static void warn_if_paused(const struct drain *drain)
{
	static const char sql[] = "SELECT count(*) FROM setting WHERE name = 'paused' AND value = 'true'";
	struct buffer row = BUFFER_EMPTY;
	if (query_row(drain->context, sql, NULL, 0, &row) == 0 && row_number(&row, 0) > 0)
		fprintf(stderr, "clusterctl: warning: the cluster is paused, so the drain waits until you run: "
		                "clusterctl setting set paused false\n");
	buffer_finish(&row);
}

static int drain_and_wait(struct context *context, Clusterd__Wire__Request *request)
{
	msec now = client_clock(context->client);
	struct drain drain = {
		.context = context,
		.name = request->drain_node->member,
		.give_up_at = context->timeout_given ? now + context->timeout : MSEC_NEVER,
		.deadline_at = now + (msec)request->drain_node->within_ms,
	};
	int code = note_tasks(&drain);
	if (code == 0)
		code = ask_simple(context, request, SLICE(""));
	if (code == 0) {
		warn_if_paused(&drain);
		interrupt_say(STILL_DRAINING, drain.name);
		code = await_empty(&drain);
	}
	if (code == 0)
		code = await_replacements(&drain);
	if (code == 0 && drain.shown[0] != '\0')
		fprintf(stderr, "%s: drained\n", drain.name);
	buffer_finish(&drain.node);
	return code;
}

int run_node_drain(struct context *context, const struct arguments *arguments)
{
	Clusterd__Wire__DrainNode body = CLUSTERD__WIRE__DRAIN_NODE__INIT;
	const char *deadline = flag_value(arguments, "--deadline");
	msec within = DEFAULT_DEADLINE_MS;
	if (deadline != NULL && parser_duration(slice_of(deadline), &within) != 0) {
		fprintf(stderr, "clusterctl: --deadline must be a duration such as 30s or 1h, not \"%s\"\n", deadline);
		return EXIT_USAGE;
	}
	body.member = unconst(arguments->values[0]);
	body.within_ms = (uint64_t)within;
	body.cancel = flag_value(arguments, "--cancel") != NULL;
	body.force = flag_value(arguments, "--force") != NULL;
	Clusterd__Wire__Request *request = REQUEST_WITH(drain_node, &body);
	int code = need_client(context);
	if (code != 0)
		return code;
	if (!body.cancel)
		warn_of_volumes(body.member, volumes_of_node(context, body.member, true));
	if (body.cancel || flag_value(arguments, "--detach") != NULL)
		return ask_simple(context, request, SLICE(""));
	return drain_and_wait(context, request);
}

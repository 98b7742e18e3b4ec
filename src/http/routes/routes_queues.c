/* The routes for the limits of queues, for what runs and waits, and for the activity of workflows over time. */
#include "http/routes/instance_filter.h"

#include "queries/workload.h"

#define MINUTE_MS 60000
#define STEP_MAX_MS (24 * 3600 * 1000)

static void list_limits(struct exchange *exchange)
{
	struct query query = query_begin(
		"SELECT name || iif(is_prefix, '*', '') AS pattern, concurrency FROM queue_limit");
	query_filter(exchange, &query, "WHERE pattern > ?", "after");
	query_reply_list(exchange, &query, "ORDER BY pattern");
}

static void set_limit(struct exchange *exchange)
{
	if (parameter_number(exchange, "concurrency") == 0)
		reply_invalid(exchange, "concurrency must be at least 1; to hold the instances of a queue, pause them");
	else
		handle_native(exchange);
}

/* The backlog at the end of a period is today's, less what has been added since. The current period always has a row. */
static const char activity_sql[] =
	"SELECT * FROM (SELECT time_ms, started, retried, completed, failed, cancelled, mean_ms, longest_ms,"
	" iif(?5 = '0', 0, max(0, (SELECT count(*) FROM pi_instance WHERE finished_ms IS NULL AND ?3 IN ('', +process))"
	"  - ifnull(sum(started + retried - completed - failed - cancelled)"
	"   OVER (ORDER BY time_ms ROWS BETWEEN 1 FOLLOWING AND UNBOUNDED FOLLOWING), 0))) AS backlog"
	" FROM (SELECT minute_ms - minute_ms % ?2 AS time_ms, sum(started) AS started, sum(retried) AS retried,"
	"  sum(completed) AS completed, sum(failed) AS failed, sum(cancelled) AS cancelled,"
	"  sum(total_ms) / nullif(sum(completed), 0) AS mean_ms,"
	"  iif(sum(completed), max(longest_ms), NULL) AS longest_ms"
	"  FROM (SELECT * FROM workflow_activity WHERE minute_ms >= ?1 - ?1 % ?2 AND ?3 IN ('', process)"
	"   UNION ALL SELECT CAST((julianday('now') - 2440587.5) * 86400000 AS INTEGER), '', 0, 0, 0, 0, 0, 0, 0)"
	"  GROUP BY 1))"
	" WHERE time_ms > CAST(?4 AS INTEGER)";

static void list_activity(struct exchange *exchange)
{
	int64_t step = parameter_find(exchange, "step") != NULL ? parameter_number(exchange, "step") : MINUTE_MS;
	if (step < MINUTE_MS || step > STEP_MAX_MS || step % MINUTE_MS != 0) {
		reply_invalid(exchange, "step must be a whole number of minutes, from 1m to 24h");
		return;
	}
	struct query query = query_begin(activity_sql);
	query_add_number(exchange, &query, "", parameter_number(exchange, "since"));
	query_add_number(exchange, &query, "", step);
	query_add_text(exchange, &query, "", parameter_text(exchange, "process"));
	query_add_number(exchange, &query, "", parameter_number(exchange, "after"));
	const struct parameter_value *backlog = parameter_find(exchange, "backlog");
	query_add_number(exchange, &query, "", backlog == NULL || backlog->number != 0);
	query_reply_list(exchange, &query, "ORDER BY time_ms");
}

static void query_workload(struct exchange *exchange, const Clusterd__Wire__Response *response, struct slice reasons)
{
	static const char *const filters[] = {"name", "state", "started_by", "node", "owner", "after"};
	struct query query = query_begin(WORKLOAD_PAGE);
	(void)response;
	query_add_text(exchange, &query, "", arena_string(&exchange->arena, reasons));
	for (size_t i = 0; i < sizeof filters / sizeof *filters; i++)
		query_add_text(exchange, &query, "", parameter_text(exchange, filters[i]));
	query_reply_list(exchange, &query, "ORDER BY position");
}

static void list_workload(struct exchange *exchange)
{
	const char *state = parameter_text(exchange, "state");
	if (state[0] != '\0' && strcmp(state, "running") != 0 && strcmp(state, "waiting") != 0) {
		reply_invalid(exchange, "state must be running or waiting");
		return;
	}
	if (strcmp(parameter_text(exchange, "consistency"), "local") == 0) { /* Only the leader has explanations. */
		native_prepare(exchange, &exchange->native, BODY(QUERY));
		query_workload(exchange, NULL, SLICE("{}"));
		return;
	}
	native_prepare(exchange, &exchange->native, BODY(EXPLAIN_WORKLOAD));
	native_send(&exchange->native, SLICE(""), query_workload);
}

#define PATTERN PATH("pattern", AS_TEXT, "The name of a queue, or a prefix followed by *", .field = "pattern")

/* clang-format off */
const struct route queue_routes[] = {
	{"GET", "/v1/queue-limits", "listQueueLimits", "List the limits of queues", list_limits,
	 .request = BODY(QUERY), .permission = PERMISSION_READ,
	 .response = LIST_OF("QueueLimit{pattern:string,concurrency:integer}"),
	 .parameters = PARAMETERS(PAGE(AS_TEXT))},
	{"PUT", "/v1/queue-limits/{pattern*}", "setQueueLimit", "Let a queue, or each queue with a prefix, run several instances",
	 set_limit, .request = BODY(SET_QUEUE_LIMIT),
	 .parameters = PARAMETERS(PATTERN,
		MEMBER("concurrency", AS_NUMBER, "From 1 to 1000", .field = "concurrency", .required = true))},
	{"DELETE", "/v1/queue-limits/{pattern*}", "deleteQueueLimit", "Remove the limit of a queue or a prefix", handle_native,
	 .request = BODY(SET_QUEUE_LIMIT), .parameters = PARAMETERS(PATTERN)},
	{"GET", "/v1/quotas", "listQuotas", "List the limits of people and namespaces, and what they have reserved",
	 handle_native, .request = BODY(LIST_QUOTAS),
	 .response = "[Quota{owner:string,cpu:number?,reserved_cpu:number?,memory:integer?,reserved_memory:integer?,"
	             "gpus:integer?,reserved_gpus:integer?,max_priority:integer?}]"},
	{"GET", "/v1/workload", "listWorkload", "List the tasks and steps that wait, and then those that run", list_workload,
	 .request = BODY(EXPLAIN_WORKLOAD),
	 .response = LIST_OF("Work{position:integer,kind:(job|step),name:string,state:(running|waiting),count:integer,job:integer?,"
	                     "task:integer?,instance:integer?,ref:integer?,started_by:string?,priority:integer?,cpu:number?,"
	                     "memory:integer?,resources:any,resource_ids:any,node:string?,since_ms:integer,reason:string?,why:string?,"
	                     "owner?:string?,label?:string?}"),
	 .parameters = PARAMETERS(QUERY("name", AS_TEXT, "Only this job or process"),
		QUERY("state", AS_TEXT, "Only running or only waiting work", .shape = "(running|waiting)"),
		QUERY("started_by", AS_TEXT, "Only what this token started"), QUERY("node", AS_TEXT, "Only what runs on this node"),
		QUERY("owner", AS_TEXT, "Only the personal jobs of this Unix user, and what the token of this name started"),
		PAGE(AS_NUMBER))},
	{"GET", "/v1/activity", "listActivity", "Count the instances that started and ended in each period", list_activity,
	 .request = BODY(QUERY),
	 .response = LIST_OF("Activity{time_ms:integer,started:integer,retried:integer,completed:integer,failed:integer,"
	                     "cancelled:integer,mean_ms:integer?,longest_ms:integer?,backlog:integer}"),
	 .parameters = PARAMETERS(QUERY("process", AS_TEXT, "Only this workflow"),
		QUERY("backlog", AS_BOOL, "With false, `backlog` is 0, which saves counting the unfinished instances"),
		QUERY("since", AS_NUMBER, "Only periods from this time on, in ms since 1970"),
		QUERY("step", AS_DURATION, "The length of a period, in whole minutes; default 1m"), PAGE(AS_NUMBER))},
	{.method = NULL},
};
/* clang-format on */

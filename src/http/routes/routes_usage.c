/* The routes for the use of CPU, memory and disk. daemon/usage/usage_report.c writes the response of the first. */
#include "http/internal.h"
#include "queries/usage.h"

#define VALUES "cpu:number,memory:integer,disk:integer"
#define KILL "UsageKill{time_ms:integer,version:integer,kills:integer}"
#define DETAILS ",kills:integer,killed?:[" KILL "],step_ms?:integer,points?:[UsagePoint{time_ms:integer," VALUES "}]"

static void list_attempts(struct exchange *exchange)
{
	struct query query = query_begin("");
	query_add_number(exchange, &query, INSTANCE_USAGE_RANKED, (int64_t)exchange->id);
	query_filter(exchange, &query, "WHERE rank > ?", "after");
	query_reply_list(exchange, &query, "ORDER BY rank");
}

static void get_attempts(struct exchange *exchange)
{
	query_require(exchange, "pi_instance", "workflow", list_attempts);
}

/* clang-format off */
const struct route usage_routes[] = {
	{"GET", "/v1/usage", "readUsage", "Read the CPU, memory and disk that nodes and jobs use, or their peaks",
	 handle_native, .request = BODY(READ_USAGE),
	 .response = "{nodes:[NodeUsage{node:string," VALUES DETAILS "}],"
	             "jobs:[JobUsage{job:string,node:string," VALUES DETAILS ",version:integer,first_kill?:" KILL
	             "}],omitted:integer,unavailable:[string]}",
	 .parameters = PARAMETERS(
		QUERY("span", AS_DURATION, "Report the peaks of this period, such as 12h; at most 7d", .field = "span_ms"),
		QUERY("until", AS_NUMBER, "Its end, in milliseconds since 1970; default: now", .field = "until_ms"),
		QUERY("job", AS_TEXT, "Only the job with this name; with `span`, add its points", .field = "job"),
		QUERY("node", AS_TEXT, "Only the node with this name; with `span` and no `job`, add its points",
		      .field = "node_name"))},
	{"GET", "/v1/instances/{id}/usage", "listAttemptUsage",
	 "List the CPU time and peak memory of an instance's attempts, the highest peak first", get_attempts,
	 .request = BODY(QUERY), .tokens = FOR_CLIENTS, .parameters = PARAMETERS(INSTANCE, PAGE(AS_NUMBER)),
	 .response = LIST_OF("AttemptUsage{rank:integer,ref:integer,process:string?,attempt:integer,allocation:integer?,"
	                     "cpu:number?,cpu_ms:integer,memory:integer?,peak_memory:integer}")},
	{.method = NULL},
};
/* clang-format on */

/* The route for the use of CPU, memory and disk. daemon/usage/usage_report.c writes its response. */
#include "http/internal.h"

#define VALUES "cpu:number,memory:integer,disk:integer"
#define KILL "UsageKill{time_ms:integer,version:integer,kills:integer}"
#define DETAILS ",kills:integer,killed?:[" KILL "],step_ms?:integer,points?:[UsagePoint{time_ms:integer," VALUES "}]"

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
	{.method = NULL},
};
/* clang-format on */

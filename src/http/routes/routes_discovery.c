/* Tells other programs where the healthy tasks of jobs are: `route` in the format of Traefik's HTTP provider, and
 * `metrics` in that of Prometheus's http_sd. Without a quorum both routes fail, and these programs keep what they have. */
#include "http/internal.h"

#include "catalog/tables/jobs/ingress_table.h"
#include "queries/jobs.h"

#define ROWS_MAX 100000

/* clang-format off */
#define SETTING(name) \
	"(SELECT value FROM job_setting WHERE name = e.job AND version = e.version AND setting = '" name "')"
#define HOST_PORT "printf(iif(instr(e.address, ':'), '[%s]:%d', '%s:%d'), e.address, e.port)"

/* A part of the route whose port is in the row `p`. */
#define PART(name) \
	"(SELECT value FROM job_setting WHERE name = e.job AND version = e.version" \
	" AND setting = replace(p.setting, 'port', '" name "'))"

/* The second route of a job is called JOB-2, and so on. A route has several rules while a rollout changes it. The older
 * ones get their version as a suffix. Only the ingress serves wildcard hosts, redirects and options. */
#define ROUTES \
	"SELECT job || iif(max(version) OVER same = max(version) OVER (PARTITION BY job), ''," \
	"  '--' || max(version) OVER same) AS router, rule, url FROM (SELECT" \
	"  e.job || rtrim('-' || trim(p.setting, 'route.p'), '-') AS job, e.version, trim(" \
	"  coalesce('Host(`' || " PART("host") " || '`)', '') ||" \
	"  coalesce(' && PathPrefix(`' || " PART("path") " || '`)', ''), ' &') AS rule," \
	"  'http://' || " HOST_PORT " AS url FROM endpoint AS e CROSS JOIN job_setting AS p ON p.name = e.job" \
	"  AND p.version = e.version AND p.setting GLOB 'route.*port' AND p.value = e.port_name" \
	"  WHERE NOT " HAS_ROUTE_OPTIONS("e.job", "e.version") ")" \
	" WHERE NOT instr(rule, '*') WINDOW same AS (PARTITION BY job, rule) ORDER BY router, url"

#define TARGETS \
	"SELECT " HOST_PORT ", coalesce(" SETTING("metrics.path") ", '/metrics'), e.job, CAST(e.task AS TEXT), e.node" \
	" FROM " HEALTHY_ENDPOINTS " AS e WHERE e.port_name = " SETTING("metrics.port") \
	" ORDER BY e.job, e.task, e.allocation"
/* clang-format on */

static void split_row(struct slice row, struct slice *cells, size_t count)
{
	struct json_iterator iterator;
	struct slice key;
	json_iterate(&iterator, row);
	for (size_t i = 0; i < count; i++) {
		if (!json_next(&iterator, &key, &cells[i]))
			cells[i] = SLICE("null");
	}
}

/* A partial answer would take tasks out of service. */
static bool is_complete(struct exchange *exchange, const Clusterd__Wire__Response *response)
{
	if (response->rows->truncated)
		reply_error(exchange, ERR_LIMIT, "there are too many endpoints for one response");
	return !response->rows->truncated;
}

static void end_service(struct json_writer *json)
{
	json_end_array(json);
	json_end_object(json);
	json_end_object(json);
}

static void write_members(struct exchange *exchange, struct slice rows, bool services)
{
	struct json_writer *json = &exchange->json;
	struct json_iterator iterator;
	struct slice last = SLICE("");
	struct slice key;
	struct slice row;
	json_begin_object(json, services ? "services" : "routers");
	for (json_iterate(&iterator, rows); json_next(&iterator, &key, &row);) {
		struct slice cells[3];
		split_row(row, cells, 3);
		bool first = !slice_equal(cells[0], last);
		if (first && services && last.size != 0)
			end_service(json);
		if (first)
			json_begin_object(json, unquote(exchange, cells[0]));
		if (first && services) {
			json_begin_object(json, "loadBalancer");
			json_begin_array(json, "servers");
		} else if (first) {
			json_write_raw(json, "rule", cells[1]);
			json_write_raw(json, "service", cells[0]);
			json_end_object(json);
		}
		if (services) {
			json_begin_object(json, NULL);
			json_write_raw(json, "url", cells[2]);
			json_end_object(json);
		}
		last = cells[0];
	}
	if (services)
		end_service(json);
	json_end_object(json);
}

/* Traefik refuses empty sections, so without routes the response is {}. */
static void reply_traefik(struct exchange *exchange, const Clusterd__Wire__Response *response, struct slice payload)
{
	if (!is_complete(exchange, response))
		return;
	json_begin_object(&exchange->json, NULL);
	if (json_count(payload) > 0) {
		json_begin_object(&exchange->json, "http");
		write_members(exchange, payload, false);
		write_members(exchange, payload, true);
		json_end_object(&exchange->json);
	}
	json_end_object(&exchange->json);
	reply_json(exchange);
}

static void reply_prometheus(struct exchange *exchange, const Clusterd__Wire__Response *response, struct slice payload)
{
	static const char *const labels[] = {"__metrics_path__", "job", "task", "node"};
	struct json_writer *json = &exchange->json;
	struct json_iterator iterator;
	struct slice key;
	struct slice row;
	if (!is_complete(exchange, response))
		return;
	json_begin_array(json, NULL);
	for (json_iterate(&iterator, payload); json_next(&iterator, &key, &row);) {
		struct slice cells[5];
		split_row(row, cells, 5);
		json_begin_object(json, NULL);
		json_begin_array(json, "targets");
		json_write_raw(json, NULL, cells[0]);
		json_end_array(json);
		json_begin_object(json, "labels");
		for (size_t i = 0; i < 4; i++)
			json_write_raw(json, labels[i], cells[i + 1]);
		json_end_object(json);
		json_end_object(json);
	}
	json_end_array(json);
	reply_json(exchange);
}

static void get_traefik(struct exchange *exchange)
{
	struct query query = query_begin(ROUTES);
	query_send(exchange, &query, ROWS_MAX, reply_traefik);
}

static void get_prometheus(struct exchange *exchange)
{
	struct query query = query_begin(TARGETS);
	query_send(exchange, &query, ROWS_MAX, reply_prometheus);
}

/* clang-format off */
const struct route discovery_routes[] = {
	{"GET", "/v1/discovery/traefik", "discoverRoutes", "List the routes of jobs for Traefik's HTTP provider", get_traefik,
	 .request = BODY(QUERY), .permission = PERMISSION_READ,
	 .parameters = PARAMETERS(CONSISTENCY), .response = "{http?:any}"},
	{"GET", "/v1/discovery/prometheus", "discoverTargets", "List the tasks that have metrics for Prometheus's http_sd",
	 get_prometheus, .request = BODY(QUERY), .permission = PERMISSION_READ, .parameters = PARAMETERS(CONSISTENCY),
	 .response = "[{targets:[string],labels:any}]"},
	{.method = NULL},
};
/* clang-format on */

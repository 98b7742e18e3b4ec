/* The settings and references of definitions that are read with SQL, and the endpoints and routes that templates read. */
#ifndef CLUSTERD_CATALOG_SERVICES_H
#define CLUSTERD_CATALOG_SERVICES_H

#include "base/buffer.h"
#include "base/time.h"
#include "catalog/tables/columns.h"
#include "catalog/tables/jobs/ingress_table.h"

#include <stdint.h>

/* clang-format off */
#define SERVICE_STATEMENTS(X) \
	X(STATEMENT_JOB_SETTING_PUT, "INSERT OR REPLACE INTO job_setting VALUES (?1, ?2, ?3, ?4)") \
	X(STATEMENT_JOB_SETTING_EXISTS, "SELECT 1 FROM job_setting WHERE name = ?1 AND version = ?2 AND setting = ?3") \
	X(STATEMENT_REFERENCE_PUT, "INSERT OR IGNORE INTO definition_reference" ROW_INSERT(REFERENCE_COLUMNS)) \
	X(STATEMENT_LAST_RUNS, "SELECT (SELECT state = 'failed' FROM job WHERE parent = ?1" \
	  " AND state IN ('completed', 'failed') ORDER BY id DESC LIMIT 1)," \
	  " (SELECT finished_ms FROM job WHERE parent = ?1 AND state = 'completed' ORDER BY id DESC LIMIT 1)") \
	X(STATEMENT_ENDPOINTS, "SELECT " ROW_NAMES(ENDPOINT_COLUMNS) " FROM endpoint WHERE job = ?1 AND port_name = ?2" \
	  " ORDER BY address, port, node, task") \
	X(STATEMENT_ROUTES, "SELECT " ROW_NAMES(ROUTE_COLUMNS) " FROM route" \
	  " WHERE redirect IS NULL AND host GLOB '[*]*' IS NOT 1" \
	  " AND NOT " HAS_ROUTE_OPTIONS("route.job", "(SELECT version FROM job WHERE id = job_id)") \
	  " ORDER BY host, length(path) DESC, path, " \
	  ROUTE_ORDER("route.job", "job_id")) \
	X(STATEMENT_ROUTE_ORDER, "SELECT " ROUTE_ORDER("?1", "?2")) \
	X(STATEMENT_ROUTE_ORDER_PASS, "INSERT OR REPLACE INTO route_order VALUES (?1, ?3, " ROUTE_ORDER("?1", "?2") ")") \
	X(STATEMENT_INGRESS_TABLE, INGRESS_TABLE_SQL)

#define REFERENCE_COLUMNS(FIRST, NEXT) \
	FIRST(struct slice, name, name) \
	NEXT(uint32_t, version, number) \
	NEXT(struct slice, kind, name) \
	NEXT(struct slice, target, name) \
	NEXT(uint32_t, target_version, number)
struct catalog_reference { ROW_MEMBERS(REFERENCE_COLUMNS) };
/* clang-format on */

struct catalog;

/* Returns 1, 0 or an error. */
int catalog_job_setting_exists(struct catalog *catalog, struct slice name, uint32_t version, const char *setting);
int catalog_job_setting_put(struct catalog *catalog, struct slice name, uint32_t version, const char *setting,
                            struct slice value);
int catalog_reference_put(struct catalog *catalog, const struct catalog_reference *row);

/* If two jobs have the same route, the one with the lower order is served. That order is the job's id, unless the job
 * continues a stopped one, which passes its own order on. */
int catalog_route_order_pass(struct catalog *catalog, struct slice name, uint64_t stopped_job, uint64_t job);
int catalog_route_order(struct catalog *catalog, struct slice name, uint64_t job, uint64_t *ret_order);

/* Summarizes the retained runs of a periodic job. `ret_success_ms` is 0 if none has completed. */
int catalog_last_runs(struct catalog *catalog, uint64_t job, bool *ret_failed, msec *ret_success_ms);

/* clang-format off */
#define ENDPOINT_COLUMNS(FIRST, NEXT) \
	FIRST(struct slice, address, text) \
	NEXT(uint16_t, port, number) \
	NEXT(struct slice, node, text) \
	NEXT(uint32_t, task, number)
struct catalog_endpoint { ROW_MEMBERS(ENDPOINT_COLUMNS) };
/* clang-format on */

/* Sorted by address and port. */
int catalog_endpoints(struct catalog *catalog, struct slice job, struct slice port,
                      void (*each)(void *context, const struct catalog_endpoint *endpoint), void *context);

/* clang-format off */
#define ROUTE_COLUMNS(FIRST, NEXT) \
	FIRST(struct slice, host, text, "coalesce(host, '')") /* in lower case; may be empty */ \
	NEXT(struct slice, path, text, "coalesce(path, '')") /* may be empty */ \
	NEXT(struct slice, job, text) \
	NEXT(struct slice, port_name, text)
struct catalog_route { ROW_MEMBERS(ROUTE_COLUMNS) };
/* clang-format on */

/* Sorted by host, then with the longest path first, then with the oldest job first. Redirects and wildcard hosts are
 * left out, because a template of an earlier release does not expect them. */
int catalog_routes(struct catalog *catalog, void (*each)(void *context, const struct catalog_route *route),
                   void *context);

int catalog_ingress_table(struct catalog *catalog, struct buffer *out);

#endif

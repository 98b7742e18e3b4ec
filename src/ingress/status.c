/* Describes the routes for `clusterctl ingress status`, and runs the periodic check whose failure is the problem
 * `certificate`. */
#include "ingress/ingress.h"

#include "base/json_writer.h"
#include "base/memory.h"
#include "coordinator/problems/rules.h"
#include "os/clock.h"

#include <time.h>

#define WARNING_PART 6 /* of its life is left when a certificate should long have been renewed */
#define LIST_SIZE 100  /* after this many bytes, further hosts are only counted */

/* For a local name, that of the authority, since each node signs its own as needed. */
static struct slice certificate_of(const struct ingress_table *table, const char *host)
{
	enum certificate_source source = table_source(table, host);
	return source == FROM_UPLOAD  ? table_upload(table, host)
	       : source == FROM_LOCAL ? table_value(table, AUTHORITY, "")
	       : source == FROM_ACME  ? table_value(table, ISSUED, host)
	                              : SLICE("");
}

/* Why the host has no certificate, or no new one. The result is empty if nothing has failed. */
static const char *find_reason(const struct ingress_table *table, const char *host, struct buffer *ret_reason)
{
	enum certificate_source source = table_source(table, host);
	json_get_text(source == FROM_ACME ? table_value(table, ATTEMPT, host) : SLICE(""), "error", ret_reason);
	if (source == FROM_NOWHERE && host_is_valid(host))
		buffer_append_string(ret_reason, "a wildcard needs a certificate from `clusterctl ingress upload`");
	if (source == FROM_UPLOAD && keys_time_left(table_upload(table, host), WARNING_PART) < wall_ms())
		buffer_append_string(ret_reason, "the uploaded certificate is near or past its end; upload a new one");
	return buffer_string(ret_reason);
}

/* Lists the hosts without a good certificate. Returns the first for which there is a reason, or else the first, or NULL. */
static const char *list_hosts(const struct ingress_table *table, struct buffer *out, struct buffer *ret_reason)
{
	const char *chosen = NULL;
	size_t more = 0;
	for (const struct ingress_route *route = table->hosts; route != NULL; route = route->hh.next) {
		struct slice certificate = certificate_of(table, route->host);
		if (!host_is_valid(route->host) || keys_time_left(certificate, WARNING_PART) > wall_ms())
			continue;
		if ((ret_reason->size == 0 && *find_reason(table, route->host, ret_reason) != '\0') || chosen == NULL)
			chosen = route->host;
		time_t end = (time_t)(keys_time_left(certificate, 0) / 1000);
		char date[32];
		strftime(date, sizeof date, "%F %R UTC", gmtime(&end));
		if (out->size > LIST_SIZE)
			more++;
		else if (end == 0)
			buffer_format(out, "%s has no certificate; ", route->host);
		else
			buffer_format(out, "the certificate of %s ends on %s; ", route->host, date);
	}
	if (more > 0)
		buffer_format(out, "other such hosts: %zu; ", more);
	return chosen;
}

/* Prints one line, which rule_failed_run splits into the problem's cause and remedy. */
bool task_check(const struct ingress_table *table)
{
	struct buffer reason = BUFFER_EMPTY;
	struct buffer cause = BUFFER_EMPTY;
	const char *host = list_hosts(table, &cause, &reason);
	const struct ingress_route *taken = table->routes;
	while (taken < table->routes + table->route_count && taken->taken_by == NULL)
		taken++;
	bool duplicate = taken < table->routes + table->route_count;
	if (duplicate)
		buffer_format(&cause, "the route %s%s of job %s is not served, because job %s has it; ", taken->host,
		              taken->path, taken->job, taken->taken_by);
	if (reason.size > 0) { /* A long reason loses its start, where Caddy says what it was doing. */
		buffer_format(&cause, "for %s: ", host);
		size_t room = cause.size + strlen("...") < PROBLEM_CAUSE_MAX
		                      ? PROBLEM_CAUSE_MAX - cause.size - strlen("...")
		                      : 0;
		buffer_format(&cause, "%s%s; ", reason.size > room ? "..." : "",
		              buffer_string(&reason) + (reason.size > room ? reason.size - room : 0));
	}
	for (size_t i = 0; i < cause.size; i++)
		cause.data[i] = cause.data[i] == '\n' ? ' ' : cause.data[i];
	bool passes = cause.size == 0;
	if (!passes)
		fprintf(stderr, "clusterctl: %.*s" CERTIFICATES_REMEDY "%s%sSee: clusterctl ingress status\n",
		        (int)(cause.size - 2 < PROBLEM_CAUSE_MAX ? cause.size - 2 : PROBLEM_CAUSE_MAX), cause.data,
		        host == NULL ? ""
		        : table_source(table, host) == FROM_ACME
		                ? "Check that each name is public and leads to port 80 of the ingress. To order again "
		                  "at once, repeat `clusterctl ingress enable`. "
		                : "Supply a certificate with `clusterctl ingress upload`. ",
		        duplicate ? "Remove the duplicate route from one of the jobs. " : "");
	buffer_finish(&cause);
	buffer_finish(&reason);
	return passes;
}

/* --- the report --- */

static void write_certificate(struct json_writer *json, struct slice text, const char *otherwise)
{
	char issuer[128] = "";
	X509 *certificate = keys_certificate(text);
	if (certificate == NULL) {
		json_write_string(json, "certificate", otherwise);
		json_write_null(json, "issuer");
		json_write_null(json, "expires_ms");
		return;
	}
	X509_NAME_get_text_by_NID(X509_get_issuer_name(certificate), NID_commonName, issuer, sizeof issuer);
	msec end = keys_time_left(text, 0);
	json_write_string(json, "certificate", end >= wall_ms() ? "valid" : "expired");
	json_write_string(json, "issuer", issuer);
	json_write_int(json, "expires_ms", end);
	X509_free(certificate);
}

static void write_route(struct json_writer *json, const struct ingress_table *table, const struct ingress_route *route,
                        struct slice unreachable)
{
	struct buffer reason = BUFFER_EMPTY;
	struct buffer problem = BUFFER_EMPTY;
	bool failed = *find_reason(table, route->host, &reason) != '\0';
	if (route->host[0] != '\0' && !host_is_valid(route->host))
		buffer_append_string(&problem, "not served: a host cannot begin with a dot, or have two in a row");
	else if (route->taken_by != NULL)
		buffer_format(&problem, "not served: job %s has the same route", route->taken_by);
	else if (route->auth[0] != '\0' && table_secret(table, LOGINS, route->auth) == NULL)
		buffer_format(&problem, "not served: the secret %s is missing; put lines of USER:PASSWORD into it",
		              route->auth);
	else if (failed)
		buffer_append_slice(&problem, buffer_slice(&reason));
	else if (route->upstreams == NULL && route->redirect[0] == '\0')
		buffer_append_string(&problem, route->idle
		                                       ? "no version of the job that has this route has a healthy task"
		                                       : "the job has no healthy task");
	JSON_EACH (row, unreachable) {
		if (problem.size == 0 && route->upstreams != NULL && json_is(json_at(row, 0), route->job))
			buffer_format(
				&problem,
				"not served by node %s, which cannot join private networks; see `clusterctl doctor`",
				json_text(json_at(row, 1), &reason));
	}
	json_begin_object(json, NULL);
	json_write_string(json, "host", route->host[0] != '\0' ? route->host : "*");
	json_write_string(json, "path", route->path);
	json_write_string(json, "job", route->job);
	json_write_uint(json, "tasks", route->upstreams != NULL ? route->upstreams->count : 0);
	write_certificate(json, certificate_of(table, route->host),
	                  !host_is_valid(route->host) ? "none"
	                  : failed                    ? "failed"
	                                              : "pending");
	json_write_string(json, "problem", problem.size > 0 ? buffer_string(&problem) : NULL);
	json_end_object(json);
	buffer_finish(&problem);
	buffer_finish(&reason);
}

void ingress_describe_routes(const struct ingress_table *table, struct slice unreachable, struct buffer *out)
{
	struct json_writer json = {.out = out};
	json_begin_array(&json, NULL);
	for (size_t i = 0; i < table->route_count; i++)
		write_route(&json, table, &table->routes[i], unreachable);
	json_end_array(&json);
}

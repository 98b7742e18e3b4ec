/* Writes the jobs of the ingress. Each runs `clusterctl ingress task`, which needs the node's socket, and so must be trusted. */
#include "queries/own_jobs/writers.h"

#include "apps/ingress/caddy.h"
#include "base/json_reader.h"
#include "coordinator/problems/rules.h"

#define SERVICE_END                                                                      \
	"  priority = 90\n"                                                              \
	"  templates = {\"" INGRESS_TABLE_FILE "\": \"" INGRESS_TEMPLATE "\"}\n"         \
	"  on_change = \"HUP\"\n"                                                        \
	"  update = {min_healthy: 1s, drain: 0s, auto_revert: true, stop_first: true}\n" \
	"  backoff_max = 5s\n"                                                           \
	"  stop_children = false\n"                                                      \
	"  stop_grace = 15s\n"                                                           \
	"}\n"

/* `argument` follows the role on the command line, unless it is empty. */
static void begin(struct slice options, const char *name, const char *type, const char *role, struct slice argument,
                  struct buffer *out)
{
	struct slice nodes = json_get(options, "nodes");
	buffer_format(out, "job %s {\n  type = %s\n  exec = [\"sh\", \"-c\", ", name, type);
	json_quote(out, SLICE("exec \"$(command -v clusterctl || echo \"$0\")\" ingress task \"$@\""));
	buffer_format(out, ", %.*s, \"%s\"%s", SLICE_ARGS(json_get(options, "clusterctl")), role,
	              argument.size != 0 ? ", " : "");
	if (argument.size != 0)
		json_quote(out, argument);
	buffer_append_string(out, "]\n");
	if (json_kind(nodes) == JSON_ARRAY && json_count(nodes) > 0)
		buffer_format(out, "  nodes = %.*s\n", SLICE_ARGS(nodes));
	buffer_append_string(out, "  sandbox = false\n  trusted = true\n");
}

void ingress_write_jobs(struct slice options, struct buffer *out)
{
	struct slice front = json_get(options, "front");
	begin(options, INGRESS_JOB, "system", "serve", front, out);
	buffer_format(out,
	              "  ports = {http: %lld, https: %lld}\n"
	              "  health = {http: \"http\", path: \"" INGRESS_ALIVE_PATH
	              "\", interval: 1s, failures: 10}\n" SERVICE_END,
	              json_get_number(front, "http_port"), json_get_number(front, "https_port"));

	/* The retries give the issuer time for a route that has just been added. */
	begin(options, CERTIFICATES_JOB, "periodic", "check", SLICE(""), out);
	buffer_append_string(out, "  schedule = \"*/5 * * * *\"\n  backoff = 10s\n}\n");
	if (!json_get_bool(options, "acme"))
		return;

	begin(options, ISSUER_JOB, "service", "issue", SLICE(""), out);
	buffer_append_string(out, "  ports = [\"solver\"]\n  fence = true\n" SERVICE_END);
}

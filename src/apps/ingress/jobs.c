/* Writes the jobs of the ingress. Each runs `clusterctl ingress task`, which needs the node's socket, and so must be trusted. */
#include "apps/ingress/caddy.h"

#include "apps/job_text.h"
#include "base/json_reader.h"

static struct job_text *begin(const struct ingress_jobs *jobs, const char *name, const char *type, const char *role,
                              const char *options)
{
	static const char script[] = "exec \"$(command -v clusterctl || echo \"$0\")\" ingress task \"$@\"";
	const char *words[] = {"sh", "-c", script, jobs->clusterctl, role, options};
	struct job_text *job = job_text_begin(name);
	job_text_set(job, "type", "%s", type);
	job_text_set_list(job, "exec", words, sizeof words / sizeof *words - (options == NULL));
	if (json_count(slice_of(jobs->nodes)) > 0)
		job_text_set(job, "nodes", "%s", jobs->nodes);
	job_text_set(job, "sandbox", "false");
	job_text_set(job, "trusted", "true");
	return job;
}

static void end_service(struct job_text *job, struct buffer *out)
{
	job_text_set(job, "priority", "90");
	job_text_set(job, "templates", "{\"" INGRESS_TABLE_FILE "\": \"" INGRESS_TEMPLATE "\"}");
	job_text_set(job, "on_change", "\"HUP\"");
	job_text_set(job, "update", "{min_healthy: 1s, drain: 0s, auto_revert: true, stop_first: true}");
	job_text_set(job, "backoff_max", "5s");
	job_text_set(job, "stop_children", "false");
	job_text_set(job, "stop_grace", "15s");
	job_text_end(job, out);
}

void ingress_write_jobs(const struct ingress_jobs *jobs, struct buffer *out)
{
	struct job_text *job = begin(jobs, INGRESS_JOB, "system", "serve", jobs->front);
	job_text_set(job, "ports", "{http: %lld, https: %lld}", json_get_number(slice_of(jobs->front), "http_port"),
	             json_get_number(slice_of(jobs->front), "https_port"));
	job_text_set(job, "health", "{http: \"http\", path: \"" INGRESS_ALIVE_PATH "\", interval: 1s, failures: 10}");
	end_service(job, out);

	/* The retries give the issuer time for a route that has just been added. */
	job = begin(jobs, jobs->check_job, "periodic", "check", NULL);
	job_text_set(job, "schedule", "\"*/5 * * * *\"");
	job_text_set(job, "backoff", "10s");
	job_text_end(job, out);
	if (!jobs->has_issuer)
		return;

	job = begin(jobs, ISSUER_JOB, "service", "issue", NULL);
	job_text_set(job, "ports", "[\"solver\"]");
	job_text_set(job, "fence", "true");
	end_service(job, out);
}

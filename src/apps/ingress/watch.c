/* Writes the periodic job that asks Caddy for the certificate of each route, as a client would. A failed run is the
 * problem `certificate`. Caddy renews when a third of a certificate's life is left, so at a sixth it has been failing
 * for a while. The retries give it time for a route that has just been added. */
#include "apps/ingress/caddy.h"

#include "apps/job_text.h"

const char caddy_hosts_template[] = "{{ join(each r in routes() { r.host }, \"\\n\") }}\n";

/* The argument is the HTTPS port. */
static const char check_certificates[] =
	"seconds() { date -d \"$(echo \"$dates\" | sed -n \"s/^$1=//p\")\" +%s; }\n"
	"for host in $(sort -u hosts); do\n"
	"  case $host in .* | *.) continue ;; esac\n"
	"  dates=$(timeout 10 openssl s_client -connect \"127.0.0.1:$1\" -servername \"$host\" \\\n"
	"    </dev/null 2>/dev/null | openssl x509 -noout -dates 2>/dev/null)\n"
	"  if [ -z \"$dates\" ]; then\n"
	"    wrong=\"$wrong; $host has no certificate\"\n"
	"  elif end=$(seconds notAfter); [ $((6 * (end - $(date +%s)))) -lt $((end - $(seconds notBefore))) ]; then\n"
	"    wrong=\"$wrong; the certificate of $host is not renewed, and ends on ${dates##*=}\"\n"
	"  fi\n"
	"done\n"
	"[ -z \"$wrong\" ] || { echo \"${wrong#; }\" >&2; exit 1; }";

void caddy_write_watch(const char *name, const struct caddy_options *options, struct buffer *out)
{
	struct job_text *job = job_text_begin(name);
	job_text_set(job, "type", "periodic");
	job_text_set(job, "exec", "[\"sh\", \"-fc\", %s, \"sh\", \"%u\"]", job_text_quote(job, check_certificates),
	             options->https_port);
	job_text_set_list(job, "nodes", &options->node, 1);
	job_text_set(job, "schedule", "\"*/5 * * * *\"");
	job_text_set(job, "templates", "{\"hosts\": \"" CADDY_HOSTS_TEMPLATE "\"}");
	job_text_set(job, "backoff", "10s");
	job_text_end(job, out);
}

/* Writes the job that runs Caddy, and the template of its Caddyfile. A reload of Caddy can drop connections, so the
 * template reads only routes(), and Caddy finds the tasks through SRV records of its node. Caddy watches the file itself,
 * because its administration port would be open to every program on the node. */
#include "apps/ingress/caddy.h"

#include "apps/job_text.h"

#include <ctype.h>
#include <inttypes.h>
#include <string.h>

/* Caddy 2.6 registers an account for each name that it starts with, all at once, and can then store the key of one with
 * the record of another. Every later request fails. With a key in place, all names register the same account. The
 * arguments are the account's path without a suffix, the email address, and Caddy's command. */
static const char create_account_key[] = "set -e; if [ ! -s \"$1.json\" ]; then (umask 077; mkdir -p \"${1%/*}\"; "
					 "openssl ecparam -name prime256v1 -genkey -noout -out \"$1.key\"; "
					 "printf '{\"contact\": [\"mailto:%s\"]}' \"$2\" >\"$1.json\"); fi; "
					 "shift 2; exec \"$@\"";

/* As Caddy turns a text into the name of a file. */
static void append_file_name(struct buffer *out, struct slice text)
{
	for (size_t i = 0; i < text.size; i++) {
		char c = text.data[i];
		if (c == '+')
			buffer_append_string(out, "_plus_");
		else if (c == ':' || c == '/')
			buffer_append_char(out, '-');
		else if (isalnum((unsigned char)c) || strchr("_@.-", c) != NULL)
			buffer_append_char(out, (char)tolower((unsigned char)c));
	}
}

/* The directory in which Caddy keeps the accounts, and likewise the certificates, of the authority. */
static void append_authority(struct buffer *out, const struct caddy_options *options)
{
	const char *url = options->directory + strlen("https://");
	struct slice authority = {url, strcspn(url, "?")};
	while (authority.size > 0 && url[authority.size - 1] == '/')
		authority.size--;
	append_file_name(out, authority);
}

static void set_command(const struct caddy_options *options, struct job_text *job)
{
	enum { ACCOUNT_WORDS = 6 };
	struct buffer account = BUFFER_EMPTY;
	if (options->email != NULL) {
		buffer_append_string(&account, INGRESS_VOLUME "/caddy/acme/");
		append_authority(&account, options);
		buffer_append_string(&account, "/users/");
		append_file_name(&account, slice_of(options->email));
		buffer_append_char(&account, '/');
		append_file_name(&account, (struct slice){options->email, strcspn(options->email, "@")});
	}
	const char *words[] = {"sh",
	                       "-c",
	                       create_account_key,
	                       "sh",
	                       buffer_string(&account),
	                       options->email,
	                       options->program,
	                       "run",
	                       "--config",
	                       "Caddyfile",
	                       "--adapter",
	                       "caddyfile",
	                       "--watch"};
	size_t first = options->email != NULL ? 0 : ACCOUNT_WORDS;
	job_text_set_list(job, "exec", words + first, sizeof words / sizeof *words - first);
	buffer_finish(&account);
}

void caddy_write_job(const struct caddy_options *options, struct buffer *out)
{
	struct job_text *job = job_text_begin(INGRESS_JOB);
	job_text_set(job, "type", "service");
	set_command(options, job);
	job_text_set_list(job, "nodes", &options->node, 1);
	job_text_set(job, "priority", "90");
	job_text_set(job, "ports", "{http: %u, https: %u}", options->http_port, options->https_port);
	job_text_set(job, "env", "{CLUSTERD_DNS: \"node\", XDG_DATA_HOME: \"" INGRESS_VOLUME "\"}");
	job_text_set(job, "volumes", "{" INGRESS_VOLUME ": \"" INGRESS_VOLUME "\"}");
	job_text_set(job, "backup", "{" INGRESS_VOLUME ": live}");
	job_text_set(job, "templates", "{\"Caddyfile\": \"" CADDY_TEMPLATE "\"}");
	job_text_set(job, "on_change", "none");
	if (options->has_acme_root)
		job_text_set(job, "files", "[\"" CADDY_ACME_ROOT "\"]");
	job_text_set(job, "health", "{tcp: \"http\", interval: 1s, failures: 10}");
	job_text_set(job, "update", "{min_healthy: 1s, drain: 0s, auto_revert: true}");
	job_text_set(job, "backoff_max", "5s");
	job_text_set(job, "stop_grace", "15s");
	job_text_end(job, out);
}

/* A logger that another log includes is left out of the default one, so it is named for both destinations. */
static const char global_options[] = "\tadmin off\n"
				     "\tskip_install_trust\n"
				     "\tgrace_period 10s\n"
				     "\tservers {\n"
				     "\t\tprotocols h1 h2\n"
				     "\t}\n"
				     "\tlog certificates {\n"
				     "\t\tinclude tls.obtain tls.renew\n"
				     "\t\tformat json\n"
				     "\t\toutput file " CADDY_TLS_LOG " {\n"
				     "\t\t\troll_size 1MiB\n"
				     "\t\t\troll_keep 1\n"
				     "\t\t}\n"
				     "\t}\n"
				     "\tlog task {\n"
				     "\t\tinclude tls.obtain tls.renew\n"
				     "\t\toutput stderr\n"
				     "\t}\n";

/* The records are refreshed well within the default `drain`. A request is repeated only if no task has received it:
 * after a failed connect, or while there is no task to choose, as when the node's daemon restarts. */
static const char proxy_snippet[] = "(proxy) {\n"
				    "\treverse_proxy {args.0} {\n"
				    "\t\tdynamic srv {args.1} {\n"
				    "\t\t\trefresh 250ms\n"
				    "\t\t\tresolvers {$CLUSTERD_DNS}\n"
				    "\t\t}\n"
				    "\t\ttransport http {\n"
				    "\t\t\tresolvers {$CLUSTERD_DNS}\n"
				    "\t\t}\n"
				    "\t\tlb_try_duration 10s\n"
				    "\t\tlb_retry_match {\n"
				    "\t\t\texpression {http.reverse_proxy.upstream.address} == null\n"
				    "\t\t}\n"
				    "\t}\n"
				    "}\n";

/* The routes of one host are adjacent, with the longest path first. Caddy would refuse the whole file for a host that
 * has an empty label. No public authority signs an address, a single label, or a name in a reserved domain.
 * In Caddy 2.6 a snippet cannot begin with `import`, so any_host has a block of its own. */
static const char sites[] =
	"{{ {\n"
	"  all = routes()\n"
	"  lines = each r in all {\n"
	"    f\"\\t\\timport proxy {r.path}* _{r.port_name}._tcp.{r.job}.service.clusterd.\\n\"\n"
	"  }\n"
	"  any_host = each i in range(len(all)) { if all[i].host == \"\" { lines[i] } else { \"\" } }\n"
	"  end = \"\\t\\timport any_host\\n\\t}\\n}\\n\"\n"
	"  hosts = each i in range(len(all)) {\n"
	"    host = all[i].host\n"
	"    labels = split(host, \".\")\n"
	"    top = labels[len(labels) - 1]\n"
	"    local = len(labels) == 1 || contains(\"0123456789\", top[0:1]) ||\n"
	"      contains([\"localhost\", \"local\", \"internal\", \"test\", \"arpa\"], top)\n"
	"    issuer = if local { \"tls internal\" } else { \"import issuer\" }\n"
	"    begin = \"https://\" + host + \" {\\n\\t\" + issuer + \"\\n\\troute {\\n\"\n"
	"    before = if i == 0 || all[i - 1].host != host { begin } else { \"\" }\n"
	"    behind = if i == len(all) - 1 || all[i + 1].host != host { end } else { \"\" }\n"
	"    if contains(labels, \"\") { \"\" } else { before + lines[i] + behind }\n"
	"  }\n"
	"  \"(any_host) {\\n\\troute {\\n\" + join(any_host, \"\") + \"\\t\\trespond 404\\n\\t}\\n}\\n\" +\n"
	"    \"http:// {\\n\\troute {\\n\" + end + join(hosts, \"\")\n"
	"} }}";

void caddy_write_template(const struct caddy_options *options, struct buffer *out)
{
	buffer_format(out, "{\n\thttp_port %u\n\thttps_port %u\n\trenew_interval %" PRId64 "ms\n%s}\n(issuer) {\n",
	              options->http_port, options->https_port, options->renew_check_ms, global_options);
	if (options->email == NULL)
		buffer_append_string(out, "\ttls internal\n");
	else
		buffer_format(out, "\ttls {\n\t\tissuer acme {\n\t\t\tdir %s\n\t\t\temail %s\n%s\t\t}\n\t}\n",
		              options->directory, options->email,
		              options->has_acme_root ? "\t\t\ttrusted_roots " CADDY_ACME_ROOT "\n" : "");
	buffer_append_string(out, "}\n" CADDY_AUTHORITY_MARK " ");
	if (options->email == NULL)
		buffer_append_string(out, CADDY_OWN_AUTHORITY);
	else
		append_authority(out, options);
	buffer_format(out, "\n%s%s", proxy_snippet, sites);
}

/* The commands listed under "HTTPS". Help, completion, the manual page and the reference come from this table. */
#include "command.h"

/* clang-format off */
static const struct command_line commands[] = {
	{
		.words = "ingress enable",
		.usage = "",
		.summary = "run Caddy on some nodes, each of which serves the routes of all jobs over HTTPS",
		.example = "clusterctl ingress enable --email admin@example.com",
		.flags = {
			{"--email", NULL, "ADDRESS", "the contact for the ACME account; giving it accepts the authority's terms"},
			{"--local", NULL, NULL, "use no ACME directory; the cluster's own authority signs all certificates"},
			{"--node", NULL, "NAME", "where Caddy runs; repeatable (default: as before, or else the node that answers)"},
			{"--all-nodes", NULL, NULL, "run Caddy on every node, also on those that join later"},
			{"--acme-directory", NULL, "URL", "the ACME directory (default: Let's Encrypt)"},
			{"--acme-root", NULL, "FILE", "a PEM certificate to trust when connecting to that directory"},
			{"--http-port", NULL, "PORT", "the port for HTTP (default 80)"},
			{"--https-port", NULL, "PORT", "the port for HTTPS (default 443)"},
			{"--renew-check", NULL, "DURATION", "the longest time between two looks for certificates to renew (default 10m)"},
			{"--caddy", NULL, "PROGRAM", "the program on the nodes (default: caddy, in the daemon's PATH)"},
			{"--trusted-proxy", NULL, "RANGE", "keep the X-Forwarded- headers of this address or range; repeatable"},
			{"--response-timeout", NULL, "DURATION", "how long a task may take to begin its response (default: no limit)"},
		},
		.run = run_ingress_enable,
		.uses_certificates = true,
	},
	{
		.words = "ingress status",
		.usage = "",
		.summary = "list the routes, each with its certificate or the reason why it has none",
		.example = "clusterctl ingress status",
		.flags = {{"--root-certificate", NULL, NULL, "print the certificate of the cluster's own authority instead"}},
		.run = run_ingress_status,
		.uses_certificates = true,
	},
	{
		.words = "ingress upload",
		.usage = "FILE [KEY_FILE]",
		.summary = "serve a PEM certificate chain with its key for each of its DNS names, including wildcards",
		.example = "clusterctl ingress upload fullchain.pem privkey.pem",
		.values_min = 1,
		.values_max = 2,
		.run = run_ingress_upload,
		.uses_certificates = true,
		.takes_bytes = true,
	},
	{
		.words = "ingress forget",
		.usage = "NAME",
		.summary = "delete the uploaded certificate of a name",
		.example = "clusterctl ingress forget '*.example.com'",
		.values_min = 1,
		.values_max = 1,
		.run = run_ingress_forget,
	},
	{
		.words = "ingress task",
		.usage = "ROLE [OPTIONS]",
		.summary = "the program that the jobs of the ingress run",
		.example = "clusterctl ingress task check",
		.values_min = 1,
		.values_max = 2,
		.run = run_ingress_task,
		.uses_certificates = true,
	},
	{
		.words = "ingress disable",
		.usage = "",
		.summary = "stop Caddy, and keep its certificates",
		.example = "clusterctl ingress disable",
		.run = run_ingress_disable,
	},
};
/* clang-format on */

const struct command_topic commands_ingress = {"HTTPS", commands, sizeof commands / sizeof *commands};

/* The names of the jobs of the ingress, and the configurations of the two kinds of Caddy that their tasks run. */
#ifndef CLUSTERD_APPS_INGRESS_CADDY_H
#define CLUSTERD_APPS_INGRESS_CADDY_H

#include "base/buffer.h"
#include "workflow/jobs/job.h" /* INGRESS_JOB */

#define INGRESS_HEALTH_PATH "/.well-known/clusterd/health" /* for load balancers */
#define INGRESS_ALIVE_PATH \
	"/.well-known/clusterd/alive" /* for the job's check, since a node that is cut off must go on */

#define INGRESS_TEMPLATE "table.in"
#define INGRESS_TEMPLATE_TEXT "{{ ingress_table() }}"
#define INGRESS_TABLE_FILE "table.json"

/* These are relative to Caddy's working directory, which only the daemon's user can enter. */
#define CADDY_LOOKUP_SOCKET "lookup"
#define CADDY_STORAGE "caddy"
#define CADDY_ACME_ROOT "acme-root.pem"

/* The answer to a lookup names this many tasks, in the headers To1, To2 and so on. Caddy tries another if one is dead. */
#define CADDY_CHOICES 3
#define CADDY_BODY_SIZE "Clusterd-Body-Size" /* A lookup has the Content-Length of its request in this header. */

/* `options` has http_port, https_port, trusted_proxies and response_timeout_ms. */
void caddy_write_front(struct slice options, const char *certificates_url, struct buffer *out);
/* Orders one certificate. `settings` has directory, email and acme_root. */
void caddy_write_order(struct slice settings, const char *host, unsigned port, struct buffer *out);
/* Each appends a path in Caddy's storage, without the suffix .key, .crt or .json. */
void caddy_account_path(struct slice settings, struct buffer *out);
void caddy_certificate_path(struct slice settings, const char *host, struct buffer *out);

#endif

/* The job that runs Caddy, and the files that Caddy writes. */
#ifndef CLUSTERD_APPS_INGRESS_CADDY_H
#define CLUSTERD_APPS_INGRESS_CADDY_H

#include "base/buffer.h"

#define INGRESS_JOB "clusterd_ingress"
#define INGRESS_VOLUME "data"

/* The files that are sent with the job. */
#define CADDY_TEMPLATE "Caddyfile.in"
#define CADDY_ACME_ROOT "acme-root.pem"
#define CADDY_HOSTS_TEMPLATE "hosts.in"

/* In the task's working directory. */
#define CADDY_CERTIFICATES INGRESS_VOLUME "/caddy/certificates"
#define CADDY_OWN_ROOT INGRESS_VOLUME "/caddy/pki/authorities/local/root.crt"
#define CADDY_TLS_LOG "tls.log"

/* A comment in the Caddyfile names the directory in CADDY_CERTIFICATES that `import issuer` stands for. */
#define CADDY_AUTHORITY_MARK "#authority"
#define CADDY_OWN_AUTHORITY "local"

/* `email` and `directory` go into the Caddyfile as they are, so the caller must have checked their characters. */
struct caddy_options {
	const char *program;
	const char *node;
	const char *email; /* NULL: Caddy's own authority signs every certificate */
	const char *directory;
	bool has_acme_root;
	unsigned http_port;
	unsigned https_port;
	int64_t renew_check_ms;
};

void caddy_write_job(const struct caddy_options *options, struct buffer *out);
void caddy_write_template(const struct caddy_options *options, struct buffer *out);

/* watch.c */
extern const char caddy_hosts_template[];
void caddy_write_watch(const char *name, const struct caddy_options *options, struct buffer *out);

#endif

/* The HTTPS ingress. It is a client of a node, and runs in clusterctl, whose `ingress` commands also use its table.
 *
 * `ingress enable` stores the settings and runs three jobs, whose tasks are `clusterctl ingress task ROLE`:
 *
 *   serve  on each node: runs the front Caddy, and tells it where a request goes and which certificate to use (serve.c)
 *   issue  once, fenced: runs a Caddy for each certificate that is due, and stores the result (issue.c)
 *   check  periodically: fails if a certificate is missing or about to expire, which is a problem (status.c)
 *
 * No task keeps anything on its disk. The state is in secrets that no job setting can name (workflow/steps/secret_use.h). */
#ifndef CLUSTERD_INGRESS_INGRESS_H
#define CLUSTERD_INGRESS_INGRESS_H

#include "apps/ingress/caddy.h"
#include "base/json_reader.h"
#include "net/loop.h"
#include "queries/request_builder.h"

#include <openssl/x509.h>
#include <stdio.h>
#include <sys/types.h>
#include <uthash.h>

/* The kinds of secrets. The name of one is its kind, followed by a host where that ends in a colon. */
#define SETTINGS \
	"settings" /* JSON: nodes, program, renew_check_ms; for ACME also directory, email, acme_root, account */
#define AUTHORITY "authority" /* the certificate and the key of the local authority */
#define ACCOUNT "account:"    /* the key of an ACME account; `account` in the settings is the rest of its name */
#define ISSUED "issued:"      /* a line with the ACME directory, then the chain and the key */
#define UPLOADED "uploaded:"  /* the chain and the key, once for each of their names */
#define ATTEMPT \
	"attempt:" /* JSON: count, time_ms and error of orders without success, and the stamp of their settings */

#define DAY_MS 86400000

/* The connection to a node, which the caller provides. Its loop runs during both calls. The functions that take it return
 * 0, or an ERR_ code with its message in `error`. */
struct ingress_node {
	int (*send)(struct ingress_node *node, Clusterd__Wire__Request *request, struct slice payload);
	void (*await)(struct ingress_node *node, const bool *flag, msec deadline); /* until it is set */
	struct loop *loop;
	struct error *error;
	msec timeout;          /* of a request */
	struct slice response; /* the payload of the last one */
};

static inline int ingress_ask(struct ingress_node *node, Clusterd__Wire__Request *request)
{
	return node->send(node, request, SLICE(""));
}

/* A column of the first row of the last query. */
static inline struct slice ingress_cell(const struct ingress_node *node, size_t column)
{
	return json_at(json_at(node->response, 0), column);
}

/* --- table.c --- */

struct ingress_upstreams {
	const char **addresses;
	size_t count;
	UT_hash_handle hh;
};

struct ingress_route {
	const char *host, *path;                   /* in normal form; the host may be empty */
	const char *redirect, *job;                /* the redirect may be empty */
	const char *auth;                          /* the name of a secret, or empty */
	struct slice options;                      /* see workflow/jobs/route.h; empty without any */
	const char *taken_by;                      /* an older job with the same route, or NULL */
	bool idle;                                 /* of no version in force; other routes come first */
	size_t position;                           /* lower for an older job */
	const struct ingress_upstreams *upstreams; /* NULL: there is no healthy task */
	const struct ingress_route *next;          /* of the same host, with the longest path first */
	UT_hash_handle hh;
};

#define LOGINS "logins:" /* This kind of secret has the digests of the logins in a user's secret. */

struct ingress_secret {
	char *name;
	long long stamp; /* changes with the value */
	struct buffer value;
	msec renewal_ms; /* 0 until the issuer has parsed the value */
	bool listed;
	UT_hash_handle hh;
};

/* It starts as all zero. */
struct ingress_table {
	struct ingress_route *routes;
	size_t route_count;
	struct ingress_route *hosts; /* the first route of each */
	struct ingress_upstreams *upstreams;
	struct ingress_secret *secrets;
	struct arena arena; /* of all but the secrets */
	bool without_keys;  /* the secrets lack their private keys, and so can be read without the role `admin` */
	bool old;           /* of release 0.4, whose Caddy gets all certificates itself */
};

enum certificate_source { FROM_NOWHERE, FROM_UPLOAD, FROM_LOCAL, FROM_ACME };

/* Runs a query with the members as ?1, and the JSON array `nodes` as ?2. */
int ingress_ask_with_members(struct ingress_node *node, const char *sql, struct slice nodes);
int table_load(struct ingress_node *node, struct ingress_table *table, struct slice text); /* INGRESS_TABLE_SQL */
int table_query(struct ingress_node *node, struct ingress_table *table);
int secret_store(struct ingress_node *node, const char *kind, const char *host, struct slice value);
int secret_remove(struct ingress_node *node, const char *kind, const char *host);

struct ingress_secret *table_add_secret(struct ingress_table *table, const char *kind, const char *host); /* or find */
void ingress_table_finish(struct ingress_table *table);
const struct ingress_secret *table_secret(const struct ingress_table *table, const char *kind, const char *host);
struct slice table_value(const struct ingress_table *table, const char *kind, const char *host); /* may be empty */
struct slice table_account(const struct ingress_table *table);                                   /* likewise */
/* Looks for the host itself, and with `wildcard` for "*." in place of its first label. */
const struct ingress_route *table_routes(const struct ingress_table *table, const char *host, bool wildcard);
struct slice table_upload(const struct ingress_table *table, const char *host);
enum certificate_source table_source(const struct ingress_table *table, const char *host);
bool host_is_valid(const char *host);

/* --- keys.c: all texts are PEM --- */

X509 *keys_certificate(struct slice text); /* the first; NULL if there is none */
EVP_PKEY *keys_key(struct slice text);
size_t keys_copy_certificates(struct slice text, struct buffer *out); /* returns their number */
void keys_append_key(EVP_PKEY *key, struct buffer *out);
void keys_create_account(struct buffer *out);
bool keys_append_thumbprint(struct slice account, struct buffer *out);
/* Appends a new certificate and its key. `names` is like "DNS:a,IP:10.0.0.1", or NULL to create an authority. */
bool keys_sign(struct slice authority, const char *names, struct buffer *out);
/* The time at which only 1/`part` of its life is left; with 0, its end. Returns 0 if there is no certificate. */
msec keys_time_left(struct slice text, int part);

/* --- task.c --- */

struct ingress_task {
	struct ingress_node *node;
	struct ingress_table table;
	bool woken;   /* by any signal */
	bool changed; /* INGRESS_TABLE_FILE has */
	bool stopping;
	pid_t caddy; /* 0: none runs */
};

/* Starts Caddy in the working directory. Its log goes to `log`, or if that is NULL to the task's. */
int task_start_caddy(struct ingress_task *task, const char *program, struct slice configuration, const char *log);
void task_pause(struct ingress_task *task, msec duration); /* or until a signal */
void task_wake(struct ingress_task *task);
void task_end_caddy(struct ingress_task *task, int signal);
bool ingress_read_file(const char *path, const char *suffix, struct buffer *out);
int ingress_write_file(const char *path, const char *suffix, struct slice content, struct error *error);

/* Serves with these options, or issues if they are NULL, until SIGTERM. The other two are its halves. */
int task_run(struct ingress_node *node, const char *options);
int task_serve(struct ingress_task *task, struct slice options);
int task_issue(struct ingress_task *task);

struct ingress_health {
	msec reviewed_at, led_at; /* when the node was last asked for its leader, and last had one */
	msec equal_at;            /* when no other node was last known to be better */
	pid_t prober;
	struct missed_tasks *missed; /* the result of the prober */
	char published[40];
	bool has_published;
	bool leaderless, probes_leaderless; /* now, and when the prober began */
	bool compares;                      /* a node has a problem with its tunnel */
	bool cut_off;
};

/* health.c: call it every second. It runs the loop while it waits for the node. */
void health_review(struct ingress_health *health, struct ingress_task *task);

/* status.c: the periodic check. If it fails, it prints why. */
bool task_check(const struct ingress_table *table);
/* options.c */
struct evhttp_request;
/* Responds to a lookup, and returns true, if the route's options keep the request out. */
bool options_refuse(const struct ingress_table *table, const struct ingress_route *route,
                    struct evhttp_request *request);
/* Adds the headers that tell Caddy what to do with the request. */
void options_describe(const struct ingress_route *route, struct evhttp_request *request);

/* status.c: appends a JSON array with an object for each route. `unreachable` has the rows of INGRESS_UNREACHABLE. */
void ingress_describe_routes(const struct ingress_table *table, struct slice unreachable, struct buffer *out);
/* upload.c: appends the chain and the key in these files, if Caddy can serve them. */
int upload_read(const char *const *paths, int count, struct buffer *out, struct error *error);
/* upload.c: stores that for each of its names, and prints those to `stored`. */
int upload_store(struct ingress_node *node, struct slice pair, FILE *stored);
/* issue.c: stores the certificate of a host from Caddy's storage in `directory`. ERR_NOT_FOUND: there is none. */
int store_issued(struct ingress_node *node, struct slice settings, const char *directory, const char *host);
/* import.c: takes over the volume of an ingress of release 0.4, if there is one. */
int import_volume(struct ingress_node *node, struct slice settings);

#endif

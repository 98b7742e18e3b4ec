/* `clusterctl ingress status`: joins the routes in the catalog with Caddy's certificates and its log of attempts to get
 * them. Both are read by a command beside Caddy's task, so the client needs no route to Caddy's ports. */
#include "ask.h"

#include "jobs/job_query.h"

#include "apps/ingress/caddy.h"
#include "base/json_writer.h"
#include "base/memory.h"

#include <errno.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include <string.h>
#include <sys/random.h>
#include <time.h>
#include <uthash.h>

#define POLL_MS 20
#define LABEL_SIZE_MAX 63 /* in DNS */

/* --- reading files of the task --- */

struct caddy_task {
	uint64_t allocation;
	uint64_t node;
};

/* Appends the standard output of a shell command. Returns an ERR_ code. */
static int run_beside(struct context *context, const struct caddy_task *task, const char *script, struct buffer *out)
{
	Clusterd__Wire__BeginExec begin = CLUSTERD__WIRE__BEGIN_EXEC__INIT;
	Clusterd__Wire__ContinueExec next = CLUSTERD__WIRE__CONTINUE_EXEC__INIT;
	const char *argv[] = {"sh", "-c", script};
	if (getrandom(&begin.exec, sizeof begin.exec, 0) != sizeof begin.exec)
		return error_set(&context->error, ERR_IO, "cannot get random numbers: %s", strerror(errno));
	next.exec = begin.exec |= 1;
	next.node = begin.node = task->node;
	next.input_ended = true;
	begin.allocation = task->allocation;
	begin.argv = unconst(argv);
	begin.n_argv = sizeof argv / sizeof *argv;
	Clusterd__Wire__Request *request = REQUEST_WITH(begin_exec, &begin);
	Clusterd__Wire__Request *more = REQUEST_WITH(continue_exec, &next);
	for (int result = 0;;) {
		struct reply reply;
		struct error unused;
		int code = client_ask(context->client, request, SLICE(""), &reply,
		                      next.over ? &unused : &context->error);
		if (code != 0)
			return next.over ? result : code;
		if (next.over || reply.response->body_case != CLUSTERD__WIRE__RESPONSE__BODY_EXEC) {
			reply_finish(&reply);
			return next.over ? result
			                 : error_set(&context->error, ERR_INVALID, "unexpected response from the node");
		}
		const Clusterd__Wire__Exec *exec = reply.response->exec;
		size_t size = exec->out_size < reply.payload.size ? exec->out_size : reply.payload.size;
		buffer_append(out, reply.payload.data, size);
		next.out_taken = exec->out_offset + size;
		next.err_taken = exec->err_offset + reply.payload.size - size;
		next.over = exec->ended;
		if (exec->ended && exec->exit_code < 0)
			result = error_set(&context->error, ERR_IO, "cannot read Caddy's files: %s", exec->text);
		if (!exec->ended && reply.payload.size == 0)
			client_idle(context->client, client_clock(context->client) + POLL_MS);
		reply_finish(&reply);
		request = more;
	}
}

/* Returns an exit code. */
static int find_task(struct context *context, struct caddy_task *task)
{
	static const char sql[] = "SELECT a.id, a.node FROM job AS j LEFT JOIN allocation AS a ON a.job = j.id"
				  " AND a.finished_ms IS NULL AND a.state = 'running'"
				  " WHERE j.name = '" INGRESS_JOB "' AND j.finished_ms IS NULL";
	struct buffer row = BUFFER_EMPTY;
	int code = query_row(context, sql, NULL, 0, &row) == 0 ? EXIT_DONE : report(context);
	*task = (struct caddy_task){(uint64_t)row_number(&row, 0), (uint64_t)row_number(&row, 1)};
	if (code == EXIT_DONE && task->allocation == 0) {
		fputs(row.size == 0 ? "clusterctl: the ingress is not enabled\nSee: clusterctl ingress enable --help\n"
		                    : "clusterctl: Caddy is not running\nSee: clusterctl job status " INGRESS_JOB "\n",
		      stderr);
		code = EXIT_FAILED;
	}
	buffer_finish(&row);
	return code;
}

/* --- what Caddy knows of each name --- */

struct name {
	char *host;
	X509 *certificate;   /* may be NULL */
	struct buffer error; /* of the last attempt to get one, if that has failed */
	UT_hash_handle hh;
};

static struct name *name_of(struct name **names, const char *host)
{
	struct name *name;
	HASH_FIND_STR(*names, host, name);
	if (name != NULL)
		return name;
	name = mem_zero(sizeof *name);
	name->host = mem_string(host);
	HASH_ADD_KEYPTR(hh, *names, name->host, strlen(name->host), name);
	return name;
}

static void free_names(struct name *names)
{
	struct name *name = names;
	HASH_CLEAR(hh, names);
	for (struct name *next; name != NULL; name = next) {
		next = name->hh.next;
		X509_free(name->certificate);
		buffer_finish(&name->error);
		mem_free(name->host);
		mem_free(name);
	}
}

/* Each line is a JSON object. A later line about a name replaces the error of an earlier one. */
static void take_log(struct slice log, struct name **names)
{
	struct buffer host = BUFFER_EMPTY;
	struct error unused;
	for (const char *end; log.size > 0 && (end = memchr(log.data, '\n', log.size)) != NULL;) {
		struct slice line = {log.data, (size_t)(end - log.data)};
		log = (struct slice){end + 1, log.size - line.size - 1};
		if (json_check(line, &unused) == 0 && json_kind(line) == JSON_OBJECT &&
		    *json_get_text(line, "identifier", &host) != '\0')
			json_get_text(line, "error", &name_of(names, buffer_string(&host))->error);
	}
	buffer_finish(&host);
}

/* Each chain follows a line "@HOST.crt". Caddy keeps those of earlier authorities but does not serve them, so the
 * authority is taken from the first line of the host's block in the Caddyfile. */
static const char print_certificates[] = "while read -r word rest; do case $word in\n"
					 "  '" CADDY_AUTHORITY_MARK "') chosen=$rest ;;\n"
					 "  https://*) host=${word#https://}; read -r word rest\n"
					 "    if [ \"$word\" = tls ]; then authority=" CADDY_OWN_AUTHORITY
					 "; else authority=$chosen; fi\n"
					 "    echo \"@$host.crt\"; cat \"" CADDY_CERTIFICATES
					 "/$authority/$host/$host.crt\" ;;\n"
					 "esac; done <Caddyfile";

static void take_certificates(const char *text, struct name **names)
{
	while ((text = strchr(text, '@')) != NULL) {
		size_t line = strcspn(++text, "\n");
		size_t suffix = strlen(".crt");
		char *host = mem_format("%.*s", (int)(line > suffix ? line - suffix : 0), text);
		BIO *chain = BIO_new_mem_buf(text, (int)strcspn(text, "@"));
		struct name *name = name_of(names, host);
		X509_free(name->certificate);
		name->certificate = PEM_read_bio_X509(chain, NULL, NULL, NULL);
		BIO_free(chain);
		mem_free(host);
	}
}

/* --- the report --- */

enum column { HOST, PATH, JOB, PORT_NAME, TASKS, FIRST_JOB, NAMED_NODE };

/* The last column is a node of the job that advertises a host name instead of an address. */
static const char routes_sql[] =
	"SELECT r.host, r.path, r.job, r.port_name, coalesce(e.tasks, 0),"
	" first_value(r.job) OVER (PARTITION BY r.host, r.path ORDER BY r.job_id), e.named FROM route AS r"
	" LEFT JOIN (SELECT job_id, port_name, count(*) AS tasks,"
	"  min(iif(address GLOB '*[^0-9.]*' AND NOT instr(address, ':'), node, NULL)) AS named"
	"  FROM endpoint GROUP BY 1, 2) AS e USING (job_id, port_name) ORDER BY r.host, r.path, r.job_id";

static bool is_valid_host(const char *host)
{
	return host[0] == '\0' || (host[0] != '.' && host[strlen(host) - 1] != '.' && strstr(host, "..") == NULL);
}

static void write_certificate(struct json_writer *json, const X509 *certificate, const char *otherwise)
{
	char issuer[128] = "";
	struct tm end = {0};
	if (certificate == NULL) {
		json_write_string(json, "certificate", otherwise);
		json_write_null(json, "issuer");
		json_write_null(json, "expires_ms");
		return;
	}
	X509_NAME_get_text_by_NID(X509_get_issuer_name(certificate), NID_commonName, issuer, sizeof issuer);
	ASN1_TIME_to_tm(X509_get0_notAfter(certificate), &end);
	json_write_string(json, "certificate", timegm(&end) >= time(NULL) ? "valid" : "expired");
	json_write_string(json, "issuer", issuer);
	json_write_int(json, "expires_ms", (int64_t)timegm(&end) * 1000);
}

static void describe_problem(const struct buffer *row, struct name *name, const char *job, struct buffer *out)
{
	struct buffer text = BUFFER_EMPTY;
	if (!is_valid_host(name->host))
		buffer_append_string(out, "not served: a host cannot begin or end with a dot, or have two in a row");
	else if (strcmp(row_text(row, FIRST_JOB, &text), job) != 0)
		buffer_format(out, "not served: job %s has the same route", buffer_string(&text));
	else if (strlen(job) > LABEL_SIZE_MAX || strlen(row_text(row, PORT_NAME, &text)) >= LABEL_SIZE_MAX)
		buffer_append_string(out, "not served: the name of the job or its port is too long for DNS");
	else if (name->error.size > 0)
		buffer_append_slice(out, buffer_slice(&name->error));
	else if (row_number(row, TASKS) == 0)
		buffer_append_string(out, "the job has no healthy task");
	else if (*row_text(row, NAMED_NODE, &text) != '\0')
		buffer_format(out, "node %s advertises a host name, which must be in /etc/hosts on Caddy's node",
		              buffer_string(&text));
	buffer_finish(&text);
}

static void write_route(struct json_writer *json, const struct buffer *row, struct name **names)
{
	struct buffer text = BUFFER_EMPTY;
	struct buffer problem = BUFFER_EMPTY;
	struct name *name = name_of(names, row_text(row, HOST, &text));
	const char *host = name->host;
	json_begin_object(json, NULL);
	json_write_string(json, "host", host[0] != '\0' ? host : "*");
	json_write_string(json, "path", *row_text(row, PATH, &text) != '\0' ? buffer_string(&text) : "/");
	json_write_string(json, "job", row_text(row, JOB, &text));
	json_write_int(json, "tasks", row_number(row, TASKS));
	write_certificate(json, name->certificate,
	                  host[0] == '\0' || !is_valid_host(host) ? "none"
	                  : name->error.size > 0                  ? "failed"
	                                                          : "pending");
	describe_problem(row, name, buffer_string(&text), &problem);
	json_write_string(json, "problem", problem.size > 0 ? buffer_string(&problem) : NULL);
	json_end_object(json);
	buffer_finish(&problem);
	buffer_finish(&text);
}

static int print_routes(struct context *context, struct name **names)
{
	struct buffer out = BUFFER_EMPTY;
	struct buffer row = BUFFER_EMPTY;
	struct json_writer json = {.out = &out};
	struct reply reply;
	int code = ask_query(context, routes_sql, NULL, 0, &reply);
	if (code != EXIT_DONE)
		return code;
	json_begin_array(&json, NULL);
	JSON_EACH (cells, reply.payload) {
		buffer_clear(&row);
		buffer_append_slice(&row, cells);
		write_route(&json, &row, names);
	}
	json_end_array(&json);
	if (row.size == 0 && context->form == OUTPUT_TABLE)
		fprintf(stderr, "No job has a route. Add one: route = {host: \"shop.example.com\", port: \"http\"}\n");
	else
		output_objects_report(context->form, buffer_slice(&out), stdout);
	reply_finish(&reply);
	buffer_finish(&row);
	buffer_finish(&out);
	return EXIT_DONE;
}

static int print_status(struct context *context, const struct caddy_task *task)
{
	struct buffer log = BUFFER_EMPTY;
	struct buffer certificates = BUFFER_EMPTY;
	struct name *names = NULL;
	int code = run_beside(context, task, "cat " CADDY_TLS_LOG, &log);
	if (code == 0)
		code = run_beside(context, task, print_certificates, &certificates);
	take_log(buffer_slice(&log), &names);
	take_certificates(buffer_string(&certificates), &names);
	code = code == 0 ? print_routes(context, &names) : report(context);
	free_names(names);
	buffer_finish(&certificates);
	buffer_finish(&log);
	return code;
}

static int print_root(struct context *context, const struct caddy_task *task)
{
	struct buffer root = BUFFER_EMPTY;
	int code = run_beside(context, task, "cat " CADDY_OWN_ROOT, &root);
	if (code == 0 && root.size == 0)
		code = error_set(&context->error, ERR_NOT_FOUND,
		                 "Caddy has no authority of its own yet, because no route has needed one");
	if (code == 0)
		fputs(buffer_string(&root), stdout);
	buffer_finish(&root);
	return code == 0 ? EXIT_DONE : report(context);
}

int run_ingress_status(struct context *context, const struct arguments *arguments)
{
	struct caddy_task task;
	int code = need_client(context);
	if (code == EXIT_DONE)
		code = find_task(context, &task);
	if (code != EXIT_DONE)
		return code;
	return flag_value(arguments, "--root-certificate") != NULL ? print_root(context, &task)
	                                                           : print_status(context, &task);
}

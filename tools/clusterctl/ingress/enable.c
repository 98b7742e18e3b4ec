/* `clusterctl ingress enable` and `disable`, which run and stop the job of apps/ingress/caddy.c. */
#include "ask.h"

#include "jobs/job_query.h"

#include "apps/ingress/caddy.h"
#include "base/duration.h"
#include "base/memory.h"
#include "coordinator/problems/rules.h"

#include <errno.h>
#include <openssl/pem.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define DEFAULT_DIRECTORY "https://acme-v02.api.letsencrypt.org/directory"
#define ALPHANUMERIC "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789"
#define WORD_SIZE_MAX 1024
#define DAY_MS 86400000
#define POLL_MS 100

/* --- options --- */

static bool consists_of(const char *text, const char *characters)
{
	return text[strspn(text, characters)] == '\0' && strlen(text) <= WORD_SIZE_MAX;
}

static const char *value_or(const struct arguments *arguments, const char *option, const char *otherwise)
{
	const char *value = flag_value(arguments, option);
	return value != NULL ? value : otherwise;
}

/* 0 if the text is no port. */
static unsigned port_of(const char *text)
{
	unsigned long port = consists_of(text, "0123456789") ? strtoul(text, NULL, 10) : 0;
	return port <= UINT16_MAX ? (unsigned)port : 0;
}

/* Returns what is wrong with them, or NULL. */
static const char *read_options(const struct arguments *arguments, struct caddy_options *options)
{
	*options = (struct caddy_options){
		.program = value_or(arguments, "--caddy", "caddy"),
		.node = flag_value(arguments, "--node"),
		.email = flag_value(arguments, "--email"),
		.directory = value_or(arguments, "--acme-directory", DEFAULT_DIRECTORY),
		.has_acme_root = flag_value(arguments, "--acme-root") != NULL,
		.http_port = port_of(value_or(arguments, "--http-port", "80")),
		.https_port = port_of(value_or(arguments, "--https-port", "443")),
	};
	bool local = flag_value(arguments, "--local") != NULL;
	const char *at = options->email != NULL ? strchr(options->email, '@') : NULL;
	if (local &&
	    (options->email != NULL || options->has_acme_root || flag_value(arguments, "--acme-directory") != NULL))
		return "--local cannot be combined with --email, --acme-directory or --acme-root";
	if (!local && options->email == NULL)
		return "give --email ADDRESS for certificates from an ACME directory, or --local for Caddy's own";
	if (!local && (at == NULL || at == options->email || at[1] == '\0' ||
	               !consists_of(options->email, ALPHANUMERIC "@.+-_=%")))
		return "--email must be an address such as admin@example.com";
	if (strncmp(options->directory, "https://", strlen("https://")) != 0 ||
	    !consists_of(options->directory, ALPHANUMERIC ":/.-_~%[]?=&"))
		return "--acme-directory must be a URL that begins with https://";
	if (options->http_port == 0 || options->https_port == 0 || options->http_port == options->https_port)
		return "--http-port and --https-port must be different numbers from 1 to 65535";
	if (duration_parse(slice_of(value_or(arguments, "--renew-check", "10m")), &options->renew_check_ms) != 0 ||
	    options->renew_check_ms < 1000 || options->renew_check_ms > DAY_MS)
		return "--renew-check must be a duration from 1s to 1d";
	if (options->program[0] != '/' && (options->program[0] == '\0' || strchr(options->program, '/') != NULL))
		return "--caddy must be the name of a program, or its absolute path on the node";
	return NULL;
}

/* Copies only the certificates, since such a file often has a private key as well. */
static int read_acme_root(const char *path, struct buffer *out, struct error *error)
{
	FILE *file = fopen(path, "re");
	if (file == NULL)
		return error_set(error, ERR_IO, "cannot read %s: %s", path, strerror(errno));
	BIO *copy = BIO_new(BIO_s_mem());
	char *data;
	for (X509 *certificate; (certificate = PEM_read_X509(file, NULL, NULL, NULL)) != NULL; X509_free(certificate))
		PEM_write_bio_X509(copy, certificate);
	long size = BIO_get_mem_data(copy, &data);
	if (size > 0)
		buffer_append(out, data, (size_t)size);
	BIO_free(copy);
	fclose(file);
	return size > 0 ? 0 : error_set(error, ERR_INVALID, "%s has no certificate in PEM format", path);
}

/* --- the node --- */

static int ask_node_name(struct context *context, struct buffer *name)
{
	struct reply reply;
	int code = try_ask(context, REQUEST(status, Status, NO_FIELDS), &reply);
	if (code != 0)
		return code;
	json_get_text(reply.payload, "node", name);
	reply_finish(&reply);
	return 0;
}

/* A task stays with its volume, so any other node would make it wait forever. */
static int choose_node(struct context *context, const char *wanted, struct buffer *node)
{
	static const char sql[] = "SELECT (SELECT node FROM volume WHERE job = '" INGRESS_JOB "'),"
				  " EXISTS (SELECT 1 FROM node WHERE name = ?1)";
	struct buffer row = BUFFER_EMPTY;
	int code = query_row(context, sql, (const char *[]){wanted != NULL ? wanted : ""}, 1, &row);
	const char *before = row_text(&row, 0, node);
	if (code == 0 && wanted != NULL && row_number(&row, 1) == 0)
		code = error_set(&context->error, ERR_NOT_FOUND,
		                 "there is no node named \"%s\"; see `clusterctl node list`", wanted);
	else if (code == 0 && wanted != NULL && before[0] != '\0' && strcmp(before, wanted) != 0)
		code = error_set(
			&context->error, ERR_CONFLICT,
			"the certificates are on node %s; run `clusterctl ingress disable`, and then move the volume "
			"or give it up with `clusterctl volume forget " INGRESS_JOB " " INGRESS_VOLUME "`",
			before);
	else if (code == 0 && before[0] == '\0' && wanted != NULL)
		buffer_append_string(node, wanted);
	else if (code == 0 && before[0] == '\0')
		code = ask_node_name(context, node);
	buffer_finish(&row);
	return code;
}

/* --- the job --- */

static int write_file(const char *path, struct slice content, struct error *error)
{
	FILE *file = fopen(path, "we");
	bool written = file != NULL && fwrite(content.data, 1, content.size, file) == content.size;
	if (file != NULL && fclose(file) == 0 && written)
		return 0;
	return error_set(error, ERR_IO, "cannot write %s: %s", path, strerror(errno));
}

/* register_text reads the files of a job from a directory. */
static int register_job(struct context *context, const struct caddy_options *options, struct slice root,
                        struct buffer *json)
{
	char *directory = mem_format("%s/ingress.XXXXXX", getenv("TMPDIR") != NULL ? getenv("TMPDIR") : "/tmp");
	int code = mkdtemp(directory) != NULL
	                   ? 0
	                   : error_set(&context->error, ERR_IO, "cannot create %s: %s", directory, strerror(errno));
	char *template_path = mem_format("%s/" CADDY_TEMPLATE, directory);
	char *root_path = mem_format("%s/" CADDY_ACME_ROOT, directory);
	char *hosts_path = mem_format("%s/" CADDY_HOSTS_TEMPLATE, directory);
	char *job_path = mem_format("%s/ingress.flow", directory);
	struct buffer template = BUFFER_EMPTY;
	struct buffer job = BUFFER_EMPTY;
	caddy_write_template(options, &template);
	caddy_write_job(options, &job);
	caddy_write_watch(CERTIFICATES_JOB, options, &job);
	if (code == 0)
		code = write_file(hosts_path, slice_of(caddy_hosts_template), &context->error);
	if (code == 0)
		code = write_file(template_path, buffer_slice(&template), &context->error);
	if (code == 0 && options->has_acme_root)
		code = write_file(root_path, root, &context->error);
	if (code == 0)
		code = register_text(context, job_path, buffer_slice(&job), REGISTRATION_RUN, json);
	unlink(template_path);
	unlink(hosts_path);
	unlink(root_path);
	rmdir(directory);
	buffer_finish(&job);
	buffer_finish(&template);
	mem_free(job_path);
	mem_free(hosts_path);
	mem_free(root_path);
	mem_free(template_path);
	mem_free(directory);
	return code;
}

static int follow_rollout(struct context *context, const struct caddy_options *options)
{
	struct job_ref job;
	int code = find_job(context, INGRESS_JOB, &job);
	if (code == EXIT_DONE)
		code = show_rollout(context, &job, true);
	if (code == EXIT_DONE)
		fprintf(stderr, "Caddy listens on ports %u and %u of node %s.\nSee: clusterctl ingress status\n",
		        options->http_port, options->https_port, options->node);
	else if (code == EXIT_FAILED)
		fprintf(stderr,
		        "Node %s needs the program %s, and ports %u and %u must be free there. A port below 1024 needs "
		        "root or CAP_NET_BIND_SERVICE.\nSee: clusterctl job logs " INGRESS_JOB " --stderr\n",
		        options->node, options->program, options->http_port, options->https_port);
	return code;
}

int run_ingress_enable(struct context *context, const struct arguments *arguments)
{
	struct caddy_options options;
	struct buffer root = BUFFER_EMPTY;
	struct buffer node = BUFFER_EMPTY;
	struct buffer json = BUFFER_EMPTY;
	const char *fault = read_options(arguments, &options);
	if (fault != NULL)
		fprintf(stderr, "clusterctl: %s\n", fault);
	if (fault != NULL || !check_text(options.program, "--caddy") ||
	    (options.node != NULL && !check_text(options.node, "--node")))
		return EXIT_USAGE;
	int code = EXIT_DONE;
	if (options.has_acme_root && read_acme_root(flag_value(arguments, "--acme-root"), &root, &context->error) != 0)
		code = report(context);
	if (code == EXIT_DONE)
		code = need_client(context);
	if (code == EXIT_DONE && choose_node(context, options.node, &node) != 0)
		code = report(context);
	options.node = buffer_string(&node);
	if (code == EXIT_DONE && register_job(context, &options, buffer_slice(&root), &json) != 0)
		code = report(context);
	if (code == EXIT_DONE) {
		print_warnings(buffer_slice(&json));
		code = follow_rollout(context, &options);
	}
	buffer_finish(&json);
	buffer_finish(&node);
	buffer_finish(&root);
	return code;
}

/* Waits for the end of the job, so that its ports and its volume are free afterwards. */
static int stop_job(struct context *context, const char *name)
{
	static const char sql[] = "SELECT id FROM job WHERE name = ?1 AND parent IS NULL AND finished_ms IS NULL";
	struct buffer row = BUFFER_EMPTY;
	int code = EXIT_DONE;
	if (query_row(context, sql, &name, 1, &row) != 0)
		code = report(context);
	else if (row.size == 0 && strcmp(name, INGRESS_JOB) == 0)
		fprintf(stderr, "clusterctl: the ingress is not enabled\n");
	if (row.size != 0)
		code = ask_simple(context, REQUEST(stop_job, StopJob, .job = (uint64_t)row_number(&row, 0)), SLICE(""));
	struct waiting waiting = {.context = context, .interval = POLL_MS};
	while (code == EXIT_DONE && row.size != 0) {
		code = wait_more(&waiting, "Caddy is still stopping");
		if (code == EXIT_DONE && query_row(context, sql, &name, 1, &row) != 0)
			code = report(context);
	}
	buffer_finish(&row);
	return code;
}

int run_ingress_disable(struct context *context, const struct arguments *arguments)
{
	(void)arguments;
	int code = need_client(context);
	if (code == EXIT_DONE)
		code = stop_job(context, CERTIFICATES_JOB);
	return code == EXIT_DONE ? stop_job(context, INGRESS_JOB) : code;
}

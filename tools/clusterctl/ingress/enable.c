/* `clusterctl ingress enable` and `disable`, which store the settings, and run and stop the jobs of queries/own_jobs.h. */
#include "support.h"
#include "dropped_options.h"

#include "jobs/job_query.h"

#include "base/duration.h"
#include "base/hex.h"
#include "base/json_writer.h"
#include "base/memory.h"
#include "coordinator/problems/rules.h"
#include "workflow/steps/secret_use.h"
#include "queries/ingress.h"
#include "queries/jobs.h"
#include "queries/own_jobs.h"
#include "workflows/registration.h"

#include <arpa/inet.h>
#include <errno.h>
#include <limits.h>
#include <openssl/sha.h>
#include <stdlib.h>
#include <unistd.h>

#define DEFAULT_DIRECTORY "https://acme-v02.api.letsencrypt.org/directory"
#define ALPHANUMERIC "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789"
#define WORD_SIZE_MAX 1024
#define POLL_MS 100
#define PASSING_OPTIONS "--node,--all-nodes,--local"

struct enabling {
	struct context *context;
	struct ingress_node *node;
	const struct arguments *arguments;
	const char *program;
	const char *email; /* NULL: the local authority signs every certificate */
	const char *directory;
	unsigned http_port, https_port;
	msec renew_check_ms, response_timeout_ms;
	struct buffer acme_root;
	struct buffer nodes; /* a JSON array */
	struct buffer settings;
	struct ingress_table table; /* as it was before */
};

/* --- options --- */

static bool consists_of(const char *text, const char *characters)
{
	return text[strspn(text, characters)] == '\0' && strlen(text) <= WORD_SIZE_MAX;
}

/* 0 if the text is no port. */
static unsigned port_of(const char *text)
{
	unsigned long port = consists_of(text, "0123456789") ? strtoul(text, NULL, 10) : 0;
	return port <= UINT16_MAX ? (unsigned)port : 0;
}

static bool is_address_range(const char *text)
{
	struct in6_addr bytes;
	const char *bits = strchr(text, '/');
	char *address = mem_format("%.*s", (int)strcspn(text, "/"), text);
	bool ipv6 = strchr(text, ':') != NULL;
	bool valid = inet_pton(ipv6 ? AF_INET6 : AF_INET, address, &bytes) == 1;
	mem_free(address);
	return valid && (bits == NULL || strcmp(bits, "/0") == 0 ||
	                 (bits[1] != '0' && port_of(bits + 1) != 0 && port_of(bits + 1) <= (ipv6 ? 128u : 32u)));
}

static bool read_duration(const char *text, msec least, msec *ret_duration)
{
	return duration_parse(slice_of(text), ret_duration) == 0 && *ret_duration >= least && *ret_duration <= DAY_MS;
}

/* Returns what is wrong with them, or NULL. */
static const char *read_options(const struct arguments *arguments, struct enabling *options)
{
	options->program = flag_or(arguments, "--caddy", "caddy");
	options->email = flag_value(arguments, "--email");
	options->directory = flag_or(arguments, "--acme-directory", DEFAULT_DIRECTORY);
	options->http_port = port_of(flag_or(arguments, "--http-port", "80"));
	options->https_port = port_of(flag_or(arguments, "--https-port", "443"));
	bool local = flag_given(arguments, "--local");
	const char *at = options->email != NULL ? strchr(options->email, '@') : NULL;
	if (local && (options->email != NULL || flag_given(arguments, "--acme-root") ||
	              flag_given(arguments, "--acme-directory")))
		return "--local cannot be combined with --email, --acme-directory or --acme-root";
	if (!local && options->email == NULL)
		return "give --email ADDRESS for certificates from an ACME directory, or --local for the cluster's own";
	if (!local && (at == NULL || at == options->email || at[1] == '\0' ||
	               !consists_of(options->email, ALPHANUMERIC "@.+-_=%")))
		return "--email must be an address such as admin@example.com";
	if (strncmp(options->directory, "https://", strlen("https://")) != 0 ||
	    !consists_of(options->directory, ALPHANUMERIC ":/.-_~%[]?=&"))
		return "--acme-directory must be a URL that begins with https://";
	if (options->http_port == 0 || options->https_port == 0 || options->http_port == options->https_port)
		return "--http-port and --https-port must be different numbers from 1 to 65535";
	if (!read_duration(flag_or(arguments, "--renew-check", "10m"), 1000, &options->renew_check_ms))
		return "--renew-check must be a duration from 1s to 1d";
	if (!read_duration(flag_or(arguments, "--response-timeout", "0s"), 0, &options->response_timeout_ms))
		return "--response-timeout must be a duration of up to 1d";
	if (options->program[0] != '/' && (options->program[0] == '\0' || strchr(options->program, '/') != NULL))
		return "--caddy must be the name of a program, or its absolute path on the nodes";
	if (flag_given(arguments, "--all-nodes") && flag_given(arguments, "--node"))
		return "--all-nodes cannot be combined with --node";
	FLAG_EACH (given, arguments, "--trusted-proxy") {
		if (!is_address_range(given->value))
			return "--trusted-proxy must be an IP address, or a range such as 10.0.0.0/8";
	}
	return NULL;
}

/* Copies only the certificates, since such a file often has a private key as well. */
static int read_acme_root(const char *path, struct buffer *out, struct error *error)
{
	struct buffer text = BUFFER_EMPTY;
	int code = ingress_read_file(path, "", &text)
	                   ? 0
	                   : error_set(error, ERR_IO, "cannot read %s: %s", path, strerror(errno));
	if (code == 0 && keys_copy_certificates(buffer_slice(&text), out) == 0)
		code = error_set(error, ERR_INVALID, "%s has no certificate in PEM format", path);
	buffer_finish(&text);
	return code;
}

/* The values of an option that can be repeated. */
static void write_given(struct json_writer *json, const char *key, const struct arguments *arguments,
                        const char *option)
{
	json_begin_array(json, key);
	FLAG_EACH (given, arguments, option)
		json_write_string(json, NULL, given->value);
	json_end_array(json);
}

/* --- the nodes --- */

/* Without an option, the ingress stays where it was. That of release 0.4 was where its volume is. */
static int choose_nodes(struct enabling *enabling)
{
	struct ingress_node *node = enabling->node;
	struct arena *arena = &enabling->context->arena;
	struct slice before = json_get(table_value(&enabling->table, SETTINGS, ""), "nodes");
	const char *kept = flag_given(enabling->arguments, "--all-nodes") ? "[]"
	                   : json_kind(before) == JSON_ARRAY              ? arena_string(arena, before)
	                                                                  : "";
	write_given(&(struct json_writer){.out = &enabling->nodes}, NULL, enabling->arguments, "--node");
	int code = ingress_ask(node, REQUEST(status, Status, NO_FIELDS));
	if (code == 0)
		code = ingress_ask(node, SQL(INGRESS_CHOOSE_NODES, buffer_string(&enabling->nodes), kept,
		                             json_keep(arena, json_get(node->response, "node"))));
	if (code == 0 && json_kind(ingress_cell(node, 0)) == JSON_STRING)
		return error_set(node->error, ERR_NOT_FOUND,
		                 "there is no node named \"%s\"; see `clusterctl node list`",
		                 json_keep(arena, ingress_cell(node, 0)));
	json_text(ingress_cell(node, 1), &enabling->nodes);
	return code;
}

/* Such a node would pass its health check, and fail every request for the job. */
static int check_networks(struct enabling *enabling)
{
	struct ingress_node *node = enabling->node;
	struct arena *arena = &enabling->context->arena;
	int code = ingress_ask_with_members(node, INGRESS_UNREACHABLE, buffer_slice(&enabling->nodes));
	if (code != 0 || json_count(node->response) == 0)
		return code;
	return error_set(node->error, ERR_CONFLICT,
	                 "node %s cannot join private networks, so it would not reach job %s; see `clusterctl doctor`",
	                 json_keep(arena, ingress_cell(node, 1)), json_keep(arena, ingress_cell(node, 0)));
}

/* --- the secrets --- */

/* Each pair of a directory and an address has its own account. */
static void write_settings(struct enabling *enabling)
{
	struct json_writer json = {.out = &enabling->settings};
	json_begin_object(&json, NULL);
	json_write_raw(&json, "nodes", buffer_slice(&enabling->nodes));
	json_write_string(&json, "program", enabling->program);
	json_write_int(&json, "renew_check_ms", enabling->renew_check_ms);
	if (enabling->email != NULL) {
		unsigned char digest[SHA256_DIGEST_LENGTH];
		char account[2 * sizeof digest + 1];
		char *pair = mem_format("%s %s", enabling->directory, enabling->email);
		hex_encode(SHA256((const unsigned char *)pair, strlen(pair), digest), sizeof digest, account);
		mem_free(pair);
		json_write_string(&json, "directory", enabling->directory);
		json_write_string(&json, "email", enabling->email);
		json_write_string(&json, "account", account);
		json_write_string(&json, "acme_root",
		                  enabling->acme_root.size != 0 ? buffer_string(&enabling->acme_root) : NULL);
	}
	json_end_object(&json);
}

static int store(struct enabling *enabling, const char *kind, const char *host, struct slice value)
{
	char *name = mem_format(INGRESS_SECRET_PREFIX "%s%s", kind, host);
	parts_append(enabling->context, PART_SECRET, PART_NOW, name, value);
	mem_free(name);
	return 0;
}

static int store_secrets(struct enabling *enabling)
{
	struct ingress_node *node = enabling->node;
	struct ingress_table *table = &enabling->table;
	struct slice settings = buffer_slice(&enabling->settings);
	struct buffer account = BUFFER_EMPTY;
	struct buffer value = BUFFER_EMPTY;
	int code = table_secret(table, SETTINGS, "") == NULL ? import_volume(node, settings) : 0;
	if (code == 0)
		code = table_query(node, table);
	if (code == 0 && table_value(table, AUTHORITY, "").size == 0 && keys_sign(SLICE(""), NULL, &value))
		code = store(enabling, AUTHORITY, "", buffer_slice(&value));
	buffer_clear(&value);
	keys_create_account(&value);
	if (code == 0 && enabling->email != NULL &&
	    table_value(table, ACCOUNT, json_get_text(settings, "account", &account)).size == 0)
		code = store(enabling, ACCOUNT, buffer_string(&account), buffer_slice(&value));
	buffer_finish(&value);
	buffer_finish(&account);
	return code != 0 ? code : store(enabling, SETTINGS, "", settings);
}

/* --- the jobs --- */

/* Waits for the end of the job, so that its ports are free afterwards. */
static int stop_job(struct context *context, const char *name, const char *type)
{
	struct waiting waiting = {.context = context, .interval = POLL_MS};
	struct slice row;
	int code = ask_row(context, SQL(ACTIVE_JOB_OF_TYPE, name, type), &row);
	if (code == EXIT_DONE && row.size == 0 && strcmp(type, "*") == 0)
		print_error("the ingress is not enabled");
	if (row.size != 0)
		code = ask_simple(context, REQUEST(stop_job, StopJob, .job = (uint64_t)cell_number(row, 0)), SLICE(""));
	while (code == EXIT_DONE && row.size != 0 &&
	       (code = wait_more(&waiting, "Caddy is still stopping")) == EXIT_DONE)
		code = ask_row(context, SQL(ACTIVE_JOB_OF_TYPE, name, type), &row);
	return code;
}

static int register_jobs(struct enabling *enabling)
{
	struct buffer options = BUFFER_EMPTY;
	struct buffer answer = BUFFER_EMPTY;
	struct json_writer json = {.out = &options};
	char own_path[PATH_MAX];
	json_begin_object(&json, NULL);
	json_write_raw(&json, "nodes", buffer_slice(&enabling->nodes));
	json_write_string(&json, "clusterctl", realpath("/proc/self/exe", own_path) != NULL ? own_path : "clusterctl");
	json_write_bool(&json, "acme", enabling->email != NULL);
	json_begin_object(&json, "front");
	json_write_string(&json, "program", enabling->program);
	json_write_uint(&json, "http_port", enabling->http_port);
	json_write_uint(&json, "https_port", enabling->https_port);
	json_write_int(&json, "response_timeout_ms", enabling->response_timeout_ms);
	write_given(&json, "trusted_proxies", enabling->arguments, "--trusted-proxy");
	json_end_object(&json);
	json_end_object(&json);
	int code = register_own_jobs(enabling->context, OWN_INGRESS, buffer_slice(&options), REGISTRATION_RUN, &answer);
	if (code == 0)
		print_warnings(buffer_slice(&answer));
	buffer_finish(&answer);
	buffer_finish(&options);
	return code;
}

/* A rollout can complete without a node that is down or cut off. Returns an exit code. */
static int print_listeners(const struct enabling *enabling)
{
	struct buffer names = BUFFER_EMPTY;
	if (ingress_ask_with_members(enabling->node, INGRESS_LISTENERS, buffer_slice(&enabling->nodes)) != 0)
		return report(enabling->context);
	JSON_EACH (row, enabling->node->response) {
		json_text(json_at(row, 1), &names);
		if (json_number(json_at(row, 0)) != 0)
			fprintf(stderr, "Caddy listens on ports %u and %u of %s.\n", enabling->http_port,
			        enabling->https_port, buffer_string(&names));
		else
			print_error("warning: unreachable, or without a healthy Caddy: %s", buffer_string(&names));
	}
	fputs("See: clusterctl ingress status\n", stderr);
	buffer_finish(&names);
	return EXIT_DONE;
}

/* Returns an exit code. */
static int run_jobs(struct enabling *enabling)
{
	struct context *context = enabling->context;
	struct job_ref job;
	int code = stop_job(context, INGRESS_JOB, "service"); /* that of release 0.4 */
	if (code == EXIT_DONE && register_jobs(enabling) != 0)
		return report(context);
	if (code == EXIT_DONE)
		code = find_job(context, INGRESS_JOB, &job);
	if (code == EXIT_DONE)
		code = show_rollout(context, &job, true);
	if (code == EXIT_DONE)
		code = print_listeners(enabling);
	else if (code == EXIT_FAILED)
		fprintf(stderr,
		        "Each node needs the program %s and clusterctl, and ports %u and %u must be free there. A port "
		        "below 1024 "
		        "needs root or CAP_NET_BIND_SERVICE.\nSee: clusterctl job logs " INGRESS_JOB " --stderr\n",
		        enabling->program, enabling->http_port, enabling->https_port);
	return code;
}

static int enable(struct enabling *enabling)
{
	struct context *context = enabling->context;
	if (table_query(enabling->node, &enabling->table) != 0 || choose_nodes(enabling) != 0 ||
	    check_networks(enabling) != 0)
		return report(context);
	warn_of_dropped_options(context, INGRESS_JOB);
	write_settings(enabling);
	parts_begin(context);
	if (store_secrets(enabling) != 0)
		return report(context);
	struct slice before = table_value(&enabling->table, SETTINGS, "");
	attach_options(context, INGRESS_JOB, PASSING_OPTIONS, PART_IF_ROLLED_OUT);
	if (before.size != 0)
		parts_append(context, PART_SECRET, PART_OTHERWISE, INGRESS_SECRET_PREFIX SETTINGS, before);
	if (enabling->email == NULL)
		parts_append(context, PART_STOP, PART_IF_ROLLED_OUT, ISSUER_JOB, SLICE(""));
	int code = run_jobs(enabling);
	return code == EXIT_DONE && enabling->email == NULL ? stop_job(context, ISSUER_JOB, "service") : code;
}

int run_ingress_enable(struct context *context, const struct arguments *arguments)
{
	struct enabling enabling = {.context = context, .arguments = arguments};
	const char *fault = read_options(arguments, &enabling);
	const char *root = flag_value(arguments, "--acme-root");
	if (fault != NULL)
		print_error("%s", fault);
	if (fault != NULL || !check_text(enabling.program, "--caddy"))
		return EXIT_USAGE;
	int code = root == NULL || read_acme_root(root, &enabling.acme_root, &context->error) == 0
	                   ? need_ingress_node(context, &enabling.node)
	                   : report(context);
	if (code == EXIT_DONE)
		code = enable(&enabling);
	ingress_table_finish(&enabling.table);
	buffer_finish(&enabling.settings);
	buffer_finish(&enabling.nodes);
	buffer_finish(&enabling.acme_root);
	return code;
}

int run_ingress_disable(struct context *context, const struct arguments *arguments)
{
	(void)arguments;
	int code = need_client(context);
	if (code == EXIT_DONE)
		code = stop_job(context, CERTIFICATES_JOB, "periodic");
	if (code == EXIT_DONE)
		code = stop_job(context, ISSUER_JOB, "service");
	return code == EXIT_DONE ? stop_job(context, INGRESS_JOB, "*") : code;
}

/* Opens the HTTP server as the configuration says, and publishes its URL in DIR/http-endpoint. */
#include "daemon/host_internal.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/memory.h"
#include "executor/calls/step_logs.h"

#define DEFAULT_ADDRESS "127.0.0.1:9180"
#define ANY_PORT "127.0.0.1:0"
#define TASK_PORT_FILE "task-http-port"

/* The default address never keeps a node from starting. */
static int listen_by_default(struct host *host, struct http_options *options, struct error *error)
{
	bool picks_ports = strcmp(strrchr(host->config->listen, ':'), ":0") == 0;
	options->listen = DEFAULT_ADDRESS;
	int code = picks_ports ? ERR_EXISTS : http_create(host->loop, host->node, options, &host->http, error);
	if (code != ERR_EXISTS)
		return code;
	options->listen = ANY_PORT;
	return http_create(host->loop, host->node, options, &host->http, error);
}

static void *open_step_log(void *context, uint64_t instance, uint32_t ref, uint32_t attempt, const char *process)
{
	const struct step_log_entry entry = {
		.instance = instance, .ref = ref, .attempt = attempt, .process = (char *)(uintptr_t)process};
	return step_log_open(context, &entry);
}

static void write_step_log(void *log, struct slice text)
{
	step_log_write(log, text);
}

static void close_step_log(void *log, bool failed)
{
	step_log_close(log, failed);
}

static struct mask *task_mask(void *context, uint64_t allocation)
{
	return allocations_mask(((struct host *)context)->allocations, allocation);
}

/* Tasks get a port of their own, because they trust no certificate and cannot always reach the node's address. */
static int open_for_tasks(struct host *host, uint16_t port, struct error *error)
{
	char line[8];
	if (host->http == NULL)
		return error_set(error, ERR_UNSUPPORTED,
		                 "a worker job needs the HTTP server, but this node has --http off");
	int code = http_open_for_tasks(host->http, &port, error);
	if (code != 0)
		return code;
	host->task_http_port = port;
	if (host->router != NULL)
		router_control_add_endpoint(host->router, port);
	snprintf(line, sizeof line, "%u", port);
	return network_write_file(host->network, TASK_PORT_FILE, line, 0666, error);
}

static int task_port(void *context, uint16_t *ret_port, struct error *error)
{
	struct host *host = context;
	int code = host->task_http_port == 0 ? open_for_tasks(host, 0, error) : 0;
	*ret_port = host->task_http_port;
	return code;
}

/* Tasks outlive the daemon. If their port has been taken, they stop polling and are replaced. */
static void reopen_for_tasks(struct host *host)
{
	char *path = mem_format("%s/" TASK_PORT_FILE, host->config->data_dir);
	FILE *file = fopen(path, "re");
	char line[8];
	struct error error;
	if (file != NULL && fgets(line, sizeof line, file) != NULL &&
	    open_for_tasks(host, (uint16_t)strtoul(line, NULL, 10), &error) != 0)
		log_write(LOG_WARNING, "http", "cannot reopen the port for the tasks of worker jobs: %s", error.text);
	if (file != NULL)
		fclose(file);
	mem_free(path);
}

int host_open_http(struct host *host, uint64_t node_id, struct error *error)
{
	const struct config *config = host->config;
	struct http_options options = {
		.listen = config->http,
		.advertise = network_address(host->network),
		.hosts = config->http_hosts,
		.origins = config->http_origins,
		.link_url = config->http_link_url,
		.tls_cert = config->tls_cert,
		.tls_key = config->tls_key,
		.node_id = node_id,
		.sync_times = &host->sync_times,
		.apply_times = &host->apply_times,
		.usage = usage_service_present(host->usage),
		.context = host,
		.task_mask = task_mask,
	};
	struct step_logs *logs = executor_logs(host->executor);
	if (logs != NULL)
		options.logs = (struct http_step_logs){logs, open_step_log, write_step_log, close_step_log};
	int code = 0;
	if (config->http == NULL)
		code = listen_by_default(host, &options, error);
	else if (strcmp(config->http, "off") != 0)
		code = http_create(host->loop, host->node, &options, &host->http, error);
	if (code != 0)
		return code;
	const char *url = host->http != NULL ? http_url(host->http) : NULL;
	if (url != NULL)
		log_write(LOG_INFO, "http", "listening on %s", url);
	if (url != NULL)
		reopen_for_tasks(host);
	allocations_set_http(host->allocations, task_port, host);
	return network_write_file(host->network, "http-endpoint", url, 0666, error);
}

void host_close_http(struct host *host)
{
	struct http *http = host->http;
	host->http = NULL; /* The node may still respond while the server closes its connections. */
	http_destroy(http);
}

void host_credential_ended(void *context)
{
	http_credential_ended(((struct host *)context)->http);
}

void host_ask_http(struct host *host, uint64_t connection, uint32_t stream, const Clusterd__Wire__Request *request)
{
	bool for_link = request->body_case == CLUSTERD__WIRE__REQUEST__BODY_GET_LINK_URL;
	Clusterd__Wire__Response response = CLUSTERD__WIRE__RESPONSE__INIT;
	Clusterd__Wire__Error error = CLUSTERD__WIRE__ERROR__INIT;
	Clusterd__Wire__Text text = CLUSTERD__WIRE__TEXT__INIT;
	struct buffer payload = BUFFER_EMPTY;
	if (host->http != NULL) {
		if (for_link)
			buffer_append_string(&payload, http_link_url(host->http));
		else
			http_create_login_code(host->http, request->caller, &payload);
		response.body_case = CLUSTERD__WIRE__RESPONSE__BODY_TEXT;
		response.text = &text;
	} else {
		error.code = ERR_UNSUPPORTED;
		error.text = (char *)(uintptr_t)(for_link ? "this node serves no links, because it was started with "
		                                            "--http off"
		                                          : "this node has no web UI, because it was started with "
		                                            "--http off");
		response.error = &error;
	}
	host_answer(host, connection, stream, &response, buffer_slice(&payload));
	buffer_finish(&payload);
}

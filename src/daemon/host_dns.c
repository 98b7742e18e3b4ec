/* Opens the node's DNS server: on the address of --dns, and on a loopback port for tasks once one asks for it. That port
 * is remembered, because tasks outlive the daemon. */
#include "daemon/host_internal.h"

#include "base/memory.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define TASK_PORT_FILE "task-dns-port"

static int open_for_tasks(struct host *host, uint16_t port, struct error *error)
{
	char address[sizeof "127.0.0.1:65535"];
	snprintf(address, sizeof address, "127.0.0.1:%u", port);
	int code = dns_open_for_tasks(host->dns, address, error);
	if (code != 0)
		return code;
	return network_write_file(host->network, TASK_PORT_FILE, strrchr(dns_task_address(host->dns), ':') + 1, 0666,
	                          error);
}

static int task_address(void *context, const char **ret_address, struct error *error)
{
	struct host *host = context;
	int code = dns_task_address(host->dns) == NULL ? open_for_tasks(host, 0, error) : 0;
	if (code == 0)
		*ret_address = dns_task_address(host->dns);
	return code;
}

const char *host_dns_for_router(struct host *host)
{
	const char *address = dns_address(host->dns);
	struct error error;
	if (address == NULL && task_address(host, &address, &error) != 0)
		log_write(LOG_WARNING, "dns", "tasks in networks cannot resolve names in `clusterd`: %s", error.text);
	return address;
}

static void reopen_for_tasks(struct host *host)
{
	char *path = mem_format("%s/" TASK_PORT_FILE, host->config->data_dir);
	FILE *file = fopen(path, "re");
	char line[8];
	struct error error;
	if (file != NULL && fgets(line, sizeof line, file) != NULL &&
	    open_for_tasks(host, (uint16_t)strtoul(line, NULL, 10), &error) != 0)
		log_write(LOG_WARNING, "dns", "cannot reopen the port for tasks; restart those with CLUSTERD_DNS: %s",
		          error.text);
	if (file != NULL)
		fclose(file);
	mem_free(path);
}

int host_open_dns(struct host *host, uint64_t seed, struct error *error)
{
	int code = dns_create(host->loop, host->node, network_resolver(host->network), host->config->dns, seed,
	                      &host->dns, error);
	if (code != 0)
		return code;
	reopen_for_tasks(host);
	allocations_set_dns(host->allocations, task_address, host);
	return network_write_file(host->network, "dns-endpoint", dns_address(host->dns), 0666, error);
}

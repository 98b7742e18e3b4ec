/* Opens the node's DNS server: on the address of --dns, and on a loopback port for the tasks of a namespace once one of them
 * asks for it. Those ports are remembered, because tasks outlive the daemon. */
#include "daemon/host_internal.h"

#include "base/memory.h"
#include "os/file.h"
#include "os/file_glob.h"
#include "records/namespace.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define TASK_PORT_FILE "task-dns-port" /* Outside `default`, a dot and the namespace follow. */

static int open_for_tasks(struct host *host, struct slice namespace, uint16_t port, struct error *error)
{
	char address[sizeof "127.0.0.1:65535"], file[sizeof TASK_PORT_FILE "." + NAMESPACE_MAX];
	snprintf(address, sizeof address, "127.0.0.1:%u", port);
	snprintf(file, sizeof file, TASK_PORT_FILE "%s%.*s", namespace.size != 0 ? "." : "", SLICE_ARGS(namespace));
	int code = dns_open_for_tasks(host->dns, namespace, address, error);
	if (code != 0)
		return code;
	return network_write_file(host->network, file, strrchr(dns_task_address(host->dns, namespace), ':') + 1, 0666,
	                          error);
}

static int task_address(void *context, struct slice namespace, const char **ret_address, struct error *error)
{
	struct host *host = context;
	int code = dns_task_address(host->dns, namespace) == NULL ? open_for_tasks(host, namespace, 0, error) : 0;
	if (code == 0)
		*ret_address = dns_task_address(host->dns, namespace);
	return code;
}

const char *host_dns_for_router(struct host *host)
{
	const char *address = dns_address(host->dns);
	struct error error;
	if (address == NULL && task_address(host, SLICE(""), &address, &error) != 0)
		log_write(LOG_WARNING, "dns", "tasks in networks cannot resolve names in `clusterd`: %s", error.text);
	return address;
}

bool host_close_dns_of(struct host *host, const char *namespace)
{
	if (!dns_close_for_tasks(host->dns, slice_of(namespace)))
		return false;
	char *path = mem_format("%s/" TASK_PORT_FILE ".%s", host->config->data_dir, namespace);
	unlink(path);
	mem_free(path);
	return true;
}

static void reopen_port(struct host *host, const char *path)
{
	const char *suffix = strrchr(path, '/') + strlen("/" TASK_PORT_FILE);
	struct slice namespace = slice_of(suffix + (suffix[0] == '.'));
	char line[8] = "";
	struct error error;
	if (suffix[0] != '\0' && (suffix[0] != '.' || namespace_check(namespace, NULL) != 0))
		return;
	file_read_start(AT_FDCWD, path, line, sizeof line - 1);
	if (line[0] != '\0' && open_for_tasks(host, namespace, (uint16_t)strtoul(line, NULL, 10), &error) != 0)
		log_write(LOG_WARNING, "dns", "cannot reopen the port for tasks; restart those with CLUSTERD_DNS: %s",
		          error.text);
}

static void reopen_for_tasks(struct host *host)
{
	glob_t found;
	file_glob(slice_of(host->config->data_dir), "/" TASK_PORT_FILE "*", GLOB_NOSORT, &found);
	for (size_t i = 0; i < found.gl_pathc; i++)
		reopen_port(host, found.gl_pathv[i]);
	globfree(&found);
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

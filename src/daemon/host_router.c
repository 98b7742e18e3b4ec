/* Connects the node with its router, which attaches tasks to cluster networks (services/router_control.h). */
#include "daemon/host_internal.h"

#include "base/memory.h"
#include "records/node_faults.h"

static void on_report(void *context, const char *state, const char *problem, const char *answering)
{
	node_set_network_state(((struct host *)context)->node, state, answering);
	node_set_fault_detail(((struct host *)context)->node, KEY_FAULT_NETWORK, problem);
}

void host_open_router(struct host *host)
{
	char *directory = mem_format("%s/allocations", host->config->data_dir);
	const struct router_options options = {
		.tasks_directory = directory,
		.node = network_address(host->network),
		.http = host->http != NULL ? http_url(host->http) : NULL,
		.dns = dns_address(host->dns),
		.port = (uint16_t)host->config->network_port,
		.mtu = (uint32_t)host->config->network_mtu,
		.report = on_report,
		.context = host,
	};
	host->router = router_control_create(host->loop, &options);
	if (host->task_http_port != 0)
		router_control_add_endpoint(host->router, host->task_http_port);
	mem_free(directory);
}

const char *host_set_network(void *context, struct slice map, uint16_t *ret_port)
{
	struct host *host = context;
	return router_control_set_map(host->router, map, map.size != 0 ? host_dns_for_router(host) : NULL, ret_port);
}

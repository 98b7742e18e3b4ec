/* The values of the node options that were not given. Some depend on how much of its machine the node offers. */
#include "daemon/config.h"
#include "daemon/config_options.h"

#include "base/memory.h"
#include "executor/tasks/allocations.h"
#include "node/node.h"
#include "workflow/steps/resources.h"

#include <unistd.h>

void config_defaults(struct config *config)
{
	char host[256] = "node";
	gethostname(host, sizeof host - 1);
	*config = (struct config){
		.data_dir = mem_string("clusterd-data"),
		.name = mem_string(host),
		.listen = mem_string("127.0.0.1:9189"),
		.datacenter = mem_string("dc1"),
		.tags = mem_string("{}"),
		.log_level = LOG_INFO,
		.port_low = 20000,
		.port_high = 29999,
		.connections = 4096,
		.election_timeout = NODE_ELECTION_MIN_MS,
		.drain_timeout = 10000,
		.kill_grace = 5000,
		.program_max = 1 << 30,
		.program_kept = 600000,
		.image_kept = 86400000,
		.image_timeout = 30000,
		.file_max = 64LL << 30,
		.task_processes = 4096,
		.protect_disk = true,
		.log_tail = 100000,
		.backup_count = 3,
		.backup_every = 21600000,
		.backup_max = 8LL << 30,
	};
}

void config_offer(const struct config *config, uint32_t *ret_cpu, uint64_t *ret_memory)
{
	allocations_capacity(ret_cpu, ret_memory);
	if (config->offer_cpus != 0)
		*ret_cpu = (uint32_t)config->offer_cpus * 1000;
	if (config->offer_memory != 0)
		*ret_memory = (uint64_t)config->offer_memory;
}

void config_derive_defaults(struct config *config)
{
	uint32_t cpu;
	uint64_t memory;
	config_offer(config, &cpu, &memory);
	if (config->exec_slots == 0)
		config->exec_slots = (2 * cpu + 999) / 1000;
	if (config->pool_children == 0)
		config->pool_children = (cpu + 999) / 1000;
}

void config_warn_of_offer(const struct config *config)
{
	static const char *const names[] = {"cpu", "cpus", "mem", "memory"};
	struct resource_ids ids;
	uint32_t cpu;
	uint64_t memory;
	allocations_capacity(&cpu, &memory);
	if (config->offer_cpus * 1000 > cpu)
		log_write(LOG_WARNING, "daemon", "--offer-cpus is more than the %g CPUs that this node has",
		          cpu / 1000.0);
	if ((uint64_t)config->offer_memory > memory)
		log_write(LOG_WARNING, "daemon", "--offer-memory is more than the %llu MiB that this node has",
		          (unsigned long long)(memory >> 20));
	resource_ids_parse(buffer_slice(&config->resources), &ids, NULL);
	for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
		if (resource_ids_count(&ids, slice_of(names[i])) > 0)
			log_write(LOG_WARNING, "daemon",
			          "--resource %s declares the ids of a counted resource, and does not limit what this "
			          "node "
			          "offers; use --offer-cpus and --offer-memory",
			          names[i]);
	}
}

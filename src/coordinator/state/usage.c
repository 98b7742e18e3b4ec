/* See usage.h. */
#include "coordinator/state/usage.h"

#include "catalog/tables/call_usage.h"
#include "coordinator/state/internal.h"

int usage_record_results(struct machine *machine, const Log__Entry *results)
{
	int code = 0;
	for (size_t i = 0; i < results->results->n_returned && code == 0; i++) {
		const Log__Returned *returned = results->results->returned[i];
		if (returned->peak_memory == 0 || machine->version < FEATURE_USAGE)
			continue;
		const struct catalog_call_usage row = {
			.instance = results->results->instance,
			.ref = returned->ref,
			.attempt = returned->attempt,
			.cpu_ms = returned->cpu_ms,
			.peak_memory = returned->peak_memory,
		};
		code = catalog_call_usage_put(machine->catalog, &row);
	}
	return code;
}

int usage_record_task(struct machine *machine, struct allocation *ended, struct program_usage usage)
{
	const struct job *job = ended->job;
	struct catalog_instance instance;
	if (usage.peak_memory == 0 || machine->version < FEATURE_USAGE)
		return 0;
	ended->exit.cpu = ended->definition->job->cpu;
	ended->exit.memory = ended->definition->job->memory;
	ended->exit.usage = usage;
	if (job->call.of.ref == 0)
		return 0;
	const struct catalog_call_usage row = {
		.instance = job->call.of.instance,
		.ref = (uint32_t)job->call.of.ref,
		.attempt = allocation_call_attempt(ended),
		.allocation = ended->id,
		.cpu = ended->exit.cpu,
		.memory = ended->exit.memory,
		.cpu_ms = usage.cpu_ms,
		.peak_memory = usage.peak_memory,
	};
	/* The instance may have been deleted while its job was stopping, and then nothing would delete the row. */
	int code = catalog_instance_read(machine->catalog, row.instance, &instance);
	if (code != 0)
		return code == ERR_NOT_FOUND ? 0 : code;
	return catalog_call_usage_put(machine->catalog, &row);
}

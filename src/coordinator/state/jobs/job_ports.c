/* Records the port names and the presence of a health check for each version of an active job. The view `endpoint`
 * needs them, and they are otherwise known only from the job's source. A version in a network gets its addresses. */
#include "coordinator/state/jobs/internal.h"

#include "catalog/tables/jobs/job_rollouts.h"
#include "coordinator/state/jobs/networks.h"

bool job_has_endpoints(const struct job *job, const struct definition *definition)
{
	enum job_type kind = job_kind(job);
	return kind == JOB_SERVICE || kind == JOB_SYSTEM || (kind == JOB_BATCH && definition->job->port_count > 0);
}

int job_ports_record(struct machine *machine, const struct job *job, const struct definition *definition)
{
	const struct job_settings *settings = definition->job;
	struct catalog_job_port row = {
		.job = job->id,
		.version = definition->version,
		.checked = settings->check.kind != JOB_CHECK_NONE || settings->worker.enabled,
	};
	int code = networks_add_job(machine, definition);
	if (code != 0 || machine->version < FEATURE_ENDPOINTS || !job_has_endpoints(job, definition))
		return code;
	code = settings->port_count == 0 ? catalog_job_port_put(machine->catalog, &row) : 0;
	for (; row.position < settings->port_count && code == 0; row.position++) {
		row.name = settings->ports[row.position].name;
		code = catalog_job_port_put(machine->catalog, &row);
	}
	return code;
}

int job_ports_record_all(struct machine *machine)
{
	int code = 0;
	for (const struct job *job = machine->jobs; job != NULL && code == 0; job = job->hh.next) {
		const struct allocation *allocation = job->allocations;
		code = job_ports_record(machine, job, job->definition);
		for (; allocation != NULL && code == 0; allocation = allocation_next(allocation)) {
			if (allocation->definition != job->definition)
				code = job_ports_record(machine, job, allocation->definition);
		}
	}
	return code;
}

/* See network_aliases.h. */
#include "coordinator/network_aliases.h"

#include "overlay/names.h"

static const struct slice *find_task_name(const struct slice *aliases, uint32_t count, struct slice job)
{
	for (uint32_t i = 0; i < count; i++) {
		if (names_is_of_task(aliases[i], name_short(job)))
			return &aliases[i];
	}
	return NULL;
}

static bool is_in_network(const struct definition *job, struct slice network)
{
	for (uint32_t i = 0; i < job->job->networks.count; i++) {
		if (slice_equal(job->job->networks.all[i].name, network))
			return true;
	}
	return false;
}

static int check_aliases_of(const struct definition *job, const struct definition *other, struct error *error)
{
	const struct job_networks *networks = &job->job->networks;
	for (uint32_t i = 0; i < networks->count && !slice_equal(job->name, other->name); i++) {
		const struct job_network *network = &networks->all[i];
		if (!is_in_network(other, network->name))
			continue;
		const struct slice *alias = find_task_name(networks->aliases, networks->alias_count, other->name);
		if (alias == NULL)
			alias = find_task_name(network->aliases, network->alias_count, other->name);
		if (alias != NULL)
			return error_set(error, ERR_CONFLICT,
			                 "the alias %.*s of job %.*s is the name of a task of job %.*s in network "
			                 "%.*s; choose another alias",
			                 SLICE_ARGS(*alias), SLICE_ARGS(job->name), SLICE_ARGS(other->name),
			                 SLICE_ARGS(network->name));
	}
	return 0;
}

static bool is_replaced(const struct registration *registration, const struct definition *job)
{
	for (uint32_t i = 0; i < registration->count; i++) {
		if (slice_equal(registration->entries[i].definition->name, job->name))
			return true;
	}
	return false;
}

int network_aliases_check(const struct machine *machine, const struct registration *registration,
                          const struct definition *job, struct error *error)
{
	if (job->job->networks.count == 0)
		return 0;
	for (uint32_t i = 0; i < registration->count; i++) {
		const struct definition *other = registration->entries[i].definition;
		if (other->kind == DEFINITION_JOB && check_aliases_of(job, other, error) != 0)
			return ERR_CONFLICT;
	}
	for (const struct job *other = machine_jobs_named(machine); other != NULL; other = other->by_name.next) {
		struct error clash;
		if ((check_aliases_of(job, other->definition, &clash) != 0 ||
		     check_aliases_of(other->definition, job, &clash) != 0) &&
		    !is_replaced(registration, other->definition))
			return error_set(error, ERR_CONFLICT, "%s", clash.text);
	}
	return 0;
}

/* Finds a port of a job by its name or by the name of its variable. */
#include "workflow/jobs/job.h"

int job_port_named(const struct job_settings *settings, struct slice name)
{
	for (uint32_t i = 0; i < settings->port_count; i++) {
		if (slice_equal(settings->ports[i].name, name))
			return (int)i;
	}
	return -1;
}

static bool spells(struct slice upper, struct slice name)
{
	for (size_t i = 0; i < name.size && i < upper.size; i++) {
		char c = name.data[i];
		if (upper.data[i] != (c >= 'a' && c <= 'z' ? c - 'a' + 'A' : c == '-' ? '_' : c))
			return false;
	}
	return upper.size == name.size;
}

int job_port_of_variable(const struct job_settings *settings, struct slice variable)
{
	const struct slice prefix = SLICE("CLUSTERD_PORT_");
	if (variable.size <= prefix.size || memcmp(variable.data, prefix.data, prefix.size) != 0)
		return -1;
	for (uint32_t i = 0; i < settings->port_count; i++) {
		if (spells((struct slice){variable.data + prefix.size, variable.size - prefix.size},
		           settings->ports[i].name))
			return (int)i;
	}
	return -1;
}

bool job_routes_to(const struct job_settings *settings, struct slice port_name)
{
	for (uint32_t i = 0; i < settings->route_count; i++) {
		if (slice_equal(settings->routes[i].port, port_name))
			return true;
	}
	return false;
}

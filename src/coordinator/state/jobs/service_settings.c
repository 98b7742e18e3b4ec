/* See service_settings.h. */
#include "coordinator/state/jobs/service_settings.h"

#include "workflow/attachments/local_attachments.h"
#include "base/json_writer.h"
#include "base/memory.h"
#include "catalog/tables/jobs/services.h"
#include "overlay/ipv4.h"
#include "workflow/jobs/job.h"
#include "records/version.h"

#include <stdio.h>

#define JOB_TIMEOUT_ROW "timeout_of_job"

static bool is_mounted_before(const struct job_settings *job, uint32_t index)
{
	for (uint32_t i = 0; i < index; i++) {
		if (slice_equal(job->volumes[i].name, job->volumes[index].name))
			return true;
	}
	return false;
}

static void print_volumes(const struct job_settings *job, struct buffer *out)
{
	struct json_writer json = {.out = out};
	if (job->volume_count == 0)
		return;
	json_begin_object(&json, NULL);
	for (uint32_t i = 0; i < job->volume_count; i++) {
		if (is_mounted_before(job, i))
			continue;
		json_write_key(&json, job->volumes[i].name);
		json_write_slice(&json, NULL, job->volumes[i].path);
	}
	json_end_object(&json);
}

/* Each network with all of the job's aliases in it. */
static void print_networks(const struct job_networks *networks, struct buffer *out)
{
	struct json_writer json = {.out = out};
	if (networks->count == 0)
		return;
	json_begin_object(&json, NULL);
	for (const struct job_network *network = networks->all; network < networks->all + networks->count; network++) {
		json_write_key(&json, network->name);
		json_begin_array(&json, NULL);
		for (uint32_t i = 0; i < networks->alias_count; i++)
			json_write_slice(&json, NULL, networks->aliases[i]);
		for (uint32_t i = 0; i < network->alias_count; i++)
			json_write_slice(&json, NULL, network->aliases[i]);
		json_end_array(&json);
	}
	json_end_object(&json);
}

/* The parts of the first route are route.PART, and those of the others route.2.PART and so on. */
static int store_routes(struct catalog *catalog, const struct definition *definition)
{
	static const char *const parts[] = {"port", "host", "path", "redirect", "auth", "options"};
	int code = 0;
	for (uint32_t i = 0; i < definition->job->route_count; i++) {
		const struct job_target *route = &definition->job->routes[i];
		const struct slice values[] = {route->port,     route->host, route->path,
		                               route->redirect, route->auth, route->options};
		for (size_t k = 0; k < sizeof parts / sizeof *parts && code == 0; k++) {
			char *name = i == 0 ? mem_format("route.%s", parts[k])
			                    : mem_format("route.%u.%s", i + 1, parts[k]);
			if (values[k].size != 0)
				code = catalog_job_setting_put(catalog, definition->name, definition->version, name,
				                               values[k]);
			mem_free(name);
		}
	}
	return code;
}

static int store_scalars(struct catalog *catalog, const struct definition *definition)
{
	int code = 0;
	for (const struct setting_rule *rule = job_rules; rule < job_rules + job_rule_count && code == 0; rule++) {
		char text[24];
		if ((rule->flags & IN_CATALOG) == 0 || setting_scalar(rule, definition->job) == rule->preset)
			continue;
		snprintf(text, sizeof text, "%lld", (long long)setting_scalar(rule, definition->job));
		code = catalog_job_setting_put(catalog, definition->name, definition->version, rule->name,
		                               slice_of(text));
	}
	return code;
}

static int store_address(struct catalog *catalog, const struct definition *definition, uint32_t port)
{
	char text[sizeof "255.255.255.255"];
	char *name = mem_format("address.%.*s", SLICE_ARGS(definition->job->ports[port].name));
	snprintf(text, sizeof text, IPV4_FORMAT, IPV4_ARGS(definition->job->port_addresses[port]));
	int code = catalog_job_setting_put(catalog, definition->name, definition->version, name, slice_of(text));
	mem_free(name);
	return code;
}

static bool only_job_has_timeout(const struct definition *process)
{
	const struct process_settings *settings = &process->settings;
	return settings->job != NULL && settings->job->job->timeout != 0 && !settings->has_timeout;
}

int process_leaves_timeout_to_job(struct catalog *catalog, const struct definition *process)
{
	return only_job_has_timeout(process) ? catalog_job_setting_exists(catalog, process->name,
	                                                                  definition_version(process), JOB_TIMEOUT_ROW)
	                                     : 0;
}

int service_settings_store(struct catalog *catalog, const struct definition *definition, uint64_t machine_version)
{
	const struct job_settings *job = definition->job;
	if (only_job_has_timeout(definition) && machine_version >= FEATURE_STEP_RESOURCES)
		return catalog_job_setting_put(catalog, definition->name, definition->version, JOB_TIMEOUT_ROW,
		                               SLICE("true"));
	if (definition->kind != DEFINITION_JOB)
		return 0;
	struct buffer volumes = BUFFER_EMPTY;
	print_volumes(job, &volumes);
	struct buffer networks = BUFFER_EMPTY;
	print_networks(&job->networks, &networks);
	bool has_node = machine_version >= FEATURE_VOLUME_IMPORTS && job->project.size != 0 && job->node_count == 1;
	const struct {
		const char *name;
		struct slice value;
	} rows[] = {
		{"metrics.port", job->metrics.port},
		{"metrics.path", job->metrics.path},
		{"image", job->isolation.image.name},
		{"volumes", buffer_slice(&volumes)},
		{"network", buffer_slice(&networks)},
		{"project.name", job->project},
		{"project.service", job->project_service},
		/* A version without this row may lack settings that the same file gives today. */
		{"project.format",
	         job->project.size != 0 && machine_version >= FEATURE_ATTACHED_JOBS ? SLICE("2") : SLICE("")},
		{"project.node", has_node ? job->nodes[0] : SLICE("")},
		{"backup", job->backup},
		{"keys", job->keys},
	};
	int code = store_scalars(catalog, definition);
	if (code == 0)
		code = store_routes(catalog, definition);
	for (size_t i = 0; i < sizeof rows / sizeof *rows && code == 0; i++) {
		if (rows[i].value.size != 0)
			code = catalog_job_setting_put(catalog, definition->name, definition->version, rows[i].name,
			                               rows[i].value);
	}
	for (uint32_t i = 0; i < job->volume_count && code == 0; i++) {
		buffer_clear(&volumes);
		buffer_format(&volumes, "shared_volume.%.*s", SLICE_ARGS(job->volumes[i].name));
		if (job->volumes[i].shared && !is_mounted_before(job, i))
			code = catalog_job_setting_put(catalog, definition->name, definition->version,
			                               buffer_string(&volumes), job->volumes[i].path);
		buffer_clear(&volumes);
		buffer_format(&volumes, "import.%.*s", SLICE_ARGS(job->volumes[i].name));
		if (code == 0 && job->volumes[i].has_import && !is_mounted_before(job, i))
			code = catalog_job_setting_put(
				catalog, definition->name, definition->version, buffer_string(&volumes),
				job->volumes[i].import.size != 0 ? job->volumes[i].import : SLICE(""));
	}
	for (uint32_t i = 0; i < job->port_count && code == 0; i++) {
		buffer_clear(&networks);
		buffer_format(&networks, "route_only.%.*s", SLICE_ARGS(job->ports[i].name));
		if ((job->networks.route_only >> i & 1) != 0)
			code = catalog_job_setting_put(catalog, definition->name, definition->version,
			                               buffer_string(&networks), SLICE("true"));
		if (code == 0 && job->port_addresses[i] != 0 && machine_version >= FEATURE_PORT_ADDRESSES)
			code = store_address(catalog, definition, i);
	}
	buffer_finish(&volumes);
	buffer_finish(&networks);
	return code;
}

bool registration_has_template(const struct registration *registration, struct slice path, struct slice hash)
{
	for (uint32_t i = 0; i < registration->count; i++) {
		const struct definition *definition = registration->entries[i].definition;
		for (uint32_t k = 0; definition->kind == DEFINITION_JOB && k < definition->job->templates.count; k++) {
			if (slice_equal(definition->job->templates.all[k].source, path) ||
			    (slice_equal(definition->job->templates.all[k].source, attachment_name(path)) &&
			     slice_equal(definition->job->templates.all[k].hash, hash)))
				return true;
		}
	}
	return false;
}

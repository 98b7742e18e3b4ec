/* The node's own RPC service, which `clusterctl extension`, `rpc list`, `clock` and `stats` call. Replies are JSON. */
#include "extension/internal.h"

#include <inttypes.h>
#include <stdio.h>

static void write_metrics(const struct extensions *runtime, struct json_writer *json)
{
	const struct clusterd_extension *extension;
	char key[sizeof "extension__" + EXTENSION_NAME_MAX + METRIC_NAME_MAX];
	TAILQ_FOREACH (extension, &runtime->loaded, entry) {
		for (size_t i = 0; i < extension->metric_count; i++) {
			snprintf(key, sizeof key, "extension_%s_%s", extension->name, extension->metrics[i].name);
			for (char *dash = key; (dash = strchr(dash, '-')) != NULL;)
				*dash = '_';
			json_write_int(json, key, extension->metrics[i].value);
		}
	}
}

static void write_counters(struct extensions *runtime, struct json_writer *json)
{
	const struct rpc_counts *counts = &runtime->counts;
	json_write_uint(json, "rpc_open", rpc_open_calls(runtime));
	json_write_uint(json, "rpc_started", counts->started);
	json_write_uint(json, "rpc_served", counts->served);
	json_write_uint(json, "rpc_failed", counts->failed);
	json_write_uint(json, "rpc_timeouts", counts->timeouts);
	json_write_uint(json, "rpc_invalid_frames", counts->invalid_frames);
	json_write_uint(json, "rpc_sent_bytes", counts->bytes_sent);
	json_write_uint(json, "rpc_received_bytes", counts->bytes_received);
	write_metrics(runtime, json);
}

bool extensions_have_failed(const struct extensions *extensions)
{
	const struct clusterd_extension *extension = extensions != NULL ? TAILQ_FIRST(&extensions->loaded) : NULL;
	while (extension != NULL && extension->state != EXTENSION_FAILED)
		extension = TAILQ_NEXT(extension, entry);
	return extension != NULL;
}

static const struct clusterd_extension *find_running(const struct extensions *extensions, const char *name)
{
	const struct clusterd_extension *extension = extensions != NULL ? TAILQ_FIRST(&extensions->loaded) : NULL;
	while (extension != NULL && (extension->state != EXTENSION_RUNNING || strcmp(extension->name, name) != 0))
		extension = TAILQ_NEXT(extension, entry);
	return extension;
}

bool extensions_is_running(const struct extensions *extensions, const char *name)
{
	return find_running(extensions, name) != NULL;
}

int64_t extensions_metric(const struct extensions *extensions, const char *name, const char *metric)
{
	const struct clusterd_extension *extension = find_running(extensions, name);
	for (size_t i = 0; extension != NULL && i < extension->metric_count; i++) {
		if (strcmp(extension->metrics[i].name, metric) == 0)
			return extension->metrics[i].value;
	}
	return 0;
}

void extensions_status(struct extensions *extensions, struct buffer *out)
{
	if (extensions != NULL)
		write_counters(extensions, &(struct json_writer){.out = out, .comma = true});
}

static void write_stats(struct extensions *runtime, struct json_writer *json)
{
	struct clusterd_stats stats;
	clusterd_extension_stats(&runtime->builtin, &stats);
	json_begin_object(json, NULL);
	json_write_string(json, "node", members_name(runtime, runtime->node_id));
	json_write_uint(json, "live", stats.live);
	json_write_uint(json, "dead", stats.dead);
	json_write_uint(json, "datacenters", stats.datacenters);
	write_counters(runtime, json);
	json_end_object(json);
}

static void write_clock(struct extensions *runtime, struct json_writer *json)
{
	uint64_t timestamp = clusterd_clock_now(&runtime->builtin);
	char digits[24]; /* Many JSON readers would round a number of this size. */
	snprintf(digits, sizeof digits, "%" PRIu64, timestamp);
	json_begin_object(json, NULL);
	json_write_string(json, "node", members_name(runtime, runtime->node_id));
	json_write_string(json, "timestamp", digits);
	json_write_uint(json, "time_ms", timestamp >> 16);
	json_write_uint(json, "counter", timestamp & 0xFFFF);
	json_write_int(json, "wall_ms", loop_wall(runtime->loop));
	json_write_uint(json, "refused", clock_snapshot(runtime).refused);
	json_end_object(json);
}

/* A repeated key is written once, with the value that the extension gets. */
static void write_options(const struct clusterd_extension *extension, struct json_writer *json)
{
	const char *key;
	json_begin_object(json, "options");
	for (size_t i = 0; (key = clusterd_extension_option_key(extension, i)) != NULL; i++) {
		const char *value = clusterd_extension_option(extension, key);
		if (value == key + strlen(key) + 1)
			json_write_string(json, key, extension->shows_option[i] ? value : "(hidden)");
	}
	json_end_object(json);
}

static void write_extensions(struct extensions *runtime, struct json_writer *json)
{
	static const char *const states[] = {"running", "stopping", "failed"};
	const struct clusterd_extension *extension;
	json_begin_array(json, NULL);
	TAILQ_FOREACH (extension, &runtime->loaded, entry) {
		json_begin_object(json, NULL);
		json_write_string(json, "name", extension->name);
		json_write_string(json, "version", extension->info != NULL ? extension->info->version : NULL);
		json_write_string(json, "state", states[extension->state]);
		json_write_bool(json, "saved", extension->saved);
		json_write_string(json, "error", extension->state == EXTENSION_FAILED ? extension->failure.text : NULL);
		write_options(extension, json);
		json_end_object(json);
	}
	json_end_array(json);
}

static void write_services(struct extensions *runtime, struct json_writer *json)
{
	json_begin_array(json, NULL);
	for (const struct service_entry *service = runtime->services; service != NULL; service = service->hh.next) {
		json_begin_object(json, NULL);
		json_write_string(json, "service", service->name);
		json_write_string(json, "extension", service->owner != &runtime->builtin ? service->owner->name : NULL);
		json_write_uint(json, "calls", service->calls);
		json_end_object(json);
	}
	json_end_array(json);
}

/* The request is the extension's name, then for `load` its options, separated by NUL bytes. */
static void load_or_unload(struct extensions *runtime, const struct clusterd_rpc_message *request, bool load)
{
	struct clusterd_error error;
	const char *data = request->data;
	char *name = mem_format("%.*s", (int)request->size, data);
	size_t taken = strlen(name) < request->size ? strlen(name) + 1 : request->size;
	struct slice options = {data + taken, request->size - taken};
	struct buffer warnings = BUFFER_EMPTY;
	resources_collect_warnings(&warnings);
	int code = load ? loader_load(runtime, name, options, true, &error)
	                : loader_unload(runtime, name, request->call, &error);
	resources_collect_warnings(NULL);
	if (code != 0)
		clusterd_rpc_fail(&runtime->builtin, request->call, code, error.text);
	else if (load)
		clusterd_rpc_reply(&runtime->builtin, request->call, warnings.data, warnings.size);
	buffer_finish(&warnings);
	mem_free(name);
}

void admin_serve(void *context, const struct clusterd_rpc_message *request)
{
	static const struct {
		const char *method;
		void (*write)(struct extensions *runtime, struct json_writer *json);
	} reports[] = {
		{"extensions", write_extensions},
		{"services", write_services},
		{"clock", write_clock},
		{"stats", write_stats},
	};
	struct extensions *runtime = context;
	if (strcmp(request->method, "load") == 0 || strcmp(request->method, "unload") == 0) {
		load_or_unload(runtime, request, strcmp(request->method, "load") == 0);
		return;
	}
	for (size_t i = 0; i < sizeof reports / sizeof reports[0]; i++) {
		if (strcmp(request->method, reports[i].method) != 0)
			continue;
		struct buffer out = BUFFER_EMPTY;
		reports[i].write(runtime, &(struct json_writer){.out = &out});
		clusterd_rpc_reply(&runtime->builtin, request->call, out.data, out.size);
		buffer_finish(&out);
		return;
	}
	clusterd_rpc_fail(&runtime->builtin, request->call, CLUSTERD_ERR_NOT_FOUND,
	                  "no such method; use extensions, load, unload, services, clock or stats");
}

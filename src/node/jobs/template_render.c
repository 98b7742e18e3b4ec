/* Renders the templates of a task on the leader, which has all their inputs, and puts the files into the task's order.
 * A file that contains a secret travels encrypted. */
#include "node/jobs/templates.h"

#include "base/json.h"
#include "base/json_writer.h"
#include "base/utf8.h"
#include "base/memory.h"
#include "catalog/tables/jobs/services.h"
#include "catalog/tables/namespaces.h"
#include "coordinator/state/cluster/secrets.h"
#include "node/jobs/placing_internal.h"
#include "records/bytes.h"
#include "wire/crypto/user_secret.h"
#include "workflow/steps/command_words.h"
#include "workflow/engine/instance.h"
#include "workflow/types/file_value.h"

#include <inttypes.h>

struct rendering {
	const struct node *node;
	const struct allocation *allocation;
	struct arena *arena;
	struct slice args;     /* of the job */
	struct buffer secrets; /* those that were read, each as "VARIABLE=value" and a NUL */
	size_t size;           /* of the files so far */
	struct error error;
};

/* --- inputs --- */

/* In a task with a network of its own, this address leads to 127.0.0.1 on the host (sandbox/frames.h). */
#define HOST_LOOPBACK "169.254.77.1"
#define DNS_PORT 53

struct endpoint_writer {
	struct json_writer *json;
	const struct node_use *outside; /* the node of a reader that has a network of its own; otherwise NULL */
	bool in_network;                /* of the cluster; it has no ports of the node on its loopback interface */
};

/* Only the node's range of ports appears on the loopback interface of such a task. */
static struct slice address_for(const struct endpoint_writer *writer, const struct catalog_endpoint *endpoint)
{
	const struct node_use *outside = writer->outside;
	if (writer->in_network && slice_is(endpoint->address, "127.0.0.1"))
		return SLICE(HOST_LOOPBACK);
	bool hidden = outside != NULL && slice_is(endpoint->address, "127.0.0.1") && endpoint->port != DNS_PORT &&
	              (endpoint->port < outside->port_low || endpoint->port > outside->port_high);
	return hidden ? SLICE(HOST_LOOPBACK) : endpoint->address;
}

static void write_endpoint(void *context, const struct catalog_endpoint *endpoint)
{
	const struct endpoint_writer *writer = context;
	struct json_writer *json = writer->json;
	struct slice address = address_for(writer, endpoint);
	bool ipv6 = memchr(address.data, ':', address.size) != NULL;
	char *both = mem_format(ipv6 ? "[%.*s]:%u" : "%.*s:%u", SLICE_ARGS(address), endpoint->port);
	json_begin_object(json, NULL);
	json_write_slice(json, "address", address);
	json_write_uint(json, "port", endpoint->port);
	json_write_string(json, "host_port", both);
	json_write_slice(json, "node", endpoint->node);
	json_write_uint(json, "task", endpoint->task);
	json_end_object(json);
	mem_free(both);
}

static int write_endpoints(const struct node *node, const struct template_input *input, struct endpoint_writer writer)
{
	json_begin_array(writer.json, NULL);
	int code = catalog_endpoints(node->catalog, input->name, input->port, write_endpoint, &writer);
	json_end_array(writer.json);
	return code;
}

static void write_route(void *context, const struct catalog_route *route)
{
	struct json_writer *json = context;
	json_begin_object(json, NULL);
	json_write_slice(json, "host", route->host);
	json_write_slice(json, "path", route->path);
	json_write_slice(json, "job", route->job);
	json_write_slice(json, "port_name", route->port_name);
	json_end_object(json);
}

static int write_routes(const struct node *node, struct json_writer *json)
{
	json_begin_array(json, NULL);
	int code = catalog_routes(node->catalog, write_route, json);
	json_end_array(json);
	return code;
}

uint64_t templates_hash_inputs(const struct node *node, const struct definition *definition)
{
	const struct job_templates *templates = &definition->job->templates;
	struct buffer all = BUFFER_EMPTY;
	struct json_writer json = {.out = &all};
	for (uint32_t i = 0; i < templates->count; i++) {
		for (uint32_t k = 0; k < templates->all[i].input_count; k++) {
			const struct template_input *input = &templates->all[i].inputs[k];
			struct catalog_key key;
			if (input->kind == TEMPLATE_ENDPOINTS)
				write_endpoints(node, input, (struct endpoint_writer){.json = &json});
			else if (input->kind == TEMPLATE_ROUTES)
				write_routes(node, &json);
			else if (input->kind == TEMPLATE_INGRESS)
				catalog_ingress_table(node->catalog, &all);
			else if (input->kind == TEMPLATE_SECRET)
				buffer_append_slice(&all, machine_secret(node->machine, input->name));
			else if (input->kind == TEMPLATE_KEY)
				buffer_append_u64(&all, catalog_key_stat(node->catalog, input->name, &key) == 1
				                                ? key.version
				                                : 0);
		}
	}
	uint64_t hash = UINT64_C(0xcbf29ce484222325); /* FNV-1a */
	for (size_t i = 0; i < all.size; i++)
		hash = (hash ^ (unsigned char)all.data[i]) * UINT64_C(0x100000001b3);
	buffer_finish(&all);
	return hash;
}

static int read_variable(struct rendering *rendering, struct slice name, struct buffer *value)
{
	const struct allocation *allocation = rendering->allocation;
	const struct definition *definition = allocation->definition;
	const struct job_settings *settings = definition->job;
	const struct {
		const char *name;
		uint64_t value;
	} numbers[] = {
		{"CLUSTERD_JOB", allocation->job->id},
		{"CLUSTERD_VERSION", definition->version},
		{"CLUSTERD_ALLOCATION", allocation->id},
		{"CLUSTERD_TASK", job_task_index(allocation->job, allocation->task)},
		{"CLUSTERD_TASKS", allocation->job->count},
		{"CLUSTERD_ATTEMPT", allocation->attempt},
		{"CLUSTERD_WORKERS", settings->workers},
	};
	for (uint32_t i = 0; i < settings->env_count; i++) {
		const struct process_variable *variable;
		if (!slice_equal(settings->env[i].name, name))
			continue;
		enum word_form form = machine_job_word_form(rendering->node->machine, allocation->job);
		int code = command_variables(definition, &settings->env[i], 1, rendering->args, form, rendering->arena,
		                             &variable, &rendering->error);
		if (code == 0)
			buffer_append_slice(value, variable->value);
		return code;
	}
	for (size_t i = 0; i < sizeof numbers / sizeof *numbers; i++) {
		if (slice_is(name, numbers[i].name))
			buffer_format(value, "%" PRIu64, numbers[i].value);
	}
	int port = job_port_of_variable(settings, name);
	const uint16_t *inner = settings->isolation.inner_ports;
	if (port >= 0)
		buffer_format(value, "%u", inner[port] != 0 ? inner[port] : allocation->ports[port]);
	else if (slice_is(name, "CLUSTERD_JOB_NAME"))
		buffer_append_slice(value, name_short(definition->name));
	else if (slice_is(name, "CLUSTERD_NODE"))
		buffer_append_string(value, allocation->use != NULL ? allocation->use->name : rendering->node->name);
	return 0;
}

static int read_secret(struct rendering *rendering, struct slice name, struct buffer *value)
{
	const struct node *node = rendering->node;
	struct slice envelope = machine_secret(node->machine, name);
	if (envelope.size == 0 || node->secret == NULL)
		return error_set(&rendering->error, ERR_NOT_FOUND, "secret \"%.*s\" does not exist", SLICE_ARGS(name));
	int code = user_secret_open(node->secret, name, envelope, value, &rendering->error);
	const struct secret_use *use = rendering->allocation->definition->job->secrets.items;
	while (!slice_equal(use->name, name))
		use++;
	buffer_format(&rendering->secrets, "%.*s=", SLICE_ARGS(use->variable));
	buffer_append_slice(&rendering->secrets, buffer_slice(value));
	buffer_append_char(&rendering->secrets, '\0');
	return code;
}

static int write_input(struct rendering *rendering, const struct template_input *input, struct json_writer *json)
{
	const struct node *node = rendering->node;
	struct buffer value = BUFFER_EMPTY;
	struct catalog_key key;
	int code;
	int found = 1;
	json_write_key(json, input->parameter);
	if (input->kind == TEMPLATE_ROUTES)
		return write_routes(node, json);
	if (input->kind == TEMPLATE_ENDPOINTS) {
		const struct allocation *reader = rendering->allocation;
		const struct node_use *outside = reader->definition->job->isolation.network ? reader->use : NULL;
		bool in_network = reader->definition->job->isolation.in_cluster_network;
		return write_endpoints(node, input, (struct endpoint_writer){json, outside, in_network});
	}
	if (input->kind == TEMPLATE_KEY) {
		found = catalog_text_is_in(node->catalog, name_prefix(rendering->allocation->definition->name),
		                           input->name);
		if (found == 1)
			found = catalog_key_read(node->catalog, input->name, &key, &value);
		code = found < 0 ? found : 0;
	} else if (input->kind == TEMPLATE_INGRESS) {
		code = catalog_ingress_table(node->catalog, &value);
	} else {
		code = (input->kind == TEMPLATE_ENV ? read_variable : read_secret)(rendering, input->name, &value);
	}
	if (found == 0 && !input->optional)
		code = error_set(&rendering->error, ERR_NOT_FOUND,
		                 "key \"%.*s\" does not exist; create it with clusterctl kv put",
		                 SLICE_ARGS(input->name));
	if (code == 0 && !utf8_is_text(buffer_slice(&value)))
		code = error_set(&rendering->error, ERR_INVALID, "the value of \"%.*s\" is not UTF-8 text",
		                 SLICE_ARGS(input->name));
	if (found == 0)
		json_write_null(json, NULL);
	else
		json_write_slice(json, NULL, buffer_slice(&value));
	buffer_finish(&value);
	return code;
}

/* --- rendering --- */

static int evaluate(struct rendering *rendering, const struct job_template *template, struct slice args,
                    struct buffer *out)
{
	const struct instance_limits limits = {.value_size = 8 * TEMPLATES_OUTPUT_SIZE_MAX};
	struct instance *instance;
	struct instance_step step;
	struct text *held = text_create(args);
	instance_create(template->expression, held, &limits, &instance, &step);
	text_release(held);
	int code = step.state == INSTANCE_COMPLETED ? 0 : ERR_INVALID;
	if (code == 0) {
		held = instance_result(instance);
		json_unquote(out, text_slice(held));
		text_release(held);
	} else if (template->secret) {
		error_set(&rendering->error, code, "an expression has failed; the reason might reveal a secret");
	} else {
		error_set(&rendering->error, code, "%s",
		          instance_failure_message(instance, out) ? buffer_string(out)
		                                                  : "it exceeds the limits on reductions or memory");
	}
	instance_destroy(instance);
	return code;
}

static int render(struct rendering *rendering, const struct job_template *template, struct buffer *out)
{
	struct buffer args = BUFFER_EMPTY;
	struct slice own = json_trim(file_inputs_arrange(rendering->allocation->definition->argument_files,
	                                                 rendering->args, rendering->arena));
	struct json_writer json = {.out = &args, .comma = json_count(own) > 0};
	int code = 0;
	buffer_append(&args, own.data, own.size - 1);
	for (uint32_t i = 0; i < template->input_count && code == 0; i++)
		code = write_input(rendering, &template->inputs[i], &json);
	json_end_object(&json);
	if (code == 0)
		code = evaluate(rendering, template, buffer_slice(&args), out);
	buffer_finish(&args);
	rendering->size += out->size;
	if (code == 0 && rendering->size > TEMPLATES_OUTPUT_SIZE_MAX)
		code = error_set(&rendering->error, ERR_LIMIT, "the task's rendered files exceed 1 MiB");
	return code;
}

static ProtobufCBinaryData keep(const struct rendering *rendering, struct slice bytes, bool encrypted)
{
	struct buffer sealed = BUFFER_EMPTY;
	if (encrypted) {
		envelope_seal(rendering->node->secret, ALLOCATION_TEMPLATE_PURPOSE, SLICE(""),
		              machine_applied_index(rendering->node->machine), bytes, &sealed);
		bytes = buffer_slice(&sealed);
	}
	ProtobufCBinaryData kept = to_bytes((struct slice){arena_string(rendering->arena, bytes), bytes.size});
	buffer_finish(&sealed);
	return kept;
}

static Clusterd__Wire__TaskTemplates *render_all(const struct node *node, const struct allocation *allocation,
                                                 struct arena *arena)
{
	const struct job_templates *templates = &allocation->definition->job->templates;
	struct rendering rendering = {.node = node, .allocation = allocation, .arena = arena};
	Clusterd__Wire__TaskTemplates *packed = arena_alloc(arena, sizeof *packed);
	struct buffer text = BUFFER_EMPTY;
	rendering.args = allocation->job->args != NULL ? text_slice(allocation->job->args) : SLICE("{}");
	clusterd__wire__task_templates__init(packed);
	packed->signal = (uint32_t)templates->signal;
	packed->restart = templates->on_change == TEMPLATE_CHANGE_RESTART;
	packed->files = arena_alloc(arena, templates->count * sizeof *packed->files);
	for (uint32_t i = 0; i < templates->count; i++) {
		const struct job_template *template = &templates->all[i];
		error_set(&rendering.error, ERR_IO, "the catalog cannot be read");
		buffer_clear(&text);
		if (render(&rendering, template, &text) != 0) {
			buffer_clear(&text);
			buffer_format(&text, "cannot render the template %.*s: %s", SLICE_ARGS(template->source),
			              rendering.error.text);
			packed->failure = keep(&rendering, buffer_slice(&text), false);
			packed->n_files = 0;
			break;
		}
		Clusterd__Wire__TaskTemplate *file = packed->files[packed->n_files++] = arena_alloc(arena,
		                                                                                    sizeof *file);
		clusterd__wire__task_template__init(file);
		file->path = to_bytes(template->path);
		file->secret = template->secret;
		file->content = keep(&rendering, buffer_slice(&text), template->secret);
	}
	if (packed->n_files > 0 && rendering.secrets.size > 0)
		packed->secrets = keep(&rendering, buffer_slice(&rendering.secrets), true);
	buffer_finish(&rendering.secrets);
	buffer_finish(&text);
	return packed;
}

bool templates_fail(const struct node *node, const struct job *job, struct buffer *why)
{
	struct arena arena = {0};
	struct allocation trial = {.id = 1, .attempt = 1, .definition = job_next_definition(node, job)};
	if (trial.definition->job->templates.count == 0)
		return false;
	trial.job = (struct job *)(uintptr_t)job; /* it is only read */
	for (size_t i = 0; i < JOB_PORTS_MAX; i++)
		trial.ports[i] = UINT16_MAX;
	struct slice failure = to_slice(render_all(node, &trial, &arena)->failure);
	if (why != NULL)
		buffer_append_slice(why, failure);
	arena_finish(&arena);
	return failure.size != 0;
}

void templates_pack(const struct node *node, const struct allocation *allocation, Clusterd__Wire__TaskOrder *order,
                    struct arena *arena)
{
	if (allocation->definition->job->templates.count > 0)
		order->templates = render_all(node, allocation, arena);
}

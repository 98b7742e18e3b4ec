/* Tells people about connected workers: the leader lists them, and a worker's own node warns it of names and signatures
 * for which it will get no calls. */
#include "node/calls/internal.h"

#include "base/json_writer.h"
#include "workflow/code/rule_claims.h"
#include "workflow/code/signature.h"

#include <inttypes.h>
#include <stdio.h>

#define LIST_BYTES_MAX (8u << 20)

static void write_worker(struct json_writer *json, const struct site *site, const struct site_worker *worker)
{
	char id[17];
	size_t count;
	const struct offer *offers = dispatch_place_offers(worker->place, &count);
	snprintf(id, sizeof id, "%016" PRIx64, worker->origin.id);
	json_begin_object(json, NULL);
	json_write_string(json, "id", id);
	json_write_string(json, "node", site->name);
	json_write_string(json, "host", worker->origin.host[0] != '\0' ? worker->origin.host : NULL);
	if (worker->origin.pid != 0)
		json_write_uint(json, "pid", worker->origin.pid);
	else
		json_write_null(json, "pid");
	json_begin_array(json, "processes");
	for (size_t i = 0; i < count && json->out->size < LIST_BYTES_MAX; i++)
		json_write_slice(json, NULL, offers[i].process);
	json_end_array(json);
	json_write_uint(json, "concurrency", worker->credit);
	json_write_uint(json, "running", dispatch_place_running(worker->place));
	json_write_uint(json, "activations", dispatch_place_activations(worker->place));
	json_end_object(json);
}

/* All offers of a worker have the same prefix. */
static bool is_in_namespace(const struct site_worker *worker, const char *namespace)
{
	char prefix[NAME_PREFIX_SIZE];
	size_t count;
	const struct offer *offers = dispatch_place_offers(worker->place, &count);
	return namespace[0] == '\0' ||
	       (count != 0 && slice_equal(name_prefix(offers[0].process), namespace_prefix(namespace, prefix)));
}

void node_calls_list_workers(const struct node *node, const char *namespace, struct buffer *out)
{
	struct json_writer json = {.out = out};
	const struct site *site;
	json_begin_object(&json, NULL);
	json_begin_array(&json, "items");
	TAILQ_FOREACH (site, &node->calls->sites.all, link) {
		for (const struct site_worker *worker = site->workers; worker != NULL; worker = worker->hh.next) {
			if (is_in_namespace(worker, namespace))
				write_worker(&json, site, worker);
		}
	}
	json_end_array(&json);
	json_end_object(&json);
}

bool node_calls_know_workers(const struct node *node)
{
	const struct sites *sites = &node->calls->sites;
	return sites->settled && node->host->clock.now(node->context) >= sites->leading_since + WORKER_BACK_MS;
}

bool node_calls_claim_rules(const void *node, const struct definition *newest)
{
	const struct site *site;
	if (!node_calls_know_workers(node))
		return true;
	TAILQ_FOREACH (site, &((const struct node *)node)->calls->sites.all, link) {
		for (const struct site_worker *worker = site->workers; worker != NULL; worker = worker->hh.next) {
			size_t count;
			const struct offer *offers = dispatch_place_offers(worker->place, &count);
			for (size_t i = 0; i < count; i++) {
				if (slice_equal(offers[i].process, newest->name) &&
				    claim_has_rules(offers[i].signature, newest))
					return true;
			}
		}
	}
	return false;
}

bool node_worker_rules_wait(struct node *node, const Clusterd__Wire__OfferedProcess *offer)
{
	const struct definition *newest = registry_find(machine_registry(node->machine), slice_of(offer->name), 0);
	return newest != NULL && claim_waits(slice_of(offer->signature), newest);
}

bool node_has_functions(struct node *node)
{
	supply_want(node);
	return registry_since(machine_registry(node->machine)) >= FEATURE_CODE_WORKFLOWS;
}

uint64_t node_worker_definitions(struct node *node)
{
	supply_want(node);
	return machine_unit_count(node->machine);
}

static void advise_unknown(const struct registry *registry, struct slice name, struct buffer *warning)
{
	struct slice near = registry_nearest(registry, name);
	buffer_format(warning, "no process or workflow is named %.*s, so this worker gets no calls for it until one is",
	              SLICE_ARGS(name));
	if (near.size != 0)
		buffer_format(warning, "; did you mean %.*s?", SLICE_ARGS(near));
}

struct slice node_worker_advice(struct node *node, const Clusterd__Wire__OfferedProcess *offer, struct buffer *warning)
{
	const struct registry *registry = machine_registry(node->machine);
	struct slice name = slice_of(offer->name);
	const struct definition *newest = registry_find(registry, name, 0);
	if (newest == NULL) {
		advise_unknown(registry, name, warning);
		return SLICE("");
	}
	const struct process_settings *settings = &newest->settings;
	const struct build_name *owner = machine_name_owner(node->machine, name);
	if (owner != NULL)
		buffer_format(warning, "%.*s belongs to the worker job %.*s, which gets all its new calls",
		              SLICE_ARGS(name), SLICE_ARGS(owner->build->definition->name));
	else if (settings->exec_count + settings->pool_count > 0 || settings->job != NULL)
		buffer_format(warning,
		              "the newest version of %.*s has `exec`, `pool` or `job`, so no worker gets its calls",
		              SLICE_ARGS(name));
	else if (!offer_fits(slice_of(offer->signature), newest))
		buffer_format(warning,
		              "this worker does not fit the newest version of %.*s, which is %s %.*s%.*s, and gets "
		              "none of its calls",
		              SLICE_ARGS(name), definition_kind_name(newest->kind), SLICE_ARGS(name),
		              SLICE_ARGS(newest->signature));
	return newest->signature;
}

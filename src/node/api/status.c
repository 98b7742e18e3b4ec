#include "node/api/forward.h"
#include "node/api/joining.h"

#include "base/json.h"
#include "base/json_writer.h"
#include "base/memory.h"
#include "base/name_map.h"
#include "node/jobs/jobs.h"
#include "workflow/types/type_json.h"

#include <inttypes.h>

uint64_t node_leader(const struct node *node)
{
	if (!node->agent)
		return raft_leader(node->raft);
	return forward_reaches(node, runner_leader(node)) ? runner_leader(node) : 0;
}

const char *node_leader_name(const struct node *node)
{
	return cluster_member_name(node, node_leader(node));
}

const char *node_problem(const struct node *node, struct error *ret_problem)
{
	return cluster_problem(node, node_leader(node), ret_problem);
}

msec node_clock_offset(const struct node *node)
{
	return machine_clock_offset(node->machine);
}

uint64_t node_leader_term(const struct node *node)
{
	return node->agent ? runner_term(node) : raft_term(node->raft);
}

/* A leader when it has applied an entry of its term; who follows when it has what was committed as it began to. Neither when it applies
 * nothing any more. */
bool node_ready(const struct node *node)
{
	if (node->agent)
		return node_leader(node) != 0 && !supply_wanted(node);
	if (standstill_time(node) > 0)
		return false;
	if (node->leader)
		return node_leads(node);
	return !node->installing && node_leader_name(node)[0] != '\0' && replica_caught_up(node);
}

struct log_position node_log_position(const struct node *node)
{
	return (struct log_position){.applied = machine_applied_index(node->machine),
	                             .configuration = raft_configuration(node->raft)->index,
	                             .caught_up = node_ready(node),
	                             .votes = cluster_has_vote(node, node->id)};
}

const char *status_state(const struct node *node)
{
	if (node->leader)
		return node_leads(node) ? "primary" : STATUS_INACTIVE;
	bool led = node->agent ? node_leader(node) != 0 : node_leader_name(node)[0] != '\0';
	return led ? "secondary" : STATUS_INACTIVE;
}

static void status_requests(const struct node *node, struct buffer *out)
{
	status_number(out, "requests", node->counts.requests);
	status_number(out, "requests_waiting", waiters_count(node->waiters));
	status_number(out, "watches", waiters_count_watches(node->waiters));
	status_number(out, "leases", machine_lease_count(node->machine));
	status_number(out, "requests_refused", node->counts.refused);
	status_number(out, "requests_busy", node->counts.busy);
	status_number(out, "requests_forwarded", node->counts.forwarded);
}

void status_print(struct node *node, struct buffer *out)
{
	const char *leader = node_leader_name(node);
	const char *state = status_state(node);
	struct error problem;
	buffer_append_string(out, "{\"node\":");
	json_quote(out, slice_of(node->name));
	status_text(out, "state", state);
	buffer_format(out, ",\"ready\":%s", node_ready(node) ? "true" : "false");
	status_text(out, "role", node->agent ? "agent" : "server");
	status_text(out, "leader", node_leads(node) || !node->leader ? leader : "");
	status_text(out, "cluster", node->identity.cluster_id);
	status_text(out, "problem", node_problem(node, &problem));
	struct cluster_voters voters = cluster_voters(node);
	if (!node->agent && voters.count > 0)
		buffer_format(out, ",\"has_quorum\":%s",
		              voters.live > voters.count / 2 || leader[0] != '\0' ? "true" : "false");
	cluster_status_disks(node, out);
	status_text(out, "address", node->address);
	status_number(out, "term", node_leader_term(node));
	replica_status_indexes(node, out);
	cluster_status_comparison(node, out);
	replica_status_backlog(node, out);
	calls_status_queues(node, out);
	jobs_status_waiting(node, out);
	status_requests(node, out);
	calls_status_results(node, out);
	replica_status_raft(node, out);
	cluster_status_members(node, out);
	replica_status_writes(node, out);
	calls_status_unserved(node, out);
	joining_status(node, out);
	node->host->process.status(node->context, out);
	buffer_append_char(out, '}');
}

/* Lists the definition and all that it calls, directly or not. Each name appears once for each of its versions. */
static void write_uses(struct json_writer *json, const struct definition *definition)
{
	struct name_map seen = {0};
	const struct definition **found = NULL;
	size_t count = 0, capacity = 0;
	mem_grow(found, capacity, 1);
	found[count++] = definition;
	json_begin_array(json, "uses");
	for (size_t i = 0; i < count; i++) {
		const struct definition *used = found[i];
		char *key = mem_format("%.*s@%u", SLICE_ARGS(used->name), used->version);
		bool is_new = name_map_add(&seen, slice_of(key), used);
		mem_free(key);
		if (!is_new)
			continue;
		json_begin_object(json, NULL);
		json_write_slice(json, "name", used->name);
		json_write_uint(json, "version", used->version);
		json_write_slice(json, "file", used->path);
		json_end_object(json);
		mem_grow(found, capacity, count + used->bound_count);
		for (uint32_t k = 0; k < used->bound_count; k++)
			found[count++] = used->bound[k];
	}
	json_end_array(json);
	name_map_finish(&seen);
	mem_free(found);
}

static void write_needs(struct json_writer *json, const struct job_settings *settings)
{
	json_begin_array(json, "needs");
	for (uint32_t i = 0; i < settings->need_count; i++)
		json_write_slice(json, NULL, settings->needs[i]);
	json_end_array(json);
}

int inspect_process(struct node *node, const Clusterd__Wire__InspectProcess *what, struct buffer *out,
                    struct error *error)
{
	if (what->files && what->name[0] == '\0') {
		/* What holds for the values of all processes. */
		struct json_writer json = {.out = out};
		json_begin_object(&json, NULL);
		json_write_uint(&json, "value_max", machine_settings(node->machine)->value_max);
		json_end_object(&json);
		return 0;
	}
	const struct definition *definition = registry_find(machine_registry(node->machine), slice_of(what->name),
	                                                    what->version);
	if (definition == NULL && what->version != 0 &&
	    registry_find(machine_registry(node->machine), slice_of(what->name), 0) != NULL)
		return error_set(error, ERR_NOT_FOUND, "%s has no version %u", what->name, what->version);
	if (definition == NULL)
		return error_set(error, ERR_NOT_FOUND, "there is no process, workflow or job %s", what->name);
	if (what->files) {
		struct json_writer json = {.out = out};
		json_begin_object(&json, NULL);
		json_write_slice(&json, "signature", definition->signature);
		json_write_raw(&json, "arguments", definition->argument_files);
		json_write_raw(&json, "result", definition->result_files);
		if (what->parameters) {
			type_json_write_parameters(&json, "parameters", definition);
			write_uses(&json, definition);
		}
		if (what->next_after_ms != 0 && definition->kind == DEFINITION_JOB)
			json_write_int(&json, "next_ms",
			               schedule_next_past_time(node, definition->job, what->next_after_ms));
		if (definition->kind == DEFINITION_JOB && definition->job->need_count != 0)
			write_needs(&json, definition->job);
		json_end_object(&json);
		return 0;
	}
	if (!what->term) {
		buffer_append_slice(out, definition->source);
		return 0;
	}
	if (definition->kind != DEFINITION_WORKFLOW)
		return error_set(error, ERR_INVALID, "%s is a %s; only a workflow can be shown as a term", what->name,
		                 definition_kind_name(definition->kind));
	if (definition->duties != NULL)
		return error_set(error, ERR_INVALID, "%s is a function in a worker, and has no term", what->name);
	program_print(definition->program, out);
	return 0;
}

int inspect_instance(struct node *node, const Clusterd__Wire__InspectInstance *what, struct buffer *out,
                     struct error *error)
{
	return machine_print_instance(node->machine, what->instance, what->step, out, error);
}

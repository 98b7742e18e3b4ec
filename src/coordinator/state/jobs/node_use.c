#include "coordinator/state/jobs/internal.h"

#include "base/memory.h"
#include "coordinator/state/jobs/host_paths.h"

#include <assert.h>
#include <inttypes.h>

/* Nodes, and what allocations have taken of them: cpu, memory, ports, and the ids of counted resources. What is taken is never
 * more than there is when it is taken; a node may come back with less. */

#define PORT_BYTES (65536 / 8)

struct node_use *node_use_find(const struct machine *machine, uint64_t id)
{
	struct node_use *use;
	HASH_FIND(hh, machine->nodes, &id, sizeof id, use);
	return use;
}

static char *host_of(struct slice address)
{
	size_t size = address.size;
	while (size > 0 && address.data[size - 1] != ':')
		size--;
	return mem_format("%.*s", (int)(size > 0 ? size - 1 : 0), address.size != 0 ? address.data : "");
}

static void names_free(struct node_use *use)
{
	mem_free(use->name);
	mem_free(use->host);
	mem_free(use->datacenter);
	mem_free(use->tags);
}

static void release(struct machine *machine, struct node_use *use)
{
	HASH_DELETE(hh, machine->nodes, use);
	names_free(use);
	mem_free(use->ports);
	text_release(use->resources);
	mem_free(use);
}

void node_use_set(struct machine *machine, const struct catalog_node *row)
{
	struct node_use *use = node_use_find(machine, row->id);
	if (use == NULL) {
		use = mem_zero(sizeof *use);
		use->id = row->id;
		use->eligible = true;
		TAILQ_INIT(&use->allocations);
		HASH_ADD(hh, machine->nodes, id, sizeof use->id, use);
	}
	names_free(use);
	use->host = host_of(row->address);
	use->name = mem_format("%.*s", SLICE_ARGS(row->name));
	use->datacenter = mem_format("%.*s", SLICE_ARGS(row->datacenter));
	use->tags = mem_format("%.*s", SLICE_ARGS(row->tags));
	use->failures += use->alive && !slice_is(row->state, "alive");
	use->alive = slice_is(row->state, "alive");
	use->left = slice_is(row->state, "left");
	use->generation = row->generation;
	use->cpu = row->cpu;
	use->memory = row->memory;
	use->port_low = (uint16_t)row->port_low;
	use->port_high = (uint16_t)row->port_high;
	machine->services_version++;
	if (machine->open)
		effect_add(machine, EFFECT_NODE_CHANGED, 0)->node = use->id;
}

void nodes_release(struct machine *machine)
{
	struct node_use *use;
	struct node_use *next;
	HASH_ITER (hh, machine->nodes, use, next)
		release(machine, use);
}

int node_use_forget(struct machine *machine, uint64_t id)
{
	struct node_use *use = node_use_find(machine, id);
	if (use == NULL || use->alive || !TAILQ_EMPTY(&use->allocations))
		return 0;
	release(machine, use);
	effect_add(machine, EFFECT_NODE_CHANGED, 0)->node = id;
	machine->services_version++;
	return catalog_node_delete(machine->catalog, id);
}

static bool port_taken(const struct node_use *use, uint16_t port)
{
	return use->ports != NULL && (use->ports[port / 8] >> port % 8 & 1) != 0;
}

static void port_mark(struct node_use *use, uint16_t port, bool taken)
{
	if (use->ports == NULL)
		use->ports = mem_zero(PORT_BYTES);
	assert(port_taken(use, port) != taken);
	use->ports[port / 8] ^= (unsigned char)(1u << port % 8);
}

static bool port_fits(const struct node_use *use, const struct job_port *wanted, uint16_t port)
{
	if (port == 0 || port_taken(use, port))
		return false;
	if (wanted->number != 0)
		return port == wanted->number;
	return use->port_low != 0 && port >= use->port_low && port <= use->port_high;
}

int node_use_set_resources(struct machine *machine, const Log__JobControl *control)
{
	struct node_use *use = node_use_find(machine, control->node);
	struct resource_ids ids;
	if (use == NULL || machine->version < FEATURE_RESOURCES)
		return 0;
	resource_ids_parse(to_slice(control->text), &ids, NULL);
	text_release(use->resources);
	use->resources = ids.count > 0 ? text_create(to_slice(control->text)) : NULL;
	effect_add(machine, EFFECT_NODE_CHANGED, 0)->node = use->id;
	buffer_clear(&machine->scratch);
	resource_text_to_json(to_slice(control->text), &machine->scratch);
	return catalog_node_resources(machine->catalog, use->id, buffer_slice(&machine->scratch));
}

/* An allocation keeps its ids when its node comes back with others, so they are compared as texts. */
bool node_use_choose_ids(const struct node_use *use, const struct resource_request *request, struct resource_ids *ret_ids)
{
	const struct allocation *allocation;
	if (use->resources == NULL)
		return false;
	resource_ids_parse(text_slice(use->resources), ret_ids, NULL);
	TAILQ_FOREACH (allocation, &use->allocations, of_node) {
		if (allocation->resources != NULL)
			resource_ids_remove(ret_ids, text_slice(allocation->resources));
	}
	return resource_ids_choose(ret_ids, request);
}

bool node_use_has_room(const struct node_use *use, const struct job_settings *settings, const uint16_t *ports)
{
	struct resource_ids ids;
	if (settings->resources.count > 0 && !node_use_choose_ids(use, &settings->resources, &ids))
		return false;
	if (settings->cpu > 0 && (use->cpu < use->cpu_taken || use->cpu - use->cpu_taken < settings->cpu))
		return false;
	if (settings->memory > 0 &&
	    (use->memory < use->memory_taken || use->memory - use->memory_taken < settings->memory))
		return false;
	for (uint32_t i = 0; i < settings->port_count; i++) {
		if (!port_fits(use, &settings->ports[i], ports[i]))
			return false;
		for (uint32_t j = 0; j < i; j++) {
			if (ports[j] == ports[i])
				return false;
		}
	}
	return true;
}

void node_use_take(struct node_use *use, struct allocation *allocation)
{
	const struct job_settings *settings = allocation->definition->job;
	allocation->use = use;
	use->cpu_taken += settings->cpu;
	use->memory_taken += settings->memory;
	use->fenced += settings->fence;
	for (uint32_t i = 0; i < settings->port_count; i++)
		port_mark(use, allocation->ports[i], true);
	TAILQ_INSERT_TAIL(&use->allocations, allocation, of_node);
}

void node_use_give(struct allocation *allocation)
{
	const struct job_settings *settings = allocation->definition->job;
	struct node_use *use = allocation->use;
	assert(use->cpu_taken >= settings->cpu && use->memory_taken >= settings->memory);
	use->cpu_taken -= settings->cpu;
	use->memory_taken -= settings->memory;
	use->fenced -= settings->fence;
	for (uint32_t i = 0; i < settings->port_count; i++)
		port_mark(use, allocation->ports[i], false);
	TAILQ_REMOVE(&use->allocations, allocation, of_node);
	allocation->use = NULL;
}

static struct node_use *node_asked(const struct machine *machine, uint64_t id, struct slice member,
                                   struct answer *ret_answer)
{
	struct node_use *use = node_use_find(machine, id);
	if (use == NULL && id == 0)
		*ret_answer = answer_error(ERR_NOT_FOUND, "there is no member %.*s", SLICE_ARGS(member));
	else if (use == NULL)
		*ret_answer = answer_error(ERR_NOT_FOUND, "there is no node %" PRIu64, id);
	return use;
}

int apply_eligible(struct machine *machine, const Log__Entry *command, struct answer *ret_answer)
{
	struct node_use *use = node_asked(machine, command->eligible->node, to_slice(command->eligible->member),
	                                  ret_answer);
	if (use == NULL)
		return 0;
	use->eligible = command->eligible->eligible;
	effect_add(machine, EFFECT_NODE_CHANGED, 0)->node = use->id;
	return catalog_node_eligible(machine->catalog, use->id, use->eligible);
}

const char *const drain_state_names[] = {[DRAIN_NONE] = "", [DRAIN_UNDER_WAY] = "draining", [DRAIN_DONE] = "drained"};

static bool stays_in_use(const struct node_use *use, const struct node_use *drained)
{
	return use != drained && use->alive && use->drain == DRAIN_NONE;
}

bool allocation_keeps_running(const struct allocation *allocation)
{
	return allocation->task < allocation->job->count && allocation->phase == ALLOCATION_RUNS &&
	       !allocation->stopping && allocation->use->alive;
}

bool allocation_is_up(const struct allocation *allocation)
{
	return allocation_keeps_running(allocation) && allocation_passes_check(allocation);
}

/* How many tasks of a service are down once all drains have ended, including that of `drained`, which may be NULL. */
static uint32_t replicas_down(const struct machine *machine, const struct job *job, const struct node_use *drained,
                              bool (*is_up)(const struct allocation *))
{
	const struct job_settings *settings = job->definition->job;
	bool can_move = settings->volume_count == 0 && settings->placement != JOB_PINNED;
	uint64_t room = 0;
	uint32_t up = 0;
	for (const struct allocation *one = job->allocations; one != NULL; one = one->by_task.next) {
		struct path_home home;
		bool has_path = machine_path_home(machine, job->definition, one->task, &home) == 0 && home.node[0] != '\0';
		up += is_up(one) && ((can_move && !has_path) || stays_in_use(one->use, drained));
	}
	for (const struct node_use *use = machine->nodes; use != NULL; use = use->hh.next)
		room += stays_in_use(use, drained) ? settings->max_per_node : 0;
	return job->count - (settings->max_per_node != 0 && room < up ? (uint32_t)room : up);
}

/* Apply decides this, so that two concurrent drains cannot both be accepted. */
static bool refuses_drain(const struct machine *machine, const struct node_use *use, bool (*is_up)(const struct allocation *),
                          struct answer *ret_answer)
{
	const struct allocation *one;
	TAILQ_FOREACH (one, &use->allocations, of_node) {
		const struct job *job = one->job;
		const struct job_settings *settings = job->definition->job;
		if (settings->serves.kind == JOB_CHECK_NONE || job_kind(job) != JOB_SERVICE ||
		    job->state == JOB_STOPPING)
			continue;
		uint32_t down = replicas_down(machine, job, use, is_up);
		if (down <= settings->update.max_parallel || down == replicas_down(machine, job, NULL, is_up))
			continue;
		*ret_answer = answer_error(ERR_CONFLICT,
		                           "draining %s would leave %u of the %u replicas of %.*s down, and its "
		                           "max_parallel is %u; bring the others back first, or use --force",
		                           use->name, down, job->count, SLICE_ARGS(job->definition->name),
		                           settings->update.max_parallel);
		return true;
	}
	return false;
}

int apply_drain(struct machine *machine, const Log__Entry *command, struct answer *ret_answer)
{
	struct node_use *use = node_asked(machine, command->drain->node, to_slice(command->drain->member), ret_answer);
	enum drain_state state = command->drain->state;
	if (use == NULL)
		return 0;
	if (state == DRAIN_DONE && (use->drain != DRAIN_UNDER_WAY || !TAILQ_EMPTY(&use->allocations)))
		return 0; /* it is not, or not any more */
	if (state == DRAIN_UNDER_WAY && !command->drain->force) {
		if (refuses_drain(machine, use, allocation_is_up, ret_answer))
			return 0;
		/* A standby may be unhealthy only until a failover has ended, so the limit must also hold once all have recovered. */
		if (machine->version >= FEATURE_FAILOVER_DRAINS && refuses_drain(machine, use, allocation_keeps_running, ret_answer))
			return 0;
	}
	use->drain = state;
	if (state != DRAIN_DONE)
		use->drain_until = state == DRAIN_UNDER_WAY ? machine->now + command->drain->within_ms : 0;
	use->drain_awaits_people = state == DRAIN_UNDER_WAY && command->drain->awaits_people;
	effect_add(machine, EFFECT_NODE_CHANGED, 0)->node = use->id;
	struct slice name = state != DRAIN_NONE ? slice_of(drain_state_names[state]) : (struct slice){0};
	return catalog_node_drain(machine->catalog, use->id, name, use->drain_until, use->drain_awaits_people);
}

const struct node_use *machine_node(const struct machine *machine, uint64_t id)
{
	return node_use_find(machine, id);
}

const struct node_use *machine_nodes(const struct machine *machine)
{
	return machine->nodes;
}

/* See networks.h. */
#include "coordinator/state/jobs/networks.h"

#include "base/memory.h"
#include "base/table.h"
#include "catalog/tables/jobs/networks.h"
#include "coordinator/state/jobs/internal.h"
#include "overlay/map.h"

static bool skip_taken(void *context, uint32_t address, const struct address_owner *owner)
{
	uint32_t *candidate = context;
	(void)owner;
	if (address != *candidate)
		return false;
	++*candidate;
	return true;
}

/* The search wraps around, and leaves out the first and the last address. `ret_address` is 0 if none is free. */
static int find_free(struct machine *machine, uint64_t start, uint32_t *ret_address)
{
	const struct ipv4_range range = machine->settings.network_range;
	uint32_t last = ipv4_range_last(range);
	uint32_t candidate = range.first + 1 + (uint32_t)(start % (last - range.first - 1));
	int code = catalog_addresses(machine->catalog, candidate, skip_taken, &candidate);
	if (code == 0 && candidate == last) {
		candidate = range.first + 1;
		code = catalog_addresses(machine->catalog, candidate, skip_taken, &candidate);
	}
	*ret_address = candidate != last ? candidate : 0;
	return code;
}

struct unused {
	const struct machine *machine;
	struct table active; /* the newest definition of each name that has an unfinished job */
	struct address_owner *owners;
	size_t count, capacity;
	struct arena arena;
};

static uint64_t key_of_name(const struct machine *machine, struct slice name)
{
	return (uintptr_t)registry_find(machine->registry, name, 0);
}

static bool collect_unused(void *context, uint32_t address, const struct address_owner *owner)
{
	struct unused *unused = context;
	(void)address;
	if (owner->kind == ADDRESS_OF_SERVICE
	            ? table_get(&unused->active, key_of_name(unused->machine, owner->job), 0) != 0
	            : owner->kind == ADDRESS_OF_TASK || machine_node(unused->machine, owner->id) != NULL)
		return true;
	mem_grow(unused->owners, unused->capacity, unused->count + 1);
	unused->owners[unused->count++] = (struct address_owner){owner->kind, owner->id,
	                                                         slice_of(arena_string(&unused->arena, owner->network)),
	                                                         slice_of(arena_string(&unused->arena, owner->job))};
	return true;
}

/* Frees the addresses of jobs that have ended, and of nodes that are gone. */
static int reclaim(struct machine *machine)
{
	struct unused unused = {.machine = machine};
	for (const struct job *job = machine->jobs; job != NULL; job = job->hh.next)
		table_put(&unused.active, key_of_name(machine, job->definition->name), 1);
	int code = catalog_addresses(machine->catalog, 0, collect_unused, &unused);
	for (size_t i = 0; i < unused.count && code == 0; i++)
		code = catalog_address_delete(machine->catalog, &unused.owners[i]);
	table_finish(&unused.active);
	mem_free(unused.owners);
	arena_finish(&unused.arena);
	return code;
}

/* Gives the owner an address unless it has one. `full` is set if none is left, and then nothing more is assigned. */
static int assign(struct machine *machine, const struct address_owner *owner, uint64_t start, bool *full)
{
	uint32_t address = 0;
	int code = *full ? 0 : catalog_address_of(machine->catalog, owner, &address);
	if (code != 0 || address != 0 || *full)
		return code;
	code = find_free(machine, start, &address);
	if (code == 0 && address == 0 && (code = reclaim(machine)) == 0)
		code = find_free(machine, start, &address);
	*full = address == 0;
	return code == 0 && !*full ? catalog_address_put(machine->catalog, owner, address) : code;
}

/* Services and nodes are scattered over the range, so that no search has to pass a long run of them. */
static int assign_services(struct machine *machine, const struct definition *definition, bool *full)
{
	const struct job_networks *networks = &definition->job->networks;
	int code = 0;
	for (uint32_t i = 0; i < networks->count && code == 0; i++) {
		const struct address_owner owner = {ADDRESS_OF_SERVICE, 0, networks->all[i].name, definition->name};
		code = assign(machine, &owner, table_mix(machine->next_job * JOB_NETWORKS_MAX + i), full);
	}
	return code;
}

int networks_add_job(struct machine *machine, const struct definition *definition)
{
	bool full = false;
	return assign_services(machine, definition, &full);
}

const struct job *networks_ingress(const struct machine *machine)
{
	const struct job *job = machine_job_named(machine, SLICE(INGRESS_JOB));
	return machine->version >= FEATURE_PROJECTS && job != NULL && job_kind(job) == JOB_SYSTEM ? job : NULL;
}

static int assign_node(struct machine *machine, uint64_t node, bool *full)
{
	const struct address_owner host = {.kind = ADDRESS_OF_HOST, .id = node};
	const struct address_owner router = {.kind = ADDRESS_OF_ROUTER, .id = node};
	int code = assign(machine, &host, table_mix(node), full);
	return code == 0 ? assign(machine, &router, table_mix(node), full) : code;
}

static int assign_ingress(struct machine *machine)
{
	const struct job *ingress = networks_ingress(machine);
	const struct allocation *one = ingress != NULL ? ingress->allocations : NULL;
	bool full = false;
	int code = 0;
	for (; one != NULL && code == 0; one = allocation_next(one))
		code = assign_node(machine, one->node, &full);
	return code;
}

/* A task's search starts at its id, so an address is reused only after all the others have been. */
int networks_add_task(struct machine *machine, const struct allocation *allocation)
{
	const struct address_owner task = {.kind = ADDRESS_OF_TASK, .id = allocation->id};
	bool full = false;
	if (allocation->definition->job->networks.count == 0)
		return job_kind(allocation->job) == JOB_SYSTEM && allocation->job == networks_ingress(machine)
		               ? assign_node(machine, allocation->node, &full)
		               : 0;
	int code = assign_node(machine, allocation->node, &full);
	if (code == 0)
		code = assign_services(machine, allocation->definition, &full);
	return code == 0 ? assign(machine, &task, allocation->id, &full) : code;
}

int networks_remove_task(struct machine *machine, const struct allocation *allocation)
{
	const struct address_owner task = {.kind = ADDRESS_OF_TASK, .id = allocation->id};
	return allocation->definition->job->networks.count > 0 ? catalog_address_delete(machine->catalog, &task) : 0;
}

int networks_set_tunnel(struct machine *machine, const Log__JobControl *control)
{
	if (machine->version < FEATURE_NETWORKS || machine_node(machine, control->node) == NULL ||
	    !tunnel_key_is_valid(to_slice(control->tunnel_key)))
		return 0;
	effect_add(machine, EFFECT_NODE_CHANGED, 0)->node = control->node;
	return catalog_tunnel_put(machine->catalog, control->node, (uint16_t)control->tunnel_port,
	                          to_slice(control->tunnel_key));
}

static bool is_usable(struct ipv4_range range)
{
	static const struct ipv4_range reserved[] = {
		{IPV4(0, 0, 0, 0), 8}, {IPV4(127, 0, 0, 0), 8}, {IPV4(169, 254, 0, 0), 16}, {IPV4(224, 0, 0, 0), 3}};
	for (size_t i = 0; i < sizeof reserved / sizeof *reserved; i++) {
		if (ipv4_ranges_overlap(range, reserved[i]))
			return false;
	}
	return range.prefix >= NETWORK_PREFIX_MIN && range.prefix <= NETWORK_PREFIX_MAX;
}

/* The oldest one, so that every server names the same; NULL if there is none. */
static const struct job *find_user(const struct machine *machine)
{
	const struct job *oldest = NULL;
	for (const struct job *job = machine->jobs; job != NULL; job = job->hh.next) {
		bool uses = job->definition->job->networks.count > 0;
		for (const struct allocation *task = job->allocations; task != NULL; task = allocation_next(task))
			uses = uses || task->definition->job->networks.count > 0;
		if (uses && (oldest == NULL || job->id < oldest->id))
			oldest = job;
	}
	return oldest;
}

int networks_set_range(struct machine *machine, struct slice value, struct answer *ret_answer)
{
	struct ipv4_range *current = &machine->settings.network_range;
	struct ipv4_range range;
	if (!ipv4_range_parse(value, &range) || !is_usable(range)) {
		*ret_answer = answer_error(ERR_INVALID,
		                           "setting " NETWORK_RANGE_SETTING
		                           " must be a range of IPv4 unicast addresses "
		                           "from /%d to /%d, such as 10.213.0.0/16, not \"%.*s\"",
		                           NETWORK_PREFIX_MIN, NETWORK_PREFIX_MAX, SLICE_ARGS(value));
		return 0;
	}
	bool changes = range.first != current->first || range.prefix != current->prefix;
	const struct job *user = changes ? find_user(machine) : NULL;
	if (user != NULL) {
		*ret_answer = answer_error(ERR_CONFLICT,
		                           "setting " NETWORK_RANGE_SETTING " cannot change while jobs are in a "
		                           "network; stop %.*s and any others first",
		                           SLICE_ARGS(user->definition->name));
		return 0;
	}
	*current = range;
	int code = changes ? catalog_addresses_clear(machine->catalog) : 0;
	if (code == 0)
		code = assign_ingress(machine);
	return code == 0 ? catalog_setting_set(machine->catalog, SLICE(NETWORK_RANGE_SETTING), value) : code;
}

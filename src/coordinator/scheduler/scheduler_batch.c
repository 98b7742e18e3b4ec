/* Answers what a node would have for a request once its batch tasks have ended, and when that will be. Each node lists
 * its batch tasks that take anything. Holds and replacements ask here. */
#include "coordinator/scheduler/scheduler_parts.h"

#include "base/memory.h"

#include <assert.h>
#include <stdlib.h>

bool allocation_is_batch(const struct allocation *allocation)
{
	return !allocation->lasts && (allocation->cpu > 0 || allocation->memory > 0 || allocation->port_count > 0 ||
	                              allocation->resources != NULL);
}

void batch_count(struct scheduler *scheduler, uint32_t slot, int32_t sign)
{
	struct allocation *allocation = &scheduler->allocations[slot];
	struct batch_tasks *batch = &scheduler->nodes[allocation->node]->batch;
	if (!allocation_is_batch(allocation))
		return;
	scheduler->batch_tasks += (uint32_t)sign;
	batch->cpu += sign * (int64_t)allocation->cpu;
	batch->memory += sign * allocation->memory;
	if (sign > 0) {
		mem_grow(batch->slots, batch->capacity, batch->count + 1);
		allocation->batch_index = batch->count;
		batch->slots[batch->count++] = slot;
		return;
	}
	assert(batch->slots[allocation->batch_index] == slot);
	uint32_t last = batch->slots[allocation->batch_index] = batch->slots[--batch->count];
	scheduler->allocations[last].batch_index = allocation->batch_index;
}

bool request_has_port(const struct request *request, uint16_t port)
{
	for (uint32_t i = 0; i < request->port_count && port != 0; i++) {
		if (request->ports[i] == port)
			return true;
	}
	return false;
}

/* What a node lacks for a request. Nothing is lacking where a number is 0 or less. */
struct shortfall {
	int64_t cpu, memory, free_ports, fixed_ports;
	struct amounts resources;
};

static struct shortfall shortfall_of(const struct node *node, const struct request *request)
{
	struct shortfall lack = {
		request->cpu - (node->cpu - node->cpu_used), request->memory - (node->memory - node->memory_used),
		(int64_t)request->free_ports - node->ports_free, 0, resources_supply(node, request, SUPPLY_FREE)};
	for (uint32_t i = 0; i < lack.resources.count; i++)
		lack.resources.items[i].number = request->resources.items[i].number - lack.resources.items[i].number;
	for (uint32_t i = 0; i < request->port_count; i++) {
		size_t cursor = 0;
		while (request->ports[i] != 0 && port_holder(node, request->ports[i], &cursor) != NO_SLOT)
			lack.fixed_ports++;
		lack.free_ports += request->free_ports > 0 && port_in_range(node, request->ports[i]);
	}
	return lack;
}

static void suppose_ended(struct shortfall *lack, const struct node *node, const struct request *request,
                          const struct allocation *allocation)
{
	lack->cpu -= allocation->cpu;
	lack->memory -= allocation->memory;
	supply_add(&lack->resources, allocation, -1);
	for (uint32_t i = 0; i < allocation->port_count; i++) {
		lack->fixed_ports -= request_has_port(request, allocation->ports[i]);
		lack->free_ports -= port_in_range(node, allocation->ports[i]);
	}
}

static double share(int64_t lacking, int64_t asked)
{
	return lacking > 0 ? (double)lacking / (double)(asked > 0 ? asked : 1) : 0;
}

/* The sum of the parts that are lacking of each resource. It is 0 if the request fits. */
static double size_of(const struct shortfall *lack, const struct request *request)
{
	double sum = share(lack->cpu, request->cpu) + share(lack->memory, request->memory) +
	             share(lack->free_ports, request->port_count) + share(lack->fixed_ports, request->port_count);
	for (uint32_t i = 0; i < lack->resources.count; i++)
		sum += share(lack->resources.items[i].number, request->resources.items[i].number);
	return sum;
}

bool batch_takes_from(const struct scheduler *scheduler, const struct allocation *placed, const struct request *request)
{
	const struct node *node = scheduler->nodes[placed->node];
	struct shortfall lack = shortfall_of(node, request);
	double with = size_of(&lack, request);
	suppose_ended(&lack, node, request, placed);
	return size_of(&lack, request) < with;
}

bool fits_without_batch(const struct scheduler *scheduler, const struct request *request, uint32_t slot)
{
	const struct node *node = scheduler->nodes[slot];
	struct shortfall lack = shortfall_of(node, request);
	if (!node_is_usable(node) || lack.cpu > node->batch.cpu || lack.memory > node->batch.memory)
		return false;
	for (uint32_t i = 0; i < node->batch.count; i++)
		suppose_ended(&lack, node, request, &scheduler->allocations[node->batch.slots[i]]);
	return size_of(&lack, request) <= 0;
}

struct ending {
	msec at;
	uint32_t slot;
};

static int by_time(const void *left, const void *right)
{
	const struct ending *one = left, *other = right;
	return (one->at > other->at) - (one->at < other->at);
}

struct forecast batch_forecast(const struct scheduler *scheduler, const struct request *request, uint32_t slot)
{
	const struct node *node = scheduler->nodes[slot];
	struct shortfall lack = shortfall_of(node, request);
	struct forecast forecast = {.lack = size_of(&lack, request)};
	struct ending *endings = mem_array(node->batch.count + 1, sizeof *endings);
	size_t count = 0;
	for (uint32_t i = 0; i < node->batch.count; i++) {
		msec at = scheduler->allocations[node->batch.slots[i]].timeout_at;
		if (at != 0)
			endings[count++] = (struct ending){at, node->batch.slots[i]};
	}
	qsort(endings, count, sizeof *endings, by_time);
	for (size_t i = 0; i < count && size_of(&lack, request) > 0; i++) {
		suppose_ended(&lack, node, request, &scheduler->allocations[endings[i].slot]);
		forecast.fits_at = endings[i].at;
	}
	mem_free(endings);
	forecast.fits_at = size_of(&lack, request) > 0 ? MSEC_NEVER : forecast.fits_at;
	return forecast;
}

struct request request_after(const struct scheduler *scheduler, const struct request *request,
                             const struct allocation *ending)
{
	struct request rest = {.cpu = request->cpu > ending->cpu ? request->cpu - ending->cpu : 0,
	                       .memory = request->memory > ending->memory ? request->memory - ending->memory : 0};
	struct request held = {.port_count = ending->port_count};
	struct amounts amounts = request->resources;
	supply_add(&amounts, ending, -1);
	for (uint32_t i = 0; i < amounts.count; i++) {
		if (amounts.items[i].number > 0)
			rest.resources.items[rest.resources.count++] = amounts.items[i];
	}
	for (uint32_t i = 0; i < ending->port_count; i++) {
		held.ports[i] = ending->ports[i];
		held.free_ports += port_in_range(scheduler->nodes[ending->node], ending->ports[i]) &&
		                   !request_has_port(request, ending->ports[i]);
	}
	for (uint32_t i = 0; i < request->port_count; i++) {
		if (request->ports[i] != 0 && !request_has_port(&held, request->ports[i]))
			rest.ports[rest.port_count++] = request->ports[i];
	}
	rest.free_ports = request->free_ports > held.free_ports ? request->free_ports - held.free_ports : 0;
	rest.port_count = rest.port_count + rest.free_ports < JOB_PORTS_MAX ? rest.port_count + rest.free_ports
	                                                                    : JOB_PORTS_MAX;
	return rest;
}

static void raise_to(int64_t *most, int64_t value)
{
	*most = value > *most ? value : *most;
}

struct request request_before_next_end(const struct scheduler *scheduler, const struct request *request, uint32_t slot)
{
	const struct node *node = scheduler->nodes[slot];
	const struct shortfall now = shortfall_of(node, request);
	struct request most = *request;
	if (size_of(&now, request) <= 0 || node->batch.count == 0)
		return *request;
	most.cpu = most.memory = 0;
	for (uint32_t k = 0; k < most.resources.count; k++)
		most.resources.items[k].number = 0;
	for (uint32_t i = 0; i < node->batch.count; i++) {
		const struct allocation *ending = &scheduler->allocations[node->batch.slots[i]];
		struct shortfall then = now;
		struct amounts rest = request->resources;
		suppose_ended(&then, node, request, ending);
		if (size_of(&then, request) > 0)
			return *request;
		supply_add(&rest, ending, -1);
		raise_to(&most.cpu, request->cpu - ending->cpu);
		raise_to(&most.memory, request->memory - ending->memory);
		for (uint32_t k = 0; k < rest.count; k++) {
			if (rest.items[k].number > most.resources.items[k].number)
				most.resources.items[k].number = rest.items[k].number;
		}
	}
	return most;
}

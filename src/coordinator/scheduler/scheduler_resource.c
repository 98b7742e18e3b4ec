/* Counted resources, such as GPUs. All ids of a resource are alike, so the scheduler only counts them. The state machine
 * chooses the ids when it applies a placement, and so two decisions that cross never name the same one. */
#include "coordinator/scheduler/scheduler_parts.h"

#include "base/memory.h"

#include <assert.h>

void resources_finish(struct scheduler *scheduler)
{
	for (size_t i = 0; i < scheduler->resource_count; i++)
		mem_free(scheduler->resource_names[i]);
	mem_free(scheduler->resource_names);
}

static uint32_t kind_of(struct scheduler *scheduler, struct slice name)
{
	uint32_t kind = 0;
	while (kind < scheduler->resource_count && !slice_is(name, scheduler->resource_names[kind]))
		kind++;
	if (kind == scheduler->resource_count) {
		mem_grow(scheduler->resource_names, scheduler->resource_capacity, kind + 1);
		scheduler->resource_names[scheduler->resource_count++] = mem_format("%.*s", SLICE_ARGS(name));
	}
	return kind;
}

static struct stock *stock_find(const struct node *node, uint32_t kind)
{
	for (size_t i = 0; i < node->stock_count; i++) {
		if (node->stocks[i].kind == kind)
			return &node->stocks[i];
	}
	return NULL;
}

static struct stock *stock_open(struct node *node, uint32_t kind)
{
	struct stock *stock = stock_find(node, kind);
	if (stock != NULL)
		return stock;
	mem_grow(node->stocks, node->stock_capacity, node->stock_count + 1);
	node->stocks[node->stock_count] = (struct stock){.kind = kind};
	return &node->stocks[node->stock_count++];
}

void resources_declare(struct scheduler *scheduler, struct node *node, struct slice ids)
{
	struct resource_ids declared;
	resource_ids_parse(ids, &declared, NULL);
	for (size_t i = 0; i < node->stock_count; i++)
		node->stocks[i].total = 0;
	for (uint32_t i = 0; i < declared.count; i++)
		stock_open(node, kind_of(scheduler, declared.items[i].name))->total++;
}

struct amounts resources_asked(struct scheduler *scheduler, const struct job_settings *settings)
{
	struct amounts amounts = {.count = settings->resources.count};
	assert(amounts.count <= RESOURCE_NAMES_MAX);
	for (uint32_t i = 0; i < amounts.count; i++) {
		const struct resource_amount *asked = &settings->resources.items[i];
		amounts.items[i] = (struct amount){kind_of(scheduler, asked->name), (int32_t)asked->count};
	}
	return amounts;
}

struct amounts *resources_copy(const struct amounts *amounts)
{
	return amounts->count > 0 ? mem_copy(amounts, sizeof *amounts) : NULL;
}

void resources_use(struct node *node, const struct allocation *allocation, int32_t sign)
{
	const struct amounts *taken = allocation->resources;
	for (uint32_t i = 0; taken != NULL && i < taken->count; i++) {
		struct stock *stock = stock_open(node, taken->items[i].kind);
		stock->used += sign * taken->items[i].number;
		assert(stock->used >= 0);
	}
}

void resources_leave(struct node *node, const struct allocation *allocation, int32_t sign)
{
	const struct amounts *taken = allocation->resources;
	for (uint32_t i = 0; taken != NULL && i < taken->count; i++)
		stock_open(node, taken->items[i].kind)->leaving += sign * taken->items[i].number;
}

struct amounts resources_supply(const struct node *node, const struct request *request, enum supply_kind kind)
{
	struct amounts supply = request->resources;
	for (uint32_t i = 0; i < supply.count; i++) {
		const struct stock *stock = stock_find(node, supply.items[i].kind);
		int32_t number = stock != NULL ? stock->total : 0;
		if (stock != NULL && kind != SUPPLY_TOTAL)
			number -= stock->used - (kind == SUPPLY_AFTER_VICTIMS ? stock->leaving : 0);
		supply.items[i].number = number;
	}
	return supply;
}

void supply_add(struct amounts *supply, const struct allocation *allocation, int32_t sign)
{
	const struct amounts *taken = allocation->resources;
	for (uint32_t i = 0; taken != NULL && i < taken->count; i++) {
		for (uint32_t k = 0; k < supply->count; k++) {
			if (supply->items[k].kind == taken->items[i].kind)
				supply->items[k].number += sign * taken->items[i].number;
		}
	}
}

uint32_t supply_capacity(const struct amounts *supply, const struct request *request)
{
	uint32_t most = UINT32_MAX;
	for (uint32_t i = 0; i < supply->count; i++) {
		int32_t there = supply->items[i].number;
		uint32_t tasks = there > 0 ? (uint32_t)(there / request->resources.items[i].number) : 0;
		most = tasks < most ? tasks : most;
	}
	return most;
}

uint32_t resources_capacity(const struct node *node, const struct request *request, enum supply_kind kind)
{
	const struct amounts supply = resources_supply(node, request, kind);
	return supply_capacity(&supply, request);
}

uint64_t resources_part(const struct node *node, const struct amounts *amounts, bool with_used)
{
	uint64_t sum = 0;
	for (uint32_t i = 0; amounts != NULL && i < amounts->count; i++) {
		const struct stock *stock = stock_find(node, amounts->items[i].kind);
		if (stock == NULL || stock->total == 0)
			continue;
		int32_t number = amounts->items[i].number + (with_used ? stock->used : 0);
		sum += ((uint64_t)number << 20) / (uint64_t)stock->total;
	}
	return sum;
}

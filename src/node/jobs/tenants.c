#include "node/jobs/placing_internal.h"

#include "base/memory.h"
#include "wire/frame.h"
#include "wire/message.h"

/* What each node is told: what it is to run, what it is to end, and whose end it may forget. */

/* In one frame, which the node has to be able to read (wire/message.h): no more orders once they have so many elements or bytes. */
#define ORDERS_AT_ONCE 200
#define ELEMENTS_AT_ONCE (MESSAGE_ELEMENTS_MAX - TASK_ORDER_ELEMENTS_MAX)
#define BYTES_AT_ONCE (512u << 10)
#define ORDER_SIZE_MAX (3u << 20) /* of one */
#define IDS_AT_ONCE 4000u         /* of each kind */

void ids_add(struct ids *ids, uint64_t id)
{
	mem_grow(ids->list, ids->capacity, ids->count + 1);
	ids->list[ids->count++] = id;
}

void ids_finish(struct ids *ids)
{
	mem_free(ids->list);
	*ids = (struct ids){0};
}

struct tenant *tenant_of(struct placing *placing, uint64_t member)
{
	struct tenant *tenant;
	HASH_FIND(hh, placing->tenants, &member, sizeof member, tenant);
	if (tenant != NULL)
		return tenant;
	tenant = mem_zero(sizeof *tenant);
	tenant->member = member;
	HASH_ADD(hh, placing->tenants, member, sizeof tenant->member, tenant);
	return tenant;
}

void tenant_clear(struct tenant *tenant)
{
	tenant->orders.count = tenant->stops.count = tenant->taken.count = 0;
}

bool group_is_placed(const struct job *job)
{
	return !job->definition->job->group || (job->waiting == NULL && job->next_task >= job->count);
}

void stop_if_unwanted(struct placing *placing, const struct allocation *allocation)
{
	if (allocation_is_unwanted(allocation))
		ids_add(&tenant_of(placing, allocation->node)->stops, allocation->id);
}

void tenant_send(struct node *node, const struct tenant *tenant, Clusterd__Wire__Tasks *message)
{
	if (node->failed) /* Reading the call of an order has failed, so the order is incomplete. */
		return;
	message->term = raft_term(node->raft);
	message->list = tenant->list;
	if (tenant->member == node->id)
		tasks_take(node, tenant->member, message);
	else
		node->host->peers.send(node->context, tenant->member, FRAME_TASKS, 0, &message->base, NULL, 0);
}

/* As many as go into one frame, from *at on. */
static void send_some_orders(struct node *node, const struct tenant *tenant, size_t *at)
{
	Clusterd__Wire__Tasks message = CLUSTERD__WIRE__TASKS__INIT;
	size_t elements = 0;
	size_t bytes = 0;
	message.orders = arena_alloc(&node->arena, ORDERS_AT_ONCE * sizeof *message.orders);
	while (*at < tenant->orders.count && message.n_orders < ORDERS_AT_ONCE && elements < ELEMENTS_AT_ONCE &&
	       bytes < BYTES_AT_ONCE) {
		const struct allocation *allocation = machine_allocation(node->machine, tenant->orders.list[(*at)++]);
		if (allocation == NULL || allocation->node != tenant->member || job_order_withholds(node, allocation) ||
		    !calls_member_is_clean(node, tenant->member, allocation->definition->name))
			continue;
		if (allocation->definition->job->fence) {
			if (message.renewal == NULL)
				fences_attach(node, tenant, &message);
			if (placing_is_ending(node->placing, allocation->id) ||
			    (allocation->phase == ALLOCATION_PLACED && !tenant->granted.present))
				continue; /* it may start only with a lease */
		}
		Clusterd__Wire__TaskOrder *order = task_order_pack(allocation, node->machine, &node->arena);
		task_order_unseal(order, node->secret, &node->arena);
		task_order_complete(node, allocation, order, &node->arena);
		size_t order_elements = task_order_elements(order);
		size_t order_size = clusterd__wire__task_order__get_packed_size(order);
		if (order_elements > TASK_ORDER_ELEMENTS_MAX || order_size > ORDER_SIZE_MAX) {
			placing_cannot_order(node->placing, allocation->id);
			continue;
		}
		message.orders[message.n_orders++] = order;
		elements += order_elements;
		bytes += order_size;
	}
	if (message.n_orders > 0 || message.renewal != NULL)
		tenant_send(node, tenant, &message);
	arena_reset(&node->arena);
}

static void send_orders(struct node *node, struct tenant *tenant)
{
	for (size_t at = 0; at < tenant->orders.count;)
		send_some_orders(node, tenant, &at);
	tenant->orders.count = 0;
}

/* What one frame takes of them, from `at` on. */
static size_t ids_part(const struct ids *ids, size_t at, uint64_t **ret_part)
{
	size_t left = ids->count > at ? ids->count - at : 0;
	*ret_part = left > 0 ? ids->list + at : NULL;
	return left < IDS_AT_ONCE ? left : IDS_AT_ONCE;
}

/* The node ends what is not among them. */
static void send_known(struct node *node, const struct tenant *tenant, const struct ids *known)
{
	size_t at = 0;
	do {
		Clusterd__Wire__Tasks message = CLUSTERD__WIRE__TASKS__INIT;
		message.n_known = ids_part(known, at, &message.known);
		message.whole = message.n_known == known->count;
		message.known_after = at > 0 ? known->list[at - 1] : 0;
		at += message.n_known;
		message.known_end = !message.whole && at == known->count;
		tenant_send(node, tenant, &message);
	} while (at < known->count);
}

/* All that is written down for it. */
static void send_whole(struct node *node, struct tenant *tenant)
{
	const struct node_use *use = machine_node(node->machine, tenant->member);
	const struct allocation *allocation;
	struct ids known = {0};
	tenant_clear(tenant);
	tenant->whole = false;
	if (use != NULL) {
		TAILQ_FOREACH (allocation, &use->allocations, of_node) {
			ids_add(&known, allocation->id);
			if (group_is_placed(allocation->job) || group_is_outgrown(allocation->job))
				ids_add(&tenant->orders, allocation->id);
			stop_if_unwanted(node->placing, allocation);
		}
	}
	deletions_tell(node, tenant);
	tenant->list++;
	send_known(node, tenant, &known);
	ids_finish(&known);
}

void tenant_serve(struct node *node, struct tenant *tenant)
{
	if (!contact_has(node, tenant->member)) {
		tenant_clear(tenant);
		return;
	}
	if (tenant->whole)
		send_whole(node, tenant);
	if (tenant->granted.present)
		fences_renew(node, tenant);
	send_orders(node, tenant);
	tenant->granted.present = false;
	restarts_confirm(node, tenant);
	traffic_withhold(node, &tenant->stops);
	for (size_t at = 0; at < tenant->stops.count || at < tenant->taken.count; at += IDS_AT_ONCE) {
		Clusterd__Wire__Tasks message = CLUSTERD__WIRE__TASKS__INIT;
		message.n_stop = ids_part(&tenant->stops, at, &message.stop);
		message.n_taken = ids_part(&tenant->taken, at, &message.taken);
		tenant_send(node, tenant, &message);
	}
	tenant->stops.count = tenant->taken.count = 0;
}

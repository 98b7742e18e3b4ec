/* Holds the order of a task until the node's catalog has the job's small files. An agent fetches them from the leader,
 * and a server gets them with the log entry that it has not applied yet. */
#include "node/jobs/held_orders.h"

#include "base/memory.h"
#include "node/calls/calls.h"
#include "node/jobs/placing_internal.h"
#include "records/bytes.h"

/* After this long without another file the task is started, so that it fails and names the missing one. */
#define STALL_MS 60000

struct held_order {
	Clusterd__Wire__TaskOrder *packed;
	msec deadline;    /* of a fenced task */
	size_t next_file; /* the earlier ones are here */
	msec give_up;
	struct held_order *next;
};

/* The position of the first file from `from` on that the catalog lacks, or the number of files. */
static size_t first_missing(struct node *node, const Clusterd__Wire__TaskOrder *packed, size_t from)
{
	for (; from < packed->n_files; from++) {
		const struct process_file file = {.hash = to_slice(packed->files[from]->hash)};
		if (process_file_is_in_catalog(&file) && (node->installing || !supply_has_file(node, file.hash)))
			break;
	}
	return from;
}

static void drop(struct held_order **link)
{
	struct held_order *held = *link;
	*link = held->next;
	clusterd__wire__task_order__free_unpacked(held->packed, NULL);
	mem_free(held);
}

static void release(struct node *node, struct held_order **link)
{
	node->host->tasks.start(node->context, (*link)->packed, (*link)->deadline);
	drop(link);
}

/* The link that leads to the order, or the last one. */
static struct held_order **find(struct held_order **link, uint64_t id)
{
	while (*link != NULL && (*link)->packed->id != id)
		link = &(*link)->next;
	return link;
}

static Clusterd__Wire__TaskOrder *copy_of(const Clusterd__Wire__TaskOrder *packed)
{
	uint8_t *bytes = mem_alloc(clusterd__wire__task_order__get_packed_size(packed) + 1);
	size_t size = clusterd__wire__task_order__pack(packed, bytes);
	Clusterd__Wire__TaskOrder *copy = clusterd__wire__task_order__unpack(NULL, size, bytes);
	mem_free(bytes);
	return copy;
}

bool held_orders_offer(struct node *node, struct held_order **list, const Clusterd__Wire__TaskOrder *packed,
                       msec deadline)
{
	struct held_order **link = find(list, packed->id);
	msec give_up = *link != NULL ? (*link)->give_up : node->host->clock.now(node->context) + STALL_MS;
	size_t missing = *link != NULL ? (*link)->next_file : 0;
	if (*link != NULL)
		drop(link);
	if (node->leader || packed->begun || (missing = first_missing(node, packed, missing)) >= packed->n_files)
		return false;
	struct held_order *held = mem_alloc(sizeof *held);
	*held = (struct held_order){copy_of(packed), deadline, missing, give_up, *link};
	*link = held;
	return true;
}

void held_orders_release(struct node *node, struct held_order **list, uint64_t id)
{
	struct held_order **link = find(list, id);
	if (*link != NULL)
		release(node, link);
}

void held_orders_keep_only(struct held_order **list, const uint64_t *ids, size_t count)
{
	while (*list != NULL) {
		size_t at = 0;
		while (at < count && ids[at] != (*list)->packed->id)
			at++;
		if (at < count)
			list = &(*list)->next;
		else
			drop(list);
	}
}

void held_orders_turn(struct node *node, struct held_order **list)
{
	struct slice wanted = SLICE("");
	msec now = *list != NULL ? node->host->clock.now(node->context) : 0;
	for (bool others_advance = false; *list != NULL;) {
		struct held_order *held = *list;
		size_t missing = first_missing(node, held->packed, held->next_file);
		others_advance = others_advance || missing > held->next_file; /* Files are fetched one at a time. */
		held->give_up = others_advance ? now + STALL_MS : held->give_up;
		held->next_file = missing;
		if (missing == held->packed->n_files || now >= held->give_up) {
			release(node, list);
			continue;
		}
		wanted = wanted.size == 0 ? to_slice(held->packed->files[missing]->hash) : wanted;
		list = &held->next;
	}
	supply_want_file(node, wanted);
}

msec held_orders_deadline(const struct held_order *list)
{
	msec deadline = MSEC_NEVER;
	for (; list != NULL; list = list->next)
		deadline = msec_earlier(deadline, list->give_up);
	return deadline;
}

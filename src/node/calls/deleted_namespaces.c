/* What the calls part does for deleted namespaces (jobs/namespace_deletions.c). It drops its pointers to their definitions,
 * and it keeps the work of a later namespace away from a node that still has the files and definitions of the earlier one. */
#include "node/calls/internal.h"

#include "base/memory.h"
#include "coordinator/state/cluster/namespace_deletion.h"

uint64_t calls_cleaned_until(const struct node *node, uint64_t member)
{
	const struct site *site = site_of(node, member);
	return site != nullptr ? site->cleaned_until : 0;
}

bool calls_note_cleaned(struct node *node, uint64_t member, uint64_t stamp)
{
	struct site *site = site_of(node, member);
	if (site == nullptr || stamp <= site->cleaned_until)
		return false;
	bool was_withheld = site->is_withheld_from;
	site->cleaned_until = stamp;
	site->is_withheld_from = false;
	if (was_withheld)
		secrets_changed(node); /* The dispatcher then asks again which places may get each call. */
	return was_withheld;
}

/* A node of release 0.11 never reports. No name is freed while one is a member, so such a node has joined since. */
static bool is_too_old(const struct node *node, uint64_t id)
{
	struct gossip_member member;
	return gossip_find(node->gossip, id, &member) && versions_of_member(&member) != 0 &&
	       versions_of_member(&member) < FEATURE_FULL_DELETE;
}

bool calls_member_is_clean(struct node *node, uint64_t member, struct slice name)
{
	struct namespace_deletion row;
	if (name_prefix(name).size == 0 ||
	    calls_cleaned_until(node, member) >= machine_deletions(node->machine)->last_stamp)
		return true;
	if (!calls_catalog_ok(node, catalog_deletion_read(node->catalog, name_namespace(name), &row)))
		return false;
	if (calls_cleaned_until(node, member) >= row.stamp || is_too_old(node, member))
		return true;
	struct site *site = site_of(node, member);
	if (site != nullptr)
		site->is_withheld_from = true;
	return false;
}

/* A worker needs nothing from the node that it is connected to. */
bool place_is_clean(void *context, const struct place *place, const struct definition *process)
{
	const struct spot *spot = dispatch_place_context(place);
	return spot->place != 0 || calls_member_is_clean(context, spot->site->member, process->name);
}

static void remove_pools(struct node *node, struct site *site, struct slice prefix)
{
	struct call_id call;
	for (struct site_pool **link = &site->pools, *pool; (pool = *link) != nullptr;) {
		if (!name_has_prefix(pool->process->name, prefix)) {
			link = &pool->next;
			continue;
		}
		*link = pool->next;
		while (dispatch_place_remove(node->calls->dispatch, pool->place, &call))
			;
		mem_free(pool);
	}
}

void calls_forget_namespace(struct node *node, struct slice prefix)
{
	struct sites *sites = &node->calls->sites;
	struct known_pool *pool, *next_pool;
	struct site *site;
	TAILQ_FOREACH (site, &sites->all, link)
		remove_pools(node, site, prefix);
	HASH_ITER (hh, sites->pools, pool, next_pool) {
		if (!name_has_prefix(pool->process->name, prefix))
			continue;
		HASH_DELETE(hh, sites->pools, pool);
		mem_free(pool);
	}
	dispatch_forget_namespace(node->calls->dispatch, prefix);
}

/* The agent first fetches all units from before the deletion, so that none of the deleted ones can arrive later. */
bool calls_forget_units(struct node *node, const struct namespace_deletion *deletion)
{
	struct supplied *supplied, *next;
	struct error error = {};
	if (machine_unit_count(node->machine) + 1 < deletion->next_unit) {
		supply_want(node);
		return false;
	}
	int code = machine_forget_units(node->machine, deletion, &error);
	if (code != 0 && code != ERR_BUSY)
		node_fail(node, &error);
	HASH_ITER (hh, node->calls->supply.supplied, supplied, next) {
		HASH_DELETE(hh, node->calls->supply.supplied, supplied);
		mem_free(supplied);
	}
	supply_want(node); /* A later unit may have failed to compile beside the old ones. */
	return code == 0;
}

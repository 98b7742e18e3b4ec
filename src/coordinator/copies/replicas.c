/* The inventory's rules for the replicas of the eventually consistent store.
 *
 * A replica that begins empty is filled once it has copied the others. The first replica of a cluster has nothing to copy, but
 * by itself it cannot tell that from the loss of all others. So the catalog remembers every replica until it is replaced, leaves
 * or is forgotten, and the leader calls a replica the first only if the catalog remembers no filled one. That includes the
 * replica itself, whose member may have lost the file. */
#include "coordinator/copies/inventory.h"

static bool lacks_first_copy(const struct member_facts *member)
{
	return member->presence == MEMBER_LIVE && (member->store == REPLICA_NEW || member->store == REPLICA_COPYING);
}

bool replica_is_filled(const struct member_facts *member)
{
	return member->presence == MEMBER_LIVE && member->store >= REPLICA_BEHIND;
}

static bool may_have_store(const struct member_facts *member)
{
	return replica_is_filled(member) || member->record == RECORD_FIRST || member->record == RECORD_FILLED;
}

bool replica_is_lost(const struct copy_inventory *inventory, const struct member_facts *member)
{
	bool is_empty = lacks_first_copy(member) || (member->presence == MEMBER_LIVE && member->store == REPLICA_NONE);
	if (!is_empty || member->record != RECORD_FILLED)
		return false;
	for (size_t i = 0; i < inventory->member_count; i++) {
		if (replica_is_filled(&inventory->members[i]))
			return false;
	}
	return true;
}

/* If several replicas are empty, the one with the lowest id is the first, and the others copy it. */
static bool is_first(const struct copy_inventory *inventory, const struct member_facts *member)
{
	for (size_t i = 0; i < inventory->member_count; i++) {
		const struct member_facts *other = &inventory->members[i];
		if (other != member && (may_have_store(other) || (lacks_first_copy(other) && other->id < member->id)))
			return false;
	}
	return true;
}

enum replica_record replicas_decide(const struct copy_inventory *inventory, const struct member_facts *member)
{
	if (replica_is_filled(member))
		return RECORD_FILLED;
	if (lacks_first_copy(member) && member->record != RECORD_FILLED)
		return member->record == RECORD_FIRST || is_first(inventory, member) ? RECORD_FIRST : RECORD_COPYING;
	const struct member_facts *successor = member->record != RECORD_NONE ? inventory_successor(inventory, member)
	                                                                     : NULL;
	return successor != NULL && replica_is_filled(successor) ? RECORD_NONE : member->record;
}

/* A new replica may turn out to be the first, and then has the writes that it has accepted meanwhile. */
bool replicas_awaits_copy(const struct copy_inventory *inventory, const struct member_facts *member)
{
	for (size_t i = 0; lacks_first_copy(member) && i < inventory->member_count; i++) {
		const struct member_facts *other = &inventory->members[i];
		bool is_undecided = other->presence == MEMBER_LIVE && other->store == REPLICA_NEW &&
		                    other->record != RECORD_FILLED;
		if (replica_is_filled(other) || is_undecided)
			return true;
	}
	return false;
}

bool replicas_lacks_predecessors(const struct copy_inventory *inventory, const struct member_facts *member)
{
	for (size_t i = 0; !replica_is_filled(member) && i < inventory->member_count; i++) {
		const struct member_facts *other = &inventory->members[i];
		if (other != member && strcmp(other->name, member->name) == 0 &&
		    (other->record != RECORD_NONE || other->store != REPLICA_NONE))
			return true;
	}
	return false;
}

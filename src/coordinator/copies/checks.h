/* Corrects the inventory by what the members find on their disks now. The inventory is built from what they have said earlier,
 * so it does not know of a member that has just stopped, or of files that were deleted behind a member's back.
 *
 * The leader sends each running member the list of its single copies, as [{"kind", "name", "stamp", "sought"}]. The member
 * responds with a JSON object that has these members:
 *
 *   items       A number for each entry of that list, which is an enum item_check.
 *   stamps      For each entry, the stamp that a host path has now.
 *   files       On a server, {"known", "any", "missing", "bytes"}. It lacks `missing` files of those that it must have.
 *   job_files   Names the submitted jobs whose working files it keeps, or is empty.
 *   store       The state of its replica, which is an enum replica_report.
 *   unshared    Whether the replica has failed to send its records to another one. */
#ifndef CLUSTERD_COORDINATOR_COPIES_CHECKS_H
#define CLUSTERD_COORDINATOR_COPIES_CHECKS_H

#include "coordinator/copies/inventory.h"

/* The numbers are sent between nodes. */
enum item_check {
	ITEM_PRESENT,
	ITEM_MISSING,   /* A sought path is also missing if it is empty, or if the node keeps work from it. */
	ITEM_OTHER,     /* The directory is there, but has the wrong stamp. */
	ITEM_NOT_LOCAL, /* The path is on a network file system. */
};

void inventory_write_items(const struct copy_inventory *inventory, const struct member_facts *member,
                           struct buffer *out);
/* Takes the response to that list. An empty response means that the member is silent, and it then counts as down. */
void inventory_take_check(struct copy_inventory *inventory, struct member_facts *member, struct slice response);
/* Call it after the last response. */
void inventory_end_checks(struct copy_inventory *inventory);

#endif

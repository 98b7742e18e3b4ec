/* An agent fetches units by their position, which counts all units that were ever registered, from 1. The rank of a unit
 * counts only those that are left. The positions of deleted units are kept as ranges in one row of `meta`, so they take
 * no more room than the other units do. The functions return 0 or an ERR_. */
#ifndef CLUSTERD_CATALOG_UNIT_POSITIONS_H
#define CLUSTERD_CATALOG_UNIT_POSITIONS_H

#include "catalog/catalog.h"

/* The rank is 0 if the unit at that position has been deleted. */
int catalog_unit_rank(struct catalog *catalog, uint64_t position, uint64_t *ret_rank);
int catalog_unit_position(struct catalog *catalog, uint64_t rank, uint64_t *ret_position);
/* Records that the unit with this rank is being deleted. The ranks of later units fall by one. */
int catalog_unit_note_deleted(struct catalog *catalog, uint64_t rank);
/* The position that the next unit will have. This function is in namespace_rows.c. */
int catalog_unit_next_position(struct catalog *catalog, uint64_t *ret_position);

#endif

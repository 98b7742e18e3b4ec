/* How fresh the answer to a reading request is (wire.proto, Consistency): reads are put aside until this node has applied all that
 * was acknowledged before they were asked, then answered from its own catalog (INVARIANTS, 29). */
#ifndef CLUSTERD_NODE_API_CONSISTENCY_H
#define CLUSTERD_NODE_API_CONSISTENCY_H

#include "node/api/request.h"

struct consistency;

struct consistency *consistency_create(uint64_t seed);
void consistency_destroy(struct consistency *consistency); /* NULL is fine */

/* Answers it, now or when it may be. */
void consistency_read(const struct request *request);
/* The same for the renewal of a lease or session whose end this leader has not proposed. It need not wait for the disk. */
void consistency_renew(const struct request *request);
/* Nobody wants the answer any more. */
void consistency_forget(struct node *node, uint64_t id);

void consistency_turn(struct node *node);
msec consistency_deadline(const struct node *node);
/* Parks a read that has to wait for the catalog. consistency_resume handles all of those again. */
void consistency_defer(const struct request *request);
void consistency_resume(struct node *node);

#endif

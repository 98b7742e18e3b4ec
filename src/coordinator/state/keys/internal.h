/* The part of the state machine for keys and leases. Private to the state machine.
 *   keys.c         keys and values, transactions over them, what has changed
 *   leases.c       leases, which keys may be bound to */
#ifndef CLUSTERD_COORDINATOR_STATE_KEYS_INTERNAL_H
#define CLUSTERD_COORDINATOR_STATE_KEYS_INTERNAL_H

#include "coordinator/state/internal.h"

/* keys.c */
int keys_load(struct machine *machine, struct error *error);
int apply_put(struct machine *machine, const Log__Entry *command, struct answer *ret_answer);
int apply_delete_key(struct machine *machine, const Log__Entry *command, struct answer *ret_answer);
int apply_transact(struct machine *machine, const Log__Entry *command, struct answer *ret_answer);
/* Those that are not there have version 0. */
int key_stat(struct machine *machine, struct slice key, struct catalog_key *ret_key);
/* Writes a key without a lease. */
int key_set(struct machine *machine, struct slice key, struct slice value);
/* Deletes one that is there. `key` may be in the machine's scratch. */
int key_remove(struct machine *machine, struct slice key, const struct catalog_key *before);
/* The same, without what follows from it for jobs and elections. */
int key_delete(struct machine *machine, struct slice key, const struct catalog_key *before);
/* Forgets what need not be kept any more, a bounded number of changes; at the end of each command that made some. */
int changes_drop(struct machine *machine);

/* elections.c: chooses the next leader if the key, which was created at that version, has led an election of a group. */
int elections_key_removed(struct machine *machine, struct slice key, uint64_t created);
/* Starts to rebalance a group that asks for it, if the new key is that of a candidate. */
int elections_key_created(struct machine *machine, struct slice key, uint64_t lease);

/* leases.c */
int leases_load(struct machine *machine, struct error *error);
void leases_release(struct machine *machine);
int apply_grant_lease(struct machine *machine, const Log__Entry *command, struct answer *ret_answer);
int apply_end_leases(struct machine *machine, const Log__Entry *command, struct answer *ret_answer);
bool lease_holds(const struct machine *machine, uint64_t id);
/* The key goes from one lease to another; 0: none. */
int lease_rebind(struct machine *machine, struct slice key, uint64_t before, uint64_t after);

#endif

/* The operated run: an operator starts, forks, retries and cancels workflows that have queues and deadlines, and changes the
 * limits of the queues. A backup is taken on the way. When the cluster has finished, the backup is restored into a new one, in
 * which the operator goes on. Such a run has no other clients.
 *
 *   sim_operator.c   the requests, and the check of what was acknowledged
 *   sim_queues.c     the checks of queues and their limits
 *   sim_deadlines.c  the checks of deadlines
 *   sim_forks.c      the checks of forks
 *   sim_restore.c    the backup, the restore, and their checks */
#ifndef CLUSTERD_SIM_SIM_OPERATOR_H
#define CLUSTERD_SIM_SIM_OPERATOR_H

#include "sim/sim_client.h"

#include <sqlite3.h>

/* sim_operator.c */
bool operator_has_acted(void); /* it makes no more changes, except for signals */

/* sim_deadlines.c */
msec deadline_of(uint64_t x); /* of the workflow with this argument; 0: none */
void deadlines_audit(struct sim *sim, sqlite3 *database);

/* sim_forks.c */
void forks_audit(struct sim *sim, sqlite3 *database);

/* sim_restore.c. `database` is the reference catalog. */
void restore_take_backup(struct sim *sim, sqlite3 *database);
void restore_note_end(struct sim *sim, sqlite3 *database); /* of the original cluster */
void restore_begin(struct sim *sim);                       /* before the first server of the new cluster starts */
void restore_check(struct sim *sim, sqlite3 *database);

#endif

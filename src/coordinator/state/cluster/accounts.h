/* Binds the name of a person to one uid, so that a token never acts as a later account of the same name.
 *
 * All personal tokens, unfinished personal jobs and pipelines of a name belong to the uid in the table `account`, and a node
 * starts their tasks only if the name has that uid there. The uid changes only when a token is created while none of those
 * remain. The leader looks the uid up when it creates a token, or at the first use of a token whose user has no row. */
#ifndef CLUSTERD_COORDINATOR_STATE_CLUSTER_ACCOUNTS_H
#define CLUSTERD_COORDINATOR_STATE_CLUSTER_ACCOUNTS_H

#include "coordinator/state/machine.h"

/* Records the uid of a new token's user, or refuses the token. Both functions fail only if the catalog does. */
int account_admit_token(struct machine *machine, const Log__Token *token, struct answer *ret_answer);
int apply_bind_account(struct machine *machine, const Log__BindAccount *binding);

#endif

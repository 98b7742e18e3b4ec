/* Idempotency keys. A session deduplicates the retries of one client connection or one node; a key also deduplicates a
 * retry that arrives through another node, in another session. */
#ifndef CLUSTERD_COORDINATOR_STATE_IDEMPOTENCY_H
#define CLUSTERD_COORDINATOR_STATE_IDEMPOTENCY_H

#include "coordinator/state/machine.h"

#define IDEMPOTENCY_KEY_MAX 256
#define IDEMPOTENCY_KEPT_MS (24 * 3600 * 1000LL)
#define IDEMPOTENCY_KEPT_COUNT 1000000

/* Returns 1 if the key has been used, 0 if not, or an ERR_ code. For a used key, `ret_answer` is the first answer, or
 * ERR_REUSED if the fingerprint differs. The caller releases its text. */
int idempotency_find(struct machine *machine, struct slice key, struct slice fingerprint, struct answer *ret_answer);
/* Stores the answer to a command that has a key. A refusal changed nothing and is not stored. */
int idempotency_record(struct machine *machine, const Log__Entry *command, const struct answer *answer);

#endif

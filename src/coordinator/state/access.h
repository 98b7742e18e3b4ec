/* Named tokens and the audit table in the state machine. Functions return 0, or an ERR_ code if the catalog fails. */
#ifndef CLUSTERD_COORDINATOR_STATE_ACCESS_H
#define CLUSTERD_COORDINATOR_STATE_ACCESS_H

#include "coordinator/state/machine.h"

int apply_token(struct machine *machine, const struct command *command, struct answer *ret_answer);
/* Writes the command's audit record, if it has one and was not refused. */
int audit_record(struct machine *machine, const struct command *command, const struct answer *answer);
int audit_has_expired(struct machine *machine, msec now); /* 1: audit_expire would delete something */
int audit_expire(struct machine *machine);

#endif

/* Named tokens and the audit table in the state machine. Functions return 0, or an ERR_ code if the catalog fails. */
#ifndef CLUSTERD_COORDINATOR_STATE_ACCESS_H
#define CLUSTERD_COORDINATOR_STATE_ACCESS_H

#include "coordinator/state/machine.h"

#define ALL_LINKS "all"            /* as the target of a revocation */
#define JOB_ISSUER_PREFIX "job:"   /* of the issuer of a task's links; no name of a token has a colon */
#define JOB_ISSUER_NAME_MAX 60     /* bytes of the job's name that follow it */
#define LINK_REVOCATIONS_MAX 10000 /* The most revocations that one namespace can have. */
#define LINK_REVOCATION_KEPT_MS (3651LL * 24 * 3600 * 1000) /* longer than any link is valid */

/* Applies a command about a token, links or an uploaded file. */
int apply_access(struct machine *machine, const Log__Entry *command, struct answer *ret_answer);
/* Writes the command's audit record, if it has one and was not refused. */
int audit_record(struct machine *machine, const Log__Entry *command, const struct answer *answer);
int audit_has_expired(struct machine *machine, msec now); /* 1: audit_expire would delete something */
int audit_expire(struct machine *machine);

/* A scope is a list of patterns, or JOB_SCOPE_PREFIX and the name of a worker job, for the names that it has deployed. */
bool scope_has_workflow(const struct machine *machine, struct slice scope, struct slice name);
void scope_print_patterns(const struct machine *machine, struct slice scope, struct buffer *out);
/* Returns 1 if the instance exists and its workflow is in the scope. */
int instance_in_scope(struct machine *machine, uint64_t id, struct slice workflows);
/* Returns 1 if an instance outside the scope has the key that a retry of `id` would take back. */
int lost_key_is_outside_scope(struct machine *machine, uint64_t id, struct slice workflows);
/* Applies a start or a retry, unless it needs the key of an instance outside the command's scope. */
int apply_in_scope(struct machine *machine, const Log__Entry *command,
                   int (*apply)(struct machine *, const Log__Entry *, struct answer *, struct error *),
                   struct answer *ret_answer, struct error *error);

#define KEY_OUTSIDE_SCOPE "permission denied: the key of the instance is not available to this token"

#endif

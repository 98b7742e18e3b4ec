/* Users' secrets in the state machine. */
#ifndef CLUSTERD_COORDINATOR_STATE_SECRETS_H
#define CLUSTERD_COORDINATOR_STATE_SECRETS_H

#include "coordinator/state/machine.h"

/* The envelope of a secret, valid until the next command; empty if there is no such secret. It is read from memory, so
 * that dispatching never waits for a commit of the catalog. */
struct slice machine_secret(const struct machine *machine, struct slice name);
struct secret_version {
	uint64_t number;
	msec created_ms, updated_ms;
};
struct secret_version machine_secret_version(const struct machine *machine, struct slice name); /* zeros: none */
/* The name of the secret after this one, or with an empty name of the first; empty at the end. */
struct slice machine_next_secret(const struct machine *machine, struct slice name);
/* Counts the secrets that share a limit with this stored name. Those of the ingress have no limit. */
size_t machine_secret_count(const struct machine *machine, struct slice name);
/* Returns what has that limit, for a message: "namespace" or "cluster". */
const char *machine_secret_limit_owner(const struct machine *machine);

/* secret_users.c: {"warning": …} if a job or process uses the secret, otherwise NULL. */
struct text *secret_users_warning(const struct machine *machine, struct slice name);

/* For machine.c. */
int secrets_load(struct machine *machine, struct error *error);
void secrets_release(struct machine *machine);
/* Applies COMMAND_PUT_SECRET, COMMAND_DELETE_SECRET or COMMAND_REENCRYPT. Returns 0, or the catalog's error. */
int apply_secrets(struct machine *machine, const Log__Entry *command, struct answer *ret_answer);
void secrets_forget_namespace(struct machine *machine, struct slice prefix); /* The caller deletes the rows. */

#endif

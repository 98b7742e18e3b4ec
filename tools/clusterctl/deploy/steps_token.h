/* The token that `deploy --token-env` gives to the steps of a job. Private to this directory. */
#ifndef CLUSTERCTL_DEPLOY_STEPS_TOKEN_H
#define CLUSTERCTL_DEPLOY_STEPS_TOKEN_H

#include "command.h"

#include "wire/crypto/credential.h"

/* The name of the token, and of the secret that holds it. It depends on the patterns, so old builds keep their scope. */
void steps_token_name(const char *job, const char *patterns, char ret_name[TOKEN_NAME_MAX + 1]);
/* Creates the token and the secret unless both exist, as parts if possible. With `delivers`, a further part restarts tasks
 * that have an earlier token. Returns an exit code. */
int steps_token_provide(struct context *context, const char *job, const char *patterns, bool delivers,
                        bool *ret_creates);
void steps_token_announce(const char *job, const char *patterns);

#endif

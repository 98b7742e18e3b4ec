/* What `secret put` needs from the backup commands. */
#ifndef CLUSTERCTL_BACKUP_PASSWORD_H
#define CLUSTERCTL_BACKUP_PASSWORD_H

#include "command.h"

/* Has a node open the configured repository with the value of this secret. Prints why that fails, and returns an exit code. */
int backup_try_password(struct context *context, const char *secret);

#endif

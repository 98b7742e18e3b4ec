/* Submits a personal job, which runs as the caller, in the current directory and with the current environment. */
#ifndef CLUSTERCTL_SUBMIT_HERE_H
#define CLUSTERCTL_SUBMIT_HERE_H

#include "command.h"

#include "apps/submit.h"

/* Prints the job's id, and returns an exit code. The program's name is the job's label. */
int submit_here(struct context *context, const struct arguments *arguments, const struct submitted_program *program);
/* Sends a personal job with this process's umask, and prints the leader's warning. It needs a connection, and returns an
 * ERR_ code with its message in the context. */
int submit_personal(struct context *context, const char *label, const char *settings,
                    Clusterd__Wire__PersonalInput *input, uint64_t *ret_job);
/* Refuses a plain `submit` of a personal token, before anything is uploaded. Returns an exit code. */
int submit_check_plain(struct context *context);

#endif

/* The seccomp filters of a command that runs in an image. They apply to the caller and to all that it starts. */
#ifndef CLUSTERD_SANDBOX_INIT_FILTER_H
#define CLUSTERD_SANDBOX_INIT_FILTER_H

#include <stdbool.h>
#include "records/confinement.h"

/* Refuses the system calls that administer the machine or create namespaces, unless one of `capabilities` (bit N:
 * capability N) is meant for them, or `confinement` allows them. Returns 0, or -1 with
 * errno set. */
int filter_install(uint32_t capabilities, const struct confinement *confinement);
/* Returns a descriptor that becomes readable when a process changes its user or the owner of a file; -1 if the kernel
 * cannot provide one. The process waits until filter_take_change is called. */
int filter_watch_users(void);
/* Lets one such call continue. Returns true if it names a user or group other than root. */
bool filter_take_change(int watch);

#endif

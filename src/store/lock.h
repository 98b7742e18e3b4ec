/* One daemon for one directory. */
#ifndef CLUSTERD_STORE_LOCK_H
#define CLUSTERD_STORE_LOCK_H

#include "base/error.h"

#include <stdbool.h>

/* Creates the directory when it is absent (mode 0700), checks that it can be written, takes DIRECTORY/lock (an open file
 * description lock, gone with the process) and writes the process id into it. ERR_BUSY names the process that holds it. */
int lock_take(const char *directory, int *ret_fd, struct error *error);
/* Locks the directory itself, after lock_take, because the file can be deleted while a daemon runs. ERR_BUSY. */
int lock_take_directory(const char *directory, int *ret_fd, struct error *error);
/* Whether a process holds the lock of lock_take. Creates nothing and takes nothing. */
bool lock_is_held(const char *directory);
void lock_release(int fd);

#endif

/* A large file is brought to the disk piece by piece. A sync hands the disk all that is dirty at once, and other syncs wait behind that:
 * those of the log, for half a second. */
#ifndef CLUSTERD_STORE_WRITE_BACK_H
#define CLUSTERD_STORE_WRITE_BACK_H

#include "base/error.h"

#define WRITE_BACK_PIECE (1 << 20) /* bytes */

/* Blocks until what was dirty of the file is written. Nothing is durable by that: the sync has to follow, and has little left to do. So
 * it is no failure when the file cannot be opened, or the system does not do such a thing.
 *
 * ERR_IO, ERR_NO_SPACE: as of a sync that has failed, for the system will not tell of it again. The file is opened and closed: the
 * process must hold no POSIX lock on it. */
int write_back(const char *path, struct error *error);

#endif

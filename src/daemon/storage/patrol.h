/* Watches the data directory of a running node, because only a start checks and repairs it (damage.h).
 *
 * Every few seconds it looks for the files and directories that the node cannot work without. It also reads the catalog
 * slowly, on the checkpoint thread, and compares its pages with their sums (page_sums.h). */
#ifndef CLUSTERD_DAEMON_STORAGE_PATROL_H
#define CLUSTERD_DAEMON_STORAGE_PATROL_H

#include "daemon/storage/disk.h"

struct patrol;

/* The error is ERR_BUSY, which makes the daemon start the node again. */
typedef void patrol_alarm(void *context, const struct error *error);

/* Call it when the node has created its files. */
struct patrol *patrol_create(struct loop *loop, struct disk *disk, const char *directory, patrol_alarm *alarm,
                             void *context);
/* Reports damage in the catalog that something else has found. The next start replaces the catalog. */
void patrol_condemn(struct patrol *patrol, const struct error *cause);
bool patrol_has_condemned(const struct patrol *patrol);
/* After the disk and the catalog were closed. NULL is fine. */
void patrol_destroy(struct patrol *patrol);

#endif

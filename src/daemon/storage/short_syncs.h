/* When a batch of the log is better written and synced on the loop's thread: a small one, while syncs are short. Two changes of threads
 * cost more than such a sync (docs/internals/storage.md). Larger ones come when there is much to do beside them. */
#ifndef CLUSTERD_DAEMON_STORAGE_SHORT_SYNCS_H
#define CLUSTERD_DAEMON_STORAGE_SHORT_SYNCS_H

#include "store/wal.h"

#include <stdbool.h>

/* Times are of one monotonic clock. */
struct short_syncs {
	long long average_us;    /* of late appends */
	long long not_before_us; /* none on the loop's thread */
};

void short_syncs_init(struct short_syncs *syncs);
/* A batch was written and synced. */
void short_syncs_note(struct short_syncs *syncs, long long now_us, long long took_us, bool on_loop);
/* Whether this one is likely to be short. */
bool short_syncs_expect(const struct short_syncs *syncs, long long now_us, const struct wal_record *records, size_t count);

#endif

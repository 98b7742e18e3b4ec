#include "daemon/storage/short_syncs.h"

#define SMALL_ENTRIES 4
#define SMALL_BYTES 4096
#define SHORT_US 1000 /* the average of late syncs is not above it */
#define SLOW_US 5000  /* what the loop may be held up anyway; behind a sync that took longer */
#define SLOW_SHARE 20 /* it does no other for so many times as long */

void short_syncs_init(struct short_syncs *syncs)
{
	*syncs = (struct short_syncs){.average_us = 2 * SHORT_US}; /* not known yet */
}

void short_syncs_note(struct short_syncs *syncs, long long now_us, long long took_us, bool on_loop)
{
	syncs->average_us += (took_us - syncs->average_us) / 8;
	if (on_loop && took_us > SLOW_US)
		syncs->not_before_us = now_us + SLOW_SHARE * took_us;
}

bool short_syncs_expect(const struct short_syncs *syncs, long long now_us, const struct wal_record *records, size_t count)
{
	size_t bytes = 0;
	for (size_t i = 0; i < count; i++)
		bytes += records[i].body.size;
	return count <= SMALL_ENTRIES && bytes <= SMALL_BYTES && syncs->average_us <= SHORT_US && now_us >= syncs->not_before_us;
}

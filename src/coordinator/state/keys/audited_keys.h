/* Which writes of keys get a row in the audit table, whether they are a put, in a transaction, or a part of a command. */
#ifndef CLUSTERD_COORDINATOR_STATE_AUDITED_KEYS_H
#define CLUSTERD_COORDINATOR_STATE_AUDITED_KEYS_H

#include "catalog/tables/backups.h"

#define TAKE_OVER_ACTION "backup take-over"

/* `backup take-over` only puts a key, in every release. */
static inline bool put_is_take_over(struct slice key, struct slice value)
{
	const size_t size = strlen(BACKUP_KEY_TAKE_OVER);
	return key.size >= size && memcmp(key.data, BACKUP_KEY_TAKE_OVER, size) == 0 &&
	       !slice_is(value, BACKUP_NO_TAKE_OVER);
}

#endif

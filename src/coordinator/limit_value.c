/* Hashes the value of a `limit_by` parameter. The limits keep only the hash, because a value can be large. */
#include "coordinator/limit_value.h"

#include "base/json.h"
#include "workflow/operation.h"

uint64_t limit_value(const struct process_settings *settings, struct slice args)
{
	struct buffer canonical = BUFFER_EMPTY;
	struct slice value;
	if (settings->limit_by.size == 0 || !json_member(args, settings->limit_by, &value))
		return 0;
	operation_canonical(value, &canonical);
	uint64_t hash = 0xCBF29CE484222325U; /* FNV-1a */
	for (size_t i = 0; i < canonical.size; i++)
		hash = (hash ^ (unsigned char)canonical.data[i]) * 0x100000001B3U;
	buffer_finish(&canonical);
	return hash != 0 ? hash : 1;
}

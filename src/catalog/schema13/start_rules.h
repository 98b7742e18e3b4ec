/* Part of migration 13: the indexes that find the recent starts of a declared queue, and the open waits for an event. */
#ifndef CLUSTERD_CATALOG_SCHEMA13_START_RULES_H
#define CLUSTERD_CATALOG_SCHEMA13_START_RULES_H

#include "catalog/tables/partial_indexes.h"

/* clang-format off */
#define SCHEMA_13_START_RULES \
	"CREATE INDEX rate_value_window_queue ON rate_value_window (process, value, time_ms) WHERE " SQL_IS_RATE_OF_QUEUE ";" \
	"CREATE INDEX pi_call_event ON pi_call (process, args, instance) WHERE " SQL_IS_EVENT_WAIT ";"
/* clang-format on */

#endif

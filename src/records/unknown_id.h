/* The error for an id that the catalog lacks. A deleted row leaves no trace, so the error always mentions retention. */
#ifndef CLUSTERD_RECORDS_UNKNOWN_ID_H
#define CLUSTERD_RECORDS_UNKNOWN_ID_H

#include "records/version.h"

#include <inttypes.h>

#define RETENTION_HINT "; if it has finished, retention may have deleted it"
#define NO_INSTANCE_WITHOUT_HINT "there is no workflow with the id %" PRIu64
/* These two are formats that take the id. The second is for a text that the state machine stores. */
#define NO_INSTANCE NO_INSTANCE_WITHOUT_HINT RETENTION_HINT
#define NO_INSTANCE_STORED(version) ((version) < FEATURE_KEPT_INSTANCES ? NO_INSTANCE_WITHOUT_HINT : NO_INSTANCE)

#endif

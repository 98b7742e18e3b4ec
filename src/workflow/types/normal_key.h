/* The key of a signal or an event has one JSON text for each value, so that the catalog can look it up. */
#ifndef CLUSTERD_WORKFLOW_NORMAL_KEY_H
#define CLUSTERD_WORKFLOW_NORMAL_KEY_H

#include "base/buffer.h"
#include "base/slice.h"

/* `json` must be valid and trimmed. The result is `json` itself, or the content of `own`. */
struct slice key_normalize(struct slice json, struct buffer *own);

#endif

/* Makes the commands that a message recommends usable. A change accepts no stored name, so such a command must choose
 * the namespace of its names. records/namespace.c has the function. */
#ifndef CLUSTERD_RECORDS_NAMESPACE_ADVICE_H
#define CLUSTERD_RECORDS_NAMESPACE_ADVICE_H

#include "records/namespace.h"

/* Appends the message, and turns `clusterctl job stop a~db` into `clusterctl --namespace a job stop db`. */
void namespace_resolve_advice(struct slice text, struct buffer *out);

#endif

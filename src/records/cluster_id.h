/* The id of a cluster has 32 hexadecimal digits, and shows what it was restored from. That of a new cluster is random. A
 * restore draws the first 8 digits again, adds one to the next 8, and keeps the last 16. So a client or an empty node
 * recognizes the successor of its cluster without reading any state. */
#ifndef CLUSTERD_RECORDS_CLUSTER_ID_H
#define CLUSTERD_RECORDS_CLUSTER_ID_H

#include <stdbool.h>

#define CLUSTER_ID_RULE "32 hexadecimal digits, as `clusterctl status --all` shows them"
#define CLUSTER_ID_REMEDY "if that is intended, run: clusterctl context set NAME --cluster ID"

bool cluster_id_is_valid(const char *id);
/* Turns a random id into that of a cluster which is restored from `parent`, if that is valid. */
void cluster_id_inherit(char *id, const char *parent);
/* Whether `id` is `expected`, or has the same origin and more restores behind it. */
bool cluster_id_continues(const char *id, const char *expected);

#endif

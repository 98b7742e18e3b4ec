/* Keeps the node's TLS policy in its data directory, so that it applies from the first connection after a restart,
 * before the node has heard from the leader. Each of its two flags is an empty file. */
#ifndef CLUSTERD_DAEMON_TRANSPORT_POLICY_FILES_H
#define CLUSTERD_DAEMON_TRANSPORT_POLICY_FILES_H

#include "node/node.h"

struct tls_policy policy_files_load(const char *directory);
/* Logs a failure. The leader sends the policy again after a restart, so the node can go on. */
void policy_files_save(const char *directory, struct tls_policy policy);

#endif

/* What depends on the version of the state machine that a cluster runs. Servers compare hashes of their tables, so a
 * log entry of an older version must be applied exactly as the older release applied it. That includes the messages
 * that end up in the catalog: stored responses, errors of instances and jobs, and warnings about source files. */
#ifndef CLUSTERD_WORKFLOW_VERSION_H
#define CLUSTERD_WORKFLOW_VERSION_H

/* The newest version that this build supports. It supports all earlier ones, too. */
#define MACHINE_VERSION 3

/* Selects the text of a message that is stored in the catalog. Both texts take the same printf arguments. */
#define WORDING(version, before_3, since_3) ((version) < 3 ? (before_3) : (since_3))

#endif

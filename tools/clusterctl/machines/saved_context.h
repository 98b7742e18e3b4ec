/* A context is a cluster's addresses and credential, saved under a name in ~/.config/clusterd/contexts/NAME.json.
 * The SDKs read `url`, `token`, `ca` and `cluster_id` from the same file. These functions print their errors, and return exit codes. */
#ifndef CLUSTERCTL_SAVED_CONTEXT_H
#define CLUSTERCTL_SAVED_CONTEXT_H

#include "base/arena.h"

#include <stdbool.h>

struct context;

enum saved_field {
	SAVED_ADDRESS,  /* HOST:PORT,… for clusterctl */
	SAVED_URL,      /* URL,… for the SDKs */
	SAVED_MACHINES, /* USER@HOST,… */
	SAVED_TOKEN,
	SAVED_CA,      /* certificates in PEM, which the SDKs trust instead of the system's */
	SAVED_CLUSTER, /* its id, or a random text until `machine add` has created it */
	/* The id that clients insist on. It is separate, because a restore by release 0.5 left the one above outdated. */
	SAVED_CLUSTER_ID,
	SAVED_NAMESPACE,
	SAVED_FIELDS
};

struct saved_context {
	const char *path;
	const char *fields[SAVED_FIELDS]; /* never NULL */
};

/* With `to_change`, a missing context is empty, and other commands cannot change it until this process ends. */
int saved_context_load(const char *name, bool to_change, struct arena *arena, struct saved_context *ret_saved);
int saved_context_store(const struct saved_context *saved);
/* Sets the address, and the token unless there is one, from the context that `context_name` names. */
int saved_context_apply(struct context *context, struct arena *arena);

#endif

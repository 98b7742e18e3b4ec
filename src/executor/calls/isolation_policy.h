/* Combines the isolation settings of a step or task with the options of its node. The checks that need the file
 * system or the user database are left to sandbox. */
#ifndef CLUSTERD_EXECUTOR_CALLS_ISOLATION_POLICY_H
#define CLUSTERD_EXECUTOR_CALLS_ISOLATION_POLICY_H

#include "executor/images/images.h"
#include "sandbox/isolation.h"
#include "workflow/steps/isolation.h"

struct isolation_owner {
	uid_t uid;
	gid_t gid;
};

/* Zeroed, it isolates only the work that asks for it. The lists are borrowed. */
struct isolation_policy {
	bool distrusts;            /* Work with a recorded registrar is isolated unless it is trusted. */
	const char *obstacle;      /* Unless this is NULL, it says why the node cannot do that without a sandbox. */
	bool sandbox;              /* the default */
	bool strict;               /* all work is sandboxed, and may only use the users and paths below */
	const struct slice *users; /* under a root daemon, the first one is the work user */
	size_t user_count;
	struct isolation_owner
		work_owner; /* These are the ids of the work user, or 0 before isolation_look_up_owner. */
	struct isolation_paths read_only;
	struct isolation_paths writable;
	struct isolation_paths hidden;
	size_t unrecorded_hidden; /* Work without a recorded registrar has only this many of the paths hidden. */
	/* These directories have a /tmp and a /dev/shm for each namespace, under its name. */
	struct slice tmp_parent, shm_parent;
	struct images *images; /* NULL: work with an image is refused */
	bool image_root;       /* with `strict`, an image may still run as any user */
	struct isolation_runtime runtime;
	struct slice dns; /* a task with its own network can reach this address and these ports of the node */
	uint16_t port_low;
	uint16_t port_high;
};

/* Looks up the work user, which may block. */
void isolation_look_up_owner(struct isolation_policy *policy);
/* Finds the ids that the files of the work need, which are -1 if it has the daemon's. Returns false if only the process that
 * starts the work can tell. */
bool isolation_find_owner(const struct isolation_policy *policy, const struct isolation_settings *settings,
                          struct isolation_owner *ret_owner);
/* Whether a writer's work may run as this user. */
bool isolation_allows_writer(const struct isolation_policy *policy, struct slice user);
/* Whether the work has a user or a sandbox, because it or the node asks for one. */
bool isolation_is_requested(const struct isolation_policy *policy, const struct isolation_settings *settings);
/* Whether work with these settings is isolated in any way, or is refused. */
bool isolation_applies(const struct isolation_policy *policy, const struct isolation_settings *settings);
/* For settings to which isolation applies. The request borrows from both, and from the arena.
 * ERR_DENIED: the policy forbids them. */
int isolation_choose(const struct isolation_policy *policy, const struct isolation_settings *settings,
                     struct arena *arena, struct isolation_request *ret_request, struct error *error);
/* Gives a request with `hiding` the /tmp and /dev/shm of its namespace, unless that is `default` or a person's. */
void isolation_choose_temporary(const struct isolation_policy *policy, const struct isolation_settings *settings,
                                struct arena *arena, struct isolation_request *request);
/* This is isolation_choose for a step; `ret_request` is untouched unless isolation applies. A step that has files starts in its own
 * directory, even if its image names another. ERR_DENIED. */
int isolation_choose_step(const struct isolation_policy *policy, const struct isolation_settings *settings,
                          bool has_files, struct arena *arena, struct isolation_request **ret_request,
                          struct error *error);

#endif

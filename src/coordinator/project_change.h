/* The fields of COMMAND_PROJECT, besides the files and attachments that it shares with COMMAND_REGISTER. It exists since
 * state machine version 6. The numbers of its actions are stored in the log, and are those of wire.proto. */
#ifndef CLUSTERD_COORDINATOR_PROJECT_CHANGE_H
#define CLUSTERD_COORDINATOR_PROJECT_CHANGE_H

#include "base/slice.h"

#include <stdint.h>

enum project_action {
	PROJECT_UP,
	PROJECT_DOWN,
	PROJECT_STOP,
	PROJECT_START,
	PROJECT_RESTART,
	PROJECT_REVERT,
	PROJECT_ADVANCE, /* only by the leader: `items` are the steps whose turn it is */
	PROJECT_APPLY,   /* since version 8; with `revert_to`, the leader has taken the files from that revision */
	PROJECT_ACTION_END,
};

/* PROJECT_UP: a secret, its envelope, and the stored envelope if the leader has found the same value in that.
 * PROJECT_ADVANCE: the job name of a service, and why its step is blocked; empty: the step is carried out. */
struct project_item {
	struct slice name;
	struct slice value;
	struct slice equal;
};

struct project_names {
	const struct slice *all;
	size_t count;
};

/* See ProjectChange in wire.proto. */
struct project_change {
	enum project_action action;
	struct slice name;
	bool conditional;
	uint64_t expected; /* a revision. PROJECT_ADVANCE: the project's `entry` when the leader decided */
	uint64_t revert_to;
	struct project_names services;
	struct project_names remove;
	struct project_names recreate;
	bool remove_orphans;
	bool strict;
	bool adopt;
	bool release;
	struct slice volumes; /* a JSON array */
	struct slice awaited; /* a JSON object, or empty */
	const struct project_item *items;
	size_t item_count;
};

#endif

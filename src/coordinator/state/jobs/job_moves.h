/* What a retry and a fork need from job_moves.c about the build of an instance. Private to the state machine. */
#ifndef CLUSTERD_COORDINATOR_STATE_JOB_MOVES_H
#define CLUSTERD_COORDINATOR_STATE_JOB_MOVES_H

#include "coordinator/state/internal.h"

/* This is the warning of a retry or a fork that has asked to leave an old build. */
#define MOVE_IS_PENDING                                                                                         \
	"it stays on its old build unless a replay on the current build accepts the move; see `workflow show` " \
	"(`build`, "                                                                                            \
	"and `not_moved` after a refusal)"

/* Withdraws a move that was asked for earlier. */
void instance_withdraw_move(struct machine *machine, struct running *running);
/* Whether it belongs to an old build, and the current one would take it without being asked. */
bool instance_moves_automatically(const struct machine *machine, const struct running *running);
/* Whether the job of its build has another current build, although its own can still run it. */
bool instance_is_on_old_build(const struct machine *machine, const struct running *running);

#endif

/* The load of room: services that crash and are updated while an array and a pipeline fill the nodes.
 *   sim_room.c         its client and programs, and the check that a large request starts in bounded time
 *   sim_room_checks.c  the checks of restarts and updates, and the injected bugs
 * sim_job_checks.c checks for all loads that nothing is promised twice. */
#ifndef CLUSTERD_SIM_SIM_ROOM_H
#define CLUSTERD_SIM_SIM_ROOM_H

#include "sim/sim_jobs.h"

struct command;
struct effect;

void room_task_begins(struct server *server, struct sim_task *task);

void room_note_effect(const struct node *node, const struct effect *effect);
void room_check_restarts(const struct node *leader);
void room_check_proposal(const struct node *leader, const struct command *command);

#endif

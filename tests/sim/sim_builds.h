/* Worker jobs in the simulator: the load and the checks (sim_builds.c), and their tasks (sim_build_tasks.c). */
#ifndef CLUSTERD_SIM_SIM_BUILDS_H
#define CLUSTERD_SIM_SIM_BUILDS_H

#include "sim/sim_client.h"
#include "sim/sim_jobs.h"

#define BUILDS_JOB "shop"
#define BUILDS_WORKFLOW "Shop"
#define BUILDS_STEP "Wrap"
#define BUILDS_TASK_KIND "works" /* followed by a digit, the dialect; builds can replay only their own dialect */

void builds_check_verdict(const struct machine *machine);

void build_task_begins(struct server *server, struct sim_task *task);
/* Both return false if the connection is not a task's. */
bool build_tasks_frame(struct sim *sim, uint64_t connection, int frame_type, const ProtobufCMessage *message,
                       struct slice payload);
bool build_tasks_response(struct server *server, uint64_t connection, uint32_t stream,
                          const Clusterd__Wire__Response *response, struct slice payload);
void build_tasks_finish(struct sim *sim);

#endif

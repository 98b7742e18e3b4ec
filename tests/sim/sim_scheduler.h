/* The scheduler of a leader, looked into; for the simulator's own files only:
 *   sim_scheduler.c  what it decides, against one that looks at everything
 *   sim_placing.c    what it knows, against what is written down */
#ifndef CLUSTERD_SIM_SIM_SCHEDULER_H
#define CLUSTERD_SIM_SIM_SCHEDULER_H

#include "coordinator/scheduler/scheduler.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* How much has happened in it: while this is the same number, what it knows is the same. */
uint64_t scheduler_age(const struct scheduler *scheduler);
/* Whether it has the allocation, of this task, there; `ports` is not looked at. */
bool scheduler_has(const struct scheduler *scheduler, const struct scheduler_allocation *facts);
bool scheduler_may_use(const struct scheduler *scheduler, uint64_t node);
/* Visits each job that has reservations. */
void scheduler_each_with_room(const struct scheduler *scheduler, void (*visit)(const void *context, uint64_t job),
                              const void *context);
size_t scheduler_allocation_count(const struct scheduler *scheduler);
/* Tasks of the job that it has decided on, and that are not written down so far. */
uint32_t scheduler_proposed(const struct scheduler *scheduler, uint64_t job);

#endif

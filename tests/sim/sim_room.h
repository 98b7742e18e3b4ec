/* The load of room: services crash, move and are updated while an array and a pipeline fill the nodes.
 *   sim_room.c          its phases and its client
 *   sim_room_work.c     the services, the batch work, and what happens to them at random
 *   sim_room_scenes.c   scenes without faults, in which some work must start (promises 4 to 6)
 *   sim_room_people.c   the scene in which the owners of personal jobs must get equal shares
 *   sim_room_quotas.c   the scene with a quota, and with a personal job on two nodes
 *   sim_room_checks.c   the checks of restarts, updates and moves (promises 1, 2 and 7)
 *   sim_room_canaries.c the check of the version that serves beside a canary (promise 3)
 *   sim_room_bugs.c     the injected bugs
 *
 * The message of a check names the promise that is broken:
 *   1. A lasting task owns its room until it runs again.
 *   2. Nothing stops for an update or a move until all its successors have room.
 *   3. Until a promotion, the version that serves keeps its count.
 *   4. A job that lasting work needs waits as that work does.
 *   5. Whatever waits only for room can hold it.
 *   6. A hold does not waste room.
 *   7. Memory, ports and counted resources are never promised twice. */
#ifndef CLUSTERD_SIM_SIM_ROOM_H
#define CLUSTERD_SIM_SIM_ROOM_H

#include "coordinator/command.h"
#include "sim/sim_jobs.h"

#define ROOM_MINUTE ((msec)60000)

struct effect;
struct job;
struct node_use;

/* sim_room.c. Each of these adds a request to those that the client sends one after the other. */
void room_run(const char *format, ...) __attribute__((format(printf, 1, 2)));
void room_register(const char *source);
void room_start(const char *workflow);
void room_submit(const char *owner, const char *settings); /* It submits a personal job. */
void room_set_quota(void);                                 /* quotas_fill makes the request. */
void room_stop(uint64_t job);
void room_promote(uint64_t job);
void room_drain(const char *node, bool cancels);
void room_hold_jobs(bool holds);
void room_move(uint32_t step, const char *from, const char *to,
               const char *stamp); /* It moves the volume of roomdisk. */
void room_pause(msec time);
bool room_owns(const struct job *job);
bool room_is_alone(const struct sim *sim); /* The run has no other load than deployments and settings. */

/* sim_room_work.c */
void work_choose(struct sim *sim);
void work_set_longest(msec longest); /* Batch tasks that start from now on take up to this time. */
msec work_longest(void);
void work_start_services(bool includes_optional);
void work_start_array(void);
void work_start_stream(void);
void work_update(struct sim *sim);  /* It updates or promotes one of the services that are not optional. */
void work_disturb(struct sim *sim); /* It may also update the others, move a volume, or drain or crash a node. */
bool work_undo(struct sim *sim);    /* It ends a move or a drain, and returns false if there is none. */
void room_task_begins(struct server *server, struct sim_task *task);

/* sim_room_scenes.c */
bool scene_begin_next(struct sim *sim); /* Returns false after the last scene. */
bool scene_continue(struct sim *sim);   /* Returns false when the scene is over. */
void scene_note_start(const char *kind);

/* sim_room_people.c */
void people_begin(struct sim *sim);
bool people_are_done(struct sim *sim);
void people_fill(struct sim *sim, char *owner, char *settings, Clusterd__Wire__Request *message);

/* sim_room_quotas.c */
void quotas_begin(struct sim *sim);
bool quotas_are_done(struct sim *sim);
void quotas_fill(Clusterd__Wire__Request *message);
void quotas_check_turn(const struct node *leader);

/* sim_room_checks.c */
void room_note_effect(const struct node *node, const struct effect *effect);
void room_check_turn(const struct node *leader);
void room_check_proposal(const struct node *leader, const Log__Entry *command);
/* Whether the task fits on a usable node if the batch tasks with an id above `ignored_above` are not counted. */
bool room_fits(const struct node *leader, const struct node_use *use, const struct job_settings *settings,
               uint64_t ignored_above);
bool room_is_contested(
	const struct node *leader); /* Some room may be taken or reserved beyond the catalog's allocations. */

/* sim_room_canaries.c */
void canaries_forget(void); /* Something has happened that may rightly take the room of an old task. */
void canaries_check(const struct node *leader, uint64_t newest_allocation);

#endif

/* The processes whose calls are held by `process pause`.
 *
 * A pause is one row, and changes no call. The calls stay in their queues (call_queues.h), and a step with `job` still gets
 * its job. The leader holds those that it has in memory, and the others cannot overtake them. */
#ifndef CLUSTERD_COORDINATOR_STATE_PAUSED_PROCESSES_H
#define CLUSTERD_COORDINATOR_STATE_PAUSED_PROCESSES_H

#include "coordinator/state/machine.h"

struct job;

/* `process` is what a call runs, in any version. It may be NULL. */
bool process_is_paused(const struct machine *machine, const struct definition *process);
/* The same for the process whose step the job runs, without loading its instance. Returns 1, 0 or the catalog's code. */
int job_process_is_paused(const struct machine *machine, const struct job *job);
/* The later of `time` and the last resumption of the process. That is not stored, so apply must not use this. */
msec process_unpaused_since(const struct machine *machine, const struct definition *process, msec time);

/* For the other files of the state machine. */
int apply_pause_process(struct machine *machine, const Log__Entry *command, struct answer *ret_answer,
                        struct error *error);
int paused_processes_load(struct machine *machine, struct error *error);
void paused_processes_release(struct machine *machine);
void paused_processes_forget_namespace(struct machine *machine, struct slice prefix); /* The rows stay. */

#endif

/* Which stored files a scoped token may use. Functions return the catalog's code unless they say otherwise. */
#ifndef CLUSTERD_COORDINATOR_STATE_FILE_OWNERS_H
#define CLUSTERD_COORDINATOR_STATE_FILE_OWNERS_H

#include "coordinator/state/machine.h"

#define FILE_OF_OTHERS "permission denied: the namespace has no file with the hash %.*s; upload it first"

struct call;
struct instance_step;

int apply_claim_file(struct machine *machine, const Log__Entry *command);
/* Gives the Files in a value to a workflow or step, for as long as the instance is kept. */
int files_give(struct machine *machine, uint64_t instance, struct slice name, struct slice json);
/* Gives a namespace the files that the command of a step has written. */
int files_give_outputs(struct machine *machine, const struct call *call, struct slice result);

/* Returns 1 if the scope may use the file, and 0 if not. */
int file_in_scope(struct machine *machine, struct slice hash, struct slice scope);
/* Sets `why` if the JSON has a File that the scope may not use. */
int files_check_scope(struct machine *machine, struct slice json, struct slice scope, struct error *why);
/* Sets `why` if a call that the step opens has a File that its namespace does not have. */
int files_check_inputs(struct machine *machine, const struct instance_step *step, struct error *why);
/* As running_take, for the results of a command. One that has a File outside its worker's scope becomes a failure. */
int files_take_results(struct machine *machine, struct running *running, const Log__Entry *command,
                       struct error *error);
/* False if the text certainly has no File. */
bool files_may_occur(struct slice text);

#endif

/* Which stored files a scoped token may use. Functions return the catalog's code unless they say otherwise. */
#ifndef CLUSTERD_COORDINATOR_STATE_FILE_OWNERS_H
#define CLUSTERD_COORDINATOR_STATE_FILE_OWNERS_H

#include "coordinator/state/machine.h"

int apply_claim_file(struct machine *machine, const Log__Entry *command);
/* Gives the Files in a value to a workflow or step, for as long as the instance is kept. */
int files_give(struct machine *machine, uint64_t instance, struct slice name, struct slice json);

/* Returns 1 if the scope may use the file, and 0 if not. */
int file_in_scope(struct machine *machine, struct slice hash, struct slice scope);
/* Sets `why` if the JSON has a File that the scope may not use. */
int files_check_scope(struct machine *machine, struct slice json, struct slice scope, struct error *why);
/* As running_take, for the results of a command. One that has a File outside its worker's scope becomes a failure. */
int files_take_results(struct machine *machine, struct running *running, const Log__Entry *command,
                       struct error *error);
/* False if the text certainly has no File. */
bool files_may_occur(struct slice text);

#endif

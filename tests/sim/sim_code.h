/* The simulator's model of workflow functions. */
#ifndef CLUSTERD_SIM_SIM_CODE_H
#define CLUSTERD_SIM_SIM_CODE_H

#include "sim/sim.h"

#define CODE_DECLARATION 101 /* in place of a depth, in a request to register */
#define CODE_DECLARATION_TEXT "{\"workflows\":[{\"name\":\"Function\"},{\"name\":\"Child\"}]}"

/* Appends the answer to an activation. `journal` is a response to ReadJournal that came after it. */
void code_model_answer(struct sim *sim, struct slice workflow, struct slice input, struct slice journal,
                       struct buffer *out);
/* Appends the result of a run. */
void code_model_run(struct slice input, struct buffer *out);

#endif

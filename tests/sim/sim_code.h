/* The simulator's model of workflow functions. */
#ifndef CLUSTERD_SIM_SIM_CODE_H
#define CLUSTERD_SIM_SIM_CODE_H

#include "sim/sim.h"

#define CODE_DECLARATION 101 /* in place of a depth, in a request to register */
#define CODE_DECLARATION_TEXT                                                                                    \
	"{\"workflows\":[{\"name\":\"Function\"},{\"name\":\"Child\"},{\"name\":\"Cart\"},{\"name\":\"Till\"}]," \
	"\"tasks\":[{\"name\":\"Task\",\"settings\":{\"retries\":500,\"backoff_ms\":20,\"backoff_max_ms\":300,"  \
	"\"timeout_ms\":2000,\"concurrency\":1,\"rate\":\"2/5s\",\"limit_by\":\"tenant\"}}]}"

/* Appends the answer to an activation. `journal` is a response to ReadJournal that came after it. */
void code_model_answer(struct sim *sim, struct slice workflow, struct slice input, struct slice journal,
                       struct buffer *out);
/* Appends the result of a run. */
void code_model_run(struct slice input, struct buffer *out);

/* Members of the JSON objects in a journal. An absent one has no data, or is 0. */
struct slice entry_member(struct slice object, const char *name);
uint64_t entry_number(struct slice object, const char *name);

/* sim_cart.c */
bool cart_can_start(const struct sim *sim);
/* Appends the commands for the outcomes in `entries` up to `until`, separated by commas. */
void cart_answer(struct slice entries, uint64_t until, struct buffer *out);

#endif

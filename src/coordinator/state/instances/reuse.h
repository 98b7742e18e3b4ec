/* Gives a call the result of an earlier one with the same key, instead of running it.
 *
 * Every server computes the key of a call when it applies its success, and stores it (catalog/tables/step_results.h). Only
 * the leader looks keys up (node/calls/lookups.h). It proposes a hit as an ordinary result that names the call it came
 * from. If that call has been replaced or deleted by the time the entry is applied, the new one stays ready, and runs.
 *
 * The options of an instance are a JSON object in its `start` event: {"resume": true, "no_cache": true, "rerun": [NAME]}.
 * Functions that return an int fail only if the catalog does. Where a function has no such result, the catalog remembers
 * its failure, and the next write stops the node. */
#ifndef CLUSTERD_COORDINATOR_STATE_REUSE_H
#define CLUSTERD_COORDINATOR_STATE_REUSE_H

#include "catalog/tables/step_results.h"
#include "coordinator/state/machine.h"
#include "workflow/steps/step_key.h"

/* reuse_options.c */
struct reuse_request {
	bool resume, no_cache;
	const char *rerun; /* names of processes, separated by commas */
	bool keep_failed;  /* It is stored with these options, because children inherit it in the same way. */
	bool keep_going;   /* So is this. */
};
/* Appends the options for a start, or nothing if it has none. ERR_INVALID: the workflow calls no such process. */
int reuse_options_write(const struct registry *registry, const struct definition *workflow,
                        struct reuse_request request, struct buffer *out, struct buffer *warning, struct error *error);
struct slice reuse_options_of(struct machine *machine, struct running *running); /* empty: none */
bool running_keeps_failed(struct machine *machine, struct running *running);
/* For a new instance: outdates the results of the processes that it reruns, up to this time. */
int reuse_outdate(struct machine *machine, const struct running *running, msec time);
/* Warns of a `cache` that is longer than the retention. */
void reuse_warn_of_retention(const struct machine *machine, const struct registration *registration,
                             struct buffer *out);

/* reuse.c */
/* Why a ready call is not looked up, or NULL if it is. All servers give the same answer. */
const char *reuse_why_not(struct machine *machine, const struct call *call);
const char *reuse_why_no_call(struct machine *machine, struct running *running,
                              const struct definition *process); /* of these */
static inline bool reuse_is_wanted(struct machine *machine, const struct call *call)
{
	return step_has_keys(call->process) && reuse_why_not(machine, call) == NULL;
}
bool reuse_key_now(const struct machine *machine, const struct call *call, struct step_key *ret_key);
/* A hash of the versions of the process's secrets, or 0 if one is missing, or has changed at or after the time `since`. */
uint64_t reuse_secrets_hash(const struct machine *machine, const struct definition *process, msec since);
/* For the leader: the attempt gets the secrets as they are now. */
void reuse_note_dispatch(struct machine *machine, const struct call *call, uint64_t attempt);

/* For the other files of the state machine. */
int reuse_note_cleanup(struct machine *machine, const struct call *call); /* a function has made this call */
int reuse_record(struct machine *machine, const struct call *call, const Log__Returned *success);
int reuse_take_hit(struct machine *machine, struct running *running, const Log__Returned *hit);

/* reuse_search.c */
/* The results that were chosen for one instance, and that the catalog may not show yet. Zeroed when empty. */
struct reuse_search {
	struct reuse_claim *claims;
	struct reuse_cursor *cursors;
	struct arena arena;
};
/* Chooses the result for a call. Returns 1 with its row, which has no key, and its value; 0; or an ERR_ code. */
int reuse_search(struct reuse_search *search, struct machine *machine, const struct call *call,
                 const struct step_key *key, msec now, struct step_result *ret_row, struct text **ret_value);
void reuse_search_claim(struct reuse_search *search, const struct step_result *row); /* No further call gets it. */
void reuse_search_finish(struct reuse_search *search);

#endif

/* Forks: new instances with the arguments of an old one, and optionally with its results up to an operation. Private to
 * the state machine.
 *
 * A fork with results is written to the catalog as if it had failed at that operation, and is then resumed as a retry
 * resumes an instance. Everything that can refuse it is checked before anything is written.
 *
 *   fork.c           what both kinds of workflow share
 *   fork_flow.c      the calls of a .flow instance
 *   fork_function.c  the journal of a function
 *   fork_streams.c   the chunks that go with the results
 *   fork_links.c     the warning about links in the results
 *
 * The functions without a `struct error` return the catalog's code. A refusal is put into the fork's answer. */
#ifndef CLUSTERD_COORDINATOR_STATE_FORK_H
#define CLUSTERD_COORDINATOR_STATE_FORK_H

#include "base/arena.h"
#include "coordinator/state/internal.h"

int apply_fork(struct machine *machine, const Log__Entry *command, struct answer *ret_answer, struct error *error);
/* Refuses the retry of an instance whose work another has taken over after a fork. */
int fork_check_retry(struct machine *machine, uint64_t id, struct answer *ret_answer);

/* --- for the files above --- */

struct fork_call {
	struct catalog_call row;
	bool reused; /* the fork gets its outcome */
};

struct fork {
	struct machine *machine;
	struct arena arena;
	struct catalog_instance origin; /* its texts are in the arena */
	const struct definition *workflow;
	struct instance_limits limits;
	uint32_t first, from;
	uint32_t restart;           /* The arguments of the origin come from this operation, unless it is 0. */
	struct buffer waits;        /* The fork gets the signals of these waits again. Each is a uint32_t. */
	struct fork_call *calls;    /* those of the origin from `first` up to and including `from` */
	bool compensated;           /* its function has said so, or it has handled its failure */
	uint64_t from_seq;          /* of a function: the position of the operation `from` in its journal */
	struct fork_chunks *chunks; /* the rows to copy, in order; in the arena */
	size_t bytes;               /* of the calls and chunks that have been read */
	void *plan;                 /* of the file for this kind of workflow; in the arena */
	struct answer *answer;
};

static inline struct fork_call *fork_call(const struct fork *fork, uint32_t ref)
{
	return &fork->calls[ref - fork->first];
}

/* fork.c */
int fork_read_calls(struct fork *fork, uint32_t first);
/* Timers, signals and the values that an SDK records have no effect that could be undone or repeated. */
bool fork_has_effect(struct slice kind, struct slice name);
/* Adds an operation to a list for a message. Returns false if the list is full. */
bool fork_list_effect(struct buffer *list, struct slice name, uint32_t ref);
/* Returns false, and refuses the fork, if it would copy too much with these bytes. */
bool fork_count_bytes(struct fork *fork, size_t bytes);
/* Writes a call of the new instance. Unless it is `reused`, it loses its outcome, and is opened when the fork begins. */
int fork_write_call(struct fork *fork, const struct running *running, struct catalog_call row, bool reused);

/* A plan reads the calls, and marks those that are reused. */
int fork_plan_flow(struct fork *fork, struct error *error);
int fork_copy_flow(struct fork *fork, struct running *running);
int fork_plan_function(struct fork *fork);
/* Lists the `waits`, and finds the steps that have succeeded and that the fork repeats. Those refuse a fork from the
 * beginning without `force`. For any other fork, they are appended to the warning. */
int fork_plan_round(struct fork *fork, bool force, struct buffer *warning);
int fork_copy_function(struct fork *fork, struct running *running);
/* After the copy: the position in the fork's journal for one in the origin's, or 0 if that is before its last restart. */
uint64_t fork_function_seq(const struct fork *fork, uint64_t seq);
/* These follow the plan and the copy of the calls. */
int fork_plan_streams(struct fork *fork);
int fork_copy_streams(struct fork *fork, const struct running *running);
/* After the plan: a warning if the fork with this id gets a link to an instance, or else NULL. */
struct text *fork_warn_of_links(const struct fork *fork, uint64_t id);

#endif

/* Compiled π-calculus terms: what a workflow is underneath.
 *
 * A program is an array of terms over numbered channels. An instance of a program takes a fresh block of channel numbers
 * (a frame); channel i of the program is then block base + i, so that no name is ever made of strings and nothing can be
 * captured. Channels 0 … param_count − 1 are the parameters, channel param_count is the output.
 *
 * Terms are those of the proofs-as-processes reading of classical linear logic (Abramsky 1994; Bellin and Scott 1994), with
 * tensors and sums of any arity instead of two. A term with a guarded continuation has it as blocks: a block is a set
 * of terms that are put in parallel when it is released. Every channel is written once and read once; TERM_COPY and
 * TERM_DISCARD are the explicit structural rules.
 *
 *   written                       kind            meaning
 *   Id(i, o)                      TERM_ID         forward: what comes on i goes out on o
 *   Out(o, const)                 TERM_CONSTANT   send the constant on o
 *   ParOut(o; a, b)               TERM_PAIR_OUT   send the pair of channels a and b on o
 *   RecOut(o; k=a, …)             TERM_RECORD_OUT send the record of channels on o
 *   ListOut(o; a, …)              TERM_LIST_OUT   send the list of channels on o
 *   Select(o, label, a)           TERM_SELECT     send the choice `label` of channel a on o (no a: without payload)
 *   ParIn(c; a, b)                TERM_PAIR_IN    take a pair on c: its parts continue as a and b
 *   Member(c, k; a)               TERM_MEMBER     take a record on c, its member k continues as a, the rest is discarded
 *   WithIn(c; l₁ a₁ → K₁, …)      TERM_CASE       take a choice on c, continue with the chosen branch only
 *   Copy(c; a, b, …)              TERM_COPY       what comes on c continues as each of a, b, …
 *   Discard(c)                    TERM_DISCARD    (PEW's Devour as far as a result nobody wants goes)
 *   After(g; K)                   TERM_AFTER      when g is ground, continue with K
 *   Call(P, a, …; o)              TERM_CALL       atomic: when all arguments are ground, open a call whose result goes out
 *                                                 on o. Composite: a fresh frame of its program joins, at once
 *   Each(c, body, a, …; o; n)     TERM_EACH       take a list on c; for each element a fresh frame of the body, at most n
 *                                                 at once; the list of their outputs goes out on o, in index order
 *   Sleep(d; o), Signal(name, k; o) TERM_SLEEP, TERM_SIGNAL   calls that the engine serves itself
 *   Op(f, a, …; o)                TERM_OPERATION  when all operands are ground, send the result of an operator or function on o
 *   Try(body, a, …; w, v)         TERM_TRY        run the body in a scope; send "0" on w and its value on v, or "1" and its failure
 *   Race(body …, a, …; w, v)      TERM_RACE       run each body in a scope; send the number of the winner on w, its value on v
 *   RaceEach(body, c, a, …; w, v) TERM_RACE_EACH  the same, with one scope for each element of the list on c
 *   Undo(body undo, a, …; w, v)   TERM_UNDO       run the body, record the undo for its value, send "0" on w and the value on v
 *   Finally(body cleanup, a, …; w, v) TERM_FINALLY run the body, then the cleanup however the body ends; send as Undo does
 *
 * `left` and `right` are labels. `true` and `false` are labels without payload as far as TERM_CASE goes.
 */
#ifndef CLUSTERD_WORKFLOW_PROGRAM_H
#define CLUSTERD_WORKFLOW_PROGRAM_H

#include "base/buffer.h"
#include "base/slice.h"
#include "base/text.h"
#include "workflow/compiler/operation.h"

#include <stdbool.h>
#include <stdint.h>

enum term_kind {
	TERM_ID,         /* subject = i; operands: o */
	TERM_CONSTANT,   /* subject = o; index: constant */
	TERM_PAIR_OUT,   /* subject = o; operands: a, b */
	TERM_RECORD_OUT, /* subject = o; operands: (name index, channel) pairs */
	TERM_LIST_OUT,   /* subject = o; operands: channels */
	TERM_SELECT,     /* subject = o; index: name; operands: none or one channel */
	TERM_PAIR_IN,    /* subject = c; operands: a, b */
	TERM_MEMBER,     /* subject = c; index: name; operands: a */
	TERM_CASE,       /* subject = c; operands: (name index or TERM_ANY_LABEL, payload channel or TERM_NO_CHANNEL,
	                    block) triples; TERM_ANY_LABEL only as the last */
	TERM_COPY,       /* subject = c; operands: two or more channels */
	TERM_DISCARD,    /* subject = c */
	TERM_AFTER,      /* subject = g; operands: block; g is used up */
	TERM_CALL,       /* subject = o; index: callee; operands: argument channels, one for each parameter */
	TERM_EACH,       /* subject = c; index: body (of ->bodies); operands: o, limit (0: none given), then the captured
	                    channels. Body program: parameter 0 is the element, then the captured ones. Captured channels
	                    are shared by all elements (copied) */
	TERM_SLEEP,      /* subject = o; operands: d (a Duration). The result is unit; with index SLEEP_CLOCK, the time */
	TERM_SIGNAL,     /* subject = o; index: name; operands: none, or the channel of the key; see signal_types */
	TERM_OPERATION,  /* subject = o; index: see term_operation_index; operands: channels */
	/* These have subject = w; index: the first body; operands: v, a number, then the captured channels of each body. */
	TERM_TRY,
	TERM_RACE,       /* the number: how many bodies */
	TERM_RACE_EACH,  /* the number: the limit (0: none given). The first channel is the list; parameter 0 is an element */
	TERM_UNDO,       /* two bodies. Parameter 0 of the second is the value of the first */
	TERM_FINALLY,    /* two bodies */
};

#define SLEEP_CLOCK 1u /* now() is a sleep of no duration, so that its result is recorded like that of any call */
#define TERM_NO_CHANNEL UINT32_MAX
#define TERM_ANY_LABEL UINT32_MAX

struct term {
	enum term_kind kind;
	uint32_t subject;
	uint32_t index;
	uint32_t first; /* operands[first … first + count) */
	uint32_t count;
	uint32_t types; /* OPERATION_FORMAT: types[types … types + count) are those of the operands */
};

/* terms[first … first + count) */
struct term_block {
	uint32_t first;
	uint32_t count;
};

static inline bool term_has_scopes(const struct term *term)
{
	return term->kind >= TERM_TRY;
}

#define TERM_SCOPE_INPUTS 2u /* the operand at which the captured channels start */

/* `source` is the index of a name: the text of the expression, for messages. */
static inline uint32_t term_operation_index(enum operation operation, uint32_t source)
{
	return source << 8 | (uint32_t)operation;
}

static inline enum operation term_operation(const struct term *term)
{
	return (enum operation)(term->index & 0xFF);
}

static inline uint32_t term_operation_source(const struct term *term)
{
	return term->index >> 8;
}

struct definition;
struct overrides;

/* What is written at a call of a process besides its arguments. registry_resolve_call applies it. */
struct call_options {
	bool latest;                 /* P@latest */
	struct overrides *overrides; /* with {…}; NULL: none */
};

struct program {
	struct slice name;          /* for printing: "R", or "R/each1" for a body */
	uint32_t param_count;
	uint32_t channel_count;     /* parameters, output and all inner ones */
	struct term *terms;
	uint32_t term_count;
	uint32_t *operands;
	uint32_t operand_count;
	struct term_block *blocks;  /* blocks[0] is the program itself; the others are guarded */
	uint32_t block_count;
	struct slice *names;        /* labels, record keys, signal names: plain UTF-8 */
	uint32_t name_count;
	struct text **constants;    /* JSON */
	uint32_t constant_count;
	const struct definition **callees;
	const struct call_options **options; /* for each callee, or NULL; may be NULL itself */
	uint32_t callee_count;
	struct program **bodies;    /* of TERM_EACH and of scopes */
	uint32_t body_count;
	bool is_timer;              /* an arm of a race that is only a sleep */
	bool is_cleanup;            /* what follows `finally`, unless that is a constant, which need not run */
	bool reads_only_params;     /* a body that captures nothing but parameters of its workflow */
	uint8_t version;            /* OPERATION_CONVERT follows the rules of this state machine version. */
	const struct type **types;  /* that OPERATION_CONVERT checks, and that OPERATION_FORMAT follows */
	struct slice *channel_names; /* what the source calls channel i; empty where it has no name; may be NULL */
};

/* How many bodies a term with scopes has. */
uint32_t program_body_count(const struct program *program, const struct term *term);
/* The name of the workflow that a program is a part of. */
struct slice program_workflow(const struct program *program);

/* "Try", "Race", "RaceEach", "Undo" or "Finally". */
const char *program_scope_word(const struct term *term);

/* Prints as the table above writes it, one parallel term a line, guarded blocks indented, bodies after it. */
void program_print(const struct program *program, struct buffer *out);
/* Asserts that every index is in range, every channel is written and read once on each path, and blocks nest. Called on
 * everything the compiler makes. */
void program_verify(const struct program *program);

#endif

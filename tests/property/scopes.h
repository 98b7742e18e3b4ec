/* Random workflows with scopes and expressions, and their direct evaluation in virtual time.
 *
 * Every value is a small number. The duration and the outcome of a call are a hash of its key and argument, and every
 * failure and every win of a race follows from a call of its own, so that no two of them happen at the same time. */
#ifndef CLUSTERD_TESTS_PROPERTY_SCOPES_H
#define CLUSTERD_TESTS_PROPERTY_SCOPES_H

#include "base/arena.h"
#include "base/buffer.h"
#include "base/random.h"

#define NEVER INT64_MAX
#define VARIABLES_MAX 16
#define KEY_STRIDE 100000 /* the key of a call is its node's id plus this for each index of the enclosing each */
#define VALUE_MODULUS 1000

enum node_kind {
	NODE_CONSTANT,
	NODE_VARIABLE,
	NODE_CALL,       /* P(key, a) */
	NODE_SLEEP,      /* a after sleep(…), sometimes with now() or a call of W@latest in between */
	NODE_ARITHMETIC, /* (a sign b) % VALUE_MODULUS */
	NODE_TEXT,       /* the length of a text that is made of a and b */
	NODE_IF,         /* if a % 2 == 0 sign b < 500 { c } else { d }, where the sign is && or || */
	NODE_CASE,       /* case a % 3 { 0 -> b  1 -> c  _ -> d } */
	NODE_LET,        /* v = a  v + b */
	NODE_DO,         /* do { a  b } */
	NODE_OPTIONAL,   /* a if that is even and null if not, by way of a text and of Json, ?? b */
	NODE_ASIDE,      /* _ = a  b, where a is a call */
	NODE_UNDO,       /* v = P(key, a) undo U(key, v)  b, where a is a constant or a variable */
	NODE_FINALLY,    /* do { v = P(key, a)  b finally U(key, v) }, with the same a */
	NODE_FAIL,       /* fail after a, where a is a call */
	NODE_DIVIDE,     /* 12 / (a % 3), where a is a call */
	NODE_TRY,        /* try a else f -> b; without b, fail f */
	NODE_RACE,      /* race { v = a -> v + c  v = b -> v  sleep(…) -> d }, where a and b are calls; d is optional */
	NODE_EACH,      /* the sum of each over a, which is a call */
	NODE_RACE_EACH, /* race each over a, which is a call */
	NODE_KIND_COUNT,
};

struct node {
	enum node_kind kind;
	int64_t id;
	int64_t number; /* the constant, or the index of the variable that is read or bound */
	char sign;
	struct node *a, *b, *c, *d;
};

enum ending { ENDING_COMPLETED, ENDING_FAILED, ENDING_CANCELLED };

struct outcome {
	enum ending ending;
	int64_t value; /* the result; for a failure its code, or -1 if an undo failed */
	int64_t time;
	uint64_t calls; /* the sum of call_digest over all calls */
};

/* scopes_generate.c */
struct node *scopes_generate(struct random *random, struct arena *arena, struct buffer *source);
/* The same without undos, and with a cleanup around everything. No cleanup uses a result. */
void scopes_generate_retryable(struct random *random, struct arena *arena, struct buffer *source);

/* scopes_evaluate.c */
enum callee { CALLEE_PROCESS, CALLEE_UNDO, CALLEE_SLEEP };
struct behaviour {
	int64_t duration;
	bool fails; /* with its key as the message */
	int64_t value;
};
struct behaviour behaviour_of(enum callee callee, int64_t key, int64_t argument);
/* `end` is when it returned, failed or was killed. */
uint64_t call_digest(enum callee callee, int64_t key, int64_t argument, int64_t start, int64_t end);
#define DIVISION_CODE 0
struct outcome scopes_evaluate(const struct node *root, int64_t cancel_at);

#endif

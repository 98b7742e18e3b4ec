/* Evaluates the trees of scopes.h directly, by the rules of the language reference and without the engine. A scope is
 * evaluated twice: once to find the time of its first failure, and again knowing that it stops then. */
#include "scopes.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>

#define UNDOS_MAX 128
#define FAILURE_PERCENT 12
#define UNDO_FAILURE_PERCENT 4

struct timed {
	int64_t value;
	int64_t time; /* NEVER: there is no value */
};

struct undo {
	int64_t key;
	struct timed returned;
};

struct scope {
	int64_t stop_at; /* from here on no call starts */
	int64_t kill_at; /* not before stop_at */
	struct timed failure;
	int64_t busy_until;  /* its last call or undo has ended */
	int64_t undo_failed; /* when a scope with a failed undo ended first */
	bool blocked;        /* a call never starts, so the scope never completes */
	uint64_t calls;
	struct undo undos[UNDOS_MAX];
	int undo_count;
};

struct environment {
	struct timed variables[VARIABLES_MAX];
	int64_t key_offset;
};

static const struct timed nothing = {0, NEVER};

static int64_t earlier(int64_t first, int64_t second)
{
	return first < second ? first : second;
}

static int64_t later(int64_t first, int64_t second)
{
	return first > second ? first : second;
}

static uint64_t mix(uint64_t hash, int64_t number)
{
	struct random random = {hash + (uint64_t)number};
	return random_next(&random);
}

struct behaviour behaviour_of(enum callee callee, int64_t key, int64_t argument)
{
	uint64_t hash = mix(mix(mix(0, callee), key), argument);
	uint64_t percent = callee == CALLEE_PROCESS ? FAILURE_PERCENT
	                   : callee == CALLEE_UNDO  ? UNDO_FAILURE_PERCENT
	                                            : 0;
	return (struct behaviour){
		.duration = 1 + (int64_t)(hash >> 14),
		.fails = mix(hash, 1) % 100 < percent,
		.value = (int64_t)(mix(hash, 2) % VALUE_MODULUS),
	};
}

uint64_t call_digest(enum callee callee, int64_t key, int64_t argument, int64_t start, int64_t end)
{
	return mix(mix(mix(mix(mix(0, callee), key), argument), start), end);
}

static struct timed fail_at(struct scope *scope, int64_t code, int64_t time)
{
	if (time <= scope->stop_at && time < scope->failure.time)
		scope->failure = (struct timed){code, time};
	return nothing;
}

/* Returns what the call returns, even if the scope has stopped by then. */
static struct timed call(struct scope *scope, enum callee callee, int64_t key, struct timed argument, int64_t kill_at)
{
	if (argument.time >= scope->stop_at) {
		scope->blocked = true;
		return nothing;
	}
	struct behaviour behaviour = behaviour_of(callee, key, argument.value);
	int64_t end = argument.time + behaviour.duration;
	scope->calls += call_digest(callee, key, argument.value, argument.time, earlier(end, kill_at));
	scope->busy_until = later(scope->busy_until, earlier(end, kill_at));
	if (end > kill_at)
		return nothing;
	return behaviour.fails ? fail_at(scope, key, end) : (struct timed){behaviour.value, end};
}

static struct timed evaluate(const struct node *node, const struct environment *environment, int64_t start,
                             struct scope *scope);

/* --- scopes --- */

struct ended {
	struct scope scope;
	struct timed value;   /* at the time that the scope yields it */
	struct timed failure; /* at the time that its undos have run */
};

static void compensate(struct scope *scope)
{
	bool failed = false;
	while (scope->undo_count > 0) {
		int newest = 0;
		for (int i = 1; i < scope->undo_count; i++)
			newest = scope->undos[i].returned.time > scope->undos[newest].returned.time ? i : newest;
		struct undo undo = scope->undos[newest];
		scope->undos[newest] = scope->undos[--scope->undo_count];
		struct behaviour behaviour = behaviour_of(CALLEE_UNDO, undo.key, undo.returned.value);
		int64_t start = scope->busy_until;
		scope->busy_until += behaviour.duration;
		scope->calls += call_digest(CALLEE_UNDO, undo.key, undo.returned.value, start, scope->busy_until);
		failed = failed || behaviour.fails;
	}
	if (failed)
		scope->undo_failed = earlier(scope->undo_failed, scope->busy_until);
}

/* `node` NULL is a timer arm. */
static struct timed evaluate_body(const struct node *node, int64_t key, const struct environment *environment,
                                  int64_t start, struct scope *scope, int64_t stop_at, int64_t kill_at)
{
	scope->stop_at = stop_at;
	scope->kill_at = kill_at;
	scope->failure = nothing;
	scope->busy_until = start;
	scope->undo_failed = NEVER;
	scope->blocked = false;
	scope->calls = 0;
	scope->undo_count = 0;
	if (node == NULL)
		return call(scope, CALLEE_SLEEP, key, (struct timed){0, start}, stop_at);
	return evaluate(node, environment, start, scope);
}

/* `cancel_at` is when the scope itself is cancelled. */
static void run_scope(const struct node *node, int64_t key, const struct environment *environment, int64_t start,
                      const struct scope *parent, int64_t cancel_at, struct ended *ended)
{
	struct scope *scope = &ended->scope;
	int64_t stop_at = earlier(parent != NULL ? parent->stop_at : NEVER, cancel_at);
	int64_t kill_at = earlier(parent != NULL ? parent->kill_at : NEVER, cancel_at);
	struct timed value = evaluate_body(node, key, environment, start, scope, stop_at, kill_at);
	struct timed failure = scope->failure;
	if (parent == NULL && scope->undo_failed < earlier(failure.time, stop_at))
		failure = (struct timed){-1, scope->undo_failed};
	ended->value = ended->failure = nothing;
	if (failure.time != NEVER) {
		evaluate_body(node, key, environment, start, scope, failure.time, kill_at);
		scope->busy_until = later(scope->busy_until, failure.time);
		compensate(scope);
		ended->failure = (struct timed){failure.value, scope->busy_until};
	} else if (!scope->blocked && later(value.time, scope->busy_until) < stop_at) {
		ended->value = (struct timed){value.value, later(value.time, scope->busy_until)};
		scope->busy_until = ended->value.time;
	} else if (stop_at != NEVER) {
		scope->busy_until = later(scope->busy_until, stop_at);
		if (cancel_at != NEVER)
			compensate(scope);
	}
}

static void merge(struct scope *parent, const struct scope *child)
{
	parent->calls += child->calls;
	parent->busy_until = later(parent->busy_until, child->busy_until);
	parent->undo_failed = earlier(parent->undo_failed, child->undo_failed);
	assert(parent->undo_count + child->undo_count <= UNDOS_MAX);
	for (int i = 0; i < child->undo_count; i++)
		parent->undos[parent->undo_count++] = child->undos[i];
}

static struct timed evaluate_try(const struct node *node, const struct environment *environment, int64_t start,
                                 struct scope *scope)
{
	struct ended body;
	run_scope(node->a, 0, environment, start, scope, NEVER, &body);
	merge(scope, &body.scope);
	if (body.failure.time == NEVER)
		return body.value;
	if (node->b == NULL)
		return fail_at(scope, body.failure.value, body.failure.time);
	return evaluate(node->b, environment, body.failure.time, scope);
}

/* The value of a line of `do` or of what precedes `finally`, at the time that nothing of it runs any more. It is no
 * scope of the language: it stops with its parent, and its failure is the parent's. */
static struct timed evaluate_finished(const struct node *node, const struct environment *environment, int64_t start,
                                      struct scope *scope)
{
	struct scope body;
	struct timed value = evaluate_body(node, 0, environment, start, &body, scope->stop_at, scope->kill_at);
	value.time = later(value.time, body.busy_until);
	merge(scope, &body);
	scope->blocked = scope->blocked || body.blocked;
	fail_at(scope, body.failure.value, body.failure.time);
	return body.blocked || body.failure.time != NEVER ? nothing : value;
}

static struct timed evaluate_finally(const struct node *node, const struct environment *environment, int64_t start,
                                     struct scope *scope)
{
	struct environment inner = *environment;
	int64_t key = node->id + environment->key_offset;
	struct timed bound = call(scope, CALLEE_PROCESS, key, evaluate(node->a, environment, start, scope),
	                          scope->kill_at);
	if (bound.time >= scope->stop_at)
		return nothing;
	inner.variables[node->number] = bound;
	struct timed value = evaluate_finished(node->b, &inner, bound.time, scope);
	int64_t complete = value.time;
	if (complete >= scope->stop_at) {
		assert(scope->undo_count < UNDOS_MAX);
		scope->undos[scope->undo_count++] = (struct undo){key, bound};
		return nothing;
	}
	struct behaviour cleanup = behaviour_of(CALLEE_UNDO, key, bound.value);
	int64_t end = complete + cleanup.duration;
	scope->calls += call_digest(CALLEE_UNDO, key, bound.value, complete, end);
	scope->busy_until = later(scope->busy_until, end);
	if (cleanup.fails && end > scope->stop_at)
		scope->undo_failed = earlier(scope->undo_failed, end);
	return cleanup.fails ? fail_at(scope, key, end) : (struct timed){value.value, end};
}

static struct timed sum(struct timed first, struct timed second)
{
	return (struct timed){first.value + second.value, later(first.time, second.time)};
}

static struct timed evaluate_race(const struct node *node, const struct environment *environment, int64_t start,
                                  struct scope *scope)
{
	bool each = node->kind == NODE_RACE_EACH;
	const struct node *arms[] = {node->a, each ? node->a : node->b, NULL};
	struct environment environments[] = {*environment, *environment, *environment};
	int64_t key = node->id + environment->key_offset;
	int count = node->d != NULL ? 3 : 2;
	struct ended ended[3];
	int winner = 0;
	environments[1].key_offset += each ? KEY_STRIDE : 0;
	for (int i = 0; i < count; i++) {
		run_scope(arms[i], key, &environments[i], start, scope, NEVER, &ended[i]);
		winner = ended[i].value.time < ended[winner].value.time ? i : winner;
	}
	struct timed value = ended[winner].value;
	struct timed last_failure = ended[ended[1].failure.time > ended[0].failure.time].failure;
	int64_t decided = earlier(value.time, last_failure.time);
	for (int i = 0; i < count; i++) {
		if (decided != NEVER && decided <= scope->stop_at && ended[i].value.time != decided)
			run_scope(arms[i], key, &environments[i], start, scope, decided, &ended[i]);
		merge(scope, &ended[i].scope);
	}
	if (last_failure.time < value.time)
		return fail_at(scope, last_failure.value, last_failure.time);
	if (each || winner == 1)
		return value;
	return winner == 0 ? sum(value, evaluate(node->c, environment, value.time, scope))
	                   : evaluate(node->d, environment, value.time, scope);
}

/* --- everything else --- */

static struct timed evaluate_binding(const struct node *node, const struct environment *environment, int64_t start,
                                     struct scope *scope)
{
	struct environment inner = *environment;
	struct timed bound = evaluate(node->a, environment, start, scope);
	int64_t key = node->id + environment->key_offset;
	if (node->kind == NODE_UNDO) {
		bound = call(scope, CALLEE_PROCESS, key, bound, NEVER);
		assert(scope->undo_count < UNDOS_MAX);
		if (bound.time != NEVER)
			scope->undos[scope->undo_count++] = (struct undo){key, bound};
	}
	inner.variables[node->number] = bound;
	struct timed body = evaluate(node->b, &inner, start, scope);
	return node->kind == NODE_LET ? sum(bound, body) : body;
}

static struct timed evaluate_choice(const struct node *node, const struct environment *environment, int64_t start,
                                    struct scope *scope)
{
	struct timed subject = evaluate(node->a, environment, start, scope);
	if (node->kind == NODE_CASE)
		return evaluate(subject.value % 3 == 0   ? node->b
		                : subject.value % 3 == 1 ? node->c
		                                         : node->d,
		                environment, subject.time, scope);
	bool holds = subject.value % 2 == 0;
	if (holds == (node->sign == '&')) {
		subject = evaluate(node->b, environment, subject.time, scope);
		holds = subject.value < 500;
	}
	return evaluate(holds ? node->c : node->d, environment, subject.time, scope);
}

static struct timed evaluate_binary(const struct node *node, const struct environment *environment, int64_t start,
                                    struct scope *scope)
{
	struct environment second_element = *environment;
	struct timed a = evaluate(node->a, environment, start, scope);
	second_element.key_offset = KEY_STRIDE;
	if (node->kind == NODE_EACH)
		return sum(a, evaluate(node->a, &second_element, start, scope));
	struct timed b = evaluate(node->b, environment, start, scope);
	int64_t value = node->sign == '+'   ? a.value + b.value
	                : node->sign == '-' ? a.value - b.value
	                                    : a.value * b.value;
	value %= VALUE_MODULUS;
	if (node->kind == NODE_TEXT)
		value = snprintf(NULL, 0, "%" PRId64 "-%" PRId64 "%" PRId64, a.value, node->number, b.value);
	return (struct timed){value, later(a.time, b.time)};
}

static struct timed evaluate(const struct node *node, const struct environment *environment, int64_t start,
                             struct scope *scope)
{
	int64_t key = node->id + environment->key_offset;
	struct timed a;
	if (start >= scope->stop_at)
		return nothing;
	switch (node->kind) {
	case NODE_CONSTANT:
		return (struct timed){node->number, start};
	case NODE_VARIABLE:
		a = environment->variables[node->number];
		return (struct timed){a.value, later(a.time, start)};
	case NODE_CALL:
		return call(scope, CALLEE_PROCESS, key, evaluate(node->a, environment, start, scope), scope->kill_at);
	case NODE_SLEEP:
		a = call(scope, CALLEE_SLEEP, key, (struct timed){0, start}, scope->stop_at);
		return evaluate(node->a, environment, a.time, scope);
	case NODE_FAIL:
		return fail_at(scope, key, evaluate(node->a, environment, start, scope).time);
	case NODE_DIVIDE:
		a = evaluate(node->a, environment, start, scope);
		return a.value % 3 == 0 ? fail_at(scope, DIVISION_CODE, a.time)
		                        : (struct timed){12 / (a.value % 3), a.time};
	case NODE_IF:
	case NODE_CASE:
		return evaluate_choice(node, environment, start, scope);
	case NODE_LET:
	case NODE_ASIDE:
	case NODE_UNDO:
		return evaluate_binding(node, environment, start, scope);
	case NODE_DO:
		return evaluate(node->b, environment, evaluate_finished(node->a, environment, start, scope).time,
		                scope);
	case NODE_OPTIONAL:
		a = evaluate(node->a, environment, start, scope);
		return a.value % 2 == 0 ? a : evaluate(node->b, environment, a.time, scope);
	case NODE_FINALLY:
		return evaluate_finally(node, environment, start, scope);
	case NODE_TRY:
		return evaluate_try(node, environment, start, scope);
	case NODE_RACE:
	case NODE_RACE_EACH:
		return evaluate_race(node, environment, start, scope);
	default:
		return evaluate_binary(node, environment, start, scope);
	}
}

struct outcome scopes_evaluate(const struct node *root, int64_t cancel_at)
{
	const struct environment environment = {.key_offset = 0};
	struct ended ended;
	run_scope(root, 0, &environment, 0, NULL, cancel_at, &ended);
	struct outcome outcome = {ENDING_FAILED, -1, ended.scope.busy_until, ended.scope.calls};
	if (ended.scope.undo_failed != NEVER)
		return outcome;
	outcome.ending = ended.value.time != NEVER   ? ENDING_COMPLETED
	                 : cancel_at <= outcome.time ? ENDING_CANCELLED
	                                             : ENDING_FAILED;
	outcome.value = outcome.ending == ENDING_COMPLETED ? ended.value.value
	                : outcome.ending == ENDING_FAILED  ? ended.failure.value
	                                                   : 0;
	return outcome;
}

/* Seeded runs of functions that wait for events, against a model of the rule: a wait gets the oldest event of its name and
 * key that was emitted since its instance was accepted, and that the instance has not had. The functions answer late,
 * race their waits, fail, restart and are forked, and the state machine is killed in between. */
#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <cmocka.h>

#include "base/random.h"
#include "code_fixture.h"
#include "job_fixture.h"

#include <stdio.h>
#include <stdlib.h>

constexpr int STEPS = 700;
constexpr int ADDRESSES = 4; /* There are two names with two keys each. */
constexpr int INSTANCES_MAX = 64;
constexpr int ACTIVE = 5; /* Only the newest instances make steps. */
constexpr int RACE_MAX = 3;

/* What an instance has had before the operation `ref`. */
struct progress {
	uint32_t ref;
	bool has_had[STEPS];
	msec since[ADDRESSES];
};

struct function {
	uint64_t id;     /* This is 0 once a fork has taken over its work. */
	int first_event; /* It was accepted before this event. */
	struct progress now, at_fork;
	bool has_failed;
	int race[RACE_MAX]; /* These are the addresses of the waits from `race_ref` on. An ended wait has -1. */
	uint32_t race_ref;
	int winner; /* This is the event that has decided the race, or -1. */
};

struct model {
	struct machine_fixture *fixture;
	struct random random;
	struct {
		int address;
		msec time;
	} events[STEPS];
	int event_count, function_count, received;
	struct function functions[INSTANCES_MAX];
};

static int below(struct model *model, int bound)
{
	return (int)random_below(&model->random, (uint64_t)bound);
}

static void emit(struct model *model)
{
	char key[16], value[16];
	int address = below(model, ADDRESSES);
	snprintf(key, sizeof key, "%d", address % 2);
	snprintf(value, sizeof value, "%d", model->event_count);
	asks(model->fixture,
	     &ENTRY_EMIT(.name = bytes_of(address < 2 ? "a" : "b"), .key = bytes_of(key), .value = bytes_of(value)));
	model->events[model->event_count].address = address;
	model->events[model->event_count++].time = model->fixture->now;
}

static void add_function(struct model *model, uint64_t id, int first_event, const struct progress *progress)
{
	model->functions[model->function_count++] = (struct function){
		id, first_event, .now = *progress, .at_fork = {}, .race = {-1, -1, -1}, .winner = -1};
}

/* Returns the event that the rule names for the function's open waits, or -1. */
static int expected_event(const struct model *model, const struct function *function)
{
	if (function->winner >= 0)
		return function->winner;
	for (int event = function->first_event; event < model->event_count; event++) {
		int address = model->events[event].address;
		if (function->now.has_had[event] || model->events[event].time < function->now.since[address])
			continue;
		for (int i = 0; i < RACE_MAX; i++) {
			if (function->race[i] == address)
				return event;
		}
	}
	return -1;
}

static bool is_waiting(const struct function *function)
{
	return function->race[0] >= 0 || function->race[1] >= 0 || function->race[2] >= 0;
}

/* Compares the outcome that the cluster has recorded, if any, with the model. Returns the wait's index, or -1. */
static int check_outcome(struct model *model, const struct function *function)
{
	char sql[200], wanted[32] = "";
	int event = expected_event(model, function), wait = 0;
	while (event >= 0 && function->race[wait] != model->events[event].address)
		wait++;
	if (event >= 0)
		snprintf(wanted, sizeof wanted, "%u|%d", function->race_ref + (uint32_t)wait, event);
	uint32_t refs[RACE_MAX];
	for (int i = 0; i < RACE_MAX; i++)
		refs[i] = function->race[i] >= 0 ? function->race_ref + (uint32_t)i : 0;
	snprintf(sql, sizeof sql,
	         "SELECT ref, result FROM pi_call WHERE instance = %llu AND ref IN (%u, %u, %u) AND state <> 'running'",
	         (unsigned long long)function->id, refs[0], refs[1], refs[2]);
	assert_tells(model->fixture, sql, wanted);
	return event >= 0 ? wait : -1;
}

/* Cancels the open waits other than those for the address `kept`. */
static void cancel_waits(struct function *function, int kept, struct buffer *commands)
{
	for (int i = 0; i < RACE_MAX; i++) {
		if (function->race[i] < 0 || function->race[i] == kept)
			continue;
		buffer_format(commands, ",{'op':'cancel','ref':%u}", function->race_ref + (uint32_t)i);
		function->race[i] = -1;
	}
}

static void open_race(struct model *model, struct function *function, struct buffer *commands)
{
	msec since = below(model, 6) == 0 ? model->fixture->now + 10 - below(model, 60) : 0;
	if (function->at_fork.ref == 0 || below(model, 4) == 0)
		function->at_fork = function->now;
	function->race_ref = function->now.ref;
	function->winner = -1;
	for (int i = 0, count = 1 + below(model, RACE_MAX); i < count; i++) {
		int address = function->race[i] = below(model, ADDRESSES);
		if (since > function->now.since[address])
			function->now.since[address] = since;
		buffer_format(commands, ",{'op':'signal','ref':%u,'name':'clusterd:event:%s','key':%d,'since_ms':%lld}",
		              function->now.ref++, address < 2 ? "a" : "b", address % 2, (long long)since);
	}
}

static void answer(struct model *model, struct function *function)
{
	struct buffer commands = BUFFER_EMPTY;
	int wait = is_waiting(function) ? check_outcome(model, function) : -1;
	if (is_waiting(function) && wait < 0)
		return;
	if (wait >= 0 && function->winner < 0 && below(model, 6) == 0) {
		cancel_waits(function, -1, &commands); /* The function has not looked at the outcome. */
	} else if (wait >= 0) {
		function->winner = expected_event(model, function);
		function->now.has_had[function->winner] = true;
		function->race[wait] = -1;
		model->received++;
		cancel_waits(function, model->events[function->winner].address, &commands);
	}
	int choice = is_waiting(function) ? -1 : below(model, 12);
	if (choice < 2 && choice >= 0 && commands.size == 0) { /* A retry would open the cancelled waits again. */
		buffer_append_string(&commands, ",{'op':'fail','error':'no'}");
		function->has_failed = true;
	} else if (choice == 2) {
		buffer_append_string(&commands, ",{'op':'restart'}");
		function->now.ref++;
		function->at_fork.ref = 0;
	} else if (choice >= 0) {
		open_race(model, function, &commands);
	}
	instance_answers(model->fixture, function->id, buffer_string(&commands) + (commands.size != 0));
	buffer_finish(&commands);
}

static void fork_function(struct model *model, struct function *origin)
{
	static const struct progress beginning = {.ref = 1};
	bool reuses = origin->at_fork.ref != 0 && below(model, 3) != 0;
	asks(model->fixture,
	     &ENTRY_FORK(.instance = origin->id, .from_ref = reuses ? origin->at_fork.ref : 0, .force = true));
	assert_int_equal(model->fixture->answer.code, 0);
	add_function(model, model->fixture->answer.number, origin->first_event, reuses ? &origin->at_fork : &beginning);
}

/* A debounce merges some starts, with events between them. The last of those starts is the acceptance. */
static void start_function(struct model *model)
{
	char key[16];
	int first_event = 0;
	uint64_t id = 0;
	snprintf(key, sizeof key, "%d", model->function_count);
	for (int left = 1 + below(model, 3); left > 0; left--) {
		asks(model->fixture, &ENTRY_START(.process = BYTES("Main"), .args = BYTES("{}"), .key = bytes_of(key),
		                                  .debounce_ms = 1, .debounce_max_ms = 1));
		assert_int_equal(model->fixture->answer.code, 0);
		id = model->fixture->answer.number;
		first_event = model->event_count;
		emit(model);
	}
	passes(model->fixture, 1);
	add_function(model, id, first_event, &(struct progress){.ref = 1});
}

static void step(struct model *model)
{
	int active = model->function_count < ACTIVE ? model->function_count : ACTIVE, choice = below(model, 100);
	struct function *function = &model->functions[model->function_count - 1 - below(model, active)];
	bool has_room = model->function_count < INSTANCES_MAX;
	model->fixture->now += below(model, 3);
	if (choice < 30) {
		emit(model);
	} else if (choice < 32 && has_room) {
		start_function(model);
	} else if (choice < 38) {
		machine_fixture_reload(model->fixture);
	} else if (function->id == 0) {
		return;
	} else if (choice < 40 && has_room) {
		fork_function(model, function);
	} else if (function->has_failed) {
		retries(model->fixture, function->id);
		function->has_failed = false;
		if (model->fixture->answer.code != 0) {
			assert_non_null(strstr(buffer_string(&model->fixture->text), "has taken over its work"));
			function->id = 0;
		}
	} else {
		answer(model, function);
	}
}

static void each_event_reaches_exactly_the_waits_that_the_rule_names(void **state)
{
	static struct model model;
	struct machine_fixture *fixture = *state;
	const char *given = getenv("SEED");
	uint64_t seed = given != nullptr ? strtoull(given, nullptr, 10) : 1;
	model = (struct model){.fixture = fixture, .random = {2 * seed + fixture->cold}};
	function_starts(fixture);
	add_function(&model, 1, 0, &(struct progress){.ref = 1});
	for (int i = 0; i < STEPS; i++)
		step(&model);
	for (const struct function *one = model.functions; one < model.functions + model.function_count; one++) {
		if (one->id != 0 && is_waiting(one))
			check_outcome(&model, one);
	}
	assert_in_range(model.received, 50, STEPS);
}

int main(void)
{
	const struct CMUnitTest tests[] = {MACHINE_TEST(each_event_reaches_exactly_the_waits_that_the_rule_names)};
	return cmocka_run_group_tests(tests, nullptr, nullptr);
}

/* Trials. A build replays an instance of another build without effects, and says whether it could continue it. To the
 * worker a trial is an activation, but the state machine hears only its verdict, so a new leader simply begins again. The
 * instance's calls wait until that verdict has been applied. */
#include "node/calls/internal.h"

#include "base/json.h"
#include "base/json_writer.h"
#include "base/memory.h"
#include "base/utf8.h"
#include "workflow/code/answer.h"

#include <assert.h>

#define LOSSES_MAX 2 /* A replay that crashes its worker harms the other calls there. */

enum trial_state {
	TRIAL_REQUESTED, /* by `workflow move`, whose command has to be applied first */
	TRIAL_OFFERED,
	TRIAL_DECIDED, /* its verdict is proposed */
};

struct trial {
	struct call_key key;
	enum trial_state state;
	bool requested;
	bool forced;
	const struct definition *build;
	const struct definition *duty;
	int32_t priority;
	uint64_t after, until;
	uint32_t step;
	uint64_t attempt;
	uint32_t losses;
	uint64_t awaited; /* the stamp of its command */
	TAILQ_ENTRY(trial) link;
	UT_hash_handle hh;
};

static struct trial *trial_find(const struct node *node, uint64_t instance, uint32_t ref)
{
	const struct call_key key = {instance, ref};
	struct trial *trial;
	HASH_FIND(hh, node->calls->builds.trials, &key, sizeof key, trial);
	return trial;
}

bool trial_is_open(const struct node *node, uint64_t instance, uint32_t ref)
{
	return trial_find(node, instance, ref) != NULL;
}

size_t trials_count(const struct node *node)
{
	return HASH_COUNT(node->calls->builds.trials);
}

static struct call_id trial_id(const struct trial *trial)
{
	return (struct call_id){trial->key.instance, (uint32_t)trial->key.ref, trial->attempt};
}

static struct trial *trial_add(struct node *node, uint64_t instance, uint32_t ref)
{
	assert(trial_find(node, instance, ref) == NULL);
	struct trial *trial = mem_zero(sizeof *trial);
	trial->key = (struct call_key){instance, ref};
	HASH_ADD(hh, node->calls->builds.trials, key, sizeof trial->key, trial);
	return trial;
}

static void trial_remove(struct node *node, struct trial *trial)
{
	if (trial->state != TRIAL_OFFERED)
		TAILQ_REMOVE(&node->calls->builds.proposed, trial, link);
	HASH_DELETE(hh, node->calls->builds.trials, trial);
	mem_free(trial);
}

static void await_command(struct node *node, struct trial *trial, enum trial_state state, uint64_t stamp)
{
	trial->state = state;
	trial->awaited = stamp;
	TAILQ_INSERT_TAIL(&node->calls->builds.proposed, trial, link);
}

/* --- offering --- */

/* No attempt has the number 1, so even a worker that does not know trials starts no run in it. */
static void offer(struct node *node, struct trial *trial)
{
	uint32_t number = 2 + node->calls->builds.attempts++ % 0xFFFD;
	trial->attempt = attempt_after(number - 1, raft_term(node->raft));
	dispatch_ready(node->calls->dispatch, node->host->clock.now(node->context), trial_id(trial), trial->duty,
	               (struct ready_options){.priority = trial->priority, .group = trial->build});
	builds_note_work(node, trial->build);
}

void trial_begin(struct node *node, const struct running *running, uint32_t ref, const struct build *build)
{
	struct trial *trial = trial_add(node, running->id, ref);
	trial->state = TRIAL_OFFERED;
	trial->build = build->definition;
	trial->duty = &running->workflow->duties[DUTY_ACTIVATION];
	trial->priority = running->priority;
	trial->step = running->step;
	trial->forced = ref == TRIAL_REF_MOVE && instance_move_is_forced(running);
	instance_trial_range(running, &trial->after, &trial->until);
	offer(node, trial);
}

struct text *trial_input(const struct node *node, struct call_id id)
{
	const struct trial *trial = trial_find(node, id.instance, id.ref);
	struct buffer text = BUFFER_EMPTY;
	struct json_writer json = {.out = &text};
	assert(trial != NULL && trial->attempt == id.attempt);
	json_begin_object(&json, NULL);
	json_begin_object(&json, "activation");
	json_write_uint(&json, "after", trial->after);
	json_write_uint(&json, "until", trial->until);
	json_write_bool(&json, "check", true);
	if (trial->forced)
		json_write_bool(&json, "forced", true);
	json_end_object(&json);
	json_end_object(&json);
	struct text *input = text_create(buffer_slice(&text));
	buffer_finish(&text);
	return input;
}

static void withdraw(struct node *node, const struct trial *trial)
{
	if (trial->state == TRIAL_OFFERED)
		node_calls_abandoned(node, trial_id(trial));
}

void calls_request_move(struct node *node, uint64_t instance, uint64_t stamp)
{
	struct trial *trial = trial_find(node, instance, TRIAL_REF_MOVE);
	if (trial != NULL) {
		withdraw(node, trial);
		trial_remove(node, trial);
	}
	await_command(node, trial_add(node, instance, TRIAL_REF_MOVE), TRIAL_REQUESTED, stamp);
}

/* --- verdicts --- */

/* An empty reason means that the instance can move. */
static void decide(struct node *node, struct trial *trial, struct slice reason, struct slice message)
{
	struct buffer refusal = BUFFER_EMPTY;
	uint64_t instance = trial->key.instance;
	if (trial->key.ref == TRIAL_REF_CHECK) {
		trial_remove(node, trial);
		check_count(node, instance, reason, message);
		return;
	}
	if (reason.size != 0)
		buffer_format(&refusal, "%.*s: %.*s", SLICE_ARGS(reason), SLICE_ARGS(message));
	Log__Entry command = ENTRY_JOB_CONTROL(.action = JOB_ACTION_END_TRIAL, .job_name = to_bytes(trial->build->name),
	                                       .build = trial->build->version, .instance = instance,
	                                       .position = trial->until, .task = trial->step,
	                                       .text = bytes_of(buffer_string(&refusal)));
	node_calls_propose_assigned(node); /* A run that has begun meanwhile must prevent the move. */
	node_propose(node, &command, true);
	await_command(node, trial, TRIAL_DECIDED, command.stamp);
	buffer_finish(&refusal);
}

static struct trial *close_attempt(struct node *node, struct call_id id)
{
	struct trial *trial = trial_find(node, id.instance, id.ref);
	dispatch_close(node->calls->dispatch, id);
	return trial != NULL && trial->state == TRIAL_OFFERED && trial->attempt == id.attempt ? trial : NULL;
}

void trial_answered(struct node *node, struct call_id id, struct slice json)
{
	struct trial *trial = close_attempt(node, id);
	struct arena arena = {0};
	struct code_answer answer;
	struct slice ignored;
	struct error why;
	if (trial == NULL)
		return;
	if (json_check(json, NULL) != 0 || json_kind(json_trim(json)) != JSON_OBJECT)
		decide(node, trial, SLICE("error"), SLICE("the worker's answer is not a JSON object"));
	else if (!json_member(json_trim(json), SLICE("blocked"), &ignored))
		decide(node, trial, SLICE(""), SLICE(""));
	else if (answer_read(&arena, MACHINE_VERSION, json, 1, &answer, &why) != 0 || answer.blocked.size == 0)
		decide(node, trial, SLICE("error"), SLICE("the worker's answer is invalid"));
	else
		decide(node, trial, answer.blocked, utf8_cut(answer.message, BUILD_REFUSAL_MAX));
	arena_finish(&arena);
}

void trial_lost(struct node *node, struct call_id id, bool counts)
{
	struct trial *trial = close_attempt(node, id);
	if (trial == NULL)
		return;
	trial->losses += counts;
	if (trial->losses >= LOSSES_MAX)
		decide(node, trial, SLICE("lost"),
		       SLICE("workers have vanished or fallen silent while they replayed it"));
	else
		offer(node, trial);
}

/* --- turns --- */

/* Removes a trial, begins the next one if the user has asked for a move, and lets the instance's calls go on. */
static void finish(struct node *node, struct trial *trial)
{
	uint64_t instance = trial->key.instance;
	bool requested = trial->requested || trial->state == TRIAL_REQUESTED;
	struct running *running = NULL;
	struct error error = {0};
	trial_remove(node, trial);
	if (requested && machine_load(node->machine, instance, &running, &error) != 0) {
		node_fail(node, &error);
		return;
	}
	const struct build *target = running != NULL ? builds_trial_target(node, running) : NULL;
	if (target != NULL) {
		trial_begin(node, running, TRIAL_REF_MOVE, target);
		trial_find(node, instance, TRIAL_REF_MOVE)->requested = true;
	}
	node_calls_pause_changed(node, instance);
	machine_trim(node->machine);
}

void trials_review(struct node *node)
{
	struct trial *trial = node->calls->builds.trials;
	for (uint32_t left = HASH_COUNT(trial); left > 0 && !node->failed; left--) {
		struct trial *next = trial->hh.next; /* New trials are added behind those that are left. */
		const struct build *build = machine_build(node->machine, trial->build);
		bool wanted = build != NULL && build->state == BUILD_CURRENT &&
		              build_worker_job(node->machine, build) != NULL && !build_is_failing(node, trial->build);
		if (trial->key.ref == TRIAL_REF_MOVE && trial->state == TRIAL_OFFERED && !wanted) {
			withdraw(node, trial);
			finish(node, trial);
		}
		trial = next;
	}
}

void trials_cancel(struct node *node, uint32_t ref)
{
	struct trial *trial;
	struct trial *next;
	HASH_ITER (hh, node->calls->builds.trials, trial, next) {
		if (trial->key.ref != ref)
			continue;
		withdraw(node, trial);
		trial_remove(node, trial);
	}
}

void trials_turn(struct node *node)
{
	struct trial *trial;
	while ((trial = TAILQ_FIRST(&node->calls->builds.proposed)) != NULL &&
	       trial->awaited <= machine_last_stamp(node->machine) && !node->failed)
		finish(node, trial);
}

void trials_clear(struct node *node)
{
	struct trial *trial;
	struct trial *next;
	HASH_ITER (hh, node->calls->builds.trials, trial, next)
		trial_remove(node, trial);
	TAILQ_INIT(&node->calls->builds.proposed);
}

/* Moves instances from one build to another: who may ask for a move, what prevents one, and recording it. */
#include "coordinator/state/jobs/job_moves.h"

#include "coordinator/state/jobs/internal.h"
#include "catalog/tables/code.h"
#include "catalog/tables/jobs/builds.h"
#include "coordinator/state/functions/code_internal.h"
#include "workflow/code/signature.h"

#include <assert.h>
#include <inttypes.h>

/* --- what prevents a move --- */

/* The cluster's types do not tell all of a worker's apart: two classes may both be Json. */
static bool have_same_result(const struct build_name *one, const struct build_name *other)
{
	bool has_digests = one->result_digest.size != 0 && other->result_digest.size != 0;
	return declarations_share_result(one->declared, other->declared) &&
	       (!has_digests || slice_equal(one->result_digest, other->result_digest));
}

/* Whether the first build declares the name, and the second lacks it or gives it another result. */
static bool changes_result(const struct build *from, const struct build *to, struct slice name)
{
	const struct build_name *before = from != NULL ? build_name(from, name) : NULL;
	const struct build_name *after = build_name(to, name);
	return before != NULL && (after == NULL || !have_same_result(before, after));
}

/* If the catalog fails in one of these functions, the instance stays. The failure recurs in the catalog's next use. */

struct awaiting {
	const struct machine *machine;
	const struct build *to;
	struct slice workflow;
	bool expects_other;
};

/* A parent that has failed may be retried. */
static bool has_ended_for_good(const struct machine *machine, uint64_t parent)
{
	struct catalog_instance row;
	int code = catalog_instance_read(machine->catalog, parent, &row);
	return code == ERR_NOT_FOUND || (code == 0 && row.finished_ms != 0 && !slice_is(row.state, "failed"));
}

/* A parent whose build does not declare the child expects the result that it had. */
static void look_at_parent(void *context, const struct catalog_link *link)
{
	struct awaiting *awaiting = context;
	if (awaiting->expects_other || has_ended_for_good(awaiting->machine, link->parent))
		return;
	const struct build *build = instance_build_of(awaiting->machine, link->parent);
	awaiting->expects_other = build == NULL || build_name(build, awaiting->workflow) == NULL ||
	                          changes_result(build, awaiting->to, awaiting->workflow);
}

static bool is_awaited_with_other_result(const struct machine *machine, const struct running *running,
                                         const struct build *own, const struct build *to)
{
	struct awaiting awaiting = {machine, to, running->workflow->name, false};
	bool changes = own != NULL ? changes_result(own, to, awaiting.workflow)
	                           : !declarations_share_result(running->workflow,
	                                                        build_name(to, awaiting.workflow)->declared);
	return changes && (catalog_links_of_child(machine->catalog, running->id, look_at_parent, &awaiting) != 0 ||
	                   awaiting.expects_other);
}

static bool awaits_other_result(const struct machine *machine, const struct call *call, const struct build *own,
                                const struct build *to)
{
	struct catalog_link link;
	struct catalog_instance row;
	if (call->kind != INSTANCE_CALL_AWAIT)
		return call->kind == INSTANCE_CALL_CHILD && changes_result(own, to, call->name);
	int code = catalog_link_of_parent(machine->catalog, call->owner->id, call->ref, &link);
	if (code == 0)
		code = catalog_instance_read(machine->catalog, link.child, &row);
	return code == 0 ? changes_result(own, to, row.process) : code != ERR_NOT_FOUND;
}

/* Without an active build of its own, it could receive them nowhere else. Without a journal it begins again, and its
 * signals are a public interface. The function may never wait for the events that it keeps, so those do not count. */
static bool has_queued_signals(const struct machine *machine, const struct running *running, const struct build *own)
{
	uint64_t forced = running->code != NULL ? running->code->is.forced_seq : 0;
	if (machine->version >= FEATURE_FIRST_BUILD && !instance_has_journal(running))
		return false;
	return own != NULL && build_worker_job(machine, own) != NULL &&
	       catalog_has_signals(machine->catalog, running->id, forced, machine->version >= FEATURE_START_RULES) != 0;
}

static bool has_other_signature(const struct call *call, const struct build *own, const struct build *to)
{
	const struct build_name *there = build_name(to, call->process->name);
	if (there == NULL)
		return own != NULL && build_name(own, call->process->name) != NULL;
	return !declarations_share_signature(there->declared, call->process) ||
	       (call->state == CALL_RUNNING && changes_result(own, to, call->process->name));
}

enum move_obstacle instance_move_obstacle(const struct machine *machine, const struct running *running,
                                          const struct build *to)
{
	const struct build *own = build_find(machine, running->build);
	const struct build_name *workflow = build_name(to, running->workflow->name);
	if (running->workflow->step != NULL)
		return plain_task_move_obstacle(running, to);
	if (workflow == NULL || workflow->declared->kind != DEFINITION_WORKFLOW)
		return MOVE_MISSING;
	if (instance_is_pinned(running, own))
		return MOVE_PINNED;
	if (is_awaited_with_other_result(machine, running, own, to))
		return MOVE_AWAITED;
	if (has_queued_signals(machine, running, own))
		return MOVE_QUEUED;
	for (const struct call *call = running->calls; call != NULL; call = call->next) {
		if (call->state < CALL_DONE && awaits_other_result(machine, call, own, to))
			return MOVE_SIGNATURE;
		if (call->kind != INSTANCE_CALL_PROCESS || call->state >= CALL_DONE || ref_is_activation(call->ref))
			continue;
		if (call->process->duty == DUTY_CALL && has_other_signature(call, own, to))
			return MOVE_SIGNATURE;
		if (call->process->duty != DUTY_CALL && call->state == CALL_RUNNING)
			return MOVE_BUSY;
	}
	return MOVE_POSSIBLE;
}

static const struct {
	const char *reason;
	const char *message;
} obstacles[] = {
	[MOVE_MISSING] = {"missing", "the build does not declare its workflow"},
	[MOVE_PINNED] = {"pinned", "its workflow is pinned, so it stays on its build until it ends or restarts"},
	[MOVE_SIGNATURE] = {"signature", "one of its open steps has other parameters or another result in the new "
                                         "build, or a workflow that it awaits has another result"},
	[MOVE_AWAITED] = {"signature",
                          "its workflow has another result in the new build than a workflow that awaits it expects"},
	[MOVE_QUEUED] = {"queued", "signals are queued for it, which the new build may not decode; it can move when it "
                                   "has received them, or with workflow move --force once it has begun"},
	[MOVE_TASK_SIGNATURE] = {"signature", "its task has another result in the new build, or parameters that do not "
                                              "take its arguments"},
	[MOVE_BUSY] = {"busy", "one of its runs is in progress; try again when that has ended"},
};

const char *move_obstacle_reason(enum move_obstacle obstacle)
{
	assert(obstacle != MOVE_POSSIBLE);
	return obstacles[obstacle].reason;
}

const char *move_obstacle_message(enum move_obstacle obstacle)
{
	assert(obstacle != MOVE_POSSIBLE);
	return obstacles[obstacle].message;
}

/* --- who may move --- */

static const struct build *current_owner(const struct machine *machine, const struct running *running)
{
	const struct build_name *owner = definition_is_function(running->workflow)
	                                         ? machine_name_owner(machine, running->workflow->name)
	                                         : NULL;
	return owner != NULL && owner->build->state == BUILD_CURRENT ? owner->build : NULL;
}

/* The current build of the job that would run a plain task on an old one. */
static const struct build *plain_task_target(const struct machine *machine, const struct running *running)
{
	const struct build *own = plain_task_build(machine, running);
	return own != NULL && own->state != BUILD_CURRENT ? machine_current_build(machine, own->definition->name)
	                                                  : NULL;
}

static bool is_movable_task(const struct machine *machine, const struct running *running)
{
	return running->workflow->step != NULL && machine->version >= FEATURE_TASK_BUILDS;
}

static bool is_of_same_job(const struct definition *build, const struct build *other)
{
	return build != NULL && slice_equal(build->name, other->definition->name);
}

struct attachment_search {
	const struct machine *machine;
	const struct build *to;
	bool held;
};

static void look_at_starter(void *context, const struct catalog_link *link)
{
	struct attachment_search *search = context;
	if (!link->started || link->detached || has_ended_for_good(search->machine, link->parent))
		return;
	const struct build *build = instance_build_of(search->machine, link->parent);
	search->held = build != NULL && build != search->to && is_of_same_job(build->definition, search->to);
}

/* An attached child uses its parent's build, which has made its arguments and expects its result. */
static bool is_held_by_parent(const struct machine *machine, const struct running *running, const struct build *to)
{
	struct attachment_search search = {machine, to, false};
	return catalog_links_of_child(machine->catalog, running->id, look_at_starter, &search) != 0 || search.held;
}

static bool takes_unasked(const struct running *running, const struct build *to)
{
	enum job_move option = build_name(to, running->workflow->name)->move;
	return option == JOB_MOVE_AUTOMATIC || (option == JOB_MOVE_UNSTATED && to->move != JOB_MOVE_NEVER);
}

/* The option and the policy are those of the new build, whose author knows whether it understands the old results. An
 * instance that was begun outside the job has no build to stay on. */
static bool wants_move(const struct machine *machine, const struct running *running, const struct build *to)
{
	enum job_move option = build_name(to, running->workflow->name)->move;
	if (machine->version < FEATURE_FIRST_BUILD || !is_of_same_job(running->build, to) ||
	    running->move_to == to->definition->version || option == JOB_MOVE_AUTOMATIC)
		return true;
	return (takes_unasked(running, to) || !instance_has_journal(running)) &&
	       !is_held_by_parent(machine, running, to);
}

static void ask_move(struct machine *machine, struct running *running, const struct build *to)
{
	if (machine->version >= FEATURE_FIRST_BUILD && is_of_same_job(running->build, to))
		running->move_to = to->definition->version;
	instance_set_build(machine, running, running->build, 0, SLICE(""));
}

void instance_ask_move(struct machine *machine, struct running *running)
{
	const struct build *current = current_owner(machine, running);
	const struct build *target = is_movable_task(machine, running) ? plain_task_target(machine, running) : NULL;
	if (target != NULL && build_name(target, running->workflow->name) != NULL)
		instance_set_build(machine, running, target->definition, 0, SLICE(""));
	if (machine->version >= FEATURE_FIRST_BUILD && current != NULL && is_of_same_job(running->build, current) &&
	    current->definition != running->build && current->definition->version != running->refused_build &&
	    !instance_is_pinned(running, build_find(machine, running->build)))
		ask_move(machine, running, current);
}

void instance_withdraw_move(struct machine *machine, struct running *running)
{
	if (running->move_to == 0)
		return;
	running->move_to = 0;
	instance_set_build(machine, running, running->build, 0, SLICE(""));
}

bool instance_moves_automatically(const struct machine *machine, const struct running *running)
{
	const struct build *current = current_owner(machine, running);
	if (machine->version < FEATURE_FIRST_BUILD || current == NULL || running->build == NULL ||
	    current->definition == running->build || current->definition->version == running->refused_build)
		return false;
	/* The journal of a retry that waits for its turn is not loaded. */
	return running->code != NULL ? instance_trial_build(machine, running) != NULL
	                             : !is_of_same_job(running->build, current) || takes_unasked(running, current);
}

bool instance_is_on_old_build(const struct machine *machine, const struct running *running)
{
	const struct build *own = build_find(machine, running->build);
	const struct build *current = own != NULL ? machine_current_build(machine, own->definition->name) : NULL;
	return current != NULL && current != own && build_worker_job(machine, own) != NULL;
}

bool instance_stays_behind(const struct machine *machine, const struct running *running)
{
	const struct build *own = build_find(machine, running->build);
	const struct build *current = own != NULL ? machine_current_build(machine, own->definition->name) : NULL;
	return current != NULL && current != own &&
	       (running->move_to != current->definition->version || instance_is_pinned(running, own));
}

const struct build *instance_trial_build(const struct machine *machine, const struct running *running)
{
	const struct build *current = running->code != NULL ? current_owner(machine, running) : NULL;
	if (current == NULL || current->definition == running->build ||
	    current->definition->version == running->refused_build || !wants_move(machine, running, current))
		return NULL;
	return instance_move_obstacle(machine, running, current) == MOVE_POSSIBLE ? current : NULL;
}

void instance_trial_range(const struct running *running, uint64_t *ret_after, uint64_t *ret_until)
{
	*ret_after = running->code->is.answered;
	*ret_until = running->code->is.latest;
}

bool instance_move_is_forced(const struct running *running)
{
	const struct code_numbers *is = &running->code->is;
	return is->forced_seq != 0 && is->forced_seq >= is->answered && is->forced_seq >= is->moved_seq;
}

/* --- moving --- */

static int record_move(struct machine *machine, struct running *running, const struct build *to)
{
	uint32_t number = to->definition->version;
	uint32_t from = machine->version >= FEATURE_FIRST_BUILD && is_of_same_job(running->build, to)
	                        ? running->build->version
	                        : 0;
	if (from == 0 || running->move_to != number)
		running->move_to = 0;
	instance_set_build(machine, running, to->definition, 0, SLICE(""));
	int code = from != 0 ? history_format(machine, running->id, "moved", 0, "{\"build\":%u,\"from\":%u}", number,
	                                      from)
	                     : history_format(machine, running->id, "moved", 0, "{\"build\":%u}", number);
	if (running->code != NULL) {
		running->code->is.moved_seq = machine->history_seq;
		code_dirty(machine, running->code);
	}
	return code;
}

/* A verdict counts only if the journal is still the one that the trial has replayed. */
static int end_trial(struct machine *machine, struct running *running, const Log__JobControl *control)
{
	const struct build *to = running != NULL ? instance_trial_build(machine, running) : NULL;
	if (to == NULL || to->definition->version != control->build ||
	    !slice_equal(to->definition->name, to_slice(control->job_name)))
		return 0;
	if (control->text.len != 0) {
		running->move_to = 0;
		instance_set_build(machine, running, running->build, control->build, to_slice(control->text));
		return 0;
	}
	if (running->code->is.latest != control->position || running->step != control->task)
		return 0;
	return record_move(machine, running, to);
}

static void refuse_move(const struct running *running, enum move_obstacle obstacle, struct answer *ret_answer)
{
	*ret_answer = answer_error(ERR_CONFLICT, "workflow %" PRIu64 " cannot move: %s", running->id,
	                           obstacle == MOVE_MISSING
	                                   ? "the current build of no active worker job declares its workflow"
	                                   : move_obstacle_message(obstacle));
}

static int move_plain_task(struct machine *machine, struct running *running, struct answer *ret_answer)
{
	const struct build *target = plain_task_target(machine, running);
	if (target == NULL && plain_task_build(machine, running) != NULL)
		return 0;
	enum move_obstacle obstacle = target != NULL ? plain_task_move_obstacle(running, target) : MOVE_MISSING;
	if (obstacle == MOVE_POSSIBLE)
		return record_move(machine, running, target);
	refuse_move(running, obstacle, ret_answer);
	return 0;
}

/* The leader begins the trial when this has been applied. An instance that has not begun has no journal to replay. */
static int request_move(struct machine *machine, struct running *running, bool force, struct answer *ret_answer)
{
	const struct build *current = current_owner(machine, running);
	if (current != NULL && current->definition == running->build)
		return 0;
	if (force && current != NULL && running->code != NULL) {
		running->code->is.forced_seq = machine->history_seq;
		running->code->is.loss_seq = machine->version >= FEATURE_FORCED_LOSS ? machine->history_seq : 0;
		code_dirty(machine, running->code);
	}
	enum move_obstacle obstacle = current != NULL ? instance_move_obstacle(machine, running, current)
	                                              : MOVE_MISSING;
	struct buffer args = BUFFER_EMPTY;
	struct error why;
	int code = 0;
	if (obstacle != MOVE_POSSIBLE)
		refuse_move(running, obstacle, ret_answer);
	else if (running->code != NULL)
		ask_move(machine, running, current);
	else if (running->step > 1)
		*ret_answer = answer_error(ERR_CONFLICT, "workflow %" PRIu64 " cannot move while its retry is queued",
		                           running->id);
	else if (definition_accept_sent_args(machine->version, build_name(current, running->workflow->name)->declared,
	                                     text_slice(running->args), &args, &why) != 0)
		*ret_answer = answer_error(ERR_CONFLICT, "workflow %" PRIu64 " cannot move: %s", running->id, why.text);
	else
		code = record_move(machine, running, current);
	buffer_finish(&args);
	return code;
}

int instance_build_control(struct machine *machine, const Log__JobControl *control, struct answer *ret_answer)
{
	struct running *running;
	struct error error;
	int code = machine_load(machine, control->instance, &running, &error);
	if (code != 0)
		return code;
	if (control->action == JOB_ACTION_END_TRIAL)
		return end_trial(machine, running, control);
	if (running != NULL && is_movable_task(machine, running))
		return move_plain_task(machine, running, ret_answer);
	bool is_forced = control->task != 0;
	return running != NULL ? request_move(machine, running, is_forced, ret_answer)
	                       : refuse_finished(machine, control->instance, ret_answer);
}

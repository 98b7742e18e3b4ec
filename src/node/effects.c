#include "node/apply.h"
#include "node/api/api.h"
#include "node/calls/calls.h"
#include "node/jobs/jobs.h"
#include "node/problems.h"
#include "node/projects/projects.h"
#include "node/replication/replication.h"

/* What follows a transaction, in the order in which the state machine wished for it (INVARIANTS, 11). */

static void job_has_changed(struct node *node, const struct effect *effect)
{
	jobs_changed(node, effect);
	stops_job_changed(node, effect->job);
	placing_effect(node, effect);
	problems_job_changed(node, effect->job);
}

static void call_has_changed(struct node *node, const struct effect *effect)
{
	struct call_id call = {effect->instance, effect->ref, effect->attempt};
	if (effect->kind == EFFECT_CALL_WITHDRAWN)
		calls_withdraw(node, effect->instance, effect->ref);
	else if (effect->kind == EFFECT_CALL_CLOSED)
		node_calls_closed(node, call);
	else if (effect->kind == EFFECT_CALL_ABANDONED)
		node_calls_abandoned(node, call);
	else if (effect->kind == EFFECT_HIT_APPLIED)
		calls_hit_applied(node, effect->instance, effect->ref);
	else if (node->ready && node->leader && effect->kind == EFFECT_FAILING)
		node_calls_failing(node, effect->instance);
	else if (node->ready && node->leader)
		node_calls_ready(node, effect->instance, effect->ref);
}

static void pause_has_changed(struct node *node, const struct effect *effect)
{
	if (effect->kind == EFFECT_PAUSE_CHANGED) {
		node_calls_pause_changed(node, effect->instance);
		placing_pause_changed(node, effect->instance);
	} else {
		calls_process_pause_changed(node);
		placing_process_pause_changed(node);
	}
}

static void member_has_changed(struct node *node, const struct effect *effect)
{
	followers_members_changed(node);
	sites_review_drain(node, effect->node);
	placing_effect(node, effect);
}

/* To the clients that wait for an instance. */
static void deliver_news(struct node *node, const struct effect *effect)
{
	if (effect->kind == EFFECT_FINISHED)
		deliver_finished(node, effect);
	if (effect->kind == EFFECT_REPLIED)
		deliver_reply(node, effect);
	else if (effect->kind == EFFECT_GROWN)
		deliver_growth(node, effect);
	else
		deliver_chunks(node, effect->instance);
}

static void carry_out(struct node *node, const struct effect *effect)
{
	switch (effect->kind) {
	case EFFECT_ANSWER:
		deliver_answer(node, effect);
		break;
	case EFFECT_CALL_READY:
	case EFFECT_CALL_WITHDRAWN:
	case EFFECT_CALL_CLOSED:
	case EFFECT_CALL_ABANDONED:
	case EFFECT_HIT_APPLIED:
	case EFFECT_FAILING:
		call_has_changed(node, effect);
		break;
	case EFFECT_PAUSE_CHANGED:
	case EFFECT_PROCESS_PAUSE_CHANGED:
		pause_has_changed(node, effect);
		break;
	case EFFECT_FINISHED:
	case EFFECT_CHUNKS:
	case EFFECT_REPLIED:
	case EFFECT_GROWN:
		deliver_news(node, effect);
		break;
	case EFFECT_RESULTS_APPLIED:
		calls_results_applied(node, effect->instance);
		break;
	case EFFECT_SESSION_CLOSED:
		node_request_commit(node); /* who is done may look into the file next */
		session_gone(node, effect->session);
		break;
	case EFFECT_TIMERS_CHANGED:
		calls_timers_changed(node, effect->instance == 0); /* 0: the timers command is through */
		break;
	case EFFECT_REGISTERED:
		calls_registered(node);
		placing_registered(node);
		break;
	case EFFECT_SECRETS_CHANGED:
		secrets_changed(node);
		break;
	case EFFECT_KEY_CHANGED:
		watches_changed(node, effect);
		break;
	case EFFECT_TOPIC_CHANGED:
		topics_changed(node, effect);
		break;
	case EFFECT_OWNED_LEFT:
		topics_sweep(node);
		break;
	case EFFECT_LEASE_GRANTED:
	case EFFECT_LEASE_ENDING:
	case EFFECT_LEASE_ENDED:
		leases_changed(node, effect);
		break;
	case EFFECT_JOB_CHANGED:
		job_has_changed(node, effect);
		break;
	case EFFECT_PROJECT_CHANGED:
		projects_wake(node);
		break;
	case EFFECT_ALLOCATION_PLACED:
	case EFFECT_ALLOCATION_ENDED:
		calls_task_changed(node, effect->job);
		__attribute__((fallthrough));
	case EFFECT_ALLOCATION_CHANGED:
	case EFFECT_PLACEMENT_REFUSED:
	case EFFECT_CLOCK_CORRECTED:
	case EFFECT_QUOTAS_CHANGED:
	case EFFECT_VOLUME_LEFT:
	case EFFECT_VOLUME_CHOSEN:
		placing_effect(node, effect);
		break;
	case EFFECT_NAMESPACE_EMPTIED:
		deletions_emptied(node, text_slice(effect->key));
		break;
	case EFFECT_NODE_CHANGED:
		member_has_changed(node, effect);
		break;
	}
}

static bool may_change_cancellation(enum effect_kind kind)
{
	return kind == EFFECT_PAUSE_CHANGED || kind == EFFECT_FAILING || kind == EFFECT_FINISHED;
}

void node_effects(struct node *node)
{
	size_t count;
	const struct effect *effects = machine_effects(node->machine, &count);
	for (size_t i = 0; i < count && !node->failed; i++) {
		metrics_count_effect(node, &effects[i]);
		templates_effect(node, &effects[i]);
		carry_out(node, &effects[i]);
		if (may_change_cancellation(effects[i].kind))
			stops_instance_changed(node, effects[i].instance);
	}
	machine_effects_done(node->machine);
	if (!node->failed)
		watches_answer(node);
}

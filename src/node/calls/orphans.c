/* Orphans are attempts that the leader dispatched and can no longer see: their node or worker is unreachable, or refused
 * them. sites.c decides how long each list of orphans waits before its calls are dispatched again. Until then an orphan
 * may still be running, so it counts against the concurrency limit of its process. */
#include "node/calls/internal.h"

#include "base/memory.h"

struct orphan *orphan_find(const struct node *node, uint64_t instance, uint32_t ref)
{
	const uint64_t key[2] = {instance, ref};
	struct orphan *orphan;
	HASH_FIND(hh, node->calls->sites.orphans, key, sizeof key, orphan);
	return orphan;
}

struct site *orphan_site(const struct node *node, struct call_id id)
{
	const struct orphan *orphan = orphan_find(node, id.instance, id.ref);
	struct site *site;
	if (orphan == NULL || orphan->attempt != id.attempt)
		return NULL;
	TAILQ_FOREACH (site, &node->calls->sites.all, link) {
		if (orphan->list == &site->orphans || orphan->list == &site->worker_orphans)
			return site;
	}
	return NULL;
}

void orphan_remove(struct node *node, struct orphan *orphan)
{
	if (orphan->share != NULL)
		dispatch_unreserve(node->calls->dispatch, orphan->share);
	TAILQ_REMOVE(&orphan->list->head, orphan, link);
	HASH_DELETE(hh, node->calls->sites.orphans, orphan);
	mem_free(orphan);
}

/* Only the latest attempt of a call is tracked, because the fate of an earlier one says nothing about it. */
struct orphan *orphan_add(struct node *node, struct orphan_list *list, struct call_id id)
{
	struct orphan *orphan = orphan_find(node, id.instance, id.ref);
	if (orphan != NULL && orphan->attempt >= id.attempt)
		return orphan;
	if (orphan != NULL)
		orphan_remove(node, orphan);
	orphan = mem_zero(sizeof *orphan);
	orphan->key.instance = id.instance;
	orphan->key.ref = id.ref;
	orphan->attempt = id.attempt;
	orphan->list = list;
	TAILQ_INSERT_TAIL(&list->head, orphan, link);
	HASH_ADD(hh, node->calls->sites.orphans, key, sizeof orphan->key, orphan);
	/* A node that has stopped leading may have replaced its state machine, and with it the definitions. */
	const struct call *call = node->calls->sites.leading ? machine_call(node->machine, id.instance, id.ref) : NULL;
	if (call != NULL && call->process != NULL)
		orphan->share = dispatch_reserve(node->calls->dispatch, id, call->process);
	return orphan;
}

/* An attempt that never reached its worker keeps its number. The worker may have begun a run as attempt 1 within an
 * activation, and must get the call with that number. */
static void offer_refused(struct node *node, const struct call *call, uint64_t attempt)
{
	uint64_t last = node_calls_last_attempt(node, call);
	bool for_worker = call->process->settings.exec_count == 0 && call->process->settings.pool_count == 0;
	bool unused = attempt == last && (call->state == CALL_RUNNING || attempt > call->attempt);
	node_calls_offer_after(node, call, for_worker && unused ? last - 1 : last, OFFER_REFUSED);
}

void orphan_offer(struct node *node, struct orphan *orphan)
{
	uint64_t instance = orphan->key.instance;
	uint32_t ref = (uint32_t)orphan->key.ref;
	bool refused = orphan->list == &node->calls->sites.refused;
	struct call_id id = {instance, ref, orphan->attempt};
	orphan_remove(node, orphan);
	if (ref_is_trial(ref)) {
		trial_lost(node, id, false);
		return;
	}
	const struct call *call = node_calls_open(node, instance, ref);
	if (call == NULL || (call->state != CALL_READY && call->state != CALL_RUNNING))
		return;
	if (refused)
		offer_refused(node, call, id.attempt);
	else
		node_calls_offer(node, call, false);
}

static bool all_have_told(const struct node *node, const struct call *call, msec now)
{
	const struct site *site;
	bool for_worker = call->process->settings.exec_count == 0 && call->process->settings.pool_count == 0;
	TAILQ_FOREACH (site, &node->calls->sites.all, link) {
		if (site->runs != NULL || (!site->reported && now < site->wait_until))
			return false;
	}
	return !for_worker || now >= node->calls->stops.workers_back_at;
}

bool orphan_await_unrecorded(struct node *node, const struct call *call)
{
	struct call_id id = {call->owner->id, call->ref, call->attempt};
	struct call_id known = id;
	msec now = node->host->clock.now(node->context);
	if (call->stop != INSTANCE_STOP_AWAIT_UNDO || call->state != CALL_READY || call->owner->failing)
		return false;
	if (dispatch_knows(node->calls->dispatch, id.instance, id.ref, &known.attempt) &&
	    dispatch_where(node->calls->dispatch, known) != NULL)
		return true;
	if (all_have_told(node, call, now))
		return false;
	if (orphan_find(node, id.instance, id.ref) == NULL)
		orphan_add(node, &node->calls->sites.refused, id)->until = now + SITE_REFUSED_MS;
	return true;
}

void orphans_offer(struct node *node, struct orphan_list *list)
{
	struct orphan *next;
	for (struct orphan *orphan = TAILQ_FIRST(&list->head); orphan != NULL && !node->failed; orphan = next) {
		next = TAILQ_NEXT(orphan, link);
		orphan_offer(node, orphan);
	}
}

void orphan_add_of_worker(struct node *node, struct site *site, const struct site_worker *worker, struct call_id id)
{
	struct orphan *orphan = orphan_add(node, &site->worker_orphans, id);
	if (orphan->attempt == id.attempt && orphan->list == &site->worker_orphans) {
		orphan->place = worker->spot.place;
		orphan->worker_id = worker->origin.id;
	}
}

void orphans_offer_undelivered(struct node *node, struct site *site)
{
	struct orphan *orphan = TAILQ_FIRST(&site->worker_orphans.head);
	for (struct orphan *next; orphan != NULL && !node->failed; orphan = next) {
		const struct site_worker *worker;
		next = TAILQ_NEXT(orphan, link);
		HASH_FIND(hh, site->workers, &orphan->place, sizeof orphan->place, worker);
		if (worker != NULL && worker->credit > 0 && orphan->worker_id != 0 &&
		    worker->origin.id == orphan->worker_id)
			orphan_offer(node, orphan);
	}
}

void sites_forget(struct node *node, struct call_id call)
{
	struct orphan *orphan = orphan_find(node, call.instance, call.ref);
	if (orphan != NULL && orphan->attempt == call.attempt)
		orphan_remove(node, orphan);
}

void sites_refused(struct node *node, struct call_id call)
{
	struct orphan *orphan = orphan_find(node, call.instance, call.ref);
	if (orphan != NULL && orphan->attempt == call.attempt) /* Its worker left while the call was on its way. */
		orphan_remove(node, orphan);
	else if (dispatch_close(node->calls->dispatch, call) == NULL)
		return;
	orphan = orphan_add(node, &node->calls->sites.refused, call);
	orphan->until = node->host->clock.now(node->context) + SITE_REFUSED_MS;
}

/* The leader's record of the attempts that have been told to stop and have not ended yet. See stops.h. */
#include "node/calls/internal.h"

#include "base/memory.h"
#include "catalog/tables/code.h"
#include "coordinator/state/jobs/jobs.h"

#define ASK_AGAIN_MS 1000
#define UNKNOWN_ATTEMPTS UINT64_MAX /* in place of a reference: those that returning workers may bring */

/* Hashed as bytes. */
struct stop_key {
	uint64_t instance, ref, attempt; /* with `ref` 0: the instance's cancellation */
	uint64_t job;                    /* If this is not 0, the others are. */
};

struct awaited_stop {
	struct stop_key key;
	uint64_t instance;
	struct site *site; /* NULL unless it is an attempt on a node */
	bool holds_retry;
	UT_hash_handle hh;
};

struct stopping_instance {
	uint64_t id;
	uint64_t parent; /* 0: none, or it is detached */
	uint32_t count;  /* of its stops, and of its children that have any */
	UT_hash_handle hh;
};

static struct stopping_instance *find_instance(const struct node *node, uint64_t id)
{
	struct stopping_instance *instance;
	HASH_FIND(hh, node->calls->stops.instances, &id, sizeof id, instance);
	return instance;
}

static struct awaited_stop *find_stop(const struct node *node, const struct stop_key *key)
{
	struct awaited_stop *stop;
	HASH_FIND(hh, node->calls->stops.awaited, key, sizeof *key, stop);
	return stop;
}

static void review_instance(struct node *node, uint64_t id)
{
	struct stops *stops = &node->calls->stops;
	const struct running *running = machine_find(node->machine, id);
	if (running == NULL || !running_may_clean_up(running))
		return;
	node_calls_pause_changed(node, id);
	mem_grow(stops->changed, stops->changed_capacity, stops->changed_count + 1);
	stops->changed[stops->changed_count++] = id;
}

static void note_parent(void *parent, const struct catalog_link *link)
{
	if (link->started && !link->detached)
		*(uint64_t *)parent = link->parent;
}

static void count_up(struct node *node, uint64_t id)
{
	while (id != 0) {
		struct stopping_instance *instance = find_instance(node, id);
		if (instance != NULL) {
			if (++instance->count == 2) /* The first may be its own cancellation. */
				review_instance(node, id);
			return;
		}
		instance = mem_zero(sizeof *instance);
		*instance = (struct stopping_instance){.id = id, .count = 1};
		HASH_ADD(hh, node->calls->stops.instances, id, sizeof instance->id, instance);
		/* If the catalog fails, the next write stops the node. */
		if (node_has_functions(node))
			catalog_links_of_child(node->catalog, id, note_parent, &instance->parent);
		review_instance(node, id);
		id = instance->parent;
	}
}

static void count_down(struct node *node, uint64_t id)
{
	struct stopping_instance *instance;
	while ((instance = find_instance(node, id)) != NULL && --instance->count == 0) {
		HASH_DELETE(hh, node->calls->stops.instances, instance);
		if (node->calls->sites.leading)
			review_instance(node, id);
		id = instance->parent;
		mem_free(instance);
	}
	if (instance != NULL && instance->count == 1 && node->calls->sites.leading)
		review_instance(node, id);
}

static void add_stop(struct node *node, struct stop_key key, uint64_t id, struct site *site)
{
	struct stops *stops = &node->calls->stops;
	if (find_stop(node, &key) != NULL)
		return;
	if (stops->awaited == NULL)
		stops->ask_at = node->host->clock.now(node->context) + ASK_AGAIN_MS;
	struct awaited_stop *stop = mem_zero(sizeof *stop);
	*stop = (struct awaited_stop){.key = key, .instance = id, .site = site};
	HASH_ADD(hh, stops->awaited, key, sizeof stop->key, stop);
	count_up(node, id);
}

static void review_retry(struct node *node, const struct awaited_stop *stop)
{
	const struct call *call = machine_call(node->machine, stop->instance, (uint32_t)stop->key.ref);
	if (call != NULL && node->calls->sites.leading)
		node_calls_review(node, call);
}

static void remove_stop(struct node *node, struct awaited_stop *stop)
{
	HASH_DELETE(hh, node->calls->stops.awaited, stop);
	if (stop->holds_retry)
		review_retry(node, stop);
	count_down(node, stop->instance);
	mem_free(stop);
}

/* --- cancellations --- */

/* A .flow workflow lets the calls that have an undo finish. */
static bool has_cancellation_to_apply(const struct running *running)
{
	if (running == NULL || running->phase != PHASE_CANCELLING)
		return false;
	if (running->code != NULL)
		return code_cancel_is_unanswered(running);
	const struct call *call = running->calls;
	while (call != NULL && (call->stop == INSTANCE_STOP_NONE || call->state >= CALL_DONE))
		call = call->next;
	return call != NULL;
}

void stops_instance_changed(struct node *node, uint64_t id)
{
	const struct stop_key key = {.instance = id};
	struct awaited_stop *stop = find_stop(node, &key);
	if (node->calls->sites.leading && has_cancellation_to_apply(machine_find(node->machine, id)))
		add_stop(node, key, id, NULL);
	else if (stop != NULL)
		remove_stop(node, stop);
}

/* --- attempts on nodes --- */

static struct stop_key key_of(struct call_id call)
{
	return (struct stop_key){call.instance, call.ref, call.attempt, 0};
}

static void ask(struct node *node, const struct site *site, struct call_id call)
{
	if (site->own)
		runner_stop(node, call);
	else if (site->member != 0)
		frames_send_abandon(node, site->member, call, CLUSTERD__WIRE__ABANDON__STAGE__CONFIRM);
}

void stops_request(struct node *node, struct site *site, struct call_id call)
{
	if (ref_is_activation(call.ref)) {
		node_calls_stop_at(node, site, call);
		return;
	}
	add_stop(node, key_of(call), call.instance, site);
	ask(node, site, call);
}

void stops_report(struct node *node, uint64_t member, struct call_id call, bool ended)
{
	struct stop_key key = key_of(call);
	struct awaited_stop *stop = find_stop(node, &key);
	struct site *site = node->calls->sites.leading ? site_of(node, member) : NULL;
	if (site != NULL && !ended && stop != NULL)
		stop->site = site;
	else if (site != NULL && !ended)
		add_stop(node, key, call.instance, site);
	else if (site != NULL && stop != NULL && stop->site == site)
		remove_stop(node, stop);
}

void stops_report_overdue(struct node *node, uint64_t member, struct call_id call)
{
	struct stop_key key = key_of(call);
	stops_report(node, member, call, false);
	struct awaited_stop *stop = find_stop(node, &key);
	if (stop == NULL || stop->holds_retry)
		return;
	stop->holds_retry = true;
	review_retry(node, stop);
}

void stops_move(struct node *node, const struct site *from, struct site *to)
{
	for (struct awaited_stop *stop = node->calls->stops.awaited; stop != NULL; stop = stop->hh.next) {
		if (stop->site == from)
			stop->site = to;
	}
}

static bool is_lost(const struct site *site, msec now)
{
	return !site->reported && site->wait_until <= now && site->worker_wait_until <= now;
}

void stops_turn(struct node *node, msec now)
{
	struct stops *stops = &node->calls->stops;
	struct awaited_stop *next;
	if (stops_deadline(node) > now)
		return;
	stops->ask_at = now + ASK_AGAIN_MS;
	for (struct awaited_stop *stop = stops->awaited; stop != NULL; stop = next) {
		const struct call_id call = {stop->key.instance, (uint32_t)stop->key.ref, stop->key.attempt};
		next = stop->hh.next;
		if (stop->site != NULL && is_lost(stop->site, now))
			remove_stop(node, stop);
		else if (stop->site != NULL && stop->site->reported && stop->site->worker_wait_until <= now)
			ask(node, stop->site, call);
		else if (stop->key.ref == UNKNOWN_ATTEMPTS && stops->workers_back_at <= now)
			remove_stop(node, stop);
		else if (stop->key.ref == 0 && stop->key.job == 0)
			stops_instance_changed(node, stop->instance);
	}
}

msec stops_deadline(const struct node *node)
{
	return node->calls->stops.awaited != NULL ? node->calls->stops.ask_at : MSEC_NEVER;
}

/* --- jobs --- */

void stops_job_changed(struct node *node, uint64_t id)
{
	const struct stop_key key = {.job = id};
	const struct job *job = node->calls->sites.leading ? machine_job(node->machine, id) : NULL;
	struct awaited_stop *stop = find_stop(node, &key);
	if (job != NULL && job->call.of.ref != 0 && job->state == JOB_STOPPING)
		add_stop(node, key, job->call.of.instance, NULL);
	else if (stop != NULL)
		remove_stop(node, stop);
}

uint64_t stops_next_changed(struct node *node)
{
	struct stops *stops = &node->calls->stops;
	return stops->changed_count != 0 ? stops->changed[--stops->changed_count] : 0;
}

/* --- the leader's decision --- */

bool stops_hold_retry(const struct node *node, const struct call *call)
{
	if (node->calls->stops.awaited == NULL)
		return false;
	const struct stop_key last = {call->owner->id, call->ref, node_calls_last_attempt(node, call), 0};
	const struct awaited_stop *stop = find_stop(node, &last);
	return stop != NULL && stop->holds_retry;
}

bool stops_hold(const struct node *node, const struct call *call)
{
	if (call->kind != INSTANCE_CALL_PROCESS || call->state >= CALL_DONE)
		return false;
	const struct stopping_instance *instance = find_instance(node, call->owner->id);
	if (code_call_awaits_answer(call) || node_calls_holds_unseen_run(node, call) || stops_hold_retry(node, call))
		return true;
	if (instance == NULL || !call_is_cleanup(call))
		return false;
	/* The instance's own cancellation may be waiting for this very step. */
	return instance->count > 1 || find_stop(node, &(struct stop_key){.instance = instance->id}) == NULL;
}

void stops_resume(struct node *node, const struct running *running)
{
	bool cleans_up = running->phase == PHASE_CANCELLING;
	for (const struct call *call = running->calls; call != NULL && !cleans_up; call = call->next)
		cleans_up = call->cleanup;
	if (cleans_up && node->host->clock.now(node->context) < node->calls->stops.workers_back_at)
		add_stop(node, (struct stop_key){.instance = running->id, .ref = UNKNOWN_ATTEMPTS}, running->id, NULL);
	stops_instance_changed(node, running->id);
}

void stops_lead(struct node *node)
{
	node->calls->stops.workers_back_at = node->host->clock.now(node->context) + WORKER_BACK_MS;
	for (const struct job *job = machine_jobs(node->machine); job != NULL; job = job->hh.next)
		stops_job_changed(node, job->id);
}

void stops_clear(struct node *node)
{
	struct stops *stops = &node->calls->stops;
	while (stops->awaited != NULL)
		remove_stop(node,
		            stops->awaited); /* NOLINT(clang-analyzer-unix.Malloc): it does not see through uthash */
	mem_free(stops->changed);
	*stops = (struct stops){0};
}

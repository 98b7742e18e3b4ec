#include "node/calls/internal.h"

#include "base/memory.h"

#include <assert.h>

#define RUNS_STRETCH_US 5000 /* then the next turn goes on */

static char *text_of(struct slice slice)
{
	char *text = mem_alloc(slice.size + 1);
	if (slice.size != 0)
		memcpy(text, slice.data, slice.size);
	text[slice.size] = '\0';
	return text;
}

struct site *site_of(const struct node *node, uint64_t member)
{
	struct site *site;
	TAILQ_FOREACH (site, &node->calls->sites.all, link) {
		if (site->member == member)
			return site;
	}
	return NULL;
}

/* Of a dead one and the one that has taken its name, the latter. */
static struct site *site_named(const struct node *node, struct slice name)
{
	struct site *site;
	struct site *found = NULL;
	TAILQ_FOREACH (site, &node->calls->sites.all, link) {
		if ((found == NULL || found->dead) && site->name != NULL && slice_equal(slice_of(site->name), name))
			found = site;
	}
	return found;
}

const struct place_site *sites_before(const struct node *node, const struct call *call)
{
	bool failed = call->state == CALL_READY &&
	              call->node != NULL; /* one that was refused or lost is recorded as running */
	const struct site *site = failed ? site_named(node, text_slice(call->node)) : NULL;
	/* One that is known by its name only has no places, and goes when it is known better. */
	return site != NULL && site->member != 0 ? &site->on : NULL;
}

static struct site *site_create(struct node *node, uint64_t member, struct slice name)
{
	struct site *site = mem_zero(sizeof *site);
	site->member = member;
	if (name.size != 0)
		site->name = text_of(name);
	site->spot.site = site;
	site->on.last = site->own = member == node->id;
	TAILQ_INIT(&site->orphans.head);
	TAILQ_INIT(&site->worker_orphans.head);
	TAILQ_INSERT_TAIL(&node->calls->sites.all, site, link);
	return site;
}

static void site_free(struct site *site)
{
	mem_free(site->name);
	mem_free(site->tags);
	mem_free(site->tag_words);
	mem_free(site->assigned);
	mem_free(site);
}

static struct site *need_site(struct node *node, uint64_t member)
{
	struct site *site = site_of(node, member);
	return site != NULL ? site : site_create(node, member, SLICE(""));
}

/* --- places --------------------------------------------------------------------------------------------------------- */

static void place_lose(struct node *node, struct place *place, struct orphan_list *list)
{
	struct call_id call;
	while (dispatch_place_remove(node->calls->dispatch, place, &call))
		orphan_add(node, list, call);
}

static void worker_lose(struct node *node, struct site *site, struct site_worker *worker)
{
	struct call_id call;
	HASH_DELETE(hh, site->workers, worker);
	while (dispatch_place_remove(node->calls->dispatch, worker->place, &call))
		orphan_add_of_worker(node, site, worker, call);
	mem_free(worker);
}

static void told_run_remove(struct node *node, struct site *site, struct told_run *run)
{
	HASH_DELETE(hh, site->runs, run);
	node->calls->sites.run_count--;
	mem_free(run);
}

static msec site_contact_deadline(const struct node *node, const struct site *site)
{
	return contact_deadline(node, site->member, node->calls->sites.leading_since,
	                        machine_settings(node->machine)->lost_after);
}

/* It cannot be heard, or is asked anew: nothing is handed out to it, and what it runs waits. */
static void site_lose(struct node *node, struct site *site)
{
	struct site_worker *worker;
	struct site_worker *next_worker;
	struct site_pool *pool;
	if (site->exec != NULL)
		place_lose(node, site->exec, &site->orphans);
	site->exec = NULL;
	while ((pool = site->pools) != NULL) {
		site->pools = pool->next;
		place_lose(node, pool->place, &site->orphans);
		mem_free(pool);
	}
	HASH_ITER (hh, site->workers, worker, next_worker)
		worker_lose(node, site, worker);
	site->reported = site->answering = site->answered = false;
	while (site->runs != NULL)
		told_run_remove(node, site, site->runs);
	bool is_away = node->calls->sites.leading && !contact_has(node, site->member);
	site->wait_until = site->worker_wait_until = is_away ? site_contact_deadline(node, site)
	                                                     : node->host->clock.now(node->context) + SITE_WAIT_MS;
}

static void site_ask(struct node *node, struct site *site)
{
	site_lose(node, site);
	site->survey = ++node->calls->sites.last_survey;
	site->asked_at = node->host->clock.now(node->context);
	if (site->own)
		runner_survey(node, node->id, raft_term(node->raft), site->survey);
	else
		frames_send_survey(node, site->member, raft_term(node->raft), site->survey);
}

/* What was asked may be lost, and is asked once more; parts of an answer that have come are void. Orphans go on waiting from when
 * it was asked first. */
static void site_ask_again(struct node *node, struct site *site, msec now)
{
	msec wait_until = site->wait_until;
	msec worker_wait_until = site->worker_wait_until;
	bool answering = site->answering;
	site_ask(node, site);
	if (!answering && contact_has(node, site->member)) {
		site->wait_until = msec_earlier(wait_until, now + SITE_WAIT_MS);
		site->worker_wait_until = msec_earlier(worker_wait_until, now + SITE_WAIT_MS);
	}
}

static void site_add_pool(struct node *node, struct site *site, const struct definition *process)
{
	struct site_pool *pool = mem_zero(sizeof *pool);
	pool->process = process;
	pool->place = dispatch_place_add(node->calls->dispatch, PLACE_POOL, site->reported ? site->pool_calls : 0,
	                                 &site->spot, process, &site->on);
	pool->next = site->pools;
	site->pools = pool;
}

void sites_need_pool(struct node *node, const struct definition *process)
{
	struct calls *calls = node->calls;
	struct known_pool *pool;
	struct site *site;
	HASH_FIND_PTR(calls->sites.pools, &process, pool);
	if (pool != NULL)
		return;
	pool = mem_zero(sizeof *pool);
	pool->process = process;
	HASH_ADD_PTR(calls->sites.pools, process, pool);
	TAILQ_FOREACH (site, &calls->sites.all, link) {
		if (site->exec != NULL)
			site_add_pool(node, site, process);
	}
}

static void site_take_tags(struct site *site, struct slice object)
{
	mem_free(site->tag_words);
	mem_free(site->tags);
	site->on.tag_count = tags_of(object, &site->tag_words, &site->tags);
	site->on.tags = site->tags;
}

/* --- what nodes tell ------------------------------------------------------------------------------------------------ */

static void site_take_name(struct node *node, struct site *site, struct slice name)
{
	struct site *other = site_named(node, name);
	struct orphan *orphan;
	if (site->name != NULL && slice_equal(slice_of(site->name), name))
		return;
	mem_free(site->name);
	site->name = text_of(name);
	if (other == NULL || other == site || other->member != 0)
		return;
	/* Calls were found in the catalog before it was known whose name that is. */
	while ((orphan = TAILQ_FIRST(&other->orphans.head)) != NULL) {
		TAILQ_REMOVE(&other->orphans.head, orphan, link);
		orphan->list = &site->orphans;
		TAILQ_INSERT_TAIL(&site->orphans.head, orphan, link);
	}
	while ((orphan = TAILQ_FIRST(&other->worker_orphans.head)) != NULL) {
		TAILQ_REMOVE(&other->worker_orphans.head, orphan, link);
		orphan->list = &site->worker_orphans;
		TAILQ_INSERT_TAIL(&site->worker_orphans.head, orphan, link);
	}
	stops_move(node, other, site);
	TAILQ_REMOVE(&node->calls->sites.all, other, link);
	site_free(other);
}

static void answer_begin(struct node *node, struct site *site, const struct node_report *report)
{
	struct known_pool *pool;
	site->answering = true;
	site->dead = false;
	site_take_name(node, site, report->name);
	site_take_tags(site, report->tags);
	site->on.machine_version = report->machine_version;
	site->exec = dispatch_place_add(node->calls->dispatch, PLACE_EXEC, 0, &site->spot, NULL, &site->on);
	for (pool = node->calls->sites.pools; pool != NULL; pool = pool->hh.next)
		site_add_pool(node, site, pool->process);
}

static void give_credit(struct node *node, struct site *site)
{
	dispatch_place_credit(node->calls->dispatch, site->exec, site->exec_slots);
	for (struct site_pool *pool = site->pools; pool != NULL; pool = pool->next)
		dispatch_place_credit(node->calls->dispatch, pool->place, site->pool_calls);
}

static void take_place(struct node *node, struct site *site, const struct place_report *report)
{
	struct site_worker *worker;
	HASH_FIND(hh, site->workers, &report->place, sizeof report->place, worker);
	if (report->gone) {
		/* The node has yet to refuse the calls that were on their way to the worker. */
		if (worker != NULL && TAILQ_EMPTY(&site->worker_orphans.head))
			site->worker_wait_until = node->host->clock.now(node->context) + WORKER_BACK_MS;
		if (worker != NULL)
			worker_lose(node, site, worker);
		return;
	}
	bool is_new = worker == NULL;
	if (is_new) {
		worker = mem_zero(sizeof *worker);
		worker->spot = (struct spot){site, report->place};
		worker->place = dispatch_place_add(node->calls->dispatch, PLACE_WORKER, 0, &worker->spot, NULL, NULL);
		dispatch_place_locate(worker->place, &site->on);
		HASH_ADD(hh, site->workers, spot.place, sizeof worker->spot.place, worker);
	}
	worker->credit = report->credit;
	worker->origin = report->origin;
	builds_worker_reported(node, site, worker, is_new);
	dispatch_place_identify(worker->place, worker_hint(report->origin.id));
	dispatch_place_offer(node->calls->dispatch, worker->place, report->offers, report->offer_count,
	                     builds_worker_credit(site, worker));
}

static struct place *place_of_run(struct node *node, struct site *site, uint64_t number,
                                  const struct definition *process)
{
	struct site_worker *worker;
	if (number != 0) {
		HASH_FIND(hh, site->workers, &number, sizeof number, worker);
		return worker != NULL ? worker->place : NULL;
	}
	if (process->settings.pool_count == 0)
		return site->exec;
	sites_need_pool(node, process);
	struct site_pool *pool = site->pools;
	while (pool != NULL && pool->process != process)
		pool = pool->next;
	return pool != NULL ? pool->place : NULL;
}

/* Whether the attempt is the call's current one, or one that was handed out and not written down. */
static bool attempt_is_wanted(const struct node *node, const struct call *call, struct call_id id)
{
	uint64_t known;
	const struct orphan *orphan = orphan_find(node, id.instance, id.ref);
	if (orphan != NULL && id.attempt < orphan->attempt)
		return false;
	if (dispatch_knows(node->calls->dispatch, id.instance, id.ref, &known) && known != id.attempt &&
	    dispatch_where(node->calls->dispatch, (struct call_id){id.instance, id.ref, known}) != NULL)
		return false;
	return (call->state == CALL_RUNNING && id.attempt >= call->attempt) ||
	       (call->state == CALL_READY && id.attempt > call->attempt);
}

static msec elapsed_of(const struct node *node, const struct call *call)
{
	msec elapsed = node_time(node) - call->started_ms;
	msec timeout = call->process->settings.timeout;
	if (call->state != CALL_RUNNING || elapsed < 0 || call->process->settings.timeout_expression != NULL)
		return 0;
	return elapsed < timeout ? elapsed : timeout;
}

static bool has_active_worker(const struct place *place, const struct site *except)
{
	const struct spot *spot = place != NULL ? dispatch_place_context(place) : NULL;
	return spot != NULL && spot->place != 0 && spot->site != except &&
	       ((const struct site_worker *)spot)->credit > 0;
}

/* A call that the node has: it goes on there, or is of no use. */
static void take_run(struct node *node, struct site *site, const struct run_report *run, bool surveyed)
{
	const struct call *call = node_calls_open(node, run->call.instance, run->call.ref);
	if (node->failed)
		return; /* nobody knows whether it is wanted */
	struct place *place = call != NULL ? place_of_run(node, site, run->place, call->process) : NULL;
	if (place == NULL || !attempt_is_wanted(node, call, run->call)) {
		stops_request(node, site, run->call);
		return;
	}
	const struct place *before = dispatch_where(node->calls->dispatch, run->call);
	if (before == place)
		return;
	if (surveyed &&
	    has_active_worker(before, site)) { /* the worker has left this node, which has not noticed yet */
		node_calls_stop_at(node, site, run->call);
		return;
	}
	if (before != NULL) { /* it came with its worker */
		struct site *other = ((struct spot *)dispatch_place_context(before))->site;
		if (other != site)
			node_calls_stop_at(node, other, run->call);
	}
	struct orphan *orphan = orphan_find(node, run->call.instance, run->call.ref);
	if (orphan != NULL)
		orphan_remove(node, orphan);
	machine_set_offered(node->machine, call, true);
	dispatch_adopt(node->calls->dispatch, node->host->clock.now(node->context), run->call, call->process, place,
	               elapsed_of(node, call));
	bool recorded = call->state == CALL_RUNNING && call->attempt == run->call.attempt && call->node != NULL &&
	                slice_equal(text_slice(call->node), slice_of(site->name));
	if (run->call.attempt > call->attempt)
		node_calls_count_start(node, call);
	if (!recorded)
		node_calls_note(node, site, run->call, false);
}

/* All is told: what was looked for there and is not, nobody runs. */
static void answer_end(struct node *node, struct site *site)
{
	msec now = node->host->clock.now(node->context);
	site->answering = site->answered = false;
	site->reported = true;
	sites_review_drain(node, site->member);
	give_credit(node, site);
	for (struct site_worker *worker = site->workers; worker != NULL; worker = worker->hh.next)
		dispatch_place_credit(node->calls->dispatch, worker->place, builds_worker_credit(site, worker));
	orphans_offer(node, &site->orphans);
	orphans_offer_undelivered(node, site);
	site->worker_wait_until = now + WORKER_BACK_MS;
}

static void tell_run(struct node *node, struct site *site, const struct run_report *report, bool surveyed)
{
	struct call_id key = call_key(report->call);
	struct told_run *run;
	HASH_FIND(hh, site->runs, &key, sizeof key, run);
	if (run == NULL) {
		run = mem_zero(sizeof *run);
		run->call = key;
		HASH_ADD(hh, site->runs, call, sizeof run->call, run);
		node->calls->sites.run_count++;
	}
	run->place = report->place;
	run->surveyed = surveyed;
}

static void take_told_run(struct node *node, struct site *site, struct told_run *run)
{
	struct run_report report = {run->call, run->place};
	bool surveyed = run->surveyed;
	told_run_remove(node, site, run);
	take_run(node, site, &report, surveyed);
}

void sites_take_run(struct node *node, uint64_t member, struct call_id call)
{
	struct site *site = node->calls->sites.run_count > 0 ? site_of(node, member) : NULL;
	struct call_id key = call_key(call);
	struct told_run *run = NULL;
	if (site != NULL)
		HASH_FIND(hh, site->runs, &key, sizeof key, run);
	if (run != NULL)
		take_told_run(node, site, run);
}

/* Workflows that have run for long take long to load; meanwhile nobody would hear of this leader. */
static void take_runs(struct node *node)
{
	long long until = node->host->clock.now_us(node->context) + RUNS_STRETCH_US;
	bool late = false;
	struct site *site;
	TAILQ_FOREACH (site, &node->calls->sites.all, link) {
		while (site->runs != NULL && !late) {
			take_told_run(node, site, site->runs);
			late = node->failed || node->host->clock.now_us(node->context) >= until;
		}
		if (site->answered && site->runs == NULL && !node->failed)
			answer_end(node, site);
	}
}

void sites_report(struct node *node, uint64_t member, const struct node_report *report)
{
	struct site *site = site_of(node, member);
	if (!node->calls->sites.leading || site == NULL || report->term != raft_term(node->raft) ||
	    report->survey != site->survey)
		return;
	if (contact_is_silent(node, member))
		return; /* it is asked again when the contact is back */
	if (report->lost || (report->answer && (site->reported || site->answered))) {
		site_ask(node, site);
		return;
	}
	secrets_take_keys(node, site, &report->keys);
	if (report->answer && !site->answering)
		answer_begin(node, site, report);
	else if (!report->answer && !site->reported && !site->answered)
		return;
	for (size_t i = 0; i < report->place_count; i++)
		take_place(node, site, &report->places[i]);
	for (size_t i = 0; i < report->run_count; i++)
		tell_run(node, site, &report->runs[i], report->answer);
	site->answered = site->answered || (report->answer && !report->more);
	site->exec_slots = report->exec_slots;
	site->pool_calls = report->pool_calls;
	site_set_input_room(node, site, report->input_room);
	if (site->reported)
		give_credit(node, site);
}

/* --- coming and going ----------------------------------------------------------------------------------------------- */

void sites_peer_up(struct node *node, uint64_t member)
{
	struct site *site = need_site(node, member);
	site->dead = site->hung_up = false;
	if (node->calls->sites.leading)
		site_ask(node, site);
}

void sites_peer_down(struct node *node, uint64_t member, bool closed)
{
	struct site *site = site_of(node, member);
	if (site == NULL)
		return;
	site->hung_up = site->hung_up || (closed && !site->dead);
	if (node->calls->sites.leading && (site->reported || site->answering))
		site_lose(node, site);
}

/* A daemon that exits takes its steps with it, and its connections close before gossip notices. One that has only gone silent may be
 * stalled or partitioned, with its steps still running. */
static bool site_may_return(const struct node *node, const struct site *site)
{
	struct gossip_member member;
	bool left = node->gossip != NULL && gossip_find(node->gossip, site->member, &member) &&
	            member.state == GOSSIP_LEFT;
	return !site->hung_up && !left;
}

static void site_await_return(struct site *site, msec now)
{
	site->wait_until = site->lost_at;
	site->worker_wait_until = site->lost_at > now + WORKER_BACK_MS ? site->lost_at : now + WORKER_BACK_MS;
}

void node_member_dead(struct node *node, uint64_t member, const char *name)
{
	struct site *site = site_of(node, member);
	msec now = node->host->clock.now(node->context);
	if (site == NULL)
		site = site_named(node, slice_of(name));
	if (site == NULL)
		site = site_create(node, member, slice_of(name));
	if (site->own)
		return;
	site->dead = true;
	site->lost_at = site_may_return(node, site) ? now + machine_settings(node->machine)->lost_after : now;
	if (!node->calls->sites.leading)
		return;
	site->lost_at = msec_earlier(site->lost_at, site_contact_deadline(node, site));
	site_lose(node, site);
	site_await_return(site, now);
	if (site->lost_at <= now)
		orphans_offer(node, &site->orphans);
}

void node_member_alive(struct node *node, uint64_t member, const char *name)
{
	struct site *site = need_site(node, member);
	bool fresh = site->dead || site->survey == 0;
	site->dead = false;
	site_take_name(node, site, slice_of(name));
	if (node->calls->sites.leading && !site->own && !site->reported && fresh)
		site_ask(node, site);
}

void sites_note_result(struct node *node, uint64_t member, const struct definition *process,
                       const struct call_result *result)
{
	dispatch_reported(node->calls->dispatch, result->call, result->failed);
	/* A worker's failures say nothing about the node that it is connected to. */
	if (process == NULL || (process->settings.exec_count == 0 && process->settings.pool_count == 0))
		return;
	struct work_id id = {.instance = result->call.instance, .number = result->call.ref};
	if (result->failed)
		failing_nodes_note_failure(node, member, id, process->name, text_slice(result->value));
	else
		failing_nodes_note_success(node, member, id);
}

void sites_recorded(struct node *node, const struct call *call)
{
	struct call_id id = {call->owner->id, call->ref, call->attempt};
	struct slice name = call->node != NULL ? text_slice(call->node) : SLICE("");
	bool worker_has_it = call->process->settings.exec_count == 0 && call->process->settings.pool_count == 0;
	uint64_t known;
	if (dispatch_knows(node->calls->dispatch, id.instance, id.ref, &known) ||
	    orphan_find(node, id.instance, id.ref) != NULL)
		return;
	struct site *site = site_named(node, name);
	if (site == NULL) {
		site = site_create(node, 0, name);
		site->wait_until = site->worker_wait_until = node->host->clock.now(node->context) + SITE_WAIT_MS;
	}
	if (worker_has_it)
		orphan_add(node, &site->worker_orphans, id);
	else if (site->reported || (site->dead && site->lost_at <= node->host->clock.now(node->context)))
		node_calls_offer(node, call, false);
	else
		orphan_add(node, &site->orphans, id);
}

/* --- leading -------------------------------------------------------------------------------------------------------- */

static void forget_orphans(struct node *node)
{
	struct orphan *orphan;
	struct orphan *next;
	HASH_ITER (hh, node->calls->sites.orphans, orphan, next)
		orphan_remove(node, orphan);
}

void sites_unlead(struct node *node)
{
	struct calls *calls = node->calls;
	struct site *site;
	struct known_pool *pool;
	struct known_pool *next_pool;
	calls->sites.leading = false;
	TAILQ_FOREACH (site, &calls->sites.all, link) {
		site_lose(node, site);
		site->assigned_count = 0;
	}
	forget_orphans(node);
	stops_clear(node);
	builds_clear(node);
	dispatch_clear(calls->dispatch);
	backlog_clear(node);
	HASH_ITER (hh, calls->sites.pools, pool, next_pool) {
		HASH_DELETE(hh, calls->sites.pools, pool);
		mem_free(pool);
	}
}

void sites_stepped_down(struct node *node)
{
	const struct site *site;
	TAILQ_FOREACH (site, &node->calls->sites.all, link) {
		if (!site->own && !site->dead && site->member != 0)
			frames_send_survey(node, site->member, raft_term(node->raft), 0);
	}
}

void sites_lead(struct node *node)
{
	struct calls *calls = node->calls;
	struct site *site;
	msec now = node->host->clock.now(node->context);
	sites_unlead(node);
	calls->sites.leading = true;
	calls->sites.leading_since = now;
	calls->sites.settled = false;
	calls->sites.settle_until = now + SITE_SETTLE_MS;
	TAILQ_FOREACH (site, &calls->sites.all, link) {
		if (node->failed)
			return; /* the catalog could not be read for what this node itself has told */
		if (site->member != 0 && !site->dead)
			site_ask(node, site);
		else if (site->dead)
			site_await_return(site, now);
		else
			site->worker_wait_until = now + WORKER_BACK_MS;
	}
}

/* A call that was handed out just before the former leader went may not be written down: so first all are heard. */
static bool all_have_answered(const struct node *node)
{
	const struct site *site;
	TAILQ_FOREACH (site, &node->calls->sites.all, link) {
		if (contact_has(node, site->member) && !site->dead && !site->reported)
			return false;
	}
	return true;
}

static bool site_is_to_answer(const struct site *site)
{
	return site->member != 0 && !site->own && !site->dead && !site->reported && !site->answered;
}

void sites_turn(struct node *node)
{
	struct sites *sites = &node->calls->sites;
	struct orphan *orphan;
	struct site *site;
	msec now = node->host->clock.now(node->context);
	if (!sites->leading)
		return;
	take_runs(node);
	stops_turn(node, now);
	if (!sites->settled)
		sites->settled = (now >= sites->settle_until && sites->run_count == 0) || all_have_answered(node);
	TAILQ_FOREACH (site, &sites->all, link) {
		if (site->runs != NULL)
			continue; /* what it has may be among them */
		if (site->wait_until <= now)
			orphans_offer(node, &site->orphans);
		if (site->worker_wait_until <= now)
			orphans_offer(node, &site->worker_orphans);
		if (node->failed)
			return;
		if (site_is_to_answer(site) && site->asked_at + SITE_ASK_MS <= now)
			site_ask_again(node, site, now);
	}
	while ((orphan = TAILQ_FIRST(&sites->refused.head)) != NULL && orphan->until <= now && !node->failed)
		orphan_offer(node, orphan);
}

msec sites_deadline(const struct node *node)
{
	const struct sites *sites = &node->calls->sites;
	const struct site *site;
	msec deadline = MSEC_NEVER;
	if (!sites->leading)
		return deadline;
	if (sites->run_count > 0)
		return node->host->clock.now(node->context);
	if (!sites->settled)
		deadline = sites->settle_until;
	if (!TAILQ_EMPTY(&sites->refused.head))
		deadline = msec_earlier(deadline, TAILQ_FIRST(&sites->refused.head)->until);
	TAILQ_FOREACH (site, &sites->all, link) {
		if (!TAILQ_EMPTY(&site->orphans.head))
			deadline = msec_earlier(deadline, site->wait_until);
		if (!TAILQ_EMPTY(&site->worker_orphans.head))
			deadline = msec_earlier(deadline, site->worker_wait_until);
		if (site_is_to_answer(site))
			deadline = msec_earlier(deadline, site->asked_at + SITE_ASK_MS);
	}
	return deadline;
}

void sites_init(struct node *node)
{
	struct calls *calls = node->calls;
	TAILQ_INIT(&calls->sites.all);
	TAILQ_INIT(&calls->sites.refused.head);
	TAILQ_INIT(&calls->builds.proposed);
	calls->sites.own = site_create(node, node->id, slice_of(node->name));
}

void sites_finish(struct node *node)
{
	struct sites *sites = &node->calls->sites;
	struct site *site;
	sites_unlead(node);
	while ((site = TAILQ_FIRST(&sites->all)) != NULL) {
		TAILQ_REMOVE(&sites->all, site, link);
		site_free(site);
	}
}

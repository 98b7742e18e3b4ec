/* Collects the facts about calls that are held up, for coordinator/problems/rules.h. It reads only the dispatcher's
 * queues, the active calls that have had trouble, and one call of each troubled queue. */
#include "node/calls/internal.h"

#include "base/error_summary.h"
#include "base/memory.h"
#include "catalog/tables/problems.h"
#include "coordinator/problems/rules.h"
#include "coordinator/state/cluster/problems.h"
#include "coordinator/state/instances/process_facts.h"

struct group {
	struct held_calls calls;
	UT_hash_handle hh;
};

struct search {
	struct node *node;
	bool (*awaits_quota)(const struct node *node, const struct job *job);
	struct problem_list *list;
	struct group *groups[HELD_FAILING + 1]; /* by name */
	struct buffer why;
	msec now;
};

/* The oldest instance stands for its group, so that the cause does not change with every look. */
static void count_calls(struct search *search, const struct call *call, struct held_calls calls)
{
	struct arena *arena = &search->list->arena;
	struct group *group;
	calls.instance = call->owner->id;
	calls.of_notice = call_is_of_notice(call);
	if (calls.of_notice && calls.count == 1) {
		rule_calls(search->list, &calls);
		return;
	}
	calls.of_notice = false;
	HASH_FIND(hh, search->groups[calls.how], calls.name.data, calls.name.size, group);
	if (group == NULL) {
		group = arena_alloc(arena, sizeof *group);
		*group = (struct group){.calls = {.how = calls.how, .name = calls.name, .instance = UINT64_MAX}};
		HASH_ADD_KEYPTR(hh, search->groups[calls.how], calls.name.data, calls.name.size, group);
	}
	group->calls.count += calls.count;
	group->calls.by_code |= calls.by_code;
	if (calls.instance < group->calls.instance) {
		char *why = group->calls.why.data != NULL ? (char *)(uintptr_t)group->calls.why.data
		                                          : arena_alloc(arena, PROBLEM_TEXT_MAX);
		size_t size = calls.why.size < PROBLEM_TEXT_MAX ? calls.why.size : PROBLEM_TEXT_MAX;
		if (size > 0)
			memcpy(why, calls.why.data, size);
		group->calls.why = (struct slice){why, size};
		group->calls.instance = calls.instance;
		group->calls.job = call->owner->build != NULL ? call->owner->build->name : SLICE("");
		group->calls.build = call->owner->build != NULL ? call->owner->build->version : 0;
	}
}

/* The runs and activations of a function all need the worker of its workflow. */
static struct slice name_of(const struct call *call)
{
	return call->process->duty == DUTY_CALL ? call->process->name : call->owner->workflow->name;
}

/* A worker that is being replaced, or that waits for a quota, is a problem of its job if it does not start. */
static bool awaits_its_job(const struct search *search, const struct call *call)
{
	const struct node *node = search->node;
	const struct build *build = call_build(node->machine, call);
	const struct job *child = build != NULL ? build_child_job(node->machine, build) : NULL;
	return child != NULL && child->count > 0 &&
	       (search->awaits_quota(node, child) ||
	        catalog_task_stopped_with(node->catalog, child->id, 0, WORKER_EXIT_REPLACE) == 1);
}

static void take_unserved(void *context, uint64_t instance, uint32_t ref, size_t count)
{
	struct search *search = context;
	const struct call *call = machine_call(search->node->machine, instance, ref);
	if (call == NULL || admissions_job_ahead(search->node, call) != NULL) /* That job has the better reason. */
		return;
	buffer_clear(&search->why);
	struct held_calls calls = {.how = HELD_NO_SLOT, .name = name_of(call), .count = count};
	if (dispatch_obstacle(search->node->calls->dispatch, search->now, instance, ref) != OBSTACLE_NO_PLACE)
		buffer_append_string(&search->why, "no slot has been free for longer than problem_quiet");
	else if (strcmp(explain_unserved(search->node, call, &search->why), "no_worker") == 0)
		calls.how = HELD_NO_WORKER;
	else
		calls.how = HELD_NO_PLACE;
	calls.why = buffer_slice(&search->why);
	if (calls.how != HELD_NO_WORKER || !awaits_its_job(search, call))
		count_calls(search, call, calls);
}

/* An attempt that has been running for long is taken to be succeeding. */
static bool has_last_failed(const struct node *node, const struct call *call)
{
	msec patience = machine_settings(node->machine)->problem_after;
	return call->error != NULL && !(call->state == CALL_RUNNING && node_time(node) - call->started_ms > patience);
}

static bool keeps_failing(const struct node *node, const struct call *call)
{
	msec patience = machine_settings(node->machine)->problem_after;
	return has_last_failed(node, call) && node_time(node) - call->called_ms >= patience &&
	       call_has_failed_often(call);
}

static void take_troubled(struct search *search, const struct call *call, size_t count)
{
	struct held_calls calls = {.how = HELD_FAILING, .name = name_of(call), .count = count};
	if (process_is_paused(search->node->machine, call->process))
		return;
	if (ref_is_activation(call->ref)) {
		buffer_clear(&search->why);
		const char *reason = code_obstacle(call, &search->why);
		if (reason == NULL)
			return;
		calls.how = HELD_BLOCKED;
		calls.by_code = strcmp(reason, "lost") != 0 && strcmp(reason, "stalled") != 0;
		calls.why = buffer_slice(&search->why);
		/* A worker that was lost a moment ago is normal while workers are being replaced. */
		if (!calls.by_code && code_affinity_of(call).turn < FAILING_ATTEMPTS)
			return;
	} else if (code_call_is_unreadable(call) && has_last_failed(search->node, call)) {
		calls.how = HELD_BLOCKED;
		calls.by_code = true;
		calls.why = text_slice(call->error);
	} else if (keeps_failing(search->node, call)) {
		buffer_clear(&search->why);
		error_summary_append(&search->why, text_slice(call->error), PROBLEM_SUMMARY_MAX);
		calls.why = buffer_slice(&search->why);
	} else {
		return;
	}
	count_calls(search, call, calls);
}

static void take_process(const struct node *node, const struct process_facts *facts, struct problem_list *list)
{
	if (facts == NULL || facts->failures == 0 || process_is_paused(node->machine, facts->process))
		return;
	bool is_recent = node_time(node) - facts->failed_ms < machine_settings(node->machine)->problem_quiet;
	rule_failing_process(list, &(struct process_failures){facts->process->name, facts->failures, is_recent,
	                                                      facts->failed_instance, text_slice(facts->error)});
}

/* A process that has no calls left cannot succeed again, so its failures are no problem any more. */
static void find_failing_processes(const struct node *node, struct problem_list *list)
{
	for (const struct call_queue *queue = machine_call_queues(node->machine); queue != NULL;
	     queue = queue->hh.next) {
		if ((queue->state == CALLS_READY || queue->state == CALLS_BACKOFF) && queue->calls != 0)
			take_process(node, machine_facts_of(node->machine, queue->process->name), list);
	}
	for (const struct process_facts *facts = machine_process_facts(node->machine); facts != NULL;
	     facts = facts->hh.next) {
		if (facts->unpaused_waits.size != 0)
			take_process(node, facts, list);
	}
}

void calls_find_problems(struct node *node, bool (*awaits_quota)(const struct node *node, const struct job *job),
                         struct problem_list *list)
{
	struct search search = {
		.node = node, .awaits_quota = awaits_quota, .list = list, .now = node->host->clock.now(node->context)};
	msec patience_from = search.now - machine_settings(node->machine)->problem_quiet;
	backlog_count(node);
	dispatch_each_unserved(node->calls->dispatch, patience_from, take_unserved, &search);
	for (const struct call *call = machine_troubled_calls(node->machine); call != NULL;
	     call = LIST_NEXT(call, trouble_link)) {
		if (call->kind == INSTANCE_CALL_PROCESS && call->state < CALL_DONE && !call->owner->paused &&
		    !call->owner->finished && call->entry.queue->state == CALLS_ACTIVE)
			take_troubled(&search, call, 1);
	}
	for (const struct call_queue *queue = machine_call_queues(node->machine); queue != NULL;
	     queue = queue->hh.next) {
		const struct call *call = queue->troubled && queue->calls != 0 ? deferred_sample(node, queue) : NULL;
		if (call != NULL)
			take_troubled(&search, call, queue->calls);
	}
	for (size_t how = 0; how <= HELD_FAILING; how++) {
		for (const struct group *group = search.groups[how]; group != NULL; group = group->hh.next)
			rule_calls(list, &group->calls);
		HASH_CLEAR(hh, search.groups[how]);
	}
	find_failing_processes(node, list);
	buffer_finish(&search.why);
}

struct absent_node {
	const struct node *node;
	struct place_site site;
	bool is_awaited;
};

static void match_absent_node(void *context, uint64_t instance, uint32_t ref, size_t count)
{
	struct absent_node *absent = context;
	const struct call *call = machine_call(absent->node->machine, instance, ref);
	(void)count;
	if (call != NULL && call->process->settings.exec_count + call->process->settings.pool_count > 0 &&
	    dispatch_site_matches(&absent->site, call->process))
		absent->is_awaited = true;
}

bool calls_await_node(const struct node *node, const char *tags)
{
	struct absent_node absent = {.node = node, .site.machine_version = MACHINE_VERSION};
	struct slice *list;
	char *words;
	absent.site.tag_count = tags_of(slice_of(tags), &words, &list);
	absent.site.tags = list;
	dispatch_each_unserved(node->calls->dispatch, MSEC_NEVER, match_absent_node, &absent);
	mem_free(words);
	mem_free(list);
	return absent.is_awaited;
}

/* See problems.h. At most one of its commands is in flight, so each is computed from the rows that it will change. */
#include "node/problems.h"

#include "base/memory.h"
#include "catalog/tables/control.h"
#include "catalog/tables/held.h"
#include "catalog/tables/requests.h"
#include "catalog/tables/retention.h"
#include "coordinator/problems/notice.h"
#include "coordinator/problems/rules.h"
#include "coordinator/state/cluster/problems.h"
#include "node/api/api.h"
#include "node/backups/backups.h"
#include "node/calls/calls.h"
#include "node/cluster/cluster.h"
#include "node/jobs/jobs.h"
#include "node/replication/replication.h"
#include "workflow/registry/trust.h"
#include "workflow/code/start_rules.h"

#define LOOK_MS 1000
#define LOOK_MIN_MS 100
#define LOOK_MAX_MS 30000   /* The process may have been stopped during a look. */
#define HELD_NEWS_FACTOR 10 /* of problem_after, and at least of 1 s */
#define LOOK_SHARE 50       /* Looking takes at most this part of the leader's time, however much is wrong. */

struct problem_watch {
	struct problem_tracker tracker;
	msec next_look;
	msec earliest_look;      /* that LOOK_SHARE allows */
	uint64_t looked_index;   /* the applied index at the last look */
	uint64_t proposed_index; /* of the last command */
	msec news_since;         /* since when there has been something to announce; MSEC_NEVER: there is nothing */
};

/* What one look works with. */
struct look {
	struct node *node;
	struct problem_list found;
	struct problem_rows stored, changes;
	struct buffer receiver; /* the setting notice_workflow */
	struct buffer notice;   /* the arguments of that workflow, if there is something to announce */
	struct notice_reminders reminders;
	bool has_more;       /* news that the notice has no room for */
	bool refusal_is_new; /* the last notice has failed, and that is not stored yet */
	struct catalog_failures workflow;
	int code;
};

static void take_stored(void *context, const struct problem_row *row)
{
	problem_rows_add(context, row);
}

static void take_failed_instance(void *context, const struct catalog_failures *instance)
{
	struct look *look = context;
	struct buffer obstacle = BUFFER_EMPTY;
	struct error ignored;
	look->workflow.id = instance->id;
	look->workflow.error = instance->error;
	/* If the catalog fails, the next query of this look reports that. */
	machine_retry_obstacle(look->node->machine, instance->id, &obstacle, &ignored);
	rule_workflow(&look->found, &look->workflow, obstacle.size == 0);
	buffer_finish(&obstacle);
}

static void note_handler(void *context, const struct definition *workflow)
{
	struct catalog_failures *failures = context;
	if (workflow->rules != NULL && names_share_namespace(workflow->name, failures->name) &&
	    slice_equal(workflow->rules->on_failure, name_short(failures->name)))
		failures->is_handler = true;
}

/* There is no problem once all the failed instances have been retried or deleted. */
static void take_failed_workflow(void *context, const struct catalog_failures *failures)
{
	struct look *look = context;
	look->workflow = *failures;
	registry_each_newest(machine_registry(look->node->machine), note_handler, &look->workflow);
	if (look->code == 0 && rule_workflow_fails(&look->workflow) &&
	    !slice_equal(failures->name, buffer_slice(&look->receiver)))
		look->code = catalog_last_failed_instance(look->node->catalog, failures->name, take_failed_instance,
		                                          look);
}

static void take_early_expiry(void *list, struct slice workflow)
{
	problem_add(list, PROBLEM_KEYS_EXPIRING, workflow,
	            "`retention_count` has deleted instances with an idempotency key before `retention` had passed, "
	            "so a repeated start would run again");
}

static int find_kept_failures(const struct node *node, struct problem_list *list)
{
	uint64_t bytes = 0;
	int code = catalog_excess_held_bytes(node->catalog, &bytes);
	if (code == 0 && bytes != 0)
		problem_add(list, PROBLEM_FAILURES_KEPT, SLICE("cluster"),
		            "failed instances take about %" PRIu64
		            " MiB, which is over a tenth of the disk of the leader's catalog",
		            bytes >> 20);
	return code;
}

static void take_unhandled(void *list, struct slice workflow, uint64_t instance, uint64_t signals)
{
	problem_add(list, PROBLEM_SIGNAL_UNHANDLED, workflow,
	            "workflow %" PRIu64 " has not handled a signal that it had accepted; such signals so far: %" PRIu64,
	            instance, signals)
		->instance = instance;
}

static void take_abandoned(void *list, struct slice workflow, uint64_t instance, uint64_t children)
{
	problem_add(
		list, PROBLEM_CHILD_ABANDONED, workflow,
		"workflow %" PRIu64
		" has ended or restarted without awaiting a child or a task, which stopped it; cases so far: %" PRIu64,
		instance, children)
		->instance = instance;
}

/* Leaves the notice empty if the receiver cannot take it. */
static void prepare_notice(struct look *look, struct problem_rows *announced)
{
	struct buffer unused = BUFFER_EMPTY;
	struct error why;
	look->has_more = notice_write(&look->stored, look->reminders, &look->notice, announced);
	if (machine_accept_notice(look->node->machine, buffer_slice(&look->receiver), buffer_slice(&look->notice),
	                          &unused, &why) == NULL) {
		problem_add(&look->found, PROBLEM_NOTICES_FAILING, SLICE("notices"), "%s", why.text);
		buffer_clear(&look->notice);
	}
	buffer_finish(&unused);
}

/* The problem ends when a later notice is delivered, which may be the one that tells of it. */
static void take_refused_notice(void *context, const struct catalog_failures *notice)
{
	struct look *look = context;
	struct problem *problem = problem_add(&look->found, PROBLEM_NOTICES_FAILING, SLICE("notices"),
	                                      "a notice was refused, and is lost: %.*s", SLICE_ARGS(notice->error));
	problem->instance = notice->id;
	problem->certain = look->refusal_is_new = true;
	for (size_t i = 0; i < look->stored.count; i++)
		look->refusal_is_new = look->refusal_is_new && !notice_row_is_failure(&look->stored.all[i]);
}

static int take_reported(void *context, const struct catalog_key *key)
{
	struct problem_list *list = context;
	rule_reported(list, key->key, key->value);
	return HASH_COUNT(list->of_kind[PROBLEM_EXTENSION_FAILING]) > PROBLEMS_OF_KIND_MAX;
}

static int take_outbox(void *context, const struct catalog_key *key)
{
	struct problem_list *list = context;
	rule_outbox(list, key->key, key->value);
	return HASH_COUNT(list->of_kind[PROBLEM_OUTBOX_UNDELIVERED]) > PROBLEMS_OF_KIND_MAX;
}

static int find_outboxes(const struct node *node, struct problem_list *list)
{
	int code = catalog_keys(node->catalog, SLICE(OUTBOX_KEY_PREFIX), SLICE(""), take_outbox, list);
	for (const struct job *job = machine_jobs_named(node->machine); job != NULL && code == 0;
	     job = job->by_name.next) {
		if (job_kind(job) != JOB_WORKER)
			continue;
		char *prefix = mem_format("%.*s" JOB_KEYS_PREFIX "%.*s/" OUTBOX_KEY_PREFIX,
		                          SLICE_ARGS(name_prefix(job->definition->name)),
		                          SLICE_ARGS(name_short(job->definition->name)));
		code = catalog_keys(node->catalog, slice_of(prefix), SLICE(""), take_outbox, list);
		mem_free(prefix);
	}
	return code < 0 ? code : 0;
}

static bool is_awaited(const struct node *node, const struct node_use *use)
{
	return jobs_await_node(node, use) || calls_await_node(node, use->tags);
}

static void add_if_not_isolated(void *context, const struct definition *definition)
{
	if (trust_is_implied(definition) && !definition->pruned)
		problem_add(context, PROBLEM_NOT_ISOLATED, definition->name,
		            "version %u is older than release 0.11, so it is isolated only on a node with the option "
		            "sandbox",
		            definition->version);
}

static void find_not_isolated(const struct node *node, struct problem_list *problems)
{
	registry_each_newest(machine_registry(node->machine), add_if_not_isolated, problems);
	for (const struct job *job = machine_jobs(node->machine); job != NULL; job = job->hh.next) {
		if (!job_is_personal(job))
			add_if_not_isolated(problems, job->definition);
	}
}

static int find_all(struct look *look)
{
	struct node *node = look->node;
	msec quiet = machine_settings(node->machine)->problem_quiet;
	msec since = node_time(node) > quiet ? node_time(node) - quiet : 0;
	cluster_find_problems(node, is_awaited, &look->found);
	calls_find_problems(node, job_awaits_quota, &look->found);
	tokens_find_problems(node, &look->found);
	find_not_isolated(node, &look->found);
	int code = jobs_find_problems(node, since, &look->found);
	if (code == 0)
		code = backups_find_problems(node, &look->found);
	if (code == 0)
		code = backups_find_missing(node, &look->found);
	if (code == 0 &&
	    (code = catalog_keys(node->catalog, SLICE(PROBLEM_KEY_PREFIX), SLICE(""), take_reported, &look->found)) > 0)
		code = 0;
	if (code == 0)
		code = find_outboxes(node, &look->found);
	if (code == 0)
		code = catalog_early_expiries(node->catalog, since, take_early_expiry, &look->found);
	if (code == 0)
		code = find_kept_failures(node, &look->found);
	if (code == 0)
		code = catalog_unhandled_since(node->catalog, since, take_unhandled, &look->found);
	if (code == 0)
		code = catalog_abandoned_since(node->catalog, since, take_abandoned, &look->found);
	if (code == 0) /* Workflows are counted by the minute. */
		code = catalog_failed_workflows(node->catalog, since - since % 60000, take_failed_workflow, look);
	if (code == 0 && look->receiver.size != 0)
		code = catalog_failed_last_in_queue(node->catalog, SLICE(NOTICE_QUEUE), take_refused_notice, look);
	return code != 0 ? code : look->code;
}

static void propose(struct node *node, const struct problem_rows *rows, struct slice workflow, struct slice args)
{
	struct arena arena = {0};
	Log__ProblemRow *all = arena_alloc(&arena, rows->count * sizeof *all);
	for (size_t i = 0; i < rows->count; i++) {
		const struct problem_row *row = &rows->all[i];
		all[i] = LOG_PROBLEM_ROW(.kind = to_bytes(row->kind), .subject = to_bytes(row->subject),
		                         .severity = to_bytes(row->severity), .cause = to_bytes(row->cause),
		                         .remedy = to_bytes(row->remedy), .since_ms = row->since_ms,
		                         .instance = row->instance, .job = row->job, .ended_ms = row->ended_ms,
		                         .announced = row->announced, .deleted = row->deleted);
	}
	Log__Entry command = ENTRY_PROBLEMS(.rows = LOG_LIST(&arena, all, rows->count), .n_rows = rows->count,
	                                    .workflow = to_bytes(workflow), .args = to_bytes(args));
	node_propose(node, &command, true);
	arena_finish(&arena);
	node->problems->proposed_index = raft_last_index(node->raft);
}

/* A notice waits for more news, and for the previous one to be delivered. */
static int decide(struct look *look, msec now)
{
	struct node *node = look->node;
	struct problem_watch *watch = node->problems;
	struct problem_rows announced = {0};
	const struct tracker_moment moment = {now, node_time(node), machine_settings(node->machine)->problem_after,
	                                      look->receiver.size != 0};
	msec patience = HELD_NEWS_FACTOR * (moment.after > 1000 ? moment.after : 1000);
	look->reminders = (struct notice_reminders){moment.wall, machine_settings(node->machine)->problem_repeat,
	                                            patience};
	bool has_news = moment.notices && notice_is_wanted(&look->stored, look->reminders);
	uint64_t undelivered = 0;
	int code = has_news ? catalog_queue_first(node->catalog, SLICE(NOTICE_QUEUE), &undelivered) : 0;
	watch->news_since = has_news ? msec_earlier(watch->news_since, now) : MSEC_NEVER;
	if (has_news)
		prepare_notice(look, &announced);
	if (undelivered != 0 && now - watch->news_since > patience)
		problem_add(&look->found, PROBLEM_NOTICES_FAILING, SLICE("notices"),
		            "notices wait for workflow %" PRIu64 ", the previous one, to finish", undelivered)
			->instance = undelivered;
	tracker_step(&watch->tracker, moment, &look->found, &look->stored, &look->changes);
	if (code == 0 && look->notice.size != 0 && undelivered == 0 && !look->refusal_is_new &&
	    now - watch->news_since >= moment.after / 3) {
		propose(node, &announced, buffer_slice(&look->receiver), buffer_slice(&look->notice));
		watch->news_since = look->has_more ? now - moment.after / 3 : MSEC_NEVER;
	} else if (code == 0 && look->changes.count != 0) {
		propose(node, &look->changes, SLICE(""), SLICE(""));
	}
	problem_rows_finish(&announced);
	return code;
}

static void look_once(struct node *node, msec now)
{
	struct look look = {.node = node};
	struct error error;
	int code = catalog_problems(node->catalog, take_stored, &look.stored);
	if (code == 0)
		code = catalog_notice_workflow(node->catalog, &look.receiver);
	if (code == 0)
		code = find_all(&look);
	if (code == 0)
		code = decide(&look, now);
	if (code != 0) {
		error_set(&error, code, "cannot read the catalog: %s", catalog_error(node->catalog));
		node_fail(node, &error);
	}
	problem_list_finish(&look.found);
	problem_rows_finish(&look.stored);
	problem_rows_finish(&look.changes);
	buffer_finish(&look.receiver);
	buffer_finish(&look.notice);
}

/* A new leader does not know what is wrong with the instances until it has loaded them. */
static bool may_look(const struct node *node)
{
	return node->ready && !node->draining && !node->installing && !calls_scanning(node) &&
	       !catalog_committing(node->catalog) &&
	       (node->problems == NULL || node->problems->proposed_index <= machine_applied_index(node->machine));
}

static bool is_repaired(const void *node, const struct problem_row *stored)
{
	return job_rolled_out_since(node, stored->job, stored->since_ms);
}

/* Whoever has waited for a rollout should not see the problems that it has repaired. */
void problems_job_changed(struct node *node, uint64_t job)
{
	struct problem_watch *watch = node->problems;
	if (watch != NULL && watch->tracker.sightings != NULL &&
	    job_rolled_out_since(node, job, node_time(node) - LOOK_MS))
		watch->next_look = watch->earliest_look;
}

void problems_turn(struct node *node)
{
	msec now = node->host->clock.now(node->context);
	if (!may_look(node) || (node->problems != NULL && now < node->problems->next_look))
		return;
	if (node->problems == NULL) {
		node->problems = mem_zero(sizeof *node->problems);
		node->problems->news_since = MSEC_NEVER;
		node->problems->tracker = (struct problem_tracker){.is_repaired = is_repaired, .context = node};
	}
	long long began = node->host->clock.now_us(node->context);
	msec pause = msec_earlier(LOOK_MS, LOOK_MIN_MS + machine_settings(node->machine)->problem_after / 3);
	node->problems->looked_index = machine_applied_index(node->machine);
	look_once(node, now);
	long long took = node->host->clock.now_us(node->context) - began;
	histogram_add(&node->metrics.problem_looks, took);
	msec fair = msec_earlier(LOOK_SHARE * took / 1000, LOOK_MAX_MS);
	if (node->problems == NULL)
		return;
	node->problems->earliest_look = now + fair;
	node->problems->next_look = now + (fair > pause ? fair : pause);
}

/* An idle and healthy leader does not wake up for this. It looks whenever its housekeeping wakes it. */
msec problems_deadline(const struct node *node)
{
	const struct problem_watch *watch = node->problems;
	if (watch == NULL || !may_look(node) ||
	    (watch->tracker.sightings == NULL && watch->looked_index == machine_applied_index(node->machine)))
		return MSEC_NEVER;
	return watch->next_look;
}

void problems_forget(struct node *node)
{
	if (node->problems != NULL)
		tracker_finish(&node->problems->tracker);
	mem_free(node->problems);
	node->problems = NULL;
}

bool node_visit_problems(const struct node *node, void (*each)(void *context, const struct problem_row *row),
                         void *context)
{
	if (node->agent || node->installing || !node_ready(node))
		return false;
	/* The node's next write reports a failure of the catalog. */
	return catalog_problems(node->catalog, each, context) == 0;
}

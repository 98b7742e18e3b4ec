/* Collects the facts about jobs, for coordinator/problems/rules.h. */
#include "node/jobs/placing_internal.h"

#include "base/memory.h"
#include "catalog/tables/backups.h"
#include "catalog/tables/jobs/job_history.h"
#include "catalog/tables/jobs/services.h"
#include "coordinator/problems/partitions.h"
#include "coordinator/problems/rules.h"
#include "coordinator/state/jobs/job_builds.h"
#include "coordinator/state/projects/projects.h"

struct search {
	const struct node *node;
	struct problem_list *list;
};

/* An attached job, such as that of `compose run`, has a client that has reported the failure to its user. */
static void take_failed_job(void *context, const struct catalog_failures *failures)
{
	const struct search *search = context;
	struct catalog_job_run run = {0};
	catalog_job_run_read(search->node->catalog, failures->id, &run);
	const struct definition *failed = registry_find(machine_registry(search->node->machine), failures->name,
	                                                run.version);
	if (failed == NULL || failed->kind != DEFINITION_JOB || !failed->job->attached)
		rule_failed_job(search->list, failures);
	buffer_finish(&run.name);
	buffer_finish(&run.args);
}

static void take_failing_task(void *context, const struct catalog_failures *failures)
{
	rule_failing_task(context, failures);
}

static void take_failed_service(void *context, const struct catalog_failures *failures)
{
	rule_failed_service(context, failures);
}

static void take_blocked_project(void *context, const struct catalog_failures *blocked)
{
	const struct search *search = context;
	struct project project;
	uint64_t revision = 0;
	int code = catalog_project_read(search->node->catalog, blocked->name, &project);
	if (code == 0)
		code = project_way_back(search->node->machine, &project, &revision, NULL);
	rule_blocked_project(search->list, blocked, project.is_applied, code == 0 ? revision : 0);
	project_finish(&project);
}

static void take_failed_run(void *context, const struct catalog_failures *run)
{
	rule_failed_run(context, run);
}

/* The second scheduled time after `time`, or 0. */
static msec second_time_after(const struct node *node, const struct job *job, msec time)
{
	const struct job_settings *settings = job->definition->job;
	struct timetable timetable;
	struct timetable_fault fault;
	struct timetable_zone zone;
	struct error unused;
	bool known = timetable_parse(settings->schedule, &timetable, &fault) &&
	             node_zone(node, settings->timezone, &zone, &unused) == 0;
	for (int i = 0; i < 2 && time != 0; i++)
		time = known ? timetable_next(&timetable, &zone, time) : 0;
	return time;
}

/* A run that never ends keeps all later ones from starting, unless runs may overlap or replace each other. */
static void look_at_runs(const struct node *node, const struct job *job, struct problem_list *list)
{
	enum job_overlap overlap = job->definition->job->overlap;
	const struct job *run = LIST_FIRST(&job->runs);
	if (run == NULL || overlap == JOB_OVERLAP_ALLOW || overlap == JOB_OVERLAP_REPLACE ||
	    node_time(node) - run->submitted_ms < machine_settings(node->machine)->problem_quiet)
		return;
	msec second = second_time_after(node, job, run->submitted_ms);
	if (second != 0 && second < node_time(node))
		problem_add(list, PROBLEM_SCHEDULE_OVERDUE, job->definition->name,
		            "two scheduled times have passed while run %" PRIu64 " has not ended", run->id)
			->job = run->id;
}

static int look_at_schedule(const struct node *node, const struct job *job, struct problem_list *list)
{
	if (job->schedule.paused)
		return 0;
	if (job->error != NULL) {
		struct problem *problem = problem_add(list, PROBLEM_SCHEDULE_FAILING, job->definition->name, "%s",
		                                      job->error->data);
		problem->job = job->id;
		problem_remedy(list, problem, "Install the package tzdata on all servers.");
	}
	if (!slice_is(job->definition->name, BACKUP_JOB_NAME))
		look_at_runs(node, job, list);
	return job->failed > 0 ? catalog_failed_last_run(node->catalog, job->id, take_failed_run, list) : 0;
}

/* Backups are paused with their schedule, and in any cluster but the one that may take them. Returns 1, 0 or an ERR_ code. */
static int backups_are_paused(const struct node *node, const struct job *job)
{
	struct buffer allowed = BUFFER_EMPTY;
	struct catalog_key key;
	int code = catalog_key_read(node->catalog, SLICE(BACKUP_KEY_CLUSTER), &key, &allowed);
	bool restored = allowed.size != 0 && !slice_is(buffer_slice(&allowed), node->identity.cluster_id);
	buffer_finish(&allowed);
	return code < 0 ? code : restored || job->schedule.paused;
}

static int look_at_ancestor(const struct node *node, struct problem_list *list)
{
	struct buffer id = BUFFER_EMPTY;
	struct catalog_key key;
	char *name = mem_format(BACKUP_KEY_ANCESTOR "%s", node->identity.cluster_id);
	int code = catalog_key_read(node->catalog, slice_of(name), &key, &id);
	if (id.size != 0)
		problem_remedy(list,
		               problem_add(list, PROBLEM_ANCESTOR_RUNNING, SLICE("repository"),
		                           "the old cluster has taken the backup %s since this one took over",
		                           buffer_string(&id)),
		               "Both may answer clients and run jobs. Stop the nodes of one, and keep their data. If "
		               "this cluster remains, then run: clusterctl backup take-over");
	mem_free(name);
	buffer_finish(&id);
	return code < 0 ? code : 0;
}

/* A success that is older than `retention` has been deleted, so the count begins no earlier. */
static int look_at_backups(const struct node *node, const struct job *job, struct problem_list *list)
{
	bool failed;
	msec time = 0;
	msec kept_from = node_time(node) - machine_settings(node->machine)->retention;
	int paused = backups_are_paused(node, job);
	int code = paused < 0 ? paused : catalog_last_runs(node->catalog, job->id, &failed, &time);
	if (time == 0)
		time = job->completed > 0 && kept_from > job->submitted_ms ? kept_from : job->submitted_ms;
	rule_backup(list, job->id, paused == 1, second_time_after(node, job, time), node_time(node));
	return code != 0 ? code : look_at_ancestor(node, list);
}

static uint32_t count_unplaced(const struct node *node, const struct job *job)
{
	uint32_t waiting = scheduler_waiting(node->placing->scheduler, job->id);
	uint32_t delayed = waiting > 0 ? scheduler_delayed(node->placing->scheduler, job->id) : 0;
	bool paused = job->schedule.paused || machine_settings(node->machine)->paused;
	return waiting > delayed && !paused ? waiting - delayed : 0;
}

struct planned_stops {
	const struct node *node;
	const struct job *job;
	struct job_facts *facts;
};

static void excuse_task(void *context, uint32_t task)
{
	const struct planned_stops *stops = context;
	struct placing *placing = stops->node->placing;
	const struct allocation *one;
	HASH_FIND(by_task, stops->job->allocations, &task, sizeof task, one);
	if (task >= stops->job->count || (one != NULL && task_health(stops->node, one) == HEALTH_GOOD))
		return;
	bool placed = one != NULL && one->phase == ALLOCATION_PLACED;
	stops->facts->desired--;
	if (placed && homes_wait_of(placing, one->id) == TASK_WAIT_VOLUME_EXPORTED)
		stops->facts->unplaced--;
}

/* A task that the running backup has stopped is not expected until that run ends, unless it fails meanwhile.
 * Why a task has ended is known only once its end is applied. */
static int excuse_planned_stops(const struct node *node, const struct job *job, struct job_facts *facts)
{
	struct planned_stops stops = {node, job, facts};
	if (facts->healthy >= facts->desired ||
	    (job->definition->job->volume_count == 0 && job->definition->job->backup.size == 0))
		return 0;
	for (const struct allocation *one = job->allocations; one != NULL; one = one->by_task.next)
		facts->healthy += one->phase == ALLOCATION_RUNS && placing_is_ending(node->placing, one->id);
	return catalog_backup_stops(node->catalog, job->id, SLICE(BACKUP_JOB_NAME), excuse_task, &stops);
}

/* A worker that has asked to be replaced is not expected until its successor is healthy, or has failed. */
static int excuse_replaced_workers(const struct node *node, const struct job *job, struct job_facts *facts)
{
	struct planned_stops stops = {node, job, facts};
	for (uint32_t task = 0; job_is_build(job) && task < job->count && facts->healthy < facts->desired; task++) {
		int code = catalog_task_stopped_with(node->catalog, job->id, task, WORKER_EXIT_REPLACE);
		if (code < 0)
			return code;
		if (code == 1)
			excuse_task(&stops, task);
	}
	return 0;
}

static bool is_drained(const struct node *node, const char *name)
{
	const struct node_use *use = machine_nodes(node->machine);
	while (use != NULL && (use->drain == DRAIN_NONE || use->left || strcmp(use->name, name) != 0))
		use = use->hh.next;
	return use != NULL;
}

/* A replica is not expected while the node of its volumes is drained. */
static void look_at_replicas(const struct node *node, const struct job *job, struct job_facts *facts)
{
	struct volume_home home;
	if (job->definition->job->serves.kind == JOB_CHECK_NONE)
		return;
	facts->none_serves = facts->healthy > 0;
	for (const struct allocation *one = job->allocations; one != NULL; one = allocation_next(one))
		facts->none_serves = facts->none_serves && (!one->serving || !one->use->alive) &&
		                     one->definition->job->serves.kind != JOB_CHECK_NONE;
	for (uint32_t task = 0; task < job->count && job->definition->job->volume_count > 0; task++) {
		const struct allocation *one;
		HASH_FIND(by_task, job->allocations, &task, sizeof task, one);
		if ((one != NULL && task_health(node, one) == HEALTH_GOOD) ||
		    machine_volume_home(node->machine, job->definition, task, &home) != 0 ||
		    !is_drained(node, home.node))
			continue;
		facts->desired -= facts->desired > 0;
		facts->unplaced -= one == NULL && facts->unplaced > 0;
	}
}

static int look_at_crashes(const struct node *node, const struct job *job, const struct job_facts *facts,
                           struct problem_list *list)
{
	struct buffer last = BUFFER_EMPTY;
	msec times[CRASHES_COUNTED] = {0};
	int code = verdicts_find_crashes(node, job, times, &last);
	rule_crashes(list, facts, times, buffer_slice(&last), machine_settings(node->machine)->problem_quiet,
	             node_time(node));
	buffer_finish(&last);
	return code < 0 ? code : 0;
}

/* A build that is being deployed or checked has no work yet, and a deadline of its own. */
static bool is_next_build(const struct node *node, const struct job *job)
{
	const struct build *build = machine_build(node->machine, job->definition);
	const struct build *current = machine_current_build(node->machine, job->definition->name);
	return build != NULL && current != NULL && build != current &&
	       (build->state == BUILD_CANDIDATE || build_is_rolling_out(node->machine, build));
}

/* A healthy task is named only if all are, because then the check `serves` is what fails. */
static void explain_checks(const struct node *node, const struct job *job, bool all_are_healthy, struct buffer *out)
{
	for (const struct allocation *one = job->allocations; one != NULL && out->size < PROBLEM_CAUSE_MAX;
	     one = allocation_next(one)) {
		const char *cause = placing_check_cause(node->placing, one->id);
		if (cause != NULL && one->use->alive && placing_stays(node->placing, one) &&
		    (all_are_healthy || task_health(node, one) != HEALTH_GOOD))
			buffer_format(out, "; task %u on %s: %s", one->task, one->use->name, cause);
	}
}

static int look_at_service(const struct node *node, const struct job *job, struct problem_list *list)
{
	struct buffer why = BUFFER_EMPTY;
	struct buffer checks = BUFFER_EMPTY;
	struct job_metrics tasks = {0};
	struct job_facts facts = {.name = job->definition->name, .id = job->periodic != NULL ? job->parent : job->id};
	if (job_kind(job) != JOB_WORKER) { /* Its builds are services. */
		job_count_tasks(node, job, &tasks);
		facts.desired = is_next_build(node, job) ? 0 : tasks.desired;
		facts.healthy = tasks.healthy;
		facts.unplaced = count_unplaced(node, job) + homes_count_waiting(node, job);
	}
	int code = excuse_planned_stops(node, job, &facts);
	code = code != 0 ? code : excuse_replaced_workers(node, job, &facts);
	look_at_replicas(node, job, &facts);
	if (facts.unplaced > 0)
		plan_why(node, job, &why);
	if (job_kind(job) == JOB_SYSTEM && tasks.desired == 0) { /* It has a reason only if no node matches. */
		scheduler_explain(node->placing->scheduler, job->id, &why);
		facts.unplaced = why.size != 0;
	}
	facts.why_unplaced = buffer_slice(&why);
	facts.is_over_quota = job_awaits_quota(node, job);
	explain_checks(node, job, facts.none_serves && facts.healthy + facts.unplaced >= facts.desired, &checks);
	facts.why_unhealthy = buffer_slice(&checks);
	verdicts_describe(node, job, &facts);
	if (facts.healthy >= facts.desired && rebalance_is_needed(node, job))
		problem_add(list, PROBLEM_REPLICAS_TOGETHER, facts.name,
		            "several of its tasks share a node, while another node has room and runs none")
			->job = job->id;
	rule_job(list, &facts);
	buffer_finish(&checks);
	buffer_finish(&why);
	return code != 0 ? code : look_at_crashes(node, job, &facts, list);
}

/* A needed job that has yet to start or to complete either does so, or has a problem of its own. */
static bool waits_in_vain(const struct node *node, const struct job *job)
{
	const struct job_settings *settings = job->definition->job;
	for (uint32_t i = 0; i < settings->need_count; i++) {
		struct catalog_job_outcome last;
		const struct job *needed = machine_job_named(node->machine, settings->needs[i]);
		if (needed != NULL ? needed->started_ms == 0 || job_kind(needed) == JOB_PERIODIC
		                   : catalog_job_newest(node->catalog, settings->needs[i], &last) != 0 || last.active)
			return false;
	}
	return true;
}

/* A batch job that waits for its turn on a busy cluster is no problem. One whose turn never comes is. */
static void look_at_batch(const struct node *node, const struct job *job, struct problem_list *list)
{
	struct buffer why = BUFFER_EMPTY;
	struct error error;
	struct job_facts facts = {.name = job->definition->name, .id = job->id};
	facts.unplaced = count_unplaced(node, job) + homes_count_waiting(node, job);
	if (facts.unplaced == 0)
		return;
	if (job_explain_secrets(node, job, &why) == NULL && !homes_explain(node, job, &why)) {
		if (placing_check(node, job->definition, &error) != 0)
			buffer_append_string(&why, error.text);
		else if (scheduler_is_stuck(node->placing->scheduler, job->id))
			scheduler_explain(node->placing->scheduler, job->id, &why);
		else if (waits_in_vain(node, job))
			job_awaits_others(node, job, &why);
	}
	facts.why_unplaced = buffer_slice(&why);
	facts.waiting_calls = why.size != 0 ? job_waiting_calls(node, job) : 0;
	if (why.size != 0)
		rule_job(list, &facts);
	buffer_finish(&why);
}

int jobs_find_problems(struct node *node, msec since, struct problem_list *list)
{
	struct table examined = {0}; /* the definitions of batch jobs, of which thousands may wait */
	int code = 0;
	for (const struct job *job = machine_jobs(node->machine); job != NULL && code == 0; job = job->hh.next) {
		if (job->state == JOB_STOPPING || !node->placing->leading || job_is_personal(job))
			continue;
		if (job_kind(job) == JOB_PERIODIC)
			code = look_at_schedule(node, job, list);
		else if (job_kind(job) != JOB_BATCH)
			code = look_at_service(node, job, list);
		else if (job->live == homes_count_waiting(node, job) && !job_is_workflow_run(job) &&
		         table_add(&examined, (uintptr_t)job->definition, 1) == 1)
			look_at_batch(node, job, list);
		if (job_kind(job) == JOB_BATCH && job->failed >= CRASHES_COUNTED &&
		    problem_find(list, PROBLEM_JOB_FAILING, job->definition->name) == NULL)
			code = catalog_failing_task(node->catalog, job->id, take_failing_task, list);
		if (code == 0 && job_kind(job) == JOB_PERIODIC && slice_is(job->definition->name, BACKUP_JOB_NAME))
			code = look_at_backups(node, job, list);
	}
	table_finish(&examined);
	job_waits_find_problems(node, list);
	rule_partitions(list, node->machine);
	if (code == 0)
		code = volume_stamps_find_problems(node, list);
	if (code == 0)
		code = catalog_failed_services(node->catalog, take_failed_service, list);
	if (code == 0)
		code = catalog_blocked_projects(node->catalog, take_blocked_project, &(struct search){node, list});
	for (struct problem *service = list->of_kind[PROBLEM_SERVICE_UNHEALTHY];
	     service != NULL && machine_settings(node->machine)->paused; service = service->hh.next)
		problem_remedy(list, service,
		               "No task starts while the cluster is paused. To resume it, run: "
		               "clusterctl setting set paused false");
	return code != 0 ? code
	                 : catalog_failed_jobs(node->catalog, since, take_failed_job, &(struct search){node, list});
}

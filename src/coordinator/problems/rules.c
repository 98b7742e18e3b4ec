/* See rules.h. */
#include "coordinator/problems/rules.h"
#include "base/error_summary.h"
#include "base/json_reader.h"
#include "coordinator/verdict.h"
#include "records/namespace.h"

#include <inttypes.h>
#include <stdlib.h>

static const char *plural(uint64_t count)
{
	return count == 1 ? "" : "s";
}

/* --- workflows --- */

static const char *summary_of(struct problem_list *list, struct slice error)
{
	struct buffer summary = BUFFER_EMPTY;
	error_summary_append(&summary, error, PROBLEM_SUMMARY_MAX);
	const char *kept = arena_string(&list->arena, buffer_slice(&summary));
	buffer_finish(&summary);
	return kept;
}

bool rule_workflow_fails(const struct catalog_failures *failures)
{
	uint64_t failed = failures->failed > failures->retried ? failures->failed - failures->retried : 0;
	return failures->is_handler ? failed != 0 : 10 * failed > failed + failures->completed;
}

void rule_workflow(struct problem_list *list, const struct catalog_failures *failures, bool can_retry)
{
	if (!rule_workflow_fails(failures))
		return;
	uint64_t failed = failures->failed - failures->retried;
	uint64_t all = failed + failures->completed;
	struct problem *problem = problem_add(list, PROBLEM_WORKFLOW_FAILING, failures->name,
	                                      "%" PRIu64 " of %" PRIu64 " instance%s failed recently: %s", failed, all,
	                                      plural(all), summary_of(list, failures->error));
	problem->instance = failures->id;
	if (!can_retry)
		problem_remedy(
			list, problem,
			"Correct the cause. A retry of the last instance would be refused, as after a compensation. "
			"For the reason and what to do instead, see: clusterctl workflow show %" PRIu64,
			failures->id);
}

void rule_calls(struct problem_list *list, const struct held_calls *calls)
{
	static const struct {
		enum problem_kind kind;
		const char *noun, *one, *several;
	} forms[] = {
		[HELD_BLOCKED] = {PROBLEM_WORKFLOW_BLOCKED, "instance", "is blocked", "are blocked"},
		[HELD_NO_WORKER] = {PROBLEM_NO_WORKER, "call", "waits", "wait"},
		[HELD_NO_PLACE] = {PROBLEM_STEP_UNPLACEABLE, "call", "waits", "wait"},
		[HELD_NO_SLOT] = {PROBLEM_STEP_WAITING, "call", "waits", "wait"},
		[HELD_FAILING] = {PROBLEM_STEP_FAILING, "call", "keeps failing", "keep failing"},
	};
	struct problem *problem;
	if (calls->of_notice)
		problem = problem_add(list, PROBLEM_NOTICES_FAILING, SLICE("notices"),
		                      "a notice is not delivered: %.*s", SLICE_ARGS(calls->why));
	else
		problem = problem_add(list, forms[calls->how].kind, calls->name, "%zu %s%s %s: %.*s", calls->count,
		                      forms[calls->how].noun, plural(calls->count),
		                      calls->count == 1 ? forms[calls->how].one : forms[calls->how].several,
		                      SLICE_ARGS(calls->why));
	problem->instance = calls->instance;
	/* A call counts as failing only when it has been retried for problem_after. */
	problem->certain = calls->by_code || problem->kind == PROBLEM_STEP_FAILING;
	if (problem->kind == PROBLEM_STEP_FAILING && calls->job.size != 0)
		problem_remedy(list, problem,
		               "Correct the cause; see `clusterctl workflow logs %" PRIu64 "`. Instances stay on their "
		               "build, so if you deploy a fix or revert, then run: clusterctl workflow move --all "
		               "--build %.*s@%u",
		               calls->instance, SLICE_ARGS(calls->job), calls->build);
}

/* Behind a backlog, no call may get as far as its third attempt. The next success ends this, so it is not certain. */
void rule_failing_process(struct problem_list *list, const struct process_failures *failures)
{
	if (failures->count < FAILING_ATTEMPTS || !failures->is_recent ||
	    problem_find(list, PROBLEM_STEP_FAILING, failures->name) != NULL)
		return;
	struct problem *problem = problem_add(list, PROBLEM_STEP_FAILING, failures->name,
	                                      "its last %" PRIu64 " attempts have all failed: %s", failures->count,
	                                      summary_of(list, failures->error));
	problem->instance = failures->instance;
	problem->certain = false;
	problem_remedy(list, problem,
	               "Correct the cause. `clusterctl process pause %.*s` keeps its calls from using up their retries "
	               "meanwhile. See: clusterctl workflow logs %" PRIu64,
	               SLICE_ARGS(failures->name), failures->instance);
}

/* --- jobs --- */

/* A cause has one line, but all lines matter: of the end of stderr, or of the reasons why nodes do not suit. */
static const char *in_one_line(struct problem_list *list, struct slice text)
{
	struct buffer line = BUFFER_EMPTY;
	buffer_append_in_one_line(&line, text);
	const char *kept = arena_string(&list->arena, slice_of(buffer_string(&line)));
	buffer_finish(&line);
	return kept;
}

/* A remedy may be followed late or twice, and a second revert without a version would go elsewhere. */
static void rule_rollout(struct problem_list *list, const struct job_facts *job)
{
	if (job->rolling == ROLLING_PAUSED) {
		struct problem *paused = problem_add(list, PROBLEM_ROLLOUT_PAUSED, job->name,
		                                     "the canaries are healthy, and await promotion");
		paused->job = job->id;
		if (job->way_back != 0)
			problem_remedy(list, paused,
			               "Go back with `clusterctl job revert %" PRIu64
			               " %u`, or run: clusterctl job promote %" PRIu64,
			               job->id, job->way_back, job->id);
	}
	if (job->rolling != ROLLING_FAILED && job->rolling != ROLLING_REVERTED)
		return;
	struct problem *problem = problem_add(list, PROBLEM_ROLLOUT_FAILED, job->name, "the rollout failed%s: %s",
	                                      job->rolling == ROLLING_REVERTED ? " and was reverted" : "",
	                                      in_one_line(list, job->why_rollout_failed));
	problem->job = job->id;
	if (job->rolling == ROLLING_FAILED && job->way_back != 0)
		problem_remedy(list, problem,
		               "Run a corrected version; see `clusterctl job status %" PRIu64
		               "`. To go back instead, run: clusterctl job revert %" PRIu64 " %u",
		               job->id, job->id, job->way_back);
}

/* A quota that is reached works as intended, so it is only a warning. */
static void rule_quota(struct problem_list *list, const struct job_facts *job)
{
	struct problem *problem = problem_add(list, PROBLEM_JOB_WAITING, job->name, "%u task%s cannot start: %s",
	                                      job->unplaced, plural(job->unplaced),
	                                      in_one_line(list, job->why_unplaced));
	problem->job = job->id;
	problem_remedy(list, problem, "Stop other work of the namespace, or ask an administrator for a higher quota.");
}

/* Some tasks are expected to be missing during a rollout, but a service that has none is down. */
void rule_job(struct problem_list *list, const struct job_facts *job)
{
	rule_rollout(list, job);
	if (job->is_over_quota && job->unplaced > 0)
		rule_quota(list, job);
	else if (job->waiting_calls > 1)
		problem_add(list, PROBLEM_JOB_UNPLACEABLE, job->name,
		            "%" PRIu64 " calls wait, and job %" PRIu64 " cannot start: %s", job->waiting_calls, job->id,
		            in_one_line(list, job->why_unplaced))
			->job = job->id;
	else if (job->unplaced > 0)
		problem_add(list, PROBLEM_JOB_UNPLACEABLE, job->name, "%u task%s cannot start: %s", job->unplaced,
		            plural(job->unplaced), in_one_line(list, job->why_unplaced))
			->job = job->id;
	if (job->healthy + job->unplaced < job->desired && (job->rolling != ROLLING_ON || job->healthy == 0))
		problem_add(list, PROBLEM_SERVICE_UNHEALTHY, job->name, "%u of %u tasks are healthy%s", job->healthy,
		            job->desired, in_one_line(list, job->why_unhealthy))
			->job = job->id;
	else if (job->none_serves)
		problem_add(list, PROBLEM_SERVICE_UNHEALTHY, job->name, "no task passes the check `serves`%s",
		            in_one_line(list, job->why_unhealthy))
			->job = job->id;
}

void rule_blocked_project(struct problem_list *list, const struct catalog_failures *project, bool is_applied,
                          uint64_t way_back)
{
	struct problem *problem = problem_add(list, PROBLEM_PROJECT_BLOCKED, project->name,
	                                      "services that were not started or updated: %" PRIu64 "; %.*s",
	                                      project->failed, SLICE_ARGS(project->error));
	const char *where = name_prefix(project->name).size != 0 ? " in the project's namespace" : "";
	if (is_applied)
		problem_remedy(list, problem, "Correct the job that has failed. Then run `clusterctl apply` again%s%s.",
		               where, way_back != 0 ? ", or `clusterctl project revert`" : "");
	else if (way_back != 0)
		problem_remedy(
			list, problem,
			"Correct any service that has failed. Then run `clusterctl compose up --wait` again%s, or "
			"`clusterctl compose -p %.*s revert %" PRIu64 "`.",
			where, SLICE_ARGS(project->name), way_back);
}

/* No quiet period lies between the crashes, so the problem ends only with one. */
void rule_crashes(struct problem_list *list, const struct job_facts *job, const msec times[CRASHES_COUNTED],
                  struct slice last, msec quiet, msec now)
{
	if (!verdict_crashes_repeat(times, CRASHES_COUNTED, quiet, now))
		return;
	problem_add(list, PROBLEM_SERVICE_CRASHING, job->name,
	            "its tasks have failed %d times or more, most recently: %s", CRASHES_COUNTED,
	            summary_of(list, last))
		->job = job->id;
}

void rule_waiting_job(struct problem_list *list, struct slice name, uint64_t id, struct slice why)
{
	problem_add(list, PROBLEM_JOB_WAITING, name, "job %" PRIu64 " has waited for longer than problem_quiet: %s", id,
	            in_one_line(list, why))
		->job = id;
}

void rule_failed_service(struct problem_list *list, const struct catalog_failures *failures)
{
	problem_add(list, PROBLEM_SERVICE_FAILED, failures->name, "the job has failed, and is not restarted: %s",
	            summary_of(list, failures->error))
		->job = failures->id;
}

void rule_failing_task(struct problem_list *list, const struct catalog_failures *failures)
{
	problem_add(list, PROBLEM_JOB_FAILING, failures->name, "a task of job %" PRIu64 " keeps failing: %s",
	            failures->id, summary_of(list, failures->error))
		->job = failures->id;
}

/* The jobs that `clusterctl backup` runs for a user have told that user of their failure. */
void rule_failed_job(struct problem_list *list, const struct catalog_failures *failures)
{
	if (slice_is(failures->name, BACKUP_JOB_NAME "_tool") || slice_is(failures->name, BACKUP_JOB_NAME "_setup"))
		return;
	problem_add(list, PROBLEM_JOB_FAILED, failures->name, "job %" PRIu64 " failed: %s", failures->id,
	            summary_of(list, failures->error))
		->job = failures->id;
}

static void rule_ingress(struct problem_list *list, uint64_t run, const char *line)
{
	const char *cause = strstr(line, "clusterctl: ");
	const char *remedy = NULL; /* the last, since the cause quotes the authority */
	for (const char *at = cause; at != NULL && (at = strstr(at, CERTIFICATES_REMEDY)) != NULL; at++)
		remedy = at;
	cause = remedy != NULL ? cause + strlen("clusterctl: ") : line;
	struct problem *problem = problem_add(list, PROBLEM_CERTIFICATE, SLICE("ingress"), "%.*s",
	                                      remedy != NULL ? (int)(remedy - cause) : (int)strlen(cause), cause);
	problem->job = run;
	problem_remedy(list, problem, "%s",
	               remedy != NULL ? remedy + strlen(CERTIFICATES_REMEDY)
	                              : "The check itself has failed. See: clusterctl job logs " CERTIFICATES_JOB
	                                " --stderr");
}

void rule_failed_run(struct problem_list *list, const struct catalog_failures *run)
{
	const char *error = summary_of(list, run->error);
	struct slice last = run->error; /* a failed backup ends its output with the cause */
	for (const char *end; (end = memchr(last.data, '\n', last.size > 0 ? last.size - 1 : 0)) != NULL;)
		last = (struct slice){end + 1, last.size - (size_t)(end + 1 - last.data)};
	if (slice_is(run->name, CERTIFICATES_JOB))
		rule_ingress(list, run->id, in_one_line(list, last));
	else if (slice_is(run->name, BACKUP_JOB_NAME))
		problem_add(list, PROBLEM_BACKUP_FAILED, SLICE("repository"), "%s", in_one_line(list, last))->job =
			run->id;
	else
		problem_add(list, PROBLEM_SCHEDULE_FAILING, run->name, "the last run failed: %s", error)->job = run->id;
}

void rule_backup(struct problem_list *list, uint64_t job, bool paused, msec second_due_ms, msec now)
{
	bool late = second_due_ms != 0 && now > second_due_ms;
	if (!paused && (!late || problem_find(list, PROBLEM_BACKUP_FAILED, SLICE("repository")) != NULL))
		return;
	struct problem *problem = problem_add(list, PROBLEM_BACKUP_OVERDUE, SLICE("repository"), "%s",
	                                      paused ? "backups are paused"
	                                             : "two scheduled times have passed without a finished backup");
	problem->job = job;
	if (paused)
		problem_remedy(list, problem,
		               "Unless another cluster uses the repository, run: clusterctl backup resume");
}

/* --- nodes --- */

static void rule_snapshots_and_logs(struct problem_list *list, const struct node_facts *node)
{
	if (node->faults & FAULT_SNAPSHOT_NO_ROOM)
		problem_add(list, PROBLEM_SNAPSHOT_FAILING, node->name,
		            "a snapshot of the catalog does not fit on the disk, or within backup-max");
	if (node->faults & FAULT_SNAPSHOT_FAILED)
		problem_add(list, PROBLEM_SNAPSHOT_FAILING, node->name,
		            "a snapshot of the catalog could not be written or verified");
	if (node->faults & FAULT_SNAPSHOT_OVERDUE)
		problem_add(list, PROBLEM_SNAPSHOT_FAILING, node->name, "a snapshot of the catalog is overdue");
	if (node->faults & FAULT_LOGS_STUCK)
		problem_add(list, PROBLEM_LOG_FORWARDING, node->name, "the node cannot forward logs");
	if (node->faults & FAULT_LOGS_DROPPED)
		problem_add(list, PROBLEM_LOG_FORWARDING, node->name,
		            "within the last ten minutes, output was deleted before it could be forwarded");
}

static const char *refusal_cause(unsigned faults)
{
	if (faults & FAULT_BELOW_RESERVE)
		return "the disk of its data directory is nearly full";
	if (faults & FAULT_NO_NEW_FILES)
		return "the disk of its data directory has no inodes or space for new files";
	if (faults & FAULT_CATALOG_LOCKED)
		return "another program holds a write lock on its catalog.db";
	if (faults & FAULT_CATALOG_READER)
		return "a long-running reader of its catalog.db blocks checkpoints";
	return "its disk is full or another program holds its catalog"; /* The cause has not arrived yet. */
}

static void rule_disks(struct problem_list *list, const struct node_facts *node)
{
	struct slice other = node->disk_fault.size != 0 ? node->disk_fault : SLICE("a disk of the node lacks room");
	struct slice user = node->disk_user.size != 0 ? node->disk_user : SLICE("");
	const char *colon = user.size != 0 ? ": " : "";
	if (node->refuses)
		problem_add(list, PROBLEM_DISK_FULL, node->name, "the node rejects new work, because %s%s%.*s",
		            refusal_cause(node->faults), colon, SLICE_ARGS(user));
	else if (node->faults & FAULT_DISK_LOW)
		problem_add(list, PROBLEM_DISK_LOW, node->name, "less than %d MiB are free for the data directory",
		            DISK_LOW_MIB);
	if (node->faults & (FAULT_OTHER_DISK_LOW | FAULT_OTHER_DISK_FULL))
		problem_add(list, node->faults & FAULT_OTHER_DISK_FULL ? PROBLEM_DISK_FULL : PROBLEM_DISK_LOW,
		            node->name, "%.*s%s%.*s", SLICE_ARGS(other), node->refuses ? "" : colon,
		            node->refuses ? 0 : (int)user.size, user.data);
	if (node->job_files.size != 0 && json_check(node->job_files, NULL) == 0)
		problem_add(list, PROBLEM_JOB_FILES_LARGE, node->name,
		            "the files and output of batch jobs take %lld MiB, a tenth of the disk or more; "
		            "job %lld has %lld MiB",
		            json_number(json_at(node->job_files, 0)), json_number(json_at(node->job_files, 1)),
		            json_number(json_at(node->job_files, 2)))
			->job = (uint64_t)json_number(json_at(node->job_files, 1));
	if (node->sync_ms > 0)
		problem_add(list, PROBLEM_DISK_SLOW, node->name, "a sync takes about %lld ms",
		            (long long)node->sync_ms);
}

/* What an absent node has last said of itself is out of date, except that it may explain the absence. */
void rule_node(struct problem_list *list, const struct node_facts *node)
{
	if (node->faults & FAULT_ADDRESS_LOST)
		problem_add(list, PROBLEM_ADDRESS_CHANGED, node->name,
		            "the node advertises %.*s, which its machine no longer has", SLICE_ARGS(node->address));
	/* This names a cause. It replaces neither node_unreachable nor disk_full, because alerts depend on those. */
	if (node->disk_hangs)
		problem_add(list, PROBLEM_DISK_HUNG, node->name,
		            "the daemon is waiting for a disk that does not respond");
	if (node->faults & FAULT_DAMAGED)
		problem_add(list, PROBLEM_NODE_DAMAGED, node->name,
		            "the node has stopped, because it found its catalog or its log damaged or changed");
	else if (node->faults & FAULT_LOG_CONFLICT)
		problem_remedy(list,
		               problem_add(list, PROBLEM_NODE_UNREACHABLE, node->name,
		                           "the server has stopped, because its log conflicts with the leader's"),
		               "Keep its data directory, which may have the only copy of acknowledged changes. Save "
		               "them there with `clusterd --salvage FILE`, and see docs/reference/recovery.md.");
	else if (node->responds && node->one_way && !node->excused)
		problem_add(
			list, PROBLEM_NODE_UNREACHABLE, node->name,
			"the leader reaches the node at %.*s, but the node's connections to the leader get no response",
			SLICE_ARGS(node->address));
	else if (!node->responds && node->outbound && !node->excused)
		problem_add(list, PROBLEM_NODE_UNREACHABLE, node->name,
		            "the node does not respond; it accepts no connections, so it must connect to the servers");
	else if ((!node->responds || !node->reached) && !node->excused)
		problem_add(list, PROBLEM_NODE_UNREACHABLE, node->name, "%s at %.*s",
		            node->responds ? "the node gossips, but the leader cannot connect to it"
		                           : "the node does not respond",
		            SLICE_ARGS(node->address));
	if (!node->responds)
		return;
	rule_snapshots_and_logs(list, node);
	rule_disks(list, node);
	if (node->faults & FAULT_EXTENSION_FAILED)
		problem_add(list, PROBLEM_EXTENSION_FAILING, node->name,
		            "the node could not load one of its extensions");
	if (node->faults & FAULT_REPAIRED)
		problem_add(list, PROBLEM_NODE_REPAIRED, node->name,
		            "the node found damaged files, and has replaced them");
	if (node->full_pool.size != 0)
		problem_add(list, PROBLEM_POOL_FULL, node->name, "%.*s", SLICE_ARGS(node->full_pool));
	if (node->network_fault.size != 0)
		problem_add(list, PROBLEM_NETWORK_FAILING, node->name, "%.*s", SLICE_ARGS(node->network_fault));
	if (llabs(node->clock_ahead) > CLOCK_TOLERANCE_MS)
		problem_add(list, PROBLEM_CLOCK_WRONG, node->name, "the clock is %lld s %s the other servers",
		            (llabs(node->clock_ahead) + 500) / 1000, node->clock_ahead > 0 ? "ahead of" : "behind");
	if (node->faults & FAULT_CERTIFICATE_EXPIRES)
		problem_add(list, PROBLEM_CERTIFICATE, node->name,
		            "the certificate of the node's HTTP address has expired, or expires soon");
}

void rule_reported(struct problem_list *list, struct slice key, struct slice value)
{
	struct slice subject = {key.data + strlen(PROBLEM_KEY_PREFIX), key.size - strlen(PROBLEM_KEY_PREFIX)};
	const char *end = value.size != 0 ? memchr(value.data, '\n', value.size) : NULL;
	struct problem *problem = problem_add(list, PROBLEM_EXTENSION_FAILING, subject, "%.*s", SLICE_ARGS(value));
	const char *last_part = memrchr(key.data, '/', key.size);
	problem->certain = slice_is((struct slice){last_part, (size_t)(key.data + key.size - last_part)}, "/refused");
	if (end != NULL && end + 1 < value.data + value.size)
		problem_remedy(list, problem, "%.*s", (int)(value.data + value.size - end - 1), end + 1);
	else
		problem_remedy(list, problem, "The log of the extension's node may have details.");
}

void rule_outbox(struct problem_list *list, struct slice key, struct slice value)
{
	const char *name = (const char *)memmem(key.data, key.size, OUTBOX_KEY_PREFIX, strlen(OUTBOX_KEY_PREFIX)) +
	                   strlen(OUTBOX_KEY_PREFIX);
	problem_add(
		list, PROBLEM_OUTBOX_UNDELIVERED, (struct slice){name, key.size - (size_t)(name - key.data)},
		"rows of this database's outbox that are 'refused', 'lost' or 'unknown', or wait with an error: %.*s",
		SLICE_ARGS(value));
}

void rule_cluster(struct problem_list *list, bool paused, msec time_ahead)
{
	if (paused)
		problem_add(list, PROBLEM_CLUSTER_PAUSED, SLICE("cluster"),
		            "the cluster is paused, and starts no job, schedule or step");
	if (time_ahead > CLOCK_TOLERANCE_MS)
		problem_add(list, PROBLEM_CLOCK_WRONG, SLICE("cluster"),
		            "the cluster's time is about %lld min ahead of the clocks, which delays schedules",
		            (long long)(time_ahead + 59999) / 60000);
}

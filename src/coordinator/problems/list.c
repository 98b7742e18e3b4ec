/* See list.h. */
#include "coordinator/problems/list.h"

#include "base/buffer.h"
#include "base/shell_word.h"
#include "base/utf8.h"
#include "records/namespace_advice.h"

#include <assert.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

#define SUBJECT_MAX 256
#define REMEDY_MAX 800

/* In a remedy, $S stands for the subject, $W for the same as a word of the shell, $I for the instance and $J for the job. */
/* clang-format off */
static const struct kind {
	const char *name;
	bool critical, certain;
	const char *remedy;
} kinds[PROBLEM_KIND_COUNT] = {
	[PROBLEM_WORKFLOW_BLOCKED] = {"workflow_blocked", true, false,
		"Deploy code that can continue the instances; `clusterctl workflow show $I` has the details. Then, for each "
		"blocked function, run: clusterctl workflow retry $I"},
	[PROBLEM_WORKFLOW_FAILING] = {"workflow_failing", false, true,
		"Correct the cause, which `clusterctl workflow show $I` explains. Then run: "
		"clusterctl workflow retry --all --process $S --state failed"},
	[PROBLEM_KEYS_EXPIRING] = {"keys_expiring", false, true,
		"Raise the setting `retention_count`, or lower `retention` to the time for which keys must last. "
		"See: clusterctl setting list"},
	[PROBLEM_FAILURES_KEPT] = {"failures_kept", false, true,
		"Retry or delete the instances in `clusterctl workflow list --state failed`. To delete all of them, run: "
		"clusterctl workflow purge"},
	[PROBLEM_SIGNAL_UNHANDLED] = {"signal_unhandled", false, true,
		"Correct the workflow, and send the signals again. Unless the instance was deleted, see their names and the "
		"causes in the events signal_unhandled of: clusterctl workflow history $I"},
	[PROBLEM_CHILD_ABANDONED] = {"child_abandoned", false, true,
		"Let the function await or cancel its child or task, or start the child as detached. To find it, see the event "
		"child_warning in: clusterctl workflow history $I"},
	[PROBLEM_NO_WORKER] = {"no_worker", true, false,
		"Start a worker that serves $S. See: clusterctl worker list"},
	[PROBLEM_STEP_UNPLACEABLE] = {"step_unplaceable", true, false,
		"Provide the node or the secret that the step needs. See: clusterctl workflow show $I"},
	[PROBLEM_STEP_WAITING] = {"step_waiting", false, false,
		"Add nodes or workers, or cancel the steps that hang. See: clusterctl workflow list --state running"},
	[PROBLEM_STEP_FAILING] = {"step_failing", false, true,
		"Correct the cause, and the next attempt will succeed. See: clusterctl workflow logs $I"},
	[PROBLEM_SCHEDULE_FAILING] = {"schedule_failing", false, true,
		"Correct the cause, which `clusterctl job status $J` explains. Then wait for the next time, or run: "
		"clusterctl job dispatch $S"},
	[PROBLEM_SCHEDULE_OVERDUE] = {"schedule_overdue", false, false,
		"Look at the run with `clusterctl job status $J`. If it hangs, give the job a timeout, and run: "
		"clusterctl job stop $J"},
	[PROBLEM_JOB_FAILED] = {"job_failed", false, true,
		"Correct the cause, and run the job again. See: clusterctl logs $J"},
	[PROBLEM_JOB_FAILING] = {"job_failing", false, false,
		"Correct the cause, and the next attempt will succeed. See: clusterctl logs $J"},
	[PROBLEM_JOB_UNPLACEABLE] = {"job_unplaceable", true, false,
		"Provide what the job waits for, or let it ask for less. See: clusterctl job status $J"},
	[PROBLEM_JOB_WAITING] = {"job_waiting", false, false,
		"Add nodes, raise the job's priority with `clusterctl job priority`, or stop the jobs that hang. "
		"See: clusterctl job status $J"},
	[PROBLEM_JOB_STARVING] = {"job_starving", false, false,
		"To let it hold a node against them, run: clusterctl setting set hold_jobs true"},
	[PROBLEM_HOLD_STALLED] = {"hold_stalled", false, false,
		"Stop the tasks that hang on that node, or add a node. See: clusterctl job status $J"},
	[PROBLEM_SERVICE_UNHEALTHY] = {"service_unhealthy", true, false,
		"Correct why the tasks exit or fail their health check; see `clusterctl job status $J`. Then run: "
		"clusterctl job restart $J"},
	[PROBLEM_SERVICE_CRASHING] = {"service_crashing", false, true,
		"Correct the cause; see `clusterctl logs $J`. Then run: clusterctl job restart $J"},
	[PROBLEM_SERVICE_FAILED] = {"service_failed", true, true,
		"Correct the cause, which `clusterctl logs $J` may show, and run the job again. `clusterctl job start $W` "
		"does that with the same definition. If it is no longer needed, run: "
		"clusterctl job stop $W"},
	[PROBLEM_REPLICAS_TOGETHER] = {"replicas_together", false, false,
		"If they may share a node, give the job `placement = pack`. To spread them, run: clusterctl job rebalance $J"},
	[PROBLEM_PARTITION_MISSING] = {"partition_missing", false, false,
		"Subscribers wait for every partition. `clusterctl job status $J` shows whether a task is down. If the job "
		"was scaled, its tasks must restart together: stop it, and start it again."},
	[PROBLEM_ROLLOUT_FAILED] = {"rollout_failed", false, true,
		"Run a corrected version of the job. See: clusterctl job status $J"},
	[PROBLEM_ROLLOUT_PAUSED] = {"rollout_paused", false, false,
		"To continue, run: clusterctl job promote $J"},
	[PROBLEM_PROJECT_BLOCKED] = {"project_blocked", true, true,
		"Correct any service that has failed. Then run `clusterctl compose up --wait` again."},
	[PROBLEM_NODE_UNREACHABLE] = {"node_unreachable", true, false,
		"Start the node or repair its network. If it will not return, run: clusterctl member remove $W"},
	[PROBLEM_LINK_BROKEN] = {"link_broken", false, false,
		"Check the firewalls, routes and MTU between the two machines. TCP must pass with packets of full size."},
	[PROBLEM_TASK_UNREACHABLE] = {"task_unreachable", false, false,
		"Start that node with a reachable address and without --outbound-only, or move the task with: "
		"clusterctl job restart $J"},
	[PROBLEM_NODE_FAILING] = {"node_failing", false, false,
		"Install or repair what the programs need on $S. The problem ends when a step or task succeeds there."},
	[PROBLEM_NODE_DAMAGED] = {"node_damaged", true, true,
		"Start the daemon on $S again. It repairs its files, or its log says what to do."},
	[PROBLEM_NODE_REPAIRED] = {"node_repaired", false, true,
		"Check the disk and the memory of $S. Then delete the directory `damaged` in its data directory."},
	[PROBLEM_NODE_REFUSED] = {"node_refused", false, true,
		"Shut that machine down, or give it an empty data directory and another name."},
	[PROBLEM_VOTER_STALLED] = {"voter_stalled", true, false,
		"Stop no other server, because $S does not count towards a quorum. Check its log, disk and network. If "
		"they work, move its data directory aside, and start it with --join."},
	[PROBLEM_SERVER_LAGGING] = {"server_lagging", false, false,
		"Reads on $S wait until it has caught up. Write less, give it a faster link or disk, or replace it with an agent."},
	[PROBLEM_ANCESTOR_RUNNING] = {"ancestor_running", true, true,
		"The old cluster may answer clients and run jobs. Stop each of its nodes with `clusterctl node stop`, move "
		"its data directory aside, and start it with --join. Keep those directories if clients have written to it."},
	[PROBLEM_OTHER_CLUSTER] = {"other_cluster", true, true,
		"Two clusters never merge, so clients may reach either. If they are meant to be separate, correct the addresses "
		"in --join or the discovery of both. Otherwise stop the nodes of one, move their data directories aside, and "
		"start them with --join."},
	[PROBLEM_SECRETS_UNREADABLE] = {"secrets_unreadable", true, false,
		"Restart $S with the secret file under which they were stored, or store them again with: "
		"clusterctl secret put"},
	[PROBLEM_NETWORK_FAILING] = {"network_failing", true, false,
		"Correct the cause. `clusterctl status` on $S and its log have the details."},
	[PROBLEM_ADDRESS_CHANGED] = {"address_changed", true, false,
		"Restart the daemon on $S. Give it a fixed address, or --advertise with a name that follows the machine."},
	[PROBLEM_DISK_LOW] = {"disk_low", false, false,
		"Free space in that file system on $S, or enlarge it."},
	[PROBLEM_DISK_FULL] = {"disk_full", true, true,
		"Free space in that file system on $S, or repair it. `clusterctl status` on $S may have details."},
	[PROBLEM_DISK_SLOW] = {"disk_slow", false, false,
		"Check the disk of $S, and what else uses it."},
	[PROBLEM_JOB_FILES_LARGE] = {"job_files_large", false, true,
		"To fetch the files and the output of that job and free their space, run: "
		"clusterctl job files $J job-$J --delete"},
	[PROBLEM_POOL_FULL] = {"pool_full", false, false,
		"Make that user do less at once. Programs that share its token wait with it, so give each a token of its own."},
	[PROBLEM_FILES_MISSING] = {"files_missing", false, true,
		"Do not stop or wipe another server until this has ended. `clusterctl status --wait` on $S shows the progress."},
	[PROBLEM_DISK_HUNG] = {"disk_hung", true, false,
		"Repair the disk or the file system of the data directory or the volumes on $S. Its kernel log may have details."},
	[PROBLEM_FILES_AT_RISK] = {"files_at_risk", false, false,
		"Start the servers that are down, and check the free space and --file-max of $S. If no node has the files, "
		"restore them with `clusterctl backup restore --files`, "
		"upload them again, or give them up with `clusterctl file forget`. To see which: clusterctl file list --missing"},
	[PROBLEM_REPLICA_LOST] = {"replica_lost", false, true,
		"Start a node named $S, and load the store there. To go on with fewer replicas, run: clusterctl store forget $W"},
	[PROBLEM_CLOCK_WRONG] = {"clock_wrong", false, false,
		"Synchronize the clocks, for example with NTP. If they are right, run: clusterctl time correct"},
	[PROBLEM_CERTIFICATE] = {"certificate", true, true,
		"Replace the certificate of a node's HTTP address."},
	[PROBLEM_TOKEN_EXPIRING] = {"token_expiring", true, true,
		"Give its users a new token from `clusterctl token create`. Then run: clusterctl token revoke $W"},
	[PROBLEM_NOT_ISOLATED] = {"not_isolated", false, true,
		"Register, deploy or configure $S again, even unchanged. If it needs the rights of its node, add `trusted = true`."},
	[PROBLEM_BACKUP_MISSING] = {"backup_missing", false, false,
		"Configure backups, which also takes the first one. See: clusterctl backup configure --help"},
	[PROBLEM_CLUSTER_PAUSED] = {"cluster_paused", false, false,
		"To resume it, run: clusterctl setting set paused false"},
	[PROBLEM_BACKUP_FAILED] = {"backup_failed", true, true,
		"Correct the cause, and then run: clusterctl backup run"},
	[PROBLEM_BACKUP_OVERDUE] = {"backup_overdue", true, false,
		"Find out what holds up the backups. See: clusterctl job status $J"},
	[PROBLEM_REPOSITORY_DAMAGED] = {"repository_damaged", true, true,
		"Repair the repository with restic, or use a new one. See: clusterctl backup verify"},
	[PROBLEM_VOLUME_UNPROTECTED] = {"volume_unprotected", false, false,
		"Choose how the volume is backed up. See: clusterctl volume list"},
	[PROBLEM_VOLUME_IN_DOUBT] = {"volume_in_doubt", true, false,
		"Mount its disk, restore a backup, choose another copy with `clusterctl volume adopt`, or give it up with "
		"`clusterctl volume forget`. See: clusterctl volume list"},
	[PROBLEM_SNAPSHOT_FAILING] = {"snapshot_failing", true, false,
		"The node's log has the details. Correct the cause, and the node tries again within five minutes."},
	[PROBLEM_LOG_FORWARDING] = {"log_forwarding", false, false,
		"Correct the receiver of log-syslog or log-command. The node's log has the details."},
	[PROBLEM_NOTICES_FAILING] = {"notices_failing", true, false,
		"Correct the receiver or its secret; see `clusterctl notices status`. Then run: clusterctl notices resend"},
	[PROBLEM_EXTENSION_FAILING] = {"extension_failing", true, false,
		"Correct the cause, and load the extension again. See: clusterctl extension list --node $W"},
	[PROBLEM_OUTBOX_UNDELIVERED] = {"outbox_undelivered", true, true,
		"In the table clusterd_outbox, set the state of each such row to 'pending' to send it again, or delete it. "
		"A running relay then ends this problem."},
};
/* clang-format on */

const char *problem_kind_name(enum problem_kind kind)
{
	assert(kind < PROBLEM_KIND_COUNT);
	return kinds[kind].name;
}

static struct slice keep(struct problem_list *list, struct slice text)
{
	return (struct slice){arena_string(&list->arena, text), text.size};
}

/* Causes quote the errors of programs, and end up in terminals and chat rooms. */
static struct slice keep_line(struct problem_list *list, struct slice text, size_t limit)
{
	struct buffer line = BUFFER_EMPTY;
	while (text.size > 0 && text.data[0] != '\n' && line.size < limit) {
		uint32_t character = 0;
		size_t size = utf8_decode(text, &character);
		if (size == 0 || utf8_is_control(character) || utf8_is_bidi_control(character))
			buffer_append_char(&line, ' ');
		else
			buffer_append(&line, text.data, size);
		size += size == 0;
		text = (struct slice){text.data + size, text.size - size};
	}
	if (text.size > 0 && text.data[0] != '\n')
		buffer_append_string(&line, "...");
	struct slice kept = keep(list, buffer_slice(&line));
	buffer_finish(&line);
	return kept;
}

struct problem *problem_find(const struct problem_list *list, enum problem_kind kind, struct slice subject)
{
	struct problem *problem;
	HASH_FIND(hh, list->of_kind[kind], subject.data, subject.size, problem);
	return problem;
}

struct problem *problem_add(struct problem_list *list, enum problem_kind kind, struct slice subject, const char *format,
                            ...)
{
	char cause[PROBLEM_TEXT_MAX];
	va_list arguments;
	va_start(arguments, format);
	vsnprintf(cause, sizeof cause, format, arguments);
	va_end(arguments);
	subject = keep_line(list, subject, SUBJECT_MAX);
	struct problem *problem = problem_find(list, kind, subject);
	if (problem == NULL && HASH_COUNT(list->of_kind[kind]) >= PROBLEMS_OF_KIND_MAX) {
		snprintf(cause, sizeof cause, "only %d problems of this kind are listed", PROBLEMS_OF_KIND_MAX);
		subject = SLICE(PROBLEM_OTHERS);
		problem = problem_find(list, kind, subject);
	}
	if (problem != NULL)
		return problem;
	problem = arena_alloc(&list->arena, sizeof *problem);
	*problem = (struct problem){.kind = kind,
	                            .subject = subject,
	                            .cause = keep_line(list, slice_of(cause), PROBLEM_CAUSE_MAX),
	                            .certain = kinds[kind].certain};
	HASH_ADD_KEYPTR(hh, list->of_kind[kind], subject.data, subject.size, problem);
	return problem;
}

void problem_remedy(struct problem_list *list, struct problem *problem, const char *format, ...)
{
	char remedy[PROBLEM_TEXT_MAX];
	va_list arguments;
	va_start(arguments, format);
	vsnprintf(remedy, sizeof remedy, format, arguments);
	va_end(arguments);
	if (problem->remedy.size == 0 && !slice_is(problem->subject, PROBLEM_OTHERS))
		problem->remedy = keep_line(list, slice_of(remedy), REMEDY_MAX);
}

struct problem_row problem_describe(struct problem_list *list, const struct problem *problem)
{
	const struct kind *kind = &kinds[problem->kind];
	struct buffer remedy = BUFFER_EMPTY, resolved = BUFFER_EMPTY;
	const char *at = slice_is(problem->subject, PROBLEM_OTHERS) ? "Solve the listed ones first." : kind->remedy;
	for (; *at != '\0'; at++) {
		if (*at != '$')
			buffer_append_char(&remedy, *at);
		else if (*++at == 'S')
			buffer_append_slice(&remedy, problem->subject);
		else if (*at == 'W')
			shell_word_append(&remedy, problem->subject.data);
		else
			buffer_format(&remedy, "%" PRIu64, *at == 'I' ? problem->instance : problem->job);
	}
	namespace_resolve_advice(problem->remedy.size != 0 ? problem->remedy : buffer_slice(&remedy), &resolved);
	const struct problem_row row = {
		.kind = slice_of(kind->name),
		.subject = problem->subject,
		.severity = kind->critical ? SLICE("critical") : SLICE("warning"),
		.cause = problem->cause,
		.remedy = keep(list, utf8_cut(buffer_slice(&resolved), PROBLEM_TEXT_MAX)),
		.instance = problem->instance,
		.job = problem->job,
	};
	assert(row.remedy.size <= PROBLEM_TEXT_MAX && row.cause.size <= PROBLEM_TEXT_MAX);
	buffer_finish(&remedy);
	buffer_finish(&resolved);
	return row;
}

void problem_list_finish(struct problem_list *list)
{
	for (size_t i = 0; i < PROBLEM_KIND_COUNT; i++)
		HASH_CLEAR(hh, list->of_kind[i]);
	arena_finish(&list->arena);
}

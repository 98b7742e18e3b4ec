/* The commands listed under "Jobs". Help, completion, the manual page and the reference are generated from this table. */
#include "command.h"

static const struct command_line commands[] = {
	{
		.words = "submit",
		.usage = "PATH [-- ARG…]",
		.summary = "upload a local program, run it on the cluster and print the job id once it is running",
		.example = "clusterctl submit ./solve --executors 3 --workers 4 -- input.dat",
		.values_min = 1,
		.values_max = 1,
		.flags =
			{
				{"--name", NULL, "NAME", "job name (default: the program's name)"},
				{"--placement", NULL, "HOW",
                                 "random (default; each task on a different node), spread, or pinned (default with "
                                 "--on)"},
				{"--executors", NULL, "N", "number of tasks (default 1)"},
				{"--on", NULL, "NODE,…", "run only on these nodes, given by name, id or host"},
				{"--workers", NULL, "N", "number of threads for each task, passed as CLUSTERD_WORKERS"},
				{"--group", NULL, "POLICY",
                                 "run the tasks as a task group; when one exits, stop or restart all of them"},
			},
		.run = run_submit,
	},
	{
		.words = "job check",
		.usage = "FILE…",
		.summary = "validate job files; exits 1 if there are errors",
		.example = "clusterctl job check backup.flow",
		.values_min = 1,
		.values_max = -1,
		.run = run_job_check,
	},
	{
		.words = "job run",
		.usage = "FILE…",
		.summary = "run the jobs defined in files; a running service is updated to the new version",
		.example = "clusterctl job run web.flow",
		.values_min = 1,
		.values_max = -1,
		.flags =
			{
				{"--wait", NULL, NULL, "wait for the jobs to finish"},
			},
		.run = run_job_run,
	},
	{
		.words = "job plan",
		.usage = "FILE…",
		.summary = "show what `job run` would change, without applying it; exits 1 if there are changes",
		.example = "clusterctl job plan web.flow",
		.values_min = 1,
		.values_max = -1,
		.run = run_job_plan,
	},
	{
		.words = "job dispatch",
		.usage = "NAME[@V] [ARG…|JSON]",
		.summary = "run a batch job with arguments and print its id",
		.example = "clusterctl job dispatch resize photo.jpg 800",
		.values_min = 1,
		.values_max = -1,
		.flags =
			{
				{"--key", NULL, "KEY", "idempotency key: the job runs only once for this key"},
				{"--wait", NULL, NULL, "wait for the job to finish"},
			},
		.run = run_job_dispatch,
	},
	{
		.words = "job list",
		.usage = "",
		.summary = "list jobs, newest first",
		.example = "clusterctl job list",
		.run = run_job_list,
	},
	{
		.words = "job status",
		.usage = "NAME|ID",
		.summary = "show a job and its latest allocations",
		.example = "clusterctl job status web",
		.values_min = 1,
		.values_max = 1,
		.run = run_job_status,
	},
	{
		.words = "job history",
		.usage = "NAME|ID",
		.summary = "list all allocations of a job",
		.example = "clusterctl job history 12",
		.values_min = 1,
		.values_max = 1,
		.run = run_job_history,
	},
	{
		.words = "job logs",
		.usage = "NAME|ID",
		.summary = "print the output of one of a job's tasks",
		.example = "clusterctl job logs 12 --task 3 --follow",
		.values_min = 1,
		.values_max = 1,
		.flags =
			{
				{"--task", NULL, "N", "task number (default: the lowest that has been placed)"},
				{"--stderr", NULL, NULL, "print stderr instead of stdout"},
				{"--follow", "-f", NULL, "print new output until the task exits"},
				{"--tail", NULL, "N", "start with the last N lines"},
			},
		.run = run_job_logs,
	},
	{
		.words = "job wait",
		.usage = "NAME|ID",
		.summary = "wait for a job to finish",
		.example = "clusterctl job wait 12",
		.values_min = 1,
		.values_max = 1,
		.flags =
			{
				{"--running", NULL, NULL, "return as soon as the job is running"},
			},
		.run = run_job_wait,
	},
	{
		.words = "job scale",
		.usage = "NAME|ID COUNT",
		.summary = "change the number of tasks of a service job",
		.example = "clusterctl job scale web 5",
		.values_min = 2,
		.values_max = 2,
		.run = run_job_scale,
	},
	{
		.words = "job endpoints",
		.usage = "NAME|ID",
		.summary = "list the addresses and ports of a job's healthy tasks",
		.example = "clusterctl job endpoints web",
		.values_min = 1,
		.values_max = 1,
		.run = run_job_endpoints,
	},
	{
		.words = "job rollout",
		.usage = "NAME|ID",
		.summary = "show the progress of a rollout; exits 1 if it failed or was reverted",
		.example = "clusterctl job rollout web --wait",
		.values_min = 1,
		.values_max = 1,
		.flags =
			{
				{"--wait", NULL, NULL, "follow the rollout until it ends or waits for promotion"},
			},
		.run = run_job_rollout,
	},
	{
		.words = "job promote",
		.usage = "NAME|ID",
		.summary = "continue a rollout whose canaries are healthy",
		.example = "clusterctl job promote web",
		.values_min = 1,
		.values_max = 1,
		.flags =
			{
				{"--wait", NULL, NULL, "follow the rollout until it ends or waits for promotion"},
			},
		.run = run_job_promote,
	},
	{
		.words = "job revert",
		.usage = "NAME|ID [VERSION]",
		.summary = "roll a job back to its previous version, or to VERSION",
		.example = "clusterctl job revert web",
		.values_min = 1,
		.values_max = 2,
		.flags =
			{
				{"--wait", NULL, NULL, "follow the rollout until it ends or waits for promotion"},
			},
		.run = run_job_revert,
	},
	{
		.words = "job restart",
		.usage = "NAME|ID",
		.summary = "replace all tasks of a job in a rollout; also retries a failed update",
		.example = "clusterctl job restart web --wait",
		.values_min = 1,
		.values_max = 1,
		.flags =
			{
				{"--wait", NULL, NULL, "follow the rollout until it ends or waits for promotion"},
			},
		.run = run_job_restart,
	},
	{
		.words = "job stop",
		.usage = "NAME|ID",
		.summary = "stop a job",
		.example = "clusterctl job stop web",
		.values_min = 1,
		.values_max = 1,
		.run = run_job_stop,
	},
	{
		.words = "allocation list",
		.usage = "",
		.summary = "list unfinished allocations (attempts of tasks), newest first",
		.example = "clusterctl allocation list --node node2",
		.flags =
			{
				{"--job", NULL, "JOB", "filter by job name or id"},
				{"--node", NULL, "NAME", "filter by node"},
				{"--all", NULL, NULL, "include finished allocations"},
			},
		.run = run_allocation_list,
	},
	{
		.words = "allocation status",
		.usage = "ID",
		.summary = "show an allocation's node, state and exit status",
		.example = "clusterctl allocation status 31",
		.values_min = 1,
		.values_max = 1,
		.run = run_allocation_status,
	},
	{
		.words = "allocation exec",
		.usage = "ID -- COMMAND…",
		.summary = "run a command in a task's directory and environment, and exit with its exit code",
		.example = "clusterctl allocation exec 31 -- cat state.json",
		.values_min = 1,
		.values_max = 1,
		.run = run_allocation_exec,
	},
	{
		.words = "allocation logs",
		.usage = "ID",
		.summary = "print the output of an allocation",
		.example = "clusterctl allocation logs 31 --tail 20",
		.values_min = 1,
		.values_max = 1,
		.flags =
			{
				{"--stderr", NULL, NULL, "print stderr instead of stdout"},
				{"--follow", "-f", NULL, "print new output until the task exits"},
				{"--tail", NULL, "N", "start with the last N lines"},
			},
		.run = run_allocation_logs,
	},
	{
		.words = "allocation ready",
		.usage = "[ID]",
		.summary = "mark a task as ready and wait for the rest of its task group (default: the calling task)",
		.example = "clusterctl allocation ready",
		.values_max = 1,
		.run = run_allocation_ready,
	},
};

const struct command_topic commands_jobs = {"Jobs", commands, sizeof commands / sizeof commands[0]};

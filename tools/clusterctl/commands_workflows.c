/* The commands listed under "Workflows". Help, completion, the manual page and the reference are generated from this table. */
#include "command.h"

static const struct command_line commands[] = {
	{
		.words = "run",
		.usage = "FILE [ARG…]",
		.summary = "register a file, start its workflow, wait for it and print the result",
		.example = "clusterctl run examples/countdown/countdown.flow 3",
		.values_min = 1,
		.values_max = -1,
		.flags =
			{
				{"--process", "-p", "NAME", "workflow to start (default: the only one, or Main)"},
				{"--key", NULL, "KEY", "idempotency key: the workflow starts only once for this key"},
				{"--output-dir", NULL, "DIR", "download the files of the result into DIR"},
			},
		.run = run_run,
	},
	{
		.words = "process register",
		.usage = "FILE…",
		.summary = "register the processes, workflows and jobs defined in files",
		.example = "clusterctl process register ship.flow",
		.values_min = 1,
		.values_max = -1,
		.flags =
			{
				{"--check", NULL, NULL, "check the files without registering them"},
			},
		.run = run_register,
	},
	{
		.words = "process list",
		.usage = "",
		.summary = "list the latest version of each process, workflow and job",
		.example = "clusterctl process list",
		.flags =
			{
				{"--all", NULL, NULL, "list all versions"},
			},
		.run = run_process_list,
	},
	{
		.words = "process show",
		.usage = "NAME[@VERSION]",
		.summary = "print the source of a process, workflow or job",
		.example = "clusterctl process show Ship --term",
		.values_min = 1,
		.values_max = 1,
		.flags =
			{
				{"--term", NULL, NULL, "print the workflow's π-calculus term instead"},
			},
		.run = run_process_show,
	},
	{
		.words = "workflow start",
		.usage = "NAME [ARG…]",
		.summary = "start a workflow and print its id",
		.example = "clusterctl workflow start Ship '{\"id\": 7}' --key order-7",
		.values_min = 1,
		.values_max = -1,
		.flags =
			{
				{"--key", NULL, "KEY",
                                 "idempotency key: repeating the command with this key returns the same id"},
				{"--wait", NULL, NULL, "wait for the workflow to finish and print its result"},
			},
		.run = run_start,
	},
	{
		.words = "workflow list",
		.usage = "",
		.summary = "list workflows, newest first",
		.example = "clusterctl workflow list --state running",
		.flags =
			{
				{"--state", NULL, "STATE",
                                 "filter by state: running, completed, failed, cancelled or stuck"},
				{"--limit", NULL, "N", "maximum number of workflows to list (default 50)"},
			},
		.run = run_workflow_list,
	},
	{
		.words = "workflow show",
		.usage = "ID",
		.summary = "show a workflow and its calls",
		.example = "clusterctl workflow show 12",
		.values_min = 1,
		.values_max = 1,
		.flags =
			{
				{"--state", NULL, NULL,
                                 "show the engine's state, including what the workflow is waiting for"},
				{"--step", NULL, "N", "show the engine's state after step N"},
			},
		.run = run_workflow_show,
	},
	{
		.words = "workflow history",
		.usage = "ID",
		.summary = "print the events of a workflow",
		.example = "clusterctl workflow history 12 --follow",
		.values_min = 1,
		.values_max = 1,
		.flags =
			{
				{"--follow", "-f", NULL,
                                 "print new events until the workflow finishes; JSON is printed one event per line"},
			},
		.run = run_history,
	},
	{
		.words = "workflow logs",
		.usage = "ID",
		.summary = "print what the steps of a workflow have logged",
		.example = "clusterctl workflow logs 12 --call 3",
		.values_min = 1,
		.values_max = 1,
		.flags =
			{
				{"--call", NULL, "REF", "print only this call's output, without labels"},
				{"--follow", "-f", NULL, "print new output until the workflow or the call finishes"},
			},
		.run = run_workflow_logs,
	},
	{
		.words = "workflow wait",
		.usage = "ID",
		.summary = "wait for a workflow to finish and print its result",
		.example = "clusterctl workflow wait 12",
		.values_min = 1,
		.values_max = 1,
		.flags =
			{
				{"--output-dir", NULL, "DIR", "download the files of the result into DIR"},
			},
		.run = run_wait,
	},
	{
		.words = "workflow cancel",
		.usage = "ID",
		.summary = "cancel a running workflow",
		.example = "clusterctl workflow cancel 12",
		.values_min = 1,
		.values_max = 1,
		.run = run_cancel,
	},
	{
		.words = "workflow retry",
		.usage = "ID",
		.summary = "resume a failed workflow, using the latest versions of its processes",
		.example = "clusterctl workflow retry 12",
		.values_min = 1,
		.values_max = 1,
		.flags =
			{
				{"--same-versions", NULL, NULL,
                                 "keep the process versions that the workflow has used so far"},
			},
		.run = run_retry,
	},
	{
		.words = "workflow signal",
		.usage = "ID NAME [JSON]",
		.summary = "send a signal to a workflow",
		.example = "clusterctl workflow signal 12 decision '\"yes\"'",
		.values_min = 2,
		.values_max = 3,
		.flags =
			{
				{"--key", NULL, "JSON", "key of the signal"},
			},
		.run = run_signal,
	},
	{
		.words = "file put",
		.usage = "PATH",
		.summary = "upload a file and print its File value, for use in a signal or a worker's result",
		.example = "clusterctl file put report.pdf",
		.values_min = 1,
		.values_max = 1,
		.run = run_file_put,
	},
	{
		.words = "file get",
		.usage = "SHA256 [PATH]",
		.summary = "download the content of a File value to PATH or standard output",
		.example = "clusterctl file get \"$sha256\" report.pdf",
		.values_min = 1,
		.values_max = 2,
		.run = run_file_get,
	},
	{
		.words = "worker run",
		.usage = "-- COMMAND…",
		.summary = "serve calls of a process with COMMAND; SIGTERM or SIGINT waits for running calls, a second "
			   "one fails them",
		.example = "clusterctl worker run -p Resize -- node resize.js",
		.flags =
			{
				{"--process", "-p", "NAME[@V]",
                                 "process to serve, with the signature of version V (default: the latest)"},
				{"--slots", NULL, "N", "number of concurrent calls (default: the number of CPUs)"},
			},
		.run = run_worker,
	},
};

const struct command_topic commands_workflows = {"Workflows", commands, sizeof commands / sizeof commands[0]};

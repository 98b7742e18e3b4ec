/* The commands listed under "Workflows". Help, completion, the manual page and the reference are generated from this table. */
#include "command.h"
#include "abandon_flag.h"
#include "pack/exclude_flag.h"

#define PRIORITY_FLAG \
	{"--priority", NULL, "N", "from -1000 to 1000; steps of a higher priority start first (default 0)"}
#define ARGS_FLAG \
	{"--args", NULL, "FILE", "read the arguments as a JSON object from FILE, or from standard input for -"}
#define FORMAT_FLAG {"--format", NULL, "FORMAT", "table, json, csv, or html for a self-contained timeline"}
/* clang-format off */
#define NAMED_ARGUMENT_FLAGS \
	{"--set", NULL, "NAME=VALUE", "give one argument by name, also in place of one in --args; may be repeated"}, \
	{"--sheet", NULL, "PARAMETER=FILE", "read a list of records from a CSV or TSV file; may be repeated"}, \
	{"--sheet-encoding", NULL, "NAME", "encoding of sheets without a byte order mark, such as windows-1252"}
#define RESULT_FLAGS \
	{"--output-dir", NULL, "DIR", "download the files of the result into DIR"}, \
	{"--output-tree", NULL, "DIR", "the same, in directories that mirror the result"}, \
	{"--name-by", NULL, "FIELD", "with --output-tree: name a list's directories by FIELD"}, \
	{"--flat-lists", NULL, NULL, "with --output-tree: put the files of each list into one directory"}
#define FILTER_FLAGS \
	{"--process", "-p", "NAME", "only instances of this workflow"}, \
	{"--state", NULL, "STATE", "only those that are running, paused, completed, failed, cancelled or stuck"}, \
	{"--label", NULL, "NAME=VALUE", "only those with this label; repeat it for several"}, \
	{"--error", NULL, "TEXT", "only those whose error contains TEXT, in which * stands for any text"}, \
	{"--waiting", NULL, "REASON", "only those that wait for this reason, such as no_worker or signal:NAME"}, \
	{"--since", NULL, "TIME", "only those started since TIME: 2h (ago), 2026-03-01 or 2026-03-01T14:30:00Z"}, \
	{"--until", NULL, "TIME", "only those started before TIME"}, \
	{"--queue", NULL, "NAME", "only instances of this queue"}, \
	{"--phase", NULL, "PHASE", "only those that are delayed, queued or cancelling"}, \
	{"--key-prefix", NULL, "TEXT", "only those whose key starts with TEXT"}, \
	{"--key-contains", NULL, "TEXT", "only those whose key contains TEXT"}, \
	{"--argument", NULL, "[NAME=]VALUE", "only those with this value, at any depth of their arguments"}, \
	{"--forked-from", NULL, "ID", "only the forks of this workflow"}, \
	{"--build", NULL, "JOB@N", "only those on this build of a worker job"}
#define BULK_FLAGS \
	{"--all", NULL, NULL, "instead of ID: all workflows that match the filters, oldest first; prints their ids"}, \
	{"--dry-run", NULL, NULL, "with --all: only list them"}, \
	{"--yes", NULL, NULL, "with --all: do not ask for confirmation at a terminal"}, \
	FILTER_FLAGS
#define START_FLAGS \
	{"--queue", NULL, "NAME", "workflows with the same queue begin in order, by default one at a time"}, \
	{"--label", NULL, "NAME=VALUE", "a label by which it can be found; repeat it for several"}, \
	{"--deadline", NULL, "DURATION", "cancel it if it takes longer than DURATION"}, \
	{"--release-files", NULL, NULL, "release its intermediate files when it completes"}, \
	{"--resume", NULL, NULL, "reuse earlier results of steps that take and return files"}, \
	{"--rerun", NULL, "PROCESS", "reuse no result of this process; repeat it for several"}, \
	{"--no-cache", NULL, NULL, "reuse no result"}, \
	{"--keep-going", NULL, NULL, "after a failure, finish the steps that do not depend on it, and then fail"}, \
	{"--keep-failed", NULL, NULL, "keep the working directories of failed steps for `workflow recreate --kept`"}, \
	{"--at", NULL, "TIME", "do not begin before TIME, such as 2026-03-01T14:30:00Z"}, \
	{"--delay", NULL, "DURATION", "do not begin before DURATION has passed, such as 90s"}, \
	{"--reuse-key", NULL, NULL, "start a new workflow if the one with --key has finished or is cleaning up"}, \
	{"--signal", NULL, "NAME", \
	"signal the unfinished workflow with --key, starting it if there is none"}, \
	{"--signal-value", NULL, "JSON", "value of that signal, or - for standard input"}, \
	{"--redeliver", NULL, NULL, "also if the workflow fails or is cancelled without that signal, send it to a new one, once"}, \
	{"--signal-key", NULL, "KEY", "key of that signal"}, \
	{"--debounce", NULL, "DURATION", "begin when no start with --key has come for DURATION, with the last arguments"}, \
	{"--debounce-max", NULL, "DURATION", "but at most DURATION after the first (default: ten times --debounce)"}
/* clang-format on */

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
				RESULT_FLAGS,
				{"--with", NULL, "FILE", "also register the definitions of FILE; may be repeated"},
				{"--dry-run", NULL, NULL, "only say which steps would be reused, and which would run"},
				PRIORITY_FLAG,
				ARGS_FLAG,
				NAMED_ARGUMENT_FLAGS,
				START_FLAGS,
				EXCLUDE_FLAG,
				ABANDON_FLAG,
			},
		.run = run_run,
		.takes_bytes = true,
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
				EXCLUDE_FLAG,
				ABANDON_FLAG,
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
		.words = "process pause",
		.usage = "NAME",
		.summary = "start no more calls of a process, in any version; running attempts finish",
		.example = "clusterctl process pause SendMail",
		.values_min = 1,
		.values_max = 1,
		.run = run_process_pause,
	},
	{
		.words = "process resume",
		.usage = "NAME",
		.summary = "let the calls of a paused process start again",
		.example = "clusterctl process resume SendMail",
		.values_min = 1,
		.values_max = 1,
		.run = run_process_resume,
	},
	{
		.words = "workflow start",
		.usage = "NAME [ARG…]",
		.summary = "start a workflow, a process or a plain task, and print its id",
		.example = "clusterctl workflow start Ship '{\"id\": 7}' --key order-7",
		.values_min = 1,
		.values_max = -1,
		.flags =
			{
				{"--key", NULL, "KEY",
                                 "idempotency key: repeating the command with this key returns the same id"},
				{"--wait", NULL, NULL, "wait for the workflow to finish and print its result"},
				RESULT_FLAGS,
				PRIORITY_FLAG,
				ARGS_FLAG,
				NAMED_ARGUMENT_FLAGS,
				START_FLAGS,
				{"--each", NULL, "FILE",
                                 "start one for each line of FILE (- for stdin), a JSON object of arguments; with "
                                 "--key, line N gets the key KEY-N"},
			},
		.run = run_start,
		.takes_bytes = true,
	},
	{
		.words = "workflow list",
		.usage = "",
		.summary = "list workflows, newest first",
		.example = "clusterctl workflow list --state running",
		.flags =
			{
				{"--limit", NULL, "N", "maximum number of workflows to list (default 50)"},
				FILTER_FLAGS,
			},
		.run = run_workflow_list,
	},
	{
		.words = "workflow count",
		.usage = "",
		.summary = "count the workflows that match filters",
		.example = "clusterctl workflow count --state failed --by error",
		.flags =
			{
				{"--by", NULL, "GROUP",
                                 "count by state, process or error; shows the 100 largest groups"},
				FILTER_FLAGS,
			},
		.run = run_workflow_count,
	},
	{
		.words = "workflow show",
		.usage = "ID",
		.summary = "show a workflow, its calls and why they wait; any ID may also be the workflow's key",
		.example = "clusterctl workflow show 12",
		.values_min = 1,
		.values_max = 1,
		.flags =
			{
				{"--state", NULL, NULL,
                                 "show the engine's state, including what the workflow is waiting for"},
				{"--step", NULL, "N", "show the engine's state after step N"},
				{"--all", NULL, NULL, "list every call in the table, instead of the 20 most relevant"},
				{"--usage", NULL, NULL, "show the CPU time and peak memory of each attempt"},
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
		.words = "workflow journal",
		.usage = "ID",
		.summary = "print the journal of a workflow function as JSON, for `replay` in the SDKs",
		.example = "clusterctl workflow journal 12",
		.values_min = 1,
		.values_max = 1,
		.run = run_workflow_journal,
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
		.words = "workflow recreate",
		.usage = "ID DIR",
		.summary = "write a step's files, and a script that runs it, to a new directory",
		.example = "clusterctl workflow recreate 12 debug --call 3",
		.values_min = 2,
		.values_max = 2,
		.flags =
			{
				{"--call", NULL, "REF", "the call to recreate (default: the one that failed last)"},
				{"--kept", NULL, NULL,
                                 "also fetch the directory that --keep-failed has kept; needs the role admin"},
			},
		.run = run_workflow_recreate,
		.takes_bytes = true,
	},
	{
		.words = "workflow stream",
		.usage = "ID [NAME]",
		.summary = "print the chunks of a workflow's stream, or list its streams",
		.example = "clusterctl workflow stream 12 tokens --follow",
		.values_min = 1,
		.values_max = 2,
		.flags =
			{
				{"--after", NULL, "N", "start after the chunk at this position"},
				{"--follow", "-f", NULL, "print new chunks until the workflow finishes"},
			},
		.run = run_workflow_stream,
	},
	{
		.words = "workflow metrics",
		.usage = "[ID…]",
		.summary = "show how long workflows and each of their calls waited and ran",
		.example = "clusterctl workflow metrics 12 --format html >timeline.html",
		.values_max = -1,
		.flags =
			{
				FORMAT_FLAG,
				{"--limit", NULL, "N", "instead of ids: the newest N instances (default 50)"},
				FILTER_FLAGS,
			},
		.run = run_workflow_metrics,
	},
	{
		.words = "workflow graph",
		.usage = "NAME[@VERSION]",
		.summary = "print the data flow of a workflow as a graph",
		.example = "clusterctl workflow graph Ship | dot -Tsvg >ship.svg",
		.values_min = 1,
		.values_max = 1,
		.flags =
			{
				{"--format", NULL, "FORMAT", "dot (the default), mermaid or json"},
			},
		.run = run_workflow_graph,
	},
	{
		.words = "workflow simulate",
		.usage = "FILE [ARG…]",
		.summary = "run a workflow in virtual time, without a node and without running its steps",
		.example = "clusterctl workflow simulate ship.flow --duration Pack=1h --fail Charge=2",
		.values_min = 1,
		.values_max = -1,
		.flags =
			{
				{"--process", "-p", "NAME", "workflow to simulate (default: the only one, or Main)"},
				{"--duration", NULL, "NAME=TIME",
                                 "how long each attempt of a process takes, or a signal takes to arrive (default 0)"},
				{"--result", NULL, "NAME=JSON",
                                 "the value of a process or signal (default: made up); repeat it for successive calls"},
				{"--fail", NULL, "NAME[=N]",
                                 "fail all attempts of a process, or its first N; a signal never arrives"},
				{"--max-calls", NULL, "N", "stop after N calls and retries (default 10000)"},
				FORMAT_FLAG,
			},
		.run = run_workflow_simulate,
		.takes_bytes = true,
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
				RESULT_FLAGS,
			},
		.run = run_wait,
	},
	{
		.words = "workflow cancel",
		.usage = "ID | --all",
		.summary = "cancel a running workflow and undo its steps, or give up a failed one",
		.example = "clusterctl workflow cancel 12",
		.values_max = 1,
		.flags = {BULK_FLAGS},
		.run = run_plain_action,
	},
	{
		.words = "workflow terminate",
		.usage = "ID | --all",
		.summary = "stop a workflow immediately, without undoing anything",
		.example = "clusterctl workflow terminate 12",
		.values_max = 1,
		.flags = {BULK_FLAGS},
		.run = run_plain_action,
	},
	{
		.words = "workflow delete",
		.usage = "ID | --all",
		.summary = "delete a finished workflow with its calls and history, and free its key",
		.example = "clusterctl workflow delete 12",
		.values_max = 1,
		.flags = {BULK_FLAGS},
		.run = run_plain_action,
	},
	{
		.words = "workflow purge",
		.usage = "",
		.summary = "free space by deleting all failed workflows and all remembered keys",
		.example = "clusterctl workflow purge --force",
		.flags = {{"--force", NULL, NULL, "delete them; without it, the command only counts them"}},
		.run = run_purge,
	},
	{
		.words = "workflow keep",
		.usage = "ID | --all",
		.summary = "exempt a workflow from retention, with its children, files and reusable results",
		.example = "clusterctl workflow keep 12",
		.values_max = 1,
		.flags = {{"--undo", NULL, NULL, "let retention delete it again"}, BULK_FLAGS},
		.run = run_keep,
	},
	{
		.words = "workflow pause",
		.usage = "ID | --all",
		.summary = "start no more steps of a workflow; running steps finish",
		.example = "clusterctl workflow pause 12",
		.values_max = 1,
		.flags = {BULK_FLAGS},
		.run = run_plain_action,
	},
	{
		.words = "workflow resume",
		.usage = "ID | --all",
		.summary = "let a paused workflow continue",
		.example = "clusterctl workflow resume 12",
		.values_max = 1,
		.flags = {BULK_FLAGS},
		.run = run_plain_action,
	},
	{
		.words = "workflow move",
		.usage = "ID | --all",
		.summary = "try now to move a workflow to the current build of its worker job",
		.example = "clusterctl workflow move --all --process Order",
		.values_max = 1,
		.flags = {BULK_FLAGS,
                          {"--force", NULL, NULL,
                           "even if signals are queued for it, which the new build may not decode"}},
		.run = run_move,
	},
	{
		.words = "workflow retry",
		.usage = "ID | --all",
		.summary = "resume a failed workflow, using the latest versions of its processes",
		.example = "clusterctl workflow retry 12",
		.values_max = 1,
		.flags =
			{
				{"--same-versions", NULL, NULL,
                                 "keep the build that the workflow has used so far, and its process versions unless an "
                                 "earlier retry has taken the newest"},
				{"--force", NULL, NULL,
                                 "retry a function that has handled its failure, and keep all finished steps"},
				BULK_FLAGS,
			},
		.run = run_retry,
	},
	{
		.words = "workflow fork",
		.usage = "ID | --all",
		.summary = "start a new workflow with the arguments of another one, and print its id",
		.example = "clusterctl workflow fork 12 --from 3",
		.values_max = 1,
		.flags =
			{
				{"--from", NULL, "REF",
                                 "reuse the results before this call, instead of starting from the beginning"},
				{"--force", NULL, NULL,
                                 "fork even if it runs other code, reuses undone results or repeats work"},
				BULK_FLAGS,
			},
		.run = run_fork,
	},
	{
		.words = "workflow signal",
		.usage = "ID NAME [JSON|-] | --all NAME [JSON|-]",
		.summary = "send a signal to a workflow",
		.example = "clusterctl workflow signal 12 decision '\"yes\"'",
		.values_min = 1,
		.values_max = 3,
		.flags =
			{
				{"--key", NULL, "KEY", "key of the signal, read as the type that the workflow uses"},
				{"--idempotency-key", NULL, "KEY",
                                 "deliver the signal only once, even if the command is repeated"},
				{"--file", NULL, "FILE", "read the value from FILE, or from standard input for -"},
				BULK_FLAGS,
			},
		.run = run_signal,
	},
	{
		.words = "workflow emit",
		.usage = "EVENT [JSON|-]",
		.summary = "start the workflows that declare an event, and wake the waits for it",
		.example = "clusterctl workflow emit order.paid '{\"cents\": 500}' --key order-7",
		.values_min = 1,
		.values_max = 2,
		.flags =
			{
				{"--key", NULL, "TEXT", "key of the event; only the waits with this key get it"},
				{"--json-key", NULL, "JSON", "the same for a key that is not a text"},
				{"--idempotency-key", NULL, "KEY",
                                 "emit the event only once, even if the command is repeated"},
				{"--again", NULL, "ID", "take the key and the value from the event with this id"},
			},
		.run = run_emit,
	},
	{
		.words = "workflow events",
		.usage = "[EVENT]",
		.summary = "list the emitted events, newest first, with the instances that they have started and woken",
		.example = "clusterctl workflow events order.paid --key order-7 --since 2h",
		.values_max = 1,
		.flags =
			{
				{"--key", NULL, "TEXT", "only those with this key"},
				{"--json-key", NULL, "JSON", "the same for a key that is not a text"},
				{"--since", NULL, "TIME",
                                 "only those emitted since TIME: 2h (ago) or 2026-03-01T14:30:00Z"},
				{"--until", NULL, "TIME", "only those emitted before TIME"},
				{"--instance", NULL, "ID", "only those that have started or reached this instance"},
				{"--limit", NULL, "N", "maximum number of events to list (default 50)"},
			},
		.run = run_event_list,
	},
	{
		.words = "workflow request",
		.usage = "ID NAME [JSON|-]",
		.summary = "send a request to a workflow, wait for its reply and print it",
		.example = "clusterctl workflow request cart-7 add '\"lamp\"' --start Cart",
		.values_min = 2,
		.values_max = 3,
		.flags =
			{
				{"--key", NULL, "KEY", "key of the request's signal"},
				{"--idempotency-key", NULL, "KEY",
                                 "send the request only once; a repeated command prints the same reply"},
				{"--file", NULL, "FILE", "read the value from FILE, or from standard input for -"},
				{"--start", NULL, "NAME", "start this workflow if no unfinished one has the key ID"},
				ARGS_FLAG,
				NAMED_ARGUMENT_FLAGS,
			},
		.run = run_request,
	},
	{
		.words = "queue limit",
		.usage = "QUEUE N",
		.summary = "let a queue run N workflows at a time; PREFIX* sets this for each queue with the prefix",
		.example = "clusterctl queue limit 'customer/*' 4",
		.values_min = 2,
		.values_max = 2,
		.run = run_queue_limit,
	},
	{
		.words = "queue reset",
		.usage = "QUEUE",
		.summary = "remove the limit that was set for a queue or a prefix",
		.example = "clusterctl queue reset 'customer/*'",
		.values_min = 1,
		.values_max = 1,
		.run = run_queue_reset,
	},
	{
		.words = "queue list",
		.usage = "",
		.summary = "list the limits of queues, and the queues that are not idle",
		.example = "clusterctl queue list",
		.run = run_queue_list,
	},
	{
		.words = "file put",
		.usage = "PATH",
		.summary = "upload a file and print its File value, for use in a signal or a worker's result",
		.example = "clusterctl file put report.pdf",
		.values_min = 1,
		.values_max = 1,
		.run = run_file_put,
		.takes_bytes = true,
	},
	{
		.words = "file get",
		.usage = "SHA256 [PATH]",
		.summary = "download the content of a File value to PATH or standard output",
		.example = "clusterctl file get \"$sha256\" report.pdf",
		.values_min = 1,
		.values_max = 2,
		.run = run_file_get,
		.takes_bytes = true,
	},
	{
		.words = "file list",
		.usage = "[ID]",
		.summary = "show what keeps stored files, largest first, or list the files of one workflow",
		.example = "clusterctl file list",
		.values_max = 1,
		.flags = {{"--missing", NULL, NULL, "list the files that no reachable node has"}},
		.run = run_file_list,
	},
	{
		.words = "file release",
		.usage = "ID | --all",
		.summary = "stop keeping the intermediate files of a completed workflow",
		.example = "clusterctl file release 7",
		.values_max = 1,
		.flags = {BULK_FLAGS},
		.run = run_file_release,
	},
	{
		.words = "file forget",
		.usage = "SHA256…",
		.summary = "give up lost files, so that backups are complete without them",
		.example = "clusterctl file forget \"$sha256\"",
		.values_min = 1,
		.values_max = -1,
		.run = run_file_forget,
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
		.takes_bytes = true,
	},
	{
		.words = "worker list",
		.usage = "",
		.summary = "list the connected workers, what they serve and their load",
		.example = "clusterctl worker list",
		.run = run_worker_list,
	},
};

const struct command_topic commands_workflows = {"Workflows", commands, sizeof commands / sizeof commands[0]};

#!/bin/bash
# The CPU time and peak memory of real programs on an agent. attempt_usage.sh CLUSTERD CLUSTERCTL
# shellcheck disable=SC2034,SC2154,SC2016 # variables of the sourced files, and of tasks
CLUSTERD=$1 CLUSTERCTL=$2
. "$(dirname "$0")/../lib/node.sh"
. "$(dirname "$0")/../lib/nodes.sh"
. "$(dirname "$0")/../lib/job_words.sh"

start a
start b --role agent --tag b=1 --join "$(address_of a)"
until_true "both nodes offer resources" capacity_is_known a 2

# A child of the command holds 40 MiB and uses 0.1 s of CPU time. The command prints its score for the OOM killer.
cat >"$work/jobs/use.sh" <<'END'
#!/bin/sh
perl -e 'vec($m, (40 << 20) - 1, 8) = 1; 1 while (times)[0] + (times)[1] < 0.1'
cat /proc/self/oom_score_adj
END
chmod +x "$work/jobs/use.sh"
use='on = "b" files = ["use.sh"] exec = ["./use.sh"]'
job_file use "job plain { $use cpu = 0.1 memory = 200MiB }"
job_file steps "job work { $use memory = 100MiB }
process AsJob() -> Number { job = work }
process Sized() -> Number { $use cpu = 0.2 }
workflow Steps() -> Number * Number { (AsJob(), Sized()) }"
measured="cpu_ms >= 100 AND peak_memory BETWEEN 40 << 20 AND 80 << 20"

of a job wait "$(run_job a use)" >/dev/null
same "a task has its usage beside its request" \
	"$(value_of a "SELECT cpu || ' ' || (memory >> 20) AS asked FROM attempt_usage WHERE name = 'plain' AND $measured")" "100 200"
same "it keeps the daemon's score" "$(of a job logs plain)" "$(cat /proc/self/oom_score_adj)"

of a process register "$work/jobs/steps.flow" >/dev/null
same "the kernel would kill a step first" "$(of a workflow start Steps --wait 2>/dev/null)" "[1000,1000]"
same "a step has its usage" \
	"$(value_of a "SELECT name || ifnull(cpu, '') AS x FROM attempt_usage WHERE instance = 1 AND $measured" | xargs)" \
	"AsJob Sized200"
has "workflow show prints it" "$(of a workflow show 1 --usage)" "100.0 MiB"
has "and says what a peak includes" "$(of a workflow show 1 --usage)" "includes mapped files"
same "only on request" "$(of a workflow show 1 | grep -c peak_memory)" 0
has "also as JSON" "$(of a workflow show 1 -o json)" '"memory":104857600,"peak_memory":'

job_file execs "import File
process Good() -> Number { $use }
process WithFile() -> File { on = \"b\" files = [\"use.sh\"] exec = [\"sh\", \"-c\", \"./use.sh >out; echo out\"] stdout = text }
process After(n: Number, f: File) -> Bool { $use retries = 1 backoff = 0s }
workflow Execs() -> Bool { After(Good(), WithFile()) }"
of a process register "$work/jobs/execs.flow" >/dev/null
of a workflow start Execs --wait >/dev/null 2>&1 && fail "a number was taken for a Bool"
same "so has each attempt of an exec step" \
	"$(value_of a "SELECT name || attempt AS x FROM attempt_usage WHERE instance = 2 AND $measured ORDER BY 1" | xargs)" \
	"After1 After2 Good1 WithFile1"
same "which the kernel would kill first too" "$(value_of a "SELECT '' || result AS x FROM pi_call WHERE process = 'Good'")" 1000

if can_sandbox; then
	job_file boxed "job boxed { $use sandbox = true }"
	of a job wait "$(run_job a boxed)" >/dev/null
	same "a sandbox hides nothing" "$(value_of a "SELECT name FROM attempt_usage WHERE name = 'boxed' AND $measured")" boxed
fi
finish

#!/bin/bash
# Steps with cpu, memory and GPUs on a real node. step_resources.sh CLUSTERD CLUSTERCTL
CLUSTERD=$1 CLUSTERCTL=$2
# shellcheck source=tests/cluster/lib/node.sh
. "$(dirname "$0")/../lib/node.sh"
cd "$work" || exit 1

is() { [ "$(sql "$1" | xargs)" = "$2" ]; }
shows() { ctl workflow show "$1" | grep -q "$2"; }
running="SELECT args ->> 'n' FROM pi_call WHERE state = 'running' ORDER BY 1"
start_node --resource gpu=0,1

refused() { # SETTINGS MESSAGE
	echo "process Bad() -> () { $1 }" >bad.flow
	has "refused: $1" "$(ctl process register bad.flow 2>&1)" "$2"
}
refused 'cpu = 1' "need \`exec\`"
refused 'pool = ["cat"]  memory = 1G' "need \`exec\`"
refused 'exec = ["true"]  gpus = 1  rate = "1/s"' "cannot have a \`rate\`"
refused 'exec = ["true"]  gpus = 1  resources = {gpu: 1}' "each only once"
refused 'exec = ["true"]  gpus = 1  sandbox = true' "needs the GPU's devices"
refused 'exec = ["true"]  memory = []' "a size for each attempt"
echo 'process Few() -> () { exec = ["true"]  memory = [1G, 2G]  retries = 0 }' >few.flow
has "a size that no attempt gets is a warning" "$(ctl process register few.flow 2>&1)" "retries = 1"

# Each workflow runs its step without resources if its argument is false.
cat >alike.flow <<'F'
process Show(n: Number) -> [Text] { stdout = lines  exec = ["sh", "-c", "cat; env | cut -d = -f 1 | sort"] }
process Fail(code: Number) -> () {
  retries = 1  backoff = 1ms  fatal_exit_codes = 3  timeout = 1h
  exec = ["sh", "-c", "echo attempt $CLUSTERD_ATTEMPT >&2; [ $0 != 9 ] || kill -9 $$; exit $0", code]
}
process Hang() -> () { retries = 0  timeout = 300ms  exec = ["sleep", "600"] }
process Missing() -> () { retries = 0  exec = ["no-such-program"] }
process Word(all: [Text]) -> () { retries = 0  exec = ["echo", all[3]] }
workflow Shows(r: Bool) -> [Text] { if r { Show(7) with { cpu = 0.1  memory = 64M } } else { Show(7) } }
workflow Fails(r: Bool, code: Number) -> () { if r { Fail(code) with { cpu = 0.1 } } else { Fail(code) } }
workflow Hangs(r: Bool) -> () { if r { Hang() with { cpu = 0.1 } } else { Hang() } }
workflow Misses(r: Bool) -> () { if r { Missing() with { cpu = 0.1 } } else { Missing() } }
workflow Words(r: Bool) -> () { if r { Word([]) with { cpu = 0.1 } } else { Word([]) } }
F
ctl process register alike.flow >/dev/null || fail "alike.flow is refused"
outcome() { # WORKFLOW ARGUMENT...
	local id
	id=$(ctl workflow start "$@")
	ctl workflow wait "$id" >/dev/null 2>&1
	sql "SELECT state, attempts, node, result, error FROM pi_call WHERE instance = $id;
		SELECT kind, detail ->> 'cause' FROM pi_history WHERE instance = $id ORDER BY seq"
}
for case in 'Fails 1' 'Fails 3' 'Fails 9' Hangs Misses Words; do
	read -r workflow code <<<"$case"
	same "$case ends as without resources" "$(outcome "$workflow" true ${code:+"$code"})" \
		"$(outcome "$workflow" false ${code:+"$code"})"
done
same "the program has the same input and variables, and learns its share" \
	"$(outcome Shows true | sed -E 's/"CLUSTERD_(CPUS|MEMORY_MB|DIRECTORY)",//g')" "$(outcome Shows false)"
same "job list leaves those jobs out" "$(ctl job list -o json)" "[]"
has "unless it is asked for them" "$(ctl job list --type step)" Show

cat >gates.flow <<F
process Gate(n: Number) -> Text {
  gpus = 1  memory = [32M, 64M]  stdout = text  backoff = 1ms
  exec = ["sh", "-c", "until [ -e $work/go\$0 ]; do sleep 0.05; done; [ \$0.\$CLUSTERD_ATTEMPT != 1.1 ] && echo \$CUDA_VISIBLE_DEVICES \$CLUSTERD_MEMORY_MB", n]
}
process Serial = Gate { gpus = 0  concurrency = 1 }
process Huge = Gate { gpus = 3 }
workflow Gates(all: [Number]) -> [Text] { each n in all { Gate(n) } }
workflow Serials(all: [Number]) -> [Text] { each n in all { Serial(n) } }
workflow Impossible() -> [Text] { each n in range(30) { Huge(n) } }
workflow Impatient() -> Text { Huge(0) with { start_timeout = 200ms  retries = 0 } }
F
ctl process register gates.flow >/dev/null || fail "gates.flow is refused"
impossible=$(ctl workflow start Impossible)
until_true "only a few calls of a queue get a job" is "SELECT count(*) FROM job WHERE state = 'pending'" 8
has "start_timeout spans the wait for room, and gives the cause" "$(ctl workflow start Impatient --wait 2>&1)" \
	"within its start_timeout of 200 ms: 1 of 1 nodes: gpu: 3 requested"
has "workflow show has the whole reason" "$(ctl workflow show "$impossible")" "declares enough of it with --resource"
until_true "the reason is the scheduler's" shows "$impossible" "gpu"
same "all its calls wait for a node" "$(ctl workflow count --waiting no_node) $(ctl workflow count --waiting capacity)" "1 0"
behind=$(ctl workflow start Impossible)
same "also in an instance without any job" "$(ctl workflow count --waiting no_node) $(ctl workflow count --waiting capacity)" "2 0"
ctl setting set problem_after 1s >/dev/null
reports() { [[ $(ctl problem list -o json) == *"$1"* ]]; }
until_true "the problem counts the calls" reports "60 calls wait"
ctl workflow cancel "$behind"
bulk=$(ctl workflow start Gates "[$(seq -s , 100 120)]")
until_true "an impossible request blocks no other, and two GPUs run two steps" is "$running" "100 101"
has "a drain would leave them without a node" "$(ctl node holdings test -o json)" '"bound_jobs":["Gate"]'
urgent=$(ctl workflow start Gates '[1]' --priority 5)
until_true "a higher priority is admitted beside a full queue" is "SELECT count(*) FROM job WHERE instance = $urgent" 1
touch go100
until_true "and goes first" is "$running" "1 101"
kill_node
start_node --resource gpu=0,1
ctl workflow pause "$bulk"
touch go1
same "a step survives its daemon, and its retry gets the next memory" "$(ctl workflow wait "$urgent")" '["0 64"]'
same "which has cost no attempt" "$(sql "SELECT attempts FROM pi_call WHERE instance = $urgent")" 2
same "a paused workflow has no job that waits" "$(sql "SELECT state FROM job WHERE instance = $bulk AND finished_ms IS NULL")" running
touch go{101..120}
ctl workflow resume "$bulk"
ctl workflow wait "$bulk" >/dev/null || fail "the paused workflow does not finish"

serial=$(ctl workflow start Serials '[2, 3]')
until_true "concurrency applies" shows "$serial" "concurrency limit of 1"
until_true "to one call" is "$running" 2
kill_node
start_node
until_true "also under a new leader" shows "$serial" "concurrency limit of 1"
same "which admits no other" "$(sql "SELECT count(*) FROM job WHERE instance = $serial")" 1
ctl workflow cancel "$serial"
ctl workflow cancel "$impossible"
until_true "a cancellation ends all jobs" is "SELECT count(*) FROM job WHERE finished_ms IS NULL" 0
finish

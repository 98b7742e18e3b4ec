#!/bin/bash
# `workflow simulate`, which needs no node. workflow_simulate.sh CLUSTERD CLUSTERCTL
CLUSTERD=$1 CLUSTERCTL=$2
# shellcheck source=tests/cluster/lib/node.sh
. "$(dirname "$0")/../lib/node.sh"
cd "$work" || exit 1

cat >test.flow <<'F'
type Kind = round | square
type Shape = {name: Text, sizes: [Number], kind: Kind, both: Bool * Duration, either: Number + Text}
process A(x: Number) -> Number { exec = ["false"]  retries = 2  backoff = 1m  backoff_max = 1h }
process B(x: Number) -> Number { exec = ["./missing"]  files = ["missing"]  on = "gpu" }
process C(x: Number, y: Number) -> Shape { }
process More() -> Bool { }
process Serial(x: Number) -> Number { concurrency = 2 }
process Paced(x: Number) -> Number { rate = "2/m" }
job compute { type = batch  parameters = {x: Number}  exec = ["false", x] }
process AsJob(x: Number) -> Number { job = compute  retries = 1 }
workflow Main(x: Number) -> Shape { C(A(x), B(x)) }
workflow Loop() -> Text { case More() { true -> Loop() after sleep(1d)  false -> "done" } }
workflow Ask() -> Text { signal("answer") as Text }
workflow Narrow() -> [Number] { each x in [1, 2, 3, 4, 5] { Serial(x) } }
workflow Slow() -> [Number] { each x in [1, 2, 3, 4, 5] { Paced(x) } }
workflow Job() -> Number { AsJob(1) }
workflow Saga() -> Number + Failure {
  try { a = A(1) undo Serial(a)  b = B(a) undo Paced(b)  AsJob(b) }
}
workflow Crowded() -> [Number] + Failure {
  try { (each x in [1, 2, 3] { held = Paced(x) undo Serial(held)  held }) + [B(0)] }
}
workflow Deadline() -> Text { race { answer = signal("answer") as Text -> answer  sleep(2d) -> "late" } }
workflow Nap(length: Duration) -> () { sleep(length) }
F

# simulated PATHS OPTION…: the members of the JSON output, separated by "|".
simulated() {
	local columns='' path
	for path in $1; do columns+="${columns:+, }json_extract(readfile('out'), '\$.$path')"; done
	shift
	ctl workflow simulate test.flow -o json "$@" >out 2>err
	sqlite3 :memory: "SELECT $columns"
}
# refused WHAT EXIT_CODE MESSAGE OPTION…
refused() {
	local what=$1 code=$2 message=$3
	shift 3
	ctl workflow simulate "$@" >out 2>err
	same "$what: exit code" $? "$code"
	has "$what: message" "$(cat err)" "$message"
}

same "parallel steps overlap, and the longer one is critical" \
	"$(simulated 'state elapsed_ms critical_path' --duration A=10m --duration B=1h --duration C=1s)" 'completed|3601000|[2,3]'
same "values are made up by type" "$(simulated result)" \
	'{"name":"text","sizes":[1],"kind":"round","both":[true,1000],"either":{"left":1}}'
same "arguments and results reach later calls" "$(simulated 'calls[0].args calls[2].args' 7 --result A=8)" '{"x":7}|{"x":8,"y":1}'
same "a step that fails twice is retried" "$(simulated 'state calls[0].attempts' --fail A=2)" 'completed|3'
elapsed=$(simulated elapsed_ms --fail A=2)
((elapsed >= 162000 && elapsed <= 180000)) || fail "backoffs of 1 and 2 minutes took $elapsed ms"
same "a step that always fails" "$(simulated 'state error' --fail A)" 'failed|A (call 1) failed: simulated failure'
has "a step that takes too long times out" "$(simulated error --duration B=2h)" 'within its timeout'
same "results are used in order" \
	"$(simulated 'result elapsed_ms' -p Loop --result More=true --result More=true --result More=false)" 'done|172800000'
same "a signal" "$(simulated 'result elapsed_ms' -p Ask --result 'answer="yes"' --duration answer=3d)" 'yes|259200000'
same "concurrency applies" "$(simulated elapsed_ms -p Narrow --duration Serial=1s)" 3000
same "rate applies" "$(simulated elapsed_ms -p Slow)" 120000
same "a step that runs as a job" "$(simulated 'result calls[0].attempts' -p Job --fail AsJob=1 --result AsJob=5)" '5|2'
same "a duration as an argument" "$(simulated elapsed_ms -p Nap 90s)" 90000
same "undo runs newest first" \
	"$(simulated 'result.right.process calls[3].process calls[4].process' -p Saga --fail AsJob)" 'AsJob|Paced|Serial'
same "a call that is held back is dropped when its scope fails" \
	"$(simulated 'result.right.process calls[3].state calls[3].args' -p Crowded --fail B)" 'B|cancelled|{"x":3}'
same "a race is won by the signal" "$(simulated 'result elapsed_ms' -p Deadline --duration answer=1d)" 'text|86400000'
same "a race is won by the deadline" "$(simulated 'result elapsed_ms' -p Deadline --fail answer)" 'late|172800000'
has "the table names the critical path" "$(ctl workflow simulate test.flow --duration B=1h)" 'critical path: B (2) → C (3)'

refused "an endless workflow" 1 'limit on calls' test.flow -p Loop
refused "a signal that never comes" 1 'never arrives' test.flow -p Ask --fail answer
refused "an endless sleep" 1 '1000 years' test.flow -p Nap 9000000d
refused "an unknown process" 1 'did you mean Serial?' test.flow --fail Seriel
refused "a result of the wrong type" 1 'the result of A is not of the declared type' test.flow --result A=true
refused "a malformed duration" 2 'NAME=DURATION' test.flow --duration A=soon
echo 'workflow Main() -> Text { Nothing() }' >bad.flow
refused "a file with an error" 1 'bad.flow:1:' bad.flow
same "the scratch catalogs are removed" "$(find . -name 'clusterd-simulation.*' | wc -l)" 0
finish

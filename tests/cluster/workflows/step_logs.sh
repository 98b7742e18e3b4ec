#!/bin/bash
# Step logs: complete, readable from any node, followed while a step runs, and kept across a restart.
#   step_logs.sh CLUSTERD CLUSTERCTL
# shellcheck disable=SC2034,SC2154 # variables of the sourced files
CLUSTERD=$1 CLUSTERCTL=$2
# shellcheck source=/dev/null
. "$(dirname "$0")/../lib/node.sh"
# shellcheck source=/dev/null
. "$(dirname "$0")/../lib/nodes.sh"

start a --tag home=1
of a status --wait >/dev/null || fail "the server does not get ready"
start w --role agent --join "$(address_of a)" --tag away=1
until_true "the agent has joined" all_see 2 alive a w

cat >"$work/pool.sh" <<'END'
while read -r line; do
	id=${line#*:} word=${line##*:\"}
	echo "printed ${word%%\"*}"
	echo "stderr ${word%%\"*}" >&2
	echo "{\"call\":${id%%,*},\"output\":null}"
done
END
cat >"$work/logs.flow" <<END
process Quiet() -> Number { exec = ["echo", "1"] }
process Talk() -> Number { exec = ["sh", "-c", "seq -f 'zählt %g' 200000 >&2; echo 1"]  on = "away" }
process Free() -> Number { exec = ["sh", "-c", "printf 'on stdout'; echo 2 >out"]  result = "out"  on = "home" }
process Flaky() -> () { exec = ["sh", "-c", "echo try \$CLUSTERD_ATTEMPT; [ \$CLUSTERD_ATTEMPT = 2 ]"]  backoff = 1ms }
process Gate() -> () { exec = ["sh", "-c", "echo before; until [ -e $work/go ]; do sleep 0.02; done; echo after"] }
process Stuck() -> () { exec = ["sh", "-c", "echo waiting for the lock >&2; sleep 100"]  timeout = 1s  retries = 0  on = "away" }
process Pooled(word: Text) -> () { pool = ["sh", "pool.sh"]  files = ["pool.sh"]  on = "home" }
workflow Silent() -> Number { Quiet() }
workflow Loud() -> Number * Number { (Talk(), Free()) }
workflow Retried() -> () { Flaky() }
workflow Gated() -> () { Gate() }
workflow Late() -> () { Stuck() }
workflow Pool() -> [()] { each w in ["x", "y", "z"] limit 1 { Pooled(w) } }
END
of a process register "$work/logs.flow" >/dev/null || fail "the file is refused"
finished() { # WORKFLOW: prints its id
	id=$(of a workflow start "$1") && of a workflow wait "$id" >/dev/null && echo "$id"
}

id=$(finished Silent) || fail "Silent fails"
same "a silent step has no log" "$(of w workflow logs "$id" -o json)$(find "$work"/?/step-logs -mindepth 1)" "[]"

late=$(of a workflow start Late)
loud=$(finished Loud) || fail "Loud fails"
of a workflow logs "$loud" >"$work/all"
talk=$(sed -n '/^Talk/{s/^Talk#\([0-9]*\) .*/\1/p;q}' "$work/all")
expected=$(seq -f 'zählt %g' 200000 | cksum)
for asked in a w; do
	same "every line is read at $asked" "$(of $asked workflow logs "$loud" --call "$talk" | cksum)" "$expected"
done
same "lines carry their call" "$(grep -c "^Talk#$talk | zählt [0-9]*\$" "$work/all")" 200000
has "stdout is logged when the result is a file" "$(grep ^Free "$work/all")" " | on stdout"

id=$(finished Retried) || fail "Retried fails"
same "each attempt has its log" "$(of w workflow logs "$id")" "Flaky#1 | try 1
Flaky#1 attempt 2 | try 2"
has "JSON identifies the attempt" "$(of a workflow logs "$id" -o jsonl)" '"ref":1,"process":"Flaky","attempt":2,"node":'

id=$(finished Pool) || fail "Pool fails"
same "a pool child's output goes to its current call" "$(of w workflow logs "$id" --call 2 | sort)" "printed y
stderr y"

id=$(of a workflow start Gated)
of w workflow logs "$id" --follow >"$work/followed" &
follower=$!
until_true "--follow prints while the step runs" grep -q before "$work/followed"
touch "$work/go"
wait $follower || fail "--follow fails"
same "and ends with the workflow" "$(cat "$work/followed")" "Gate#1 | before
Gate#1 | after"

has "a timeout reports the end of stderr" "$(of a workflow wait "$late" 2>&1)" "timeout of 1000 ms: waiting for the lock"
has "and has its cause" "$(of a workflow history "$late" -o json)" '"cause":"timeout"'
has "an unknown workflow is an error" "$(of a workflow logs 999 2>&1)" "no workflow with the id 999"

kill_member w
has "an unreachable node is named" "$(of a workflow logs "$loud" 2>&1)" 'the logs of these nodes are unavailable: "w"'
restart w --role agent --join "$(address_of a)" --tag away=1
logs_are_back() { [ "$(of w workflow logs "$loud" --call "$talk" 2>/dev/null | cksum)" = "$expected" ]; }
until_true "logs survive a restart" logs_are_back
finish

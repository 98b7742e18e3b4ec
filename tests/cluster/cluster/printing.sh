#!/bin/bash
# What clusterctl prints: a line for each value, on a terminal while the node is away, on a full disk, for readers that go.
#   printing.sh CLUSTERD CLUSTERCTL FAR_AWAY
CLUSTERD=$1 CLUSTERCTL=$2 far_away=$3
. "$(dirname "$0")/../lib/node.sh"

start_node

# --- a line for each value

cat >"$work/pretty.flow" <<'F'
process Pretty(n: Number) -> Number * Number { exec = ["printf", "[%s,\n 2]", n] }
workflow Pair(n: Number) -> Number * Number { Pretty(n) }
F
cat >"$work/jobs.flow" <<'F'
job one { type = batch exec = ["true"] }
job two { type = batch exec = ["true"] }
F
same "a result with a line break in it" "$(ctl run "$work/pretty.flow" 1)" "[1,  2]"
same "as JSON lines" "$(ctl sql "SELECT id, result FROM pi_instance" -o jsonl)" '{"id":1,"result":[1,  2]}'
lines_of() { ctl "$@" -o jsonl | grep -c '^{.*}$'; }
same "what is registered, as JSON lines" "$(lines_of process register "$work/pretty.flow")" 2
same "what would run" "$(lines_of job plan "$work/jobs.flow")" 2
same "what runs" "$(lines_of job run "$work/jobs.flow")" 2

# --- on a terminal, where the end is waited for piece by piece

ctl process register "$here/../../../examples/approval/approval.flow" >/dev/null || fail "the example is refused"
id=$(ctl workflow start Approval "a new lamp")
script -qec "'$CLUSTERCTL' --data-dir '$data' workflow wait $id >'$work/result'" /dev/null </dev/null >"$work/screen" 2>&1 &
waiter=$!
until_true "what runs is shown" grep -q "workflow $id" "$work/screen"
kill_node
begun=$SECONDS
until_true "the node is away" eval '[ $((SECONDS - begun)) -ge 2 ]'
start_node
ctl workflow signal "$id" decision '"granted"' >/dev/null || fail "no signal"
wait "$waiter" || fail "nobody waits any more: $(cat "$work/screen")"
same "the end is waited for all the same" "$(cat "$work/result")" '"ordered a new lamp"'

# What is asked for as JSON is JSON.
other=$(ctl workflow start Approval "a chair")
"$CLUSTERCTL" --data-dir "$data" workflow history "$other" --follow -o json >"$work/followed" &
follower=$!
until_true "a history is followed" [ -s "$work/followed" ]
has "the state of a workflow, as JSON" "$(ctl workflow show "$other" --state -o json)" '{"state":"'
ctl workflow cancel "$other"
wait "$follower"
has "the history goes on to the end" "$(tail -n 1 "$work/followed")" cancelled
same "each line of it is an object" "$(grep -vc '^{.*}$' "$work/followed")" 0
has "a process, as JSON" "$(ctl process show Pretty@1 -o json)" \
	'[{"name":"Pretty","version":1,"kind":"process","signature":"(n: Number) -> Number * Number","source":"process Pretty(n: Number)'

# The end is there when it is asked for, and comes later than the time between two looks.
"$far_away" "$(sed -n '1s/.*://p' "$data/endpoint")" 150 >"$work/far" &
until_true "the node is far away" [ -s "$work/far" ]
timeout $((60 * slowness)) script -qec "'$CLUSTERCTL' --address $(cat "$work/far") workflow wait $id >'$work/result'" /dev/null </dev/null >"$work/screen" 2>&1
same "the end is told from far away, too" "$? $(cat "$work/result")" '0 "ordered a new lamp"'

# --- queries

endless="WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT count(*) FROM n"
for i in 1 2 3; do
	ctl sql "$endless" >/dev/null 2>&1 &
	queries="${queries:-} $!"
done
same "long queries do not hold up others" "$(ctl --timeout 5s sql "SELECT count(*) AS n FROM process WHERE name = 'Pretty'" -o jsonl)" '{"n":1}'
kill $queries
said=$(ctl sql "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 100001) SELECT i FROM n" 2>&1 >"$work/rows")
same "an answer that was cut is a failure" "$? $(wc -l <"$work/rows")" "1 100001"
has "which says what to do" "$said" "with --limit"

# --- what becomes of it

ctl kv put certificate "long and secret" >/dev/null
ctl kv get certificate >/dev/full 2>"$work/said"
same "a full disk is a failure" $? 1
has "which is said" "$(cat "$work/said")" "No space left"
same "who reads a history may go when it has seen enough" \
	"$(timeout $((60 * slowness)) "$CLUSTERCTL" --data-dir "$data" workflow history "$(ctl workflow start Approval "a chair")" --follow 2>&1 | grep -m 1 -c start
	echo "${PIPESTATUS[0]}")" "1
0"
printf 'job quiet { type = service stop_grace = 1s exec = ["sh", "-c", "echo listening; exec sleep 1000"] }\n' >"$work/quiet.flow"
id=$(ctl job run "$work/quiet.flow" | awk '{ print $1 }')
ctl job wait "$id" --running || fail "a service does not run"
same "so may who reads what a task writes" \
	"$(timeout $((60 * slowness)) "$CLUSTERCTL" --data-dir "$data" job logs "$id" --follow 2>&1 | grep -m 1 listening
	echo "${PIPESTATUS[0]}")" "listening
0"
ctl job stop "$id"
finish

#!/bin/bash
# What the engine must do, on a running node. workflows.sh CLUSTERD CLUSTERCTL
CLUSTERD=$1 CLUSTERCTL=$2
. "$(dirname "$0")/../lib/node.sh"
start_node --exec-slots 32 --pool-children 1
cp -r "$here/flows" "$work"
sed -i "s|echo PbISleptFor|while [ -e $work/hold ]; do sleep 0.05; done; &|" "$work/flows/paper.flow"
ctl process register "$work/flows/paper.flow" >/dev/null || fail "the workflows are refused"

run() { ctl workflow start "$@" --wait; }

# The tensor, and that the same run makes the same history.
has_returned() { [ "$(sql "SELECT count(*) FROM pi_event WHERE instance = $1 AND kind = 'return' AND process = 'Pc'")" = 1 ]; }
for instance in 1 2; do # Pb is held, so that it returns after Pc in both.
	touch "$work/hold"
	ctl workflow start R 21 >/dev/null
	until_true "Pc returns" has_returned $instance
	rm "$work/hold"
	same "R(21)" "$(ctl workflow wait $instance)" '["PbISleptFor2s","PcISleptFor1s"]'
done
events() { # without ids, times and where the idle one falls
	sql "SELECT kind, ref, process, args, result FROM pi_event WHERE instance = $1 ORDER BY seq"
}
same "two runs of R(21) have the same history" "$(events 1)" "$(events 2)"
same "the events of R(21)" "$(sql "SELECT kind || '=' || count(*) FROM pi_history WHERE instance = 1 AND kind <> 'idle' GROUP BY kind")" \
	'call=3
result=1
return=3
start=1'
same "Pb and Pc are called before either returns" \
	"$(sql "SELECT max(called_ms) <= min(returned_ms) FROM pi_call WHERE instance = 1 AND process IN ('Pb', 'Pc')")" 1
same "metrics: calls, and finish after start" \
	"$(sql "SELECT count(*), min(returned_ms >= called_ms), min(finished_ms >= i.started_ms) FROM pi_call, pi_instance AS i
		WHERE instance = 1 AND id = 1")" '3|1|1'

# Sums.
same "R3(ab)" "$(run R3 ab)" '{"left":"abA"}'
same "R3(abc)" "$(run R3 abc)" '{"right":["abcB:L","abcC"]}'
same "R3b(ab)" "$(run R3b ab)" '{"left":"abA:R"}'
same "R3b(abc)" "$(run R3b abc)" '{"right":["abcB","abcC"]}'

# The same sub-workflow twice; variants; a loop.
same "a sub-workflow used twice" "$(run Twice 21 34)" '[["PbISleptFor2s","PcISleptFor1s"],["PbISleptFor3s","PcISleptFor4s"]]'
same "a variant beside its original" "$(run RX 21)" '["PbISleptFor2s","PcXISleptFor1s"]'
same "a guarded loop ends" "$(run Countdown 3)" '"done"'
cat >"$work/unguarded.flow" <<'F'
workflow Forever(n: Number) -> Number { Forever(n) }
F
ctl process register "$work/unguarded.flow" >/dev/null 2>"$work/errors" && fail "unguarded recursion is accepted"
has "unguarded recursion is refused" "$(cat "$work/errors")" "unguarded.flow:1:"

# Failures.
message=$(run Failing 5 2>&1)
same "a failed workflow's exit code" $? 1
has "the waiter gets the message" "$message" "the disk is on fire"
id=$(sql "SELECT max(id) FROM pi_instance")
same "calls of a failed workflow have ended" "$(sql "SELECT process, state FROM pi_call WHERE instance = $id ORDER BY ref")" 'Fail|failed
Pc|done'
same "it finished once" "$(sql "SELECT count(*) FROM pi_history WHERE instance = $id AND kind = 'failed'")" 1
same "the next run succeeds" "$(run R 10)" '["PbISleptFor1s","PcISleptFor0s"]'
message=$(ctl workflow start Nothing 1 2>&1)
same "an unknown workflow: exit code" $? 1
has "an unknown workflow is named" "$message" "there is no workflow Nothing"
same "a process runs by itself" "$(run Pa 21)" '[2, 1]'
message=$(ctl workflow start R '"x"' 2>&1)
has "an argument of the wrong type" "$message" "Number"
message=$(ctl workflow start R 1 2 2>&1)
has "too many arguments" "$message" "takes 1 argument"

# Metadata; past states.
same "a pool child's output" "$(run Metadata 1)" '"told"'
has "its metadata is on the return" "$(sql "SELECT detail FROM pi_history WHERE kind = 'return' ORDER BY seq DESC LIMIT 1")" '"metadata":{"machine":"m1","seconds":1}'
last=$(ctl workflow show 1 --state)
has "the first state can be rebuilt" "$(ctl workflow show 1 --step 1)" "Pa"
steps=$(sql "SELECT max(step) FROM pi_call WHERE instance = 1")
same "the last rebuilt state is that of the result" "$(ctl workflow show 1 --step "$steps")" "$last"
[ "$(ctl workflow show 1 --step 1)" != "$last" ] || fail "the first state is the last one"

# Calls of a pool that has one child: each has all its time, however many wait.
cat >"$work/slow.flow" <<'F'
process Slow(n: Number) -> Number {
  pool = ["/bin/sh", "-c", "while read -r line; do sleep 0.5; line=${line#*:}; echo \"{\\\"call\\\":${line%%,*},\\\"output\\\":1}\"; done"]
  timeout = 2s
  retries = 0
}
workflow Line(ns: [Number]) -> [Number] { each n in ns { Slow(n) } }
process Much(n: Number) -> Text { exec = ["/bin/sh", "-c", "head -c $0 /dev/zero | tr '\\0' x", n]  stdout = text }
workflow Large(n: Number) -> Text { Much(n) }
workflow Larger(ns: [Number]) -> [Text] { each n in ns { Much(n) } }
F
ctl process register "$work/slow.flow" >/dev/null || fail "calls that take long are refused"
same "calls that wait in line do not time out" "$(run Line '[1,2,3,4,5,6]')" '[1,1,1,1,1,1]'

# Values may be as large as the setting says.
ctl setting set value_max 2097152 || fail "value_max is refused"
same "an output of 1.5 MB" "$(run Large 1500000 | wc -c | tr -d ' ')" 1500003

# What came of it goes beyond them, and is more than one answer holds: the history says so at its end.
id=$(ctl workflow start Larger '[1900000,1900000,1900000,1900000,1900000,1900000,1900000,1900000]')
has "a value that is too large" "$(ctl workflow wait "$id" 2>&1)" "setting value_max"
ctl workflow history "$id" -o json >"$work/long" 2>"$work/errors" || fail "a long history cannot be read: $(cat "$work/errors")"
has "a long history has its end" "$(tail -c 300 "$work/long")" '"kind":"overflow"'
same "and is one array" "$(grep -c '^\[' "$work/long") $(tail -c 2 "$work/long")" "1 ]"
same "of which nothing is missing" "$(cat "$work/errors")" ""

# Keys, cancel, wait, history.
a=$(ctl workflow start R 21 --key once)
same "a key starts once" "$(ctl workflow start R 21 --key once)" "$a"
id=$(ctl workflow start Waits 1)
until_true "a call that nobody serves is named" sh -c "'$CLUSTERCTL' --data-dir '$data' status -o json | grep -q '\"unserved\":\"Nobody\"'"
ctl workflow history "$id" --follow -o jsonl >"$work/followed" &
follower=$!
ctl workflow cancel "$id" || fail "cancel is refused"
message=$(ctl workflow wait "$id" 2>&1)
has "a cancelled workflow says so" "$message" "cancelled"
wait "$follower"
has "a late follower sees the start" "$(head -n 1 "$work/followed")" '"kind":"start"'
has "and the end" "$(tail -n 1 "$work/followed")" '"kind":"cancelled"'
message=$(ctl workflow cancel "$id" 2>&1)
same "what is finished cannot be cancelled: exit code" $? 1

# Many at once.
for i in $(seq 241); do
	for n in 21 32 43; do echo "$n"; done
done >"$work/many"
xargs -P 8 -n 1 "$CLUSTERCTL" --data-dir "$data" --timeout $((120 * slowness))s workflow start RX <"$work/many" >"$work/ids" || fail "a start failed"
same "241 × 3 runs are accepted" "$(wc -l <"$work/ids" | tr -d ' ')" 723
all_done() { [ "$(sql "SELECT count(*) FROM pi_instance WHERE process = 'RX' AND state <> 'completed'")" = 0 ]; }
deadline=$((SECONDS + 240 * slowness))
until all_done; do
	[ $SECONDS -lt $deadline ] || fail "241 × 3 runs do not end: $(sql "SELECT state, count(*) FROM pi_instance GROUP BY state")"
	sleep 0.1
done
same "each with its result" "$(sql "SELECT args, result, count(*) FROM pi_instance WHERE process = 'RX' AND id > $id GROUP BY 1, 2 ORDER BY 1")" \
	'{"n":21}|["PbISleptFor2s","PcXISleptFor1s"]|241
{"n":32}|["PbISleptFor3s","PcXISleptFor2s"]|241
{"n":43}|["PbISleptFor4s","PcXISleptFor3s"]|241'
same "nothing is left over" "$(sql "SELECT (SELECT count(*) FROM timer), (SELECT count(*) FROM signal),
	(SELECT count(*) FROM pi_call WHERE state IN ('ready', 'running', 'backoff'))")" '0|0|0'

stop_node
[ -e "$data/clusterd.sock" ] && fail "the socket is left"
message=$(ctl status 2>&1)
same "no node: exit code" $? 3
finish

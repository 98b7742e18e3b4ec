#!/bin/bash
# What do, finally, now(), W@latest and unlimited retries do across retries and restarts, and in `simulate` and `graph`.
#   everyday_forms.sh CLUSTERD CLUSTERCTL
CLUSTERD=$1 CLUSTERCTL=$2
# shellcheck source=tests/cluster/lib/node.sh
. "$(dirname "$0")/../lib/node.sh"
cd "$work" || exit 1
start_node --exec-slots 4
crash() {
	kill_node
	start_node --exec-slots 4
}

cat >forms.flow <<E
process Log(line: Text) -> Text { exec = ["sh", "-c", "echo \$0 | tee -a $work/log", line]  stdout = text }
process Need(name: Text) -> () { exec = ["test", "-e", f"$work/{name}"]  retries = 0 }
process Insist = Need { retries = unlimited  backoff = 1ms  backoff_max = 5ms }
process Slow() -> Text {
  exec = ["sh", "-c", "touch $work/began; until [ -e $work/go ]; do sleep 0.05; done; echo slow | tee -a $work/log"]
  stdout = text
}
job exits { type = batch  exec = ["sh", "-c", "exit 9"]  retries = 0 }
process AsJob() -> () { job = exits }

workflow Beside() -> Json { (Slow(), do { Insist("began")  Need("a") }, signal("s") as Number) finally Log("end") }
workflow Cleanup() -> Text { do { x = Log("body") finally Need("b")  Log("next")  x } finally Log("outer") }
workflow Owned() -> () { do { vm = Log("vm")  Need("c") finally Log(f"destroy-{vm}") } }
workflow Undone() -> Text { x = (Log("booked") finally do { Log("tidy")  Insist("d")  Log("tidied") }) undo Log(f"un{x}")  x }
workflow Clock() -> [Number] { do { a = now()  signal("go")  [a, now()] } }
workflow Codes() -> Json { [try Need("none") else f -> f.exit_code, try AsJob() else f -> f.exit_code] }
workflow Layout(x: Json) -> Text { do { signal("go")  text(x) } }
workflow Approve() -> () { _ = if !(signal("ok") as Bool) { fail "rejected" }  () }
workflow Order() -> Text { do { Approve()  Check()  Log("shipped") } }
workflow Check() -> () { Need("e") }
workflow Nested() -> Text { do { Log("first")  Log("second") } finally Log(text(now())) }
E
ctl process register forms.flow >/dev/null || fail "forms.flow is refused"
logged() { paste -sd, log; }
calls() { sql "SELECT count(*) FROM pi_call WHERE instance = $1 AND $2"; }
has_calls() { [ "$(calls "$1" "$2")" -gt 0 ]; }

id=$(ctl workflow start Beside)
until_true "a call fails while another runs" has_calls "$id" "process = 'Need' AND state = 'failed'"
touch go
has "the instance fails" "$(ctl workflow wait "$id" 2>&1)" 'Need (call'
same "the cleanup waits for the running call" "$(logged)" slow,end
ctl workflow retry "$id" >/dev/null
has "it fails again" "$(ctl workflow wait "$id" 2>&1)" 'Need (call'
touch a
ctl workflow retry "$id" >/dev/null
crash
ctl workflow signal "$id" s 5
same "the retry keeps the late result, and waits for the signal again" "$(ctl workflow wait "$id")" '["slow",[null,5]]'
same "only the cleanup is repeated" "$(logged)" slow,end,end,end

rm log
id=$(ctl workflow start Cleanup)
has "a failed cleanup fails the instance" "$(ctl workflow wait "$id" 2>&1)" 'Need (call 2) failed'
touch b
ctl workflow retry "$id" >/dev/null
same "and can be retried" "$(ctl workflow wait "$id") $(logged)" '"body" body,outer,next,outer'

rm log
id=$(ctl workflow start Owned)
ctl workflow wait "$id" >/dev/null 2>&1
same "a cleanup that takes a result" "$(logged)" vm,destroy-vm
has "rules out a retry" "$(ctl workflow retry "$id" 2>&1)" 'cannot be retried'

rm log
id=$(ctl workflow start Undone)
until_true "unlimited retries go on" has_calls "$id" "process = 'Insist' AND attempts > 4"
ctl workflow cancel "$id"
touch d
ctl workflow wait "$id" >/dev/null 2>&1
same "cancelling lets a cleanup finish, and undoes the value" "$(logged)" booked,tidy,tidied,unbooked

id=$(ctl workflow start Order)
ctl workflow signal "$id" ok true
has "a line waits for all of the one before it" "$(ctl workflow wait "$id" 2>&1)" 'Need (call 2) failed'
touch e
ctl workflow retry "$id" >/dev/null
same "and can be retried" "$(ctl workflow wait "$id")" '"shipped"'

same "exit codes of a command and of a job" "$(ctl workflow start Codes --wait)" '[1,9]'

before=$(date +%s%3N)
id=$(ctl workflow start Clock)
layout=$(ctl workflow start Layout '{ "b": 1.0, "a": "\u0061" }')
until_true "the first time is read" has_calls "$id" "kind = 'signal'"
crash
between=$(date +%s%3N)
ctl workflow signal "$id" go null
IFS='[],' read -r _ first second _ < <(ctl workflow wait "$id")
same "now() survives a replay" "$((before <= first && first <= between && between <= second))" 1
ctl workflow signal "$layout" go null
same "so does the normal form of a text" "$(ctl workflow wait "$layout")" '"{\"a\":\"a\",\"b\":1}"'

loop() {
	cat >loop.flow <<E
workflow Spin(n: Number) -> () { if n > 0 { Spin@latest(n - 1) } }
workflow Loop(seen: [Text]) -> [Text] {
  if signal("more") as Bool { do { $2  Loop@latest(seen + ["$1"]) } } else { seen + ["$1"] }
}
E
	ctl process register loop.flow >/dev/null || fail "loop.flow is refused"
}
waits() { [ "$(calls "$id" "kind = 'signal'")" = "$1" ]; }
loop one '()'
id=$(ctl workflow start Loop '[]')
loop two 'try each _ in range(1200) limit 64 { now() } else _ -> []'
ctl workflow signal "$id" more true
until_true "the loop goes round" waits 2
loop three '()'
ctl workflow signal "$id" more true
until_true "and again, in the new version" waits 3
same "which has taken a checkpoint" "$(sql "SELECT count(*) FROM pi_checkpoint WHERE instance = $id")" 1
loop four '()'
crash
ctl workflow signal "$id" more false
same "each round runs the version that was the newest when it began" "$(ctl workflow wait "$id")" '["one","two","three"]'
same "an unchanged loop" "$(ctl workflow start Spin 3 --wait)" null

simulated=$(ctl workflow simulate forms.flow -p Nested --fail Log=3 -o json 2>&1)
has "simulate runs the cleanup after a failure" "$(grep -c '"line":"[0-9]*"' <<<"$simulated")" 1
same "and not the second line" "$(grep -o '"line":"[a-z]*"' <<<"$simulated" | sort -u)" '"line":"first"'
ctl workflow simulate loop.flow -p Spin 3 >/dev/null || fail "simulate does not follow @latest"
graph=$(ctl workflow graph Nested)
has "graph shows the order" "$graph" after
has "the cleanup" "$graph" finally
has "and the clock" "$graph" now
finish

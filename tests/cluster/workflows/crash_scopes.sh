#!/bin/bash
# Kills the node again and again while sagas are undone, races are lost and a loop takes checkpoints.
#   crash_scopes.sh CLUSTERD CLUSTERCTL [KILLS [SEED]]
# shellcheck disable=SC2034,SC2154 # variables of the sourced file
CLUSTERD=$1 CLUSTERCTL=$2
kills=${3:-5} RANDOM=${4:-${SEED:-1}}
# shellcheck source=/dev/null
. "$(dirname "$0")/../lib/node.sh"
cd "$work" || exit 1
mkdir booked

# A step can run again after a crash, so the steps are idempotent.
cat >scopes.flow <<END
process Book(b: {name: Text}) -> Text {
  exec = ["sh", "-c", "sleep 0.02; touch \$DIR/\$0; echo \$0", b.name]  env = {"DIR": "$work/booked"}  stdout = text
}
process Release(name: Text) -> () { exec = ["sh", "-c", "rm -f \$0; sleep 0.02; echo null", f"$work/booked/{name}"] }
process Say(what: Text) -> Text { exec = ["sh", "-c", "echo \$0\$MARK", what]  stdout = text }
process Refuse() -> Text { exec = ["false"] }
process Hang() -> Text { exec = ["sleep", "600"] }

workflow Saga(n: Number) -> Text {
  try {
    a = Book({name: f"saga-{n}-a"}) undo Release(a)
    b = Book({name: f"{a}b"}) undo Release(b)
    c = Book({name: f"saga-{n}-c"}) after a undo Release(c)
    never = Book({name: "never"}) after sleep(1h) undo Release(never)
    Refuse() after b after c
  } else f -> Say(f.process) with { env = {"MARK": "!"} }
}
workflow Race(n: Number) -> Text {
  a = Book({name: f"kept-{n}"}) undo Release(a)
  race {
    slow = { b = Book({name: f"race-{n}"}) undo Release(b)  Hang() after b } -> slow
    late = Hang() with { timeout = 1h } -> late
    _ = Say@latest(a) after sleep(100ms) -> "won"
  }
}
workflow Round(n: Number, sum: Number) -> Number {
  ones = each _ in range(100) { 1 after sleep(1ms) }
  if n == 0 { sum + len(ones) } else { Round(n - 1, sum + len(ones)) }
}
workflow Loop(n: Number) -> Text {
  try {
    a = Book({name: f"loop-{n}"}) undo Release(a)
    fail text(Round(14, 0) after a)
  } else f -> f.message
}
END
# Each race can have two steps that hang, and its winner needs a slot too.
slots=(--exec-slots $((2 * kills + 4)))
start_node "${slots[@]}"
ctl process register scopes.flow >/dev/null 2>&1 || fail "the definitions are refused"
for n in $(seq "$kills"); do
	for workflow in Loop Race Saga; do
		ctl workflow start $workflow "$n" >/dev/null || fail "$workflow does not start"
	done
	sleep "0.$(printf %02d $((RANDOM % 20)))"
	kill_node
	start_node "${slots[@]}"
done
for id in $(sql "SELECT id FROM pi_instance"); do
	ctl workflow wait "$id" >/dev/null || fail "workflow $id does not complete"
done

same "every workflow has its result" "$(sql "SELECT process, result, count(*) FROM pi_instance GROUP BY 1, 2")" \
	"Loop|\"1500\"|$kills
Race|\"won\"|$kills
Saga|\"Refuse!\"|$kills"
same "every loop took a checkpoint" "$(sql "SELECT count(*) FROM pi_checkpoint")" "$kills"
same "no call is left open" "$(sql "SELECT * FROM pi_call WHERE state NOT IN ('done', 'failed', 'cancelled')")" ""
bookings="WITH booking AS (SELECT b.instance, b.ref, b.step, b.result, u.ref AS undo, u.state, u.called_ms, u.returned_ms
	FROM pi_call AS b LEFT JOIN pi_call AS u ON u.process = 'Release' AND u.args ->> 'name' = b.result ->> '\$'
	WHERE b.process = 'Book' AND b.state = 'done')"
same "each booking in a failed or lost scope is undone once, and no other" "$(sql "$bookings SELECT result FROM booking
	GROUP BY result HAVING sum(state IS 'done') <> (result NOT LIKE '\"kept%') OR count(*) > 1")" ""
same "no undo runs for a call that did not return" "$(sql "$bookings SELECT args FROM pi_call
	WHERE process = 'Release' AND (instance, ref) NOT IN (SELECT instance, undo FROM booking WHERE undo IS NOT NULL)")" ""
same "undos run newest first, one at a time" "$(sql "$bookings SELECT old.result FROM booking AS old
	JOIN booking AS new USING (instance) WHERE old.step < new.step AND new.returned_ms > old.called_ms")" ""
same "the undos took effect" "$(find booked -name 'saga*' -o -name 'loop*' -o -name never)" ""
stop_node
finish

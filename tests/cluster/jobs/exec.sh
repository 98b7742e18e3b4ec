#!/bin/bash
# Commands beside tasks: from any node, with stdin, stdout, stderr and their exit code; and what becomes of them when nobody waits for
# them.   exec.sh CLUSTERD CLUSTERCTL
CLUSTERD=$1 CLUSTERCTL=$2
. "$(dirname "$0")/../lib/node.sh"
. "$(dirname "$0")/../lib/nodes.sh"
. "$(dirname "$0")/../lib/job_words.sh"

three_nodes
echo hunter2-long | of a secret put word >/dev/null
# The task discards its environment, as a server does that sets its title.
printf 'job web { type = service exec = ["sh", "-c", "echo state > here; exec env -i sleep 1000"] env = {"GREETING": "hello"}
	secrets = {WORD: "word"} nodes = "c" stop_grace = 1s }\n' >"$work/web.flow"
id=$(of a job run "$work/web.flow" | awk '{ print $1 }')
of a job wait "$id" --running || fail "a service does not run"
alloc=$(value_of a "SELECT id FROM allocation WHERE job = $id")
there() { of a allocation exec "$alloc" -- cat here </dev/null 2>/dev/null; }
until_true "a command runs in the directory of the task" eval '[ "$(there)" = state ]'
for node in a b c; do
	same "asked at $node" "$(of "$node" allocation exec "$alloc" -- sh -c 'echo $GREETING $CLUSTERD_NODE $CLUSTERD_TASK' </dev/null)" "hello c 0"
done
kill_member c
start c
until_true "the task is adopted" eval '[ "$(there)" = state ]'
same "it cannot write them to a core file" "$(of a exec web sh -c 'ulimit -H -c' </dev/null)" 0
same "its secrets outlast a restart of the node" "$(of a exec web sh -c 'echo $GREETING $WORD' </dev/null)" "hello hunter2-long"
same "and are not on its disk" "$(grep -rlsa hunter2-long "$work/c")" ""
same "the command knows its user" "$(of a exec web sh -c 'echo $USER $LOGNAME' </dev/null)" "$(of a exec web sh -c 'echo $(id -un; id -un)' </dev/null)"
same "stdin goes there" "$(printf 'one\ntwo\n' | of b allocation exec "$alloc" -- tr a-z A-Z | tr '\n' ' ')" "ONE TWO "
of b allocation exec "$alloc" -- sh -c 'echo out; echo err >&2; exit 7' </dev/null >"$work/out" 2>"$work/err"
same "its exit code is passed on" $? 7
same "stdout and stderr are told apart" "$(cat "$work/out" "$work/err" | tr '\n' ' ')" "out err "
of b allocation exec "$alloc" -- sh -c 'kill -9 $$' </dev/null
same "so is its signal" $? 137
of b allocation exec "$alloc" -- /nowhere/at-all </dev/null 2>"$work/err"
same "what is not there has failed" $? 127
has "and is named" "$(cat "$work/err")" "/nowhere/at-all"
head -c 3000000 /dev/urandom >"$work/bytes"
of a allocation exec "$alloc" -- cat <"$work/bytes" >"$work/same" || fail "much through a command"
cmp -s "$work/bytes" "$work/same" || fail "much comes back as something else"
ok "much goes through a command and back"
of a allocation exec 999999 -- true </dev/null 2>"$work/err"
same "an allocation that is not there" $? 1
"$CLUSTERCTL" --data-dir "$work/a" allocation exec "$alloc" 2>"$work/err"
same "no command is wrong usage" $? 2

# --- who stands still, for longer than a node waits for somebody who has gone: whoever reads, the command, and a client of the task's node

read_late() { # NODE
	of "$1" allocation exec "$alloc" -- head -c 2000000 /dev/zero </dev/null |
		{ until [ -e "$work/late" ]; do sleep 0.1; done; wc -c; } >"$work/read.$1"
}
read_late a &
readers=$!
read_late c &
readers="$readers $!"
"$CLUSTERCTL" --data-dir "$work/a" allocation exec "$alloc" -- sh -c "until [ -e '$work/late' ]; do sleep 0.1; done; wc -c" \
	<"$work/bytes" >"$work/taken" &
client=$!
"$CLUSTERCTL" --data-dir "$work/c" allocation exec "$alloc" -- sh -c "echo begun; until [ -e '$work/late' ]; do sleep 0.1; done; echo ended" \
	</dev/null >"$work/stood" &
still=$!
until_true "a command has begun" test -s "$work/stood"
kill -STOP "$still"
begun=$SECONDS
until_true "time passes" eval '[ $((SECONDS - begun)) -ge 13 ]'
kill -CONT "$still"
turns=$(awk '/^voluntary/ { print $2 }' "/proc/$client/status")
touch "$work/late"
wait $readers
same "who reads late gets everything, from another node" "$(cat "$work/read.a")" 2000000
same "and from the task's own" "$(cat "$work/read.c")" 2000000
wait "$client"
same "a command that reads late, too" "$(cat "$work/taken")" 3000000
wait "$still"
same "who stood still goes on" "$(tr '\n' ' ' <"$work/stood")" "begun ended "
[ "$turns" -lt 1000 ] || fail "a command that reads nothing was asked $turns times whether it does"
ok "and is not asked all the time"

# --- who goes takes its command along

mkfifo "$work/silent"
exec 7<>"$work/silent"
begin_at() { # NODE
	"$CLUSTERCTL" --data-dir "$work/$1" allocation exec "$alloc" -- sh -c 'echo $$; exec sleep 1000' <&7 >"$work/pid.$1" 2>/dev/null &
	client=$!
	until_true "a command runs, asked for at $1" test -s "$work/pid.$1"
}
gone() { ! kill -0 "$(cat "$work/pid.$1")" 2>/dev/null; }
for node in c a; do
	begin_at "$node"
	kill -9 "$client"
	wait "$client" 2>/dev/null
	until_true "it is killed when its client is, at $node" gone "$node"
done
rm "$work/pid.a"
begin_at a
kill -TERM "$client"
wait "$client" 2>/dev/null
same "a signal ends the client" $? 143
begun=$SECONDS
until_true "which ends its command first" gone a
[ $((SECONDS - begun)) -lt 8 ] || fail "the command ran until its node had missed the client"
begin_at b
of a job stop "$id"
ended() { [ "$(value_of a "SELECT state FROM job WHERE id = $id")" = stopped ]; }
until_true "the task can be stopped meanwhile" ended
until_true "the command ends with its task" gone b
wait "$client"
same "and its client learns that" $? 137
of a allocation exec "$alloc" -- true </dev/null 2>"$work/err"
same "beside a task that has ended nothing runs" $? 1
finish

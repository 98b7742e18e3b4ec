#!/bin/bash
# A step survives a stall of its node, and is run again when the stall outlasts lost_after.
#   step_stall.sh CLUSTERD CLUSTERCTL
# shellcheck disable=SC2034,SC2154 # variables of the sourced files
CLUSTERD=$1 CLUSTERCTL=$2
# shellcheck source=/dev/null
. "$(dirname "$0")/../lib/node.sh"
# shellcheck source=/dev/null
. "$(dirname "$0")/../lib/nodes.sh"
cd "$work" || exit 1

cat >test.flow <<F
process Long(name: Text) -> () {
  exec = ["sh", "-c", "echo \$CLUSTERD_NODE >>$work/\$0.runs; until [ -e $work/\$0 ]; do sleep 0.05; done", name]
  stdout = none  retries = 0
}
workflow Main(name: Text) -> () { Long(name) }
F
start a
start b --role agent --join "$(address_of a)"
until_true "the agent joins" all_see 2 alive a
of a process register test.flow >/dev/null || fail "the file is refused"
shows() { of a workflow show "$1" | grep -q "$2"; }
runs() { [ "$(paste -sd, "$1.runs" 2>/dev/null)" = "$2" ]; }
# The leader prefers an idle agent to itself, once it has heard from it.
agent_is_used() {
	rm -f probe.runs
	of a workflow start Main probe --wait >/dev/null && runs probe b
}
touch probe
until_true "the agent runs steps" agent_is_used

of a workflow start Main short --key short >/dev/null
until_true "the step runs on the agent" runs short b
kill -STOP "${pid_of[b]}"
until_true "the leader waits for the failed agent" shows short 'lost contact with b'
kill -CONT "${pid_of[b]}"
has_returned() { ! shows short "lost contact"; }
until_true "the agent returns" has_returned
touch short
of a workflow wait short >/dev/null || fail "the workflow failed"
same "the step ran once" "$(cat short.runs)" b

of a setting set lost_after 200ms
of a workflow start Main long --key long >/dev/null
until_true "the next step runs on the agent" runs long b
kill -STOP "${pid_of[b]}"
until_true "it is run again after lost_after" runs long b,a
touch long
of a workflow wait long >/dev/null || fail "the workflow failed"
has "the history names the lost attempt" "$(of a workflow history long | grep attempt_lost)" '"node":"b"'
finish

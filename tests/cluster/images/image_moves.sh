#!/bin/bash
# Images on two nodes: a task that stops first and moves is stopped only when its next node has the image.
#   image_moves.sh CLUSTERD CLUSTERCTL
# shellcheck disable=SC2016,SC2034,SC2154 # commands for eval; variables of the sourced files
CLUSTERD=$1 CLUSTERCTL=$2
# shellcheck source=/dev/null
. "$(dirname "$0")/images_lib.sh"
# shellcheck source=/dev/null
. "$(dirname "$0")/../lib/nodes.sh"

for name in one two; do
	make_image $name.tar "{\"Cmd\": [\"sleep\", \"600\"], \"StopSignal\": \"KILL\", \"Env\": [\"V=$name\"]}" base
done
make_image foreign.tar '{"Cmd": ["sleep", "600"], "platforms": ["s390x"]}' base
start a --tag near=1
start b --tag far=1 --role agent --join "$(address_of a)"
data=$work/a
until_true "both nodes take tasks" eval '[ "$(sql "SELECT count(*) FROM node WHERE cpu > 0" 2>/dev/null)" = 2 ]'
roll_out() { # IMAGE TAGS
	service web "image = \"oci-archive:$1.tar\" on = [$2] update = {stop_first: true, min_healthy: 0s}" &&
		ctl job rollout web --wait 2>&1
}
pulls() { grep -c "pulling oci-archive:$2.tar (" "$1.log"; } # NODE IMAGE

roll_out one '"near"' >/dev/null || fail "the job does not start"
allocation=$(running web)
has "a pull that fails on the next node fails the rollout" "$(roll_out foreign '"far"')" "node b cannot pull"
same "and the task runs on" "$(running web)" "$allocation"
has "the task moves to a node that has pulled" "$(roll_out two '"far"')" completed
same "and runs there" "$(sql "SELECT name FROM node WHERE id = $(running web node)") $(beside web 'echo $V')" "b two"
same "the node that it has left pulled nothing" "$(pulls a foreign) $(pulls a two)" "0 0"
roll_out one '' >/dev/null || fail "the update fails"
roll_out foreign '' >/dev/null
same "nor does another node if the task stays" "$(pulls a foreign)" 0
finish

#!/bin/bash
# `stop_children` chooses between a task's process group and its main process. Usage: stop_children.sh CLUSTERD CLUSTERCTL
# shellcheck disable=SC2016,SC2034,SC2154 # variables of the sourced file
CLUSTERD=$1 CLUSTERCTL=$2
# shellcheck source=/dev/null
. "$(dirname "$0")/../lib/node.sh"

cd "$work" || exit 1
cat >worker.sh <<'END'
trap 'touch stopping' TERM
sh -c 'trap "echo group; exit" TERM; echo up; until [ -e stopping ]; do sleep 0.05; done; sleep 0.2; echo alone' &
until wait; do :; done
END
start_node
check() { # NAME SETTINGS EXPECTED
	local name=$1
	echo "job $name { exec = [\"sh\", \"worker.sh\"] files = [\"worker.sh\"] $2 }" >job.flow
	ctl job run job.flow >/dev/null || fail "the job $name is refused"
	until_true "$name runs" eval 'ctl job logs $name 2>/dev/null | grep -q up'
	ctl job stop "$name" >/dev/null
	ctl job wait "$name" >/dev/null 2>&1
	same "the signal of $name" "$(ctl job logs "$name" | xargs)" "up $3"
}
check plain '' group
check main 'stop_children = false' alone
if can_sandbox; then
	check boxed 'stop_children = false sandbox = true' alone
fi
echo 'job bad { exec = ["true"] stop_children = 1 }' >job.flow
has "it takes true or false" "$(ctl job run job.flow 2>&1)" "true or false"
finish

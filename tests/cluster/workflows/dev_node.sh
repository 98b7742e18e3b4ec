#!/bin/bash
# How `clusterctl dev` finds, starts and shares its node, and what it refuses. dev_node.sh CLUSTERD CLUSTERCTL
# shellcheck disable=SC2016 # the workers expand their own variables
CLUSTERD=$1 CLUSTERCTL=$2
# shellcheck source=dev_lib.sh
. "$(dirname "$0")/dev_lib.sh"

refuses() { # CODE MESSAGE ARGUMENT...
	start_dev "${@:3}"
	wait "$dev"
	same "dev ${*:3}: exit code" $? "$1"
	has "  and message" "$(cat "$log")" "$2"
}

write_worker
refuses 2 "no-such-program: No such file" -- no-such-program
refuses 2 "use ./worker.sh" -- worker.sh
refuses 2 "not marked as executable" -- ./worker.sh
refuses 2 "usage: clusterctl dev [-- COMMAND" sh worker.sh
refuses 2 "cannot watch missing" --watch missing -- sh worker.sh
refuses 2 "--watch needs a worker" --watch .
refuses 2 "--address does not apply" --address 127.0.0.1:1 -- sh worker.sh
CLUSTERD_PROGRAM=./missing refuses 1 "CLUSTERD_PROGRAM is ./missing"
[ ! -e clusterd-data ] || fail "a refused command has started a node"
CLUSTERD_ROLE=king refuses 1 "the node exited with code 2"

write_worker 'cd /; echo "$CLUSTERD_DATA_DIR ${CLUSTERD_URL:-none}"'
CLUSTERD_URL=http://127.0.0.1:1 start_dev -- sh worker.sh
until_true "the worker starts" has_started 1
has "it is pointed at this node only" "$(cat "$log")" "$(pwd -P)/clusterd-data none"
has "which is said" "$(cat "$log")" "ignoring CLUSTERD_URL"
has "the link leads to this node" "$(cat "$log")" "web UI: $(cat clusterd-data/http-endpoint)/ui/#code="
same "git does not see the token" "$(cat clusterd-data/.gitignore)" "*"
"$CLUSTERCTL" kv put colour blue >/dev/null || fail "clusterctl does not reach the node without options"
stop_dev

start_dev
until_true "without a command there is only a node" said "the node is ready"
same "which has kept its state" "$("$CLUSTERCTL" kv get colour)" blue
first=$dev shared=$(node_pid) log=$work/second.log
start_dev -- sh worker.sh
until_true "a second dev starts its worker" has_started 1
has "on the node that is running" "$(cat "$log")" "using the node that is already running"
stop_dev
! are_gone "$shared" || fail "dev has stopped a node that was not its own"
start_dev -- sh worker.sh
until_true "another dev shares the node" has_started 1
dev=$first stop_dev
until_true "and takes over when it stops" has_started 2
same "with the same state" "$("$CLUSTERCTL" kv get colour)" blue
stop_dev

mkdir ../bin ../other
cp "$CLUSTERCTL" ../bin/clusterctl
ln -s ../bin/clusterctl ../other/linked
# Without a PATH, programs are looked up in the system's directories, which may have a clusterd.
alone() { PATH=$work/empty exec "$work/other/linked" "$@"; }
in_path() { PATH=$(dirname "$CLUSTERD") exec "$work/other/linked" "$@"; }
program=alone refuses 1 "cannot find the program clusterd"
program=in_path start_dev
until_true "clusterd is found in PATH" said "the node is ready"
stop_dev
ln -s "$CLUSTERD" ../bin/clusterd
program=alone start_dev --data-dir elsewhere
until_true "and next to the target of a link to clusterctl" said "with its data in $(pwd -P)/elsewhere"

CLUSTERD_LISTEN=$(cat elsewhere/endpoint) log=$work/third.log
first=$dev
refuses 1 "$CLUSTERD_LISTEN"
dev=$first stop_dev

# The default port belongs to this test only in a network namespace of its own.
if [ "$(readlink /proc/self/ns/net)" = "$(readlink "/proc/$PPID/ns/net")" ]; then
	echo "skipped: the default port is not tested, because network namespaces are not available"
else
	unset CLUSTERD_LISTEN
	start_dev --data-dir elsewhere
	until_true "a node starts with the defaults" said "the node is ready"
	same "on the default port" "$(cat elsewhere/endpoint)" 127.0.0.1:9189
	first=$dev log=$work/fourth.log
	start_dev
	until_true "a second project gets a node too" said "the node is ready"
	has "on another port" "$(cat "$log")" "port 9189 is in use"
	same "and clusterctl reaches the one of this directory" "$("$CLUSTERCTL" kv get colour)" blue
	same "also from a subdirectory" "$(mkdir src && cd src && "$CLUSTERCTL" kv get colour 2>&1)" blue
	stop_dev
	if [ ! -e /var/lib/clusterd/clusterd.sock ]; then
		for place in . src; do
			same "in $place of a stopped project, clusterctl names the node that it uses" \
				"$(cd $place && "$CLUSTERCTL" --token-file "$work/project/elsewhere/token" status 2>&1 >/dev/null)" \
				"clusterctl: no node is running in $(pwd -P)/clusterd-data; using the node at 127.0.0.1:9189"
		done
	fi
	dev=$first stop_dev
fi
finish

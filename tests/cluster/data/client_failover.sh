#!/bin/bash
# Clients with several addresses leave a node that answers but cannot serve. The faults last until they have.
#   client_failover.sh CLUSTERD CLUSTERCTL SLOW_SYNC
# shellcheck source=tests/cluster/lib/namespaces_lib.sh
. "$(dirname "$0")/../lib/namespaces_lib.sh"
CLUSTERD=$1 CLUSTERCTL=$2
# shellcheck source=tests/cluster/lib/node.sh
. "$(dirname "$0")/../lib/node.sh"
# shellcheck source=tests/cluster/lib/nodes.sh
. "$here/nodes.sh"
# shellcheck source=tests/cluster/lib/job_words.sh
. "$here/job_words.sh"
namespaces_begin
patience=90
cd "$work" || exit 1
hosts a b c
for name in a b c; do
	SLOW_SYNC_FILE=$work/$name.delay LD_PRELOAD=$3 ASAN_OPTIONS=${ASAN_OPTIONS:-}:verify_asan_link_order=0 \
		start $name --expect 3 --join "$(address_in a):9189"
done
until_true "three nodes form a cluster" agree a b c
from() { # NODE ARGUMENT…: with that node's address first
	local addresses name
	addresses=$(for name in "$1" $(others_of "$1"); do address_of "$name"; done | paste -sd,)
	"$CLUSTERCTL" --address "$addresses" --token-file "${token:-a/token}" --timeout $((2 * slowness))m "${@:2}"
}
ends_with() { tail -n 1 "$1" | grep -q "$2"; }
read -r bad good <<<"$(others_of "$leader")"
(umask 077 && of a token create reader --role read >reader.token 2>/dev/null)
echo 'process Echo(n: Number) -> {n: Number} { timeout = 60s }  workflow Run(n: Number) -> {n: Number} { Echo(n) }' >echo.flow
of a process register echo.flow >/dev/null || fail "cannot register"
of "$bad" kv put colour red >/dev/null
token=reader.token from "$bad" kv watch colour --state >watch.log &
until_true "a watch runs" ends_with watch.log red

isolate "$bad"
from "$bad" worker run --process Echo -- sed -un 's/"input":/"output":/p' 2>worker.log &
from "$bad" kv put colour blue >put.log &
until_true "a write leaves a node that is cut off" test -s put.log
until_true "so does a reader's watch" ends_with watch.log blue
same "and a read" "$(token=reader.token from "$bad" kv get colour)" blue
same "and a worker" "$(from "$bad" workflow start Run 7 --wait)" '{"n":7}'
same "a local read stays" "$(from "$bad" --consistency local kv get colour)" red
has "and so does status" "$(from "$bad" status -o json)" "\"node\":\"$bad\""
from "$bad" leader transfer "$good" || fail "a request that is not repeated does not find a working node"
heal
until_true "the node returns" agree a b c

read -r bad good <<<"$(others_of "$leader")"
from "$leader" lock door -- sh -c 'touch held; until [ -e release ]; do sleep 0.2; done' 2>lock.log &
holder=$!
until_true "a lock is held" test -e held
slow=$leader
echo 2000 >"$slow.delay"
for n in 1 2 3 4; do from "$slow" kv put count $n >/dev/null || fail "a write fails at a slow leader"; done
touch release
wait "$holder"
same "its lease survives a leader whose syncs take 2 s" $? 0

# The node above has shown that its syncs are slow, so use one that has not.
rm "$slow.delay"
of "$slow" leader transfer "$good" >/dev/null 2>&1
echo 600000 >"$bad.delay"
of "$good" kv put colour green >/dev/null
from "$bad" kv get colour >get.log &
until_true "a read leaves a node whose disk hangs" grep -q green get.log
finish

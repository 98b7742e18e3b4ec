#!/bin/bash
# With default options and a round trip of 500 ms, servers form a cluster, serve reads and writes, and replace their leader.
CLUSTERD=$1 CLUSTERCTL=$2
export CLUSTERD_ELECTION_TIMEOUT=250ms # the default
# shellcheck source=tests/cluster/lib/node.sh
. "$(dirname "$0")/../lib/node.sh"
# shellcheck source=tests/cluster/lib/nodes.sh
. "$(dirname "$0")/../lib/nodes.sh"
patience=60 timeout=$((60 * slowness))s

for name in a b c; do
	python3 "$here/delay_relay.py" 250 >"$work/$name.port" &
	until_true "the relay of $name listens" test -s "$work/$name.port"
	port=$(cat "$work/$name.port")
	listen=127.0.0.2:$port start $name --advertise "127.0.0.1:$port" --expect 3 --join "127.0.0.1:$(cat "$work/a.port")"
done
until_true "three distant nodes form a cluster" agree a b c
read -r one two <<<"$(others_of "$leader")"
of "$one" kv put before 1 >/dev/null || fail "a follower cannot write"
same "a follower reads consistently" "$(of "$two" kv get before)" 1

kill_member "$leader"
of "$one" kv put after 2 >/dev/null || fail "no write succeeds after the leader died"
same "the others elect a leader" "$(of "$two" kv get after)" 2
finish

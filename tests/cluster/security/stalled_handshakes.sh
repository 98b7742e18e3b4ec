#!/bin/bash
# 1,000 connections that stall in the TLS handshake with the leader are closed at the deadline. They cause no election,
# and keep neither clients nor nodes out.
#   stalled_handshakes.sh CLUSTERD CLUSTERCTL
# shellcheck disable=SC2034,SC2154 # variables of the sourced files
CLUSTERD=$1 CLUSTERCTL=$2
. "$(dirname "$0")/../lib/node.sh"
. "$(dirname "$0")/../lib/nodes.sh"
. "$(dirname "$0")/../lib/relay_lib.sh"

start a --expect 3
start b --expect 3 --join "$(address_of a)"
start c --expect 3 --join "$(address_of a)"
until_true "three nodes form a cluster" agree a b c
start_relays a
via a status --wait >/dev/null
term=$(status_field "$leader" term)

relay stall "$(last_recording a)" "$(address_of "$leader")" >"$work/stall" &
staller=$!
until_true "the connections are open" grep -qs "1000 connections" "$work/stall"
"$CLUSTERCTL" --address "$(address_of "$leader")" --token-file "$work/a/token" kv put key value >/dev/null ||
	fail "a client is kept out"
start d --role agent --join "$(address_of "$leader")"
same "a new node joins and reads through the leader" "$(of d kv get key)" value

wait $staller || fail "the connections were not closed"
[ "$(tail -n 1 "$work/stall")" -ge 5 ] || fail "the last connections were closed long before the deadline"
same "all were counted as late" "$(status_field "$leader" late)" 1000
same "there was no election" "$(status_field a term) $(status_field b term) $(status_field c term)" "$term $term $term"
echo "# closed after $(tail -n 1 "$work/stall") s; longest turn $(status_field "$leader" loop_longest_stall_us) us"
finish

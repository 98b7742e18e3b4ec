#!/bin/bash
# A relay in front of one node finds nothing readable in its datagrams, and the copies that it delivers are refused. With
# CLUSTERD_RELEASED_BUILD, a node of release 0.1 takes part until it is upgraded.
# shellcheck disable=SC2034,SC2154 # variables of the sourced files
CLUSTERD=$1 CLUSTERCTL=$2
. "$(dirname "$0")/../lib/node.sh"
. "$(dirname "$0")/../lib/nodes.sh"
released=${CLUSTERD_RELEASED_BUILD:-}

at_least() { [ "$(status_field "$1" "$2")" -ge "$3" ]; }
relay() { # NAME
	local address
	address=$(address_of "$1")
	python3 "$here/recording_relay.py" "${address##*:}" "$work/$1.relayed" >"$work/$1.relay" &
	until_true "the relay of $1 listens" test -s "$work/$1.relay"
}
formats() { cut -c 1-8 "$work/$1.relayed.udp" | sort -u | tr '\n' ' '; }
encrypted="636c7332 " plain="636c7331 "
sender=3132372e302e302e # "127.0.0.", which every message contains

start a --advertise 127.0.0.2:0
relay a
until_true "a leads" agree a
if [ -n "$released" ]; then
	of a setting set allow_plaintext_peers true >/dev/null
	CLUSTERD=$released/src/daemon/clusterd start old --role agent --advertise 127.0.0.2:0 --join "$(address_of a)"
	relay old
fi
start b --role agent --join "$(address_of a)"
until_true "replayed datagrams are refused" at_least a replayed 10
until_true "b receives datagrams" at_least b datagrams_received 10
same "no datagram is misdirected" "$(status_field a recipient) $(status_field b recipient)" "0 0"

if [ -n "$released" ]; then
	until_true "the released node receives datagrams" at_least old datagrams_received 40
	has "they are in its format" "$(formats old)" "$plain"
	grep -q $sender "$work/old.relayed.udp" || fail "the test cannot recognize a plain message"
	has "a rotation is refused" "$(of a cluster-secret use "$secret" "$(of a cluster-secret add "$secret")" 2>&1)" \
		"member old (alive) runs a version that cannot rotate secrets"
	stop_member old
	restart old --role agent --advertise 127.0.0.2:0 --join "$(address_of a)"
	until_true "the upgraded node receives datagrams" at_least old datagrams_received 30
	: >"$work/a.relayed.udp"
	: >"$work/old.relayed.udp"
	until_true "it goes on receiving" at_least old datagrams_received $(($(status_field old datagrams_received) + 10))
	same "they are encrypted now" "$(formats old)" "$encrypted"
fi
same "all datagrams are encrypted" "$(formats a)" "$encrypted"
same "none shows its sender" "$(grep -c $sender "$work/a.relayed.udp")" 0
finish

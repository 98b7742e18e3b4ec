#!/bin/bash
# A relay in front of one node finds nothing readable in its datagrams, and the copies that it delivers are refused.
# shellcheck disable=SC2034,SC2154 # variables of the sourced files
CLUSTERD=$1 CLUSTERCTL=$2
. "$(dirname "$0")/../lib/node.sh"
. "$(dirname "$0")/../lib/nodes.sh"

at_least() { [ "$(status_field "$1" "$2")" -ge "$3" ]; }
relay() { # NAME
	local address
	address=$(address_of "$1")
	python3 "$here/recording_relay.py" "${address##*:}" "$work/$1.relayed" >"$work/$1.relay" &
	until_true "the relay of $1 listens" test -s "$work/$1.relay"
}
formats() { cut -c 1-8 "$work/$1.relayed.udp" | sort -u | tr '\n' ' '; }
encrypted="636c7332 "
sender=3132372e302e302e # "127.0.0.", which every message contains

start a --advertise 127.0.0.2:0
relay a
until_true "a leads" agree a
start b --role agent --join "$(address_of a)"
until_true "replayed datagrams are refused" at_least a replayed 10
until_true "b receives datagrams" at_least b datagrams_received 10
same "no datagram is misdirected" "$(status_field a recipient) $(status_field b recipient)" "0 0"

same "all datagrams are encrypted" "$(formats a)" "$encrypted"
same "none shows its sender" "$(grep -c $sender "$work/a.relayed.udp")" 0
finish

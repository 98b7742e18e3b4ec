# Helpers for the tests of the store extension.
# shellcheck shell=bash disable=SC2154 # variables of the sourced files
# shellcheck source=/dev/null
. "$(dirname "${BASH_SOURCE[0]}")/../lib/node.sh"
# shellcheck source=/dev/null
. "$(dirname "${BASH_SOURCE[0]}")/../lib/nodes.sh"

metric() { of "$1" stats -o json 2>/dev/null | sed -n "s/.*\"extension_store_$2\":\([0-9]*\).*/\1/p"; }
metric_is() { [ "$(metric "$1" "$2")" = "$3" ]; }
metric_reaches() { [ "$(metric "$1" "$2")" -ge "$3" ] 2>/dev/null; }
# Whether the replica has copied enough others since its list of replicas last changed. This asks for a round.
is_settled() { of "$1" rpc call store sync "" >/dev/null && metric_is "$1" settled 1; }
holds() { [ "$(of "$1" store get s "$2" 2>/dev/null)" = "$3" ]; } # NODE KEY VALUE
lacks() { of "$1" store get s "$2" 2>&1 | grep -q 'has no key'; }
must() { "$@" >"$work/output" 2>&1 || fail "${*:1:8}: $(cat "$work/output")"; }
refused() { # EXIT_CODE TEXT COMMAND…
	local output
	output=$("${@:3}" 2>&1)
	[ $? = "$1" ] || fail "${*:3:8}: the exit code is not $1: $output"
	has "refused: $2" "$output" "$2"
}
counts() { # NODE NAME…: the replicas that the node counts, in alphabetical order
	[ "$(of "$1" store replicas -o jsonl 2>/dev/null | cut -d'"' -f4 | sort | xargs)" = "${*:2}" ]
}

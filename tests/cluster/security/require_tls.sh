#!/bin/bash
# Nodes accept only TLS. What asked for that in release 0.10 still succeeds, and what asked for plain text is refused.
#   require_tls.sh CLUSTERD CLUSTERCTL
# shellcheck disable=SC2034,SC2154 # variables of the sourced files
CLUSTERD=$1 CLUSTERCTL=$2
. "$(dirname "$0")/../lib/node.sh"
. "$(dirname "$0")/../lib/nodes.sh"

is_up() { [ -n "$(status_field "$1" state)" ]; }

printf 'require_tls = true\nallow_plaintext_peers = true\n' >"$work/a.conf"
start a --config "$work/a.conf"
of a status --wait >/dev/null || fail "a line with a removed setting stops the node"
has "the log names the line" "$(cat "$work/a.log")" "allow_plaintext_peers in the configuration file has no effect"
start b --role agent --join "$(address_of a)"
of b status --wait >/dev/null

of b setting set require_tls ON || fail "a script cannot require TLS"
of b setting set allow_plaintext_peers false || fail "a script cannot forbid plain text"
same "neither is listed" "$(of a setting list -o jsonl)" ""
for words in "require_tls false" "allow_plaintext_peers yes"; do
	refusal=$(of a setting set "${words% *}" "${words#* }" 2>&1) && fail "$words is accepted"
	has "$words is refused" "$refusal" "has been removed, because nodes accept only TLS"
done
has "the option is gone" "$(of a --plaintext status 2>&1)" "unknown option --plaintext"
CLUSTERD_PLAINTEXT=1 "$CLUSTERCTL" --address "$(address_of a)" --token-file "$work/a/token" status >/dev/null ||
	fail "the variable keeps a client from using TLS"

of a token create reader --role read >"$work/reader"
kill_member a
kill_member b
restart b --role agent --join "$(address_of a)"
until_true "the agent restarts without a server" is_up b
as_reader() { "$CLUSTERCTL" --address "$(address_of b)" --token-file "$work/reader" status 2>&1; }
has "a token that it cannot know yet is not called wrong" "$(as_reader)" "cannot connect to a node"
restart a
knows_reader() { as_reader >/dev/null; }
until_true "the server restarts with the stored rows, and the agent accepts the token" knows_reader
finish

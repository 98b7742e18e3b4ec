#!/bin/bash
# Clients without TLS are pointed out, and the setting require_tls shuts them out on servers and agents.
#   require_tls.sh CLUSTERD CLUSTERCTL
# shellcheck disable=SC2034,SC2154 # variables of the sourced files
CLUSTERD=$1 CLUSTERCTL=$2
. "$(dirname "$0")/../lib/node.sh"
. "$(dirname "$0")/../lib/nodes.sh"
. "$(dirname "$0")/../lib/relay_lib.sh"

tcp() { "$CLUSTERCTL" --address "$(address_of "$1")" --token-file "$work/a/token" "${@:2}" 2>&1; }
is_up() { [ -n "$(status_field "$1" state)" ]; }
accepts_plain() { tcp "$1" --plaintext status >/dev/null; }

start a
until_true "the server starts" is_up a
same "a new cluster refuses nodes without TLS from the start" "$(status_field a plaintext_peers_allowed)" false
start b --role agent --join "$(address_of a)"
of b status --wait >/dev/null
same "and so does a node that has joined it" "$(status_field b plaintext_peers_allowed)" false

has "a wrong token is refused in plain text too" \
	"$(CLUSTERD_TOKEN=wrong "$CLUSTERCTL" --address "$(address_of a)" --plaintext status 2>&1)" "wrong token"
watchers=()
for name in a b; do
	CLUSTERD_PLAINTEXT=1 "$CLUSTERCTL" --address "$(address_of $name)" --token-file "$work/a/token" kv watch key \
		>"$work/$name.watch" 2>&1 &
	watchers+=($!)
	until_true "$name counts an open plain connection" field_is $name plaintext_clients 1
	has "and its status names the client" "$(tcp $name --plaintext status)" "clusterctl at 127.0.0.1:"
	same "and its log warns once" "$(grep -c "connected without TLS" "$work/$name.log")" 1
done

has "the value must be true or false" "$(of a setting set require_tls maybe 2>&1)" "must be true or false"
of b setting set require_tls ON
same "other spellings are converted" "$(of a setting list -o jsonl)" '{"name":"require_tls","value":"true"}'
for name in a b; do
	until_true "$name closes the open connection" field_is $name plaintext_clients 0
	has "and refuses new ones" "$(tcp $name --plaintext status)" "this cluster requires TLS"
	tcp $name status >/dev/null || fail "$name refuses a client with TLS"
done
for pid in "${watchers[@]}"; do
	wait "$pid" && fail "a watch that was shut out exits with 0"
done
has "the client says why" "$(cat "$work/b.watch")" "this cluster requires TLS"

of a token create reader --role read >"$work/reader"
kill_member a
kill_member b
restart b --role agent --join "$(address_of a)"
until_true "the agent restarts without a server" is_up b
as_reader() { "$CLUSTERCTL" --address "$(address_of b)" --token-file "$work/reader" status 2>&1; }
has "a token that it cannot know yet is not called wrong" "$(as_reader)" "cannot connect to a node"
has "it still requires TLS of clients" "$(tcp b --plaintext status)" "this cluster requires TLS"
same "and of nodes" "$(status_field b plaintext_peers_allowed)" false
restart a
until_true "the server restarts" is_up a
has "and still requires TLS" "$(tcp a --plaintext status)" "this cluster requires TLS"

of a setting set require_tls false
until_true "the setting can be turned off again" accepts_plain b
knows_reader() { as_reader >/dev/null; }
until_true "the agent accepts the token now" knows_reader
finish

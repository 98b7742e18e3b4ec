#!/bin/bash
# Records all traffic of three nodes and their clients, and finds nothing readable in it. Altered and replayed traffic
# is rejected, and a relay cannot make clients fall back to plain text.
#   encryption.sh CLUSTERD CLUSTERCTL
# shellcheck disable=SC2034,SC2154 # variables of the sourced files
CLUSTERD=$1 CLUSTERCTL=$2
. "$(dirname "$0")/../lib/node.sh"
. "$(dirname "$0")/../lib/nodes.sh"
. "$(dirname "$0")/../lib/relay_lib.sh"

start_relays a b c client
start_relayed a --expect 3 --tag rack=a-private-tag
start_relayed b --expect 3 --join "$(relay_of a)"
start_relayed c --expect 3 --join "$(relay_of a)"
until_true "three nodes form a cluster through the relay" agree a b c
ln -s a "$work/client" # a second relay to a, which no node uses

cat >"$work/echo.flow" <<'END'
process Echo(text: Text) -> {text: Text}
workflow Repeat(text: Text) -> Text { Echo(text).text }
END
use_cluster() {
	via a kv put a-private-key a-private-value >/dev/null || fail "cannot write a key"
	same "a key is read from another node" "$(via b kv get a-private-key)" a-private-value
	via c process register "$work/echo.flow" >/dev/null || fail "cannot register a workflow"
	"$CLUSTERCTL" --address "$(relay_of b)" --token-file "$work/a/token" worker run -p Echo -- \
		sed -un 's/"input":/"output":/; s/argument/result/p' >"$work/worker.log" 2>&1 &
	same "a worker runs a step" "$(via c workflow start Repeat a-private-argument --wait)" '"a-private-result"'
	kill $! && wait $!
}
recorded() { # TEXT...: prints those that are in the traffic
	local text
	for text in "$@"; do
		! grep -rqaF -- "$text" "$work/traffic" || echo "$text"
	done
}
visible=("$(cat "$work/a/token")" a-private-{key,value,argument,result} "workflow Repeat")

use_cluster
via a token create named --role write >"$work/named" || fail "cannot create a token"
"$CLUSTERCTL" --address "$(relay_of b)" --token-file "$work/named" kv get a-private-key >/dev/null ||
	fail "the named token is refused"
echo a-private-password | via b secret put db >/dev/null || fail "cannot store a secret"
cat >"$work/secret.flow" <<'END'
process Length(n: Number) -> Text { exec = ["sh", "-c", "echo ${#VALUE}"]  secrets = {VALUE: "db"}  stdout = text }
workflow Lengths() -> [Text] { each n in range(3) { Length(n) } }
END
same "steps get the secret" "$(via c run "$work/secret.flow")" '["18","18","18"]'
cluster=$(of a status -o json | grep -oE '"cluster":"[0-9a-f]{32}' | cut -d '"' -f 4)
hidden=("$(cat "$secret")" "$(cat "$work/named")" a-private-password a-private-tag "$cluster")
[ -s "$work/traffic/a.udp" ] || fail "no gossip datagram was recorded"
same "nothing is readable in the traffic" "$(recorded "${visible[@]}" "${hidden[@]}")" ""
relay_port=$(relay_of client)
echo a-private-value >"/dev/tcp/${relay_port%:*}/${relay_port##*:}"
finds_plain_text() { [ -n "$(recorded a-private-value)" ]; }
until_true "the search finds what is sent without TLS" finds_plain_text

# A recorded connection is of no use a second time.
via client kv put once 1 >/dev/null
recording=$(last_recording client)
of a kv delete once >/dev/null
failures=$(status_field a connections_failed)
[ "$(relay replay "$recording" "$(address_of a)")" -gt 0 ] || fail "the node did not answer the replayed ClientHello"
until_true "a replayed connection is rejected" field_exceeds a connections_failed "$failures"
of a kv get once >/dev/null 2>&1 && fail "the replayed write was applied"

set_mode client alter
via client --timeout 2s kv put altered 1 >/dev/null 2>&1 && fail "an altered request was answered"
until_true "an altered request is rejected" grep -q "closed: received an invalid TLS record" "$work/a.log"
of a kv get altered >/dev/null 2>&1 && fail "the altered write was applied"

set_mode client downgrade
has "a client does not fall back to plain text" "$(via client --timeout 2s status 2>&1)" "not from a clusterd node"
same "and does not try it" "$(status_field a plaintext)" 0

for mode in alter repeat; do
	failures=$(status_field c peers_failed)
	set_mode c $mode
	of a --timeout 100ms kv put traffic 1 >/dev/null 2>&1 # c may be the leader
	until_true "a node rejects records of other nodes ($mode)" field_exceeds c peers_failed "$failures"
	rm "$work/c.mode"
	of c kv put after $mode >/dev/null || fail "the cluster does not recover"
done
finish

#!/bin/bash
# A node refuses to store a secret that arrives over plain HTTP on a listener that is not limited to loopback.
# That listener is opened only in a network namespace of the test's own.
#   secrets_plaintext.sh CLUSTERD CLUSTERCTL
# shellcheck disable=SC2034,SC2154 # variables of the sourced files
CLUSTERD=$1 CLUSTERCTL=$2
isolated=(unshare --net)
[ "$(id -u)" -eq 0 ] || isolated+=(--map-root-user)
if [ -z "${IN_NAMESPACE:-}" ] && "${isolated[@]}" ip link set lo up 2>/dev/null; then
	IN_NAMESPACE=1 exec "${isolated[@]}" "$BASH" "$0" "$@"
fi
# shellcheck source=/dev/null
. "$(dirname "$0")/../lib/node.sh"

if [ -n "${IN_NAMESPACE:-}" ]; then
	ip link set lo up || fail "cannot bring up the loopback interface"
	start_node --http 0.0.0.0:0 --http-insecure
else
	start_node
fi
address=$(head -n 1 "$data/endpoint")
token=$(cat "$data/token")
stored() { ctl secret list -o json | grep -c '"db"'; }
http_put() { # PATH
	local port
	port=$(sed -n '1s/.*://p' "$data/http-endpoint")
	curl -sS --noproxy '*' --max-time $((20 * slowness)) -w ' %{http_code}' -X PUT -H "Authorization: Bearer $token" \
		--data-binary hunter2 "http://127.0.0.1:$port$1"
}

if [ -n "${IN_NAMESPACE:-}" ]; then
	has "plain HTTP accepts other writes" "$(http_put /v1/kv/greeting)" " 200"
	refusal=$(http_put /v1/secrets/db)
	has "plain HTTP refuses a secret" "$refusal" "a secret cannot be put over plain HTTP"
	same "with status 403" "${refusal##* }" 403
	same "and stores nothing" "$(stored)" 0
else
	echo "skipped: network namespaces are not available"
fi

echo hunter2 | "$CLUSTERCTL" --address "$address" --token-file "$data/token" secret put db || fail "TLS was refused"
same "the same request is accepted with TLS" "$(stored)" 1
finish

#!/bin/bash
# A write waits for a file whose copying takes longer than the usual limit of 10 s, unless its client has given up.
# The first upload of a command does not expire during the second.
if [ "${3:-}" != inside ]; then
	unshare --net true 2>/dev/null || { echo "skipped: no network namespaces" && exit 77; }
	exec unshare --net bash "$0" "$1" "$2" inside
fi
CLUSTERD=$1 CLUSTERCTL=$2
# shellcheck source=tests/cluster/lib/node.sh
. "$(dirname "$0")/../lib/node.sh"
# shellcheck source=tests/cluster/lib/nodes.sh
. "$here/nodes.sh"

ip link set lo mtu 1500 up
start a
start b --role agent --join "$(address_of a)"
of b status --wait >/dev/null
head -c 45M /dev/urandom >"$work/large"
file=$(of b file put "$work/large") || fail "cannot upload"
tc qdisc add dev lo root tbf rate 24mbit burst 64k latency 50ms || fail "cannot slow down loopback"
put() { # KEY [OPTION...]
	curl -fsS -X PUT -H "Authorization: Bearer $(cat "$work/a/token")" -d "$file" "${@:2}" "$(head -n 1 "$work/a/http-endpoint")/v1/kv/$1"
}

put abandoned --max-time 1 2>/dev/null && fail "the write has not waited"
put http >/dev/null &
over_http=$!
of a kv put abandoned later >/dev/null || fail "a write without a file fails"
"$CLUSTERCTL" --data-dir "$work/a" kv put command "$file" >/dev/null || fail "clusterctl has not waited for the copy"
wait $over_http || fail "the HTTP request has not waited for the copy"
cmp "$work/large" "$work/a/programs/$(sha256sum <"$work/large" | cut -c 1-64)" || fail "the server lacks the file"
same "an abandoned write does not replace a later one" "$(of a kv get abandoned)" later

start c --program-kept 4s
printf 'import File\nworkflow Main(small: File, large: File) -> Number { small.size }' >"$work/two.flow"
echo small >"$work/small"
same "a slow upload keeps the earlier ones" "$(CLUSTERD_ADDRESS=$(address_of c) CLUSTERD_TOKEN=$(cat "$work/c/token") \
	"$CLUSTERCTL" run "$work/two.flow" "$work/small" "$work/large")" 6
finish

#!/bin/bash
# The default address works behind one-to-one NAT, and warns where other machines cannot connect.
#   reachable.sh CLUSTERD CLUSTERCTL
# shellcheck source=tests/cluster/lib/namespaces_lib.sh
. "$(dirname "$0")/../lib/namespaces_lib.sh"
CLUSTERD=$1 CLUSTERCTL=$2
# shellcheck source=tests/cluster/lib/node.sh
. "$(dirname "$0")/../lib/node.sh"
# shellcheck source=tests/cluster/lib/nodes.sh
. "$here/nodes.sh"
namespaces_begin
cd "$work" || exit 1
hosts a b c
public=10.99.0.1
inside a ip route add $public via "$(address_in b)"
inside b nft -f - <<RULES || fail "no NAT"
table ip nat {
	chain inward { type nat hook prerouting priority -100; ip daddr $public dnat to $(address_in b); }
}
RULES
start a
start b --role agent --join "$(address_of a)" --advertise $public:9189
start c --role agent --join "$(address_of a)" --outbound-only
until_true "three machines form a cluster" agree a b c
at() { inside "$1" "$CLUSTERCTL" --data-dir "$1" --timeout $((60 * slowness))s "${@:2}" 2>&1; }

launch b "$CLUSTERCTL" --data-dir b service announce echo --tagged -- cat 2>echo.log &
same "a service behind NAT answers" "$(at a service call echo 1 --wait)" 1
has "at its node's public address" "$(cat echo.log)" "announced at $public:"
has "a program in another network is refused" \
	"$(inside c "$CLUSTERCTL" --data-dir b topic publish elsewhere -- true 2>&1)" "use the node on this machine"
listed() { CLUSTERD_TOKEN=$(cat a/token) inside "$1" "$CLUSTERCTL" --address "$2" topic publish listed -- true 2>&1; }
has "a node on this machine is used, wherever it is in the list" "$(listed a "$(address_of b),127.0.0.1:1,$(address_of a)")" \
	"published at $(address_in a):"
has "also behind NAT" "$(listed b "$(address_of a),$(address_of b)")" "published at $public:"
has "a list without one is refused" "$(listed c "$(address_of a),$(address_of b)")" "use the node on this machine"
has "an outbound-only agent warns" "$(at c topic publish hidden -- true)" "warning: other machines cannot connect"
same "a server does not" "$(at a topic publish open -- true | grep -c warning)" 0
finish

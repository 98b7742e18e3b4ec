#!/bin/bash
# Without an address, `clusterctl status --wait` finds a node that creates ./clusterd-data after the command has started.
# clusterctl tries the default port and the system service meanwhile, so the test runs in its own network and mount namespaces.
#
#   default_address.sh CLUSTERD CLUSTERCTL
# shellcheck source-path=SCRIPTDIR
CLUSTERD=$1 CLUSTERCTL=$2
. "$(dirname "$0")/../lib/namespaces_lib.sh"
. "$(dirname "$0")/../lib/node.sh"
unset CLUSTERD_SOCKET CLUSTERD_ADDRESS CLUSTERD_DATA_DIR
ip link set lo up || fail "cannot enable the loopback interface"
[ ! -d /var/lib/clusterd ] || mount -t tmpfs tmpfs /var/lib/clusterd || fail "cannot hide the system service"
cd "$work" || exit 1

# Column 8 is AttemptFails.
connection_was_refused() { awk '/^Tcp: [0-9]/ { exit $8 == 0 }' /proc/net/snmp; }

"$CLUSTERCTL" --timeout $((20 * slowness))s status --wait -o json >status.json &
client=$!
until_true "clusterctl tries the default port first" connection_was_refused
"$CLUSTERD" --listen 127.0.0.1:0 --name late 2>node.log &
node=$!
wait "$client" || fail "clusterctl did not find the node"
has "clusterctl finds the socket that was created later" "$(cat status.json)" '"node":"late"'
stop_node
finish

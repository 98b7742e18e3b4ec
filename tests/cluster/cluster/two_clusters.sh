#!/bin/bash
# Two clusters with one secret that find each other are a problem in both, whatever their sizes.
CLUSTERD=$1 CLUSTERCTL=$2
# shellcheck source=tests/cluster/lib/node.sh
. "$(dirname "$0")/../lib/node.sh"
# shellcheck source=tests/cluster/lib/nodes.sh
. "$(dirname "$0")/../lib/nodes.sh"
cd "$work" || exit 1

reports() { of "$1" problems | grep -qF "other_cluster $(address_of "$2")"; }
start a
start b --join "$(address_of a)"
start c
until_true "the first cluster has two nodes" voters_are 2 a
of c kv put k v >/dev/null || fail "the second cluster does not work"
same "clusters that do not know of each other report nothing" "$({ of a problems; of c problems; } | grep -c other_cluster)" 0

stop_member c
restart c --join "$(address_of a)"
until_true "the cluster that was found reports it" reports b c
until_true "the cluster that has found the other reports it" reports c a
same "each keeps its data" "$(of c kv get k) $(of a kv get k 2>/dev/null)" "v "
finish

#!/bin/bash
# Measures the pauses that broken links, firewalls and bad networks cause, in namespaces. Needs root and an idle machine.
# Run directly, it takes the names of the parts of tests/network/network.sh, or `nat` alone.
. "$(dirname "$0")/../build_lib.sh"

build dev clusterd clusterctl
programs=("$PWD/build/dev/src/daemon/clusterd" "$PWD/build/dev/tools/clusterctl/clusterctl")
for timeout in 250ms 2s; do
	[ "${1:-nat}" != nat ] || ELECTION_TIMEOUT=$timeout bash "$PWD/tests/network/nat.sh" "${programs[@]}" || exit
done
[ "$*" = nat ] || bash "$PWD/tests/network/network.sh" "${programs[@]}" "$@"

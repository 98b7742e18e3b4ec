#!/bin/bash
# Small work must go on beside each kind of heavy work, on three servers. Needs root and restic.
# Run directly, it takes the names of classes of tests/http/neighbours.py.
. "$(dirname "$0")/../build_lib.sh"

unshare --mount --net --pid --fork true 2>/dev/null || skip_step "this step needs namespaces, and so root"
hash restic 2>/dev/null || skip_step "this step needs restic"
build dev clusterd clusterctl
CLUSTERD=$PWD/build/dev/src/daemon/clusterd CLUSTERCTL=$PWD/build/dev/tools/clusterctl/clusterctl \
	unshare --mount --pid --fork --kill-child --mount-proc tests/own_network timeout 1800 python3 -B tests/http/neighbours.py "$@"

#!/bin/bash
# Runs the same Compose files and commands on Docker's engine and on a cluster, and compares the results. Needs root.
# Arguments select scenarios, such as 'exec-*'. CLUSTERD_TEST_BUILD names another build directory to compare.
. "$(dirname "$0")/../build_lib.sh"

[ -n "${CLUSTERD_TEST_BUILD:-}" ] || build dev clusterd clusterctl
tests/docker/with_engine --node "${CLUSTERD_TEST_BUILD:-build/dev}" python3 -B tests/docker/compare.py "$@"

#!/bin/bash
# Places orders in examples/stack on three machines that fail, and restores its database. Needs root.
# Run directly, it takes the names of the parts of tests/stack/availability.sh.
. "$(dirname "$0")/../build_lib.sh"

build dev clusterd clusterctl
need_compose
quietly build/debian.log tests/stack/build_debian.sh build/servers
! once || export FAULTS=${FAULTS:-2} LOAD_SECONDS=${LOAD_SECONDS:-120}
KEEP_LOGS=$PWD/build/availability-logs bash "$PWD/tests/stack/availability.sh" "$PWD/build/dev/src/daemon/clusterd" "$PWD/build/dev/tools/clusterctl/clusterctl" \
	"$PWD/build/servers" "$@"

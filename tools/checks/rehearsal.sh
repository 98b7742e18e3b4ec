#!/bin/bash
# Operates examples/stack for 20 minutes of a random seed, while machines, disks and the registry fail. Needs root.
# Run directly, it takes the options of tests/rehearsal/rehearsal.sh. The logs are kept in build/rehearsal.
. "$(dirname "$0")/../build_lib.sh"

if [[ " $* " != *" --plan "* ]]; then
	build dev clusterd clusterctl
	need_compose
	quietly build/npm.log tools/npm-install
	quietly build/debian.log tests/stack/build_debian.sh build/servers
	CLUSTERD_BUILD_LAST=$(tools/released-build last)
	export CLUSTERD_BUILD_LAST
fi
! once || set -- --minutes 5 "$@"
bash "$PWD/tests/rehearsal/rehearsal.sh" build/dev build/servers --keep build/rehearsal "$@"

#!/bin/bash
# Usage: run.sh CLUSTERD CLUSTERCTL FILE [HOLDER]
# Runs a test file of this directory, in a project that has the TypeScript SDK.
# shellcheck source=../typescript_lib.sh
. "$(dirname "$0")/../typescript_lib.sh"
cp "$tests/coordination/program.js" .
export CLUSTERCTL HOLDER=${4:-}
run_pytest --rootdir "$tests" --confcutdir "$tests" "$tests/coordination/$3"
ok "$3"
finish

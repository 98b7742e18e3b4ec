#!/bin/bash
# Runs test_disposable with the TypeScript SDK's worker.
# shellcheck source=typescript_lib.sh
. "$(dirname "$0")/typescript_lib.sh"
name=disposable # Without its full name here, the file is also a test of its own.
WORKER="$(command -v node) $PWD/disposable_worker.js" run_pytest "$tests/test_$name.py"
ok "TypeScript workers are disposable"
finish

#!/bin/bash
# Usage: workers.sh CLUSTERD CLUSTERCTL [--rewrite]
# Runs workers.py in a directory in which the TypeScript SDK is installed.
# shellcheck disable=SC2154 # variables of sdk_lib.sh
# shellcheck source=../sdk/typescript_lib.sh
. "$(dirname "$0")/../sdk/typescript_lib.sh"
cp "$root/tests/budget/worker.mjs" "$root/tools/bench/restate/payloads.mjs" .
PYTHONPATH=$root/sdk/python "${CLUSTERD_PYTHON:-python3}" -B "$root/tests/budget/workers.py" "$CLUSTERD" "${@:3}" ||
	fail "the workers exceed their budget"
ok "the workers keep their budget"
finish

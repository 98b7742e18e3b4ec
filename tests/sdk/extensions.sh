#!/bin/bash
# Calls of extensions over HTTP and from both SDKs.   extensions.sh CLUSTERD CLUSTERCTL PROBE_EXTENSION
# shellcheck disable=SC2154 # variables of the sourced files
probe=$3
# shellcheck source=typescript_lib.sh
. "$(dirname "$0")/typescript_lib.sh"

start a --extension-dir "$(dirname "$probe")"
quietly of a status --wait
for name in probe store; do quietly of a extension load $name; done
CLUSTERD_URL=$(head -n 1 "$work/a/http-endpoint")
CLUSTERD_TOKEN=$(of a token create caller --role write)
export CLUSTERD_URL CLUSTERD_TOKEN
run_pytest "$tests/test_extensions.py"
node --test extensions.test.js || fail "node --test"
ok "both SDKs call extensions"
finish

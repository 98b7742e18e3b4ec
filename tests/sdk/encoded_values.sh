#!/bin/bash
# Encrypted and large values, between the workers and clients of both SDKs.
# shellcheck source=typescript_lib.sh
. "$(dirname "$0")/typescript_lib.sh"
[ -n "${LONG:-}" ] || set -- "$@" -k "not test_long"
CLUSTERCTL=$CLUSTERCTL PROGRAM=$PWD/encoded_values.js run_pytest "$tests/test_encoded_values.py" "${@:3}"
ok "both SDKs read each other's values, and the cluster has none of them"
finish

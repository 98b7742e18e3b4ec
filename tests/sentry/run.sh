#!/bin/bash
# Usage: run.sh CLUSTERD CLUSTERCTL
# Runs check_sentry.py in a project that has the TypeScript SDK, and @sentry/node from build/sentry.
# shellcheck source=../sdk/typescript_lib.sh
. "$(dirname "$0")/../sdk/typescript_lib.sh"
ln -s "$root/build/sentry/node_modules/@sentry" node_modules/
run_pytest "$root/tests/sentry/check_sentry.py"
ok "Sentry gets the failures of both SDKs"
finish

#!/bin/bash
# Runs the property tests that all SDKs share with the Python worker.
# shellcheck source=sdk_lib.sh
. "$(dirname "$0")/sdk_lib.sh"
cd "$tests" || exit 1
run_generated "${CLUSTERD_PYTHON:-python3} scenario_worker.py"
finish

#!/bin/bash
# Runs the scenarios that all SDKs share with the Python worker.
# shellcheck source=sdk_lib.sh
. "$(dirname "$0")/sdk_lib.sh"
cd "$tests" || exit 1
run_scenarios "${CLUSTERD_PYTHON:-python3} $tests/scenario_worker.py"
finish

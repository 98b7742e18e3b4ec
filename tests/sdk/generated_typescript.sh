#!/bin/bash
# Runs the property tests that all SDKs share with the TypeScript worker.
# shellcheck source=typescript_lib.sh
. "$(dirname "$0")/typescript_lib.sh"
run_generated "node $PWD/scenario_worker.js"
finish

#!/bin/bash
# Runs the scenarios that all SDKs share with the TypeScript worker.
# shellcheck source=typescript_lib.sh
. "$(dirname "$0")/typescript_lib.sh"
run_scenarios "node $PWD/scenario_worker.js"
finish

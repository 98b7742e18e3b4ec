#!/bin/bash
# Each fuzz target under libFuzzer, for CLUSTERD_CHECK_FUZZ_SECONDS (default 60).
. "$(dirname "$0")/../build_lib.sh"

configure fuzz -DCLUSTERD_FUZZ_SECONDS="${CLUSTERD_CHECK_FUZZ_SECONDS:-60}" -DCLUSTERD_FUZZ_OPTIONS=-seed="${SEED:-0}"
build_and_test fuzz

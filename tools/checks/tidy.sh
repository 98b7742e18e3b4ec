#!/bin/bash
# clang-tidy at full depth on all of src and tools.
. "$(dirname "$0")/../build_lib.sh"

build clang clusterd_proto
find src tools -name '*.c' -print0 | xargs -0 -P "$jobs" -n 4 clang-tidy --quiet -p build/clang 2>/dev/null

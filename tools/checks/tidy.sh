#!/bin/bash
# clang-tidy at full depth on src and tools, except the files in tools/lint-exempt.
. "$(dirname "$0")/../build_lib.sh"

build clang clusterd_proto
find src tools -name '*.c' | grep -vxFf <(cut -d ' ' -f 1 tools/lint-exempt) |
	xargs -P "$jobs" -n 4 clang-tidy-22 --quiet -p build/clang 2>/dev/null

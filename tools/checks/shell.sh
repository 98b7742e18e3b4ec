#!/bin/bash
# The warnings of shellcheck on all scripts, including those that tools/lint skips.
. "$(dirname "$0")/../build_lib.sh"

# Only the first line counts, because other files have scripts in them.
grep -rIlzZP '\A#!.*\b(ba)?sh\n' tools tests .ci packaging examples |
	xargs -0 shellcheck -S warning -e SC1083,SC2034,SC2093,SC2154

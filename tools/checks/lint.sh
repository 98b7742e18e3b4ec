#!/bin/bash
# The linters, also on the files that CI skips because they are unchanged since the last release.
. "$(dirname "$0")/../build_lib.sh"

tools/lint

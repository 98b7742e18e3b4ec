#!/bin/bash
# The README's installation from a release build, its first example, and the self-contained programs.
. "$(dirname "$0")/../build_lib.sh"

tests/install/readme.sh

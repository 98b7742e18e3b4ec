#!/bin/bash
# The installation with pip from a release build, the README's function, and the self-contained programs.
. "$(dirname "$0")/../build_lib.sh"

tests/install/readme.sh

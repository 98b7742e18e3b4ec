#!/bin/bash
# The end-to-end tests of tools/test again, as in an ordinary container, which may create no namespaces.
. "$(dirname "$0")/../build_lib.sh"

tools/test --no-namespaces

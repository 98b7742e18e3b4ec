#!/bin/bash
# The tests in tests/long.txt, which repeat those of CI with more seeds, faults, nodes or releases.
. "$(dirname "$0")/../build_lib.sh"

tools/bootstrap --test --browser --python --proxy # without these, the tests of the SDKs and the web UI skip
! hash micromamba 2>/dev/null || need_compose # for cluster/compose_rebuild
build_and_test dev -L long

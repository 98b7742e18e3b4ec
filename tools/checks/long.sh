#!/bin/bash
# The tests with the label "long": simulation seeds, injected bugs, chaos runs, the crash loop, benchmarks, old data, the web UI.
. "$(dirname "$0")/../build_lib.sh"

tools/bootstrap --test --browser --python # without these, the tests of the SDKs and the web UI skip
build_and_test dev -L long

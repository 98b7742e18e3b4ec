#!/bin/bash
# The tests with the label "long": simulation seeds, injected bugs, chaos runs, the crash loop, benchmarks.
. "$(dirname "$0")/../build_lib.sh"

build_and_test dev -L long

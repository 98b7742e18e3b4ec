#!/bin/bash
# The tests under ThreadSanitizer, except the few that its preset names.
. "$(dirname "$0")/../build_lib.sh"

export CLUSTERD_TEST_SLOWNESS=${CLUSTERD_TEST_SLOWNESS:-5} # ThreadSanitizer checks each byte that SQLite copies
build_and_test tsan

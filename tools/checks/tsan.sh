#!/bin/bash
# All tests under ThreadSanitizer.
. "$(dirname "$0")/../build_lib.sh"

build_and_test tsan

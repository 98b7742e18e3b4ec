#!/bin/bash
# The tests under ThreadSanitizer, except the few that its preset names.
. "$(dirname "$0")/../build_lib.sh"

build_and_test tsan

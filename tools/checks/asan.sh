#!/bin/bash
# All tests under AddressSanitizer and UndefinedBehaviorSanitizer.
. "$(dirname "$0")/../build_lib.sh"

build_and_test asan

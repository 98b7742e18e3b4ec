#!/bin/bash
# All tests, built by clang with warnings as errors.
. "$(dirname "$0")/../build_lib.sh"

build_and_test clang

#!/bin/sh
# Stands in for a test suite.
set -e
test "$(printf 'b\na\n' | sort | head -n 1)" = a
test $((6 * 7)) = 42

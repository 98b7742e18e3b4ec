#!/bin/bash
# The types that travel beside a value: along every path of a node, between the languages, and across edits of the code.
# shellcheck source=typescript_lib.sh
. "$(dirname "$0")/typescript_lib.sh"
PROGRAM=$PWD/typed_values.js run_pytest "$tests/test_typed_values.py" "$tests/test_edits.py" "${@:3}"
ok "a value arrives as it was sent, or is refused"
finish

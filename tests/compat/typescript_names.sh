#!/bin/bash
# Every public name and argument of the last release's TypeScript SDK still exists. It is skipped without Node.js, except in CI.
#   typescript_names.sh RELEASE
# shellcheck disable=SC2034,SC2154 # variables shared with the sourced files
release=$1
. "$(dirname "$0")/../cluster/lib/node.sh"
. "$(dirname "$0")/compat_lib.sh"
hash node npm 2>/dev/null || skip "run tools/bootstrap --node"
"$compat/../../tools/npm-install" || fail "cannot install the TypeScript compiler"
all_remain "names of the TypeScript SDK" typescript.txt list_typescript "$compat/../.."
finish

#!/bin/bash
# Every public name of the TypeScript SDK of a release still exists. It is skipped without Node.js, except in CI.
#   typescript_names.sh RELEASE
# shellcheck disable=SC2034,SC2154 # variables shared with the sourced files
release=$1
. "$(dirname "$0")/../cluster/lib/node.sh"
. "$(dirname "$0")/compat_lib.sh"
if ! hash node npm 2>/dev/null; then
	[ -z "${CI:-}" ] || fail "Node.js is missing"
	echo "skipped: run tools/bootstrap --node"
	exit 77
fi
"$compat/../../tools/npm-install" || fail "cannot install the TypeScript compiler"
all_remain "names of the TypeScript SDK" typescript.txt list_typescript "$compat/../.."
finish

#!/bin/bash
# Follows the manual from this checkout to a deployed worker, with the Python of .python-version and an empty environment, and then
# tests the programs that this has installed. It makes a release build, so it is a step of tools/check.
. "$(dirname "$0")/../cluster/lib/node.sh"
root=$(cd "$(dirname "$0")/../.." && pwd)

unshare --net true || fail "this test needs the right to create a network namespace"
"$root/tools/bootstrap" --python || fail "cannot install the packages, which the test cannot do without a network"
mkdir -p "$root/dist" "$work"/{checkout,bin}
ln -s "$(realpath "$root/build/python/bin/python3")" "$work/bin/python3"
"$root/build/python/bin/python3" -m pip download --quiet --dest "$work/checkout/index" msgspec || fail "cannot download msgspec"
ln -s "$root/tools" "$root/dist" "$work/checkout"
"$root/tests/own_network" env -i -C "$work/checkout" HOME="$work" PATH="$work/bin":/usr/bin:/bin \
	sh "$root/tests/install/first_example.sh" wheel || fail "the README's first example does not run"
programs=$work/checkout/.venv/bin
"$root/tests/own_network" bash "$root/tests/install/self_contained.sh" "$programs/clusterd" "$programs/clusterctl"

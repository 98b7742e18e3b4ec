#!/bin/bash
# Unpacks the manual, the examples and the tests of the last release from the git history, and puts today's SDKs beside them.
# The tests compat/manual/* and compat/examples/* run the programs there against today's daemon and clusterctl.
#   unpack_programs.sh RELEASE DIRECTORY LIBCLUSTERD CC
# A break that CHANGELOG.md lists needs a patch in released/RELEASE/breaks, which makes the change that it asks of a user.
set -euo pipefail
shopt -s nullglob
release=$1 tree=$2 library=$3 cc=$4 root=$(realpath "$(dirname "$0")/../..")
commit=$(sed -n "s/^$release) commit=\([0-9a-f]*\).*/\1/p" "$root/tools/released-build")
today=(sdk package.json package-lock.json)

rm -rf "$tree"
mkdir -p "$tree"
git -C "$root" archive "$commit" | tar -x -C "$tree"
cd "$tree"
rm -r "${today[@]}"
for name in "${today[@]}"; do cp -a "$root/$name" .; done
"$root/tools/npm-install"
ln -s "$root"/{build,node_modules} .
for break in "$root/tests/compat/released/$release"/breaks/*; do patch --quiet --force --fuzz 0 -p 1 <"$break"; done

# Besides the programs, these scripts would run the release's tests of its SDKs, which `tools/check released` does.
sed -i -E '/^node --test values|-m pytest .*sdk,safety/d; s/ (functions|code)\.test\.js//g' tests/sdk/{python,typescript,typescript_code}.sh

mkdir c-examples
for source in examples/c/*.c; do
	"$cc" -I"$root/src/client" "$source" -o "c-examples/$(basename "$source" .c)" "$library" -Wl,-rpath,"$(dirname "$library")"
done

#!/bin/bash
# The unedited SDK, HTTP and command tests of release 0.5, against the programs, library and SDKs of this tree.
#   tools/checks/released.sh [CTEST OPTION...]    for example -R '^http/' or -LE long
# Only the tests in tests/compat/released/may_fail.txt may fail. From the release, only the helper programs of the
# selected tests are built, unless the build directory in CLUSTERD_BUILD_0_5 has them.
. "$(dirname "$0")/../build_lib.sh"

commit=2bb845ac6e018dc3bb505ad940a03cd8576782cc
may_fail=tests/compat/released/may_fail.txt
place=$PWD/build/released-tests new=$PWD/build/dev
source=$place/source old=$place/helpers tree=$place/tree
product=(src sdk packaging tools docs/reference package.json package-lock.json)
programs='src/daemon/clusterd|tools/clusterctl/clusterctl'

if grep -vE '^(#|[^ ]+ +(corrected|private): .)' $may_fail; then
	echo "these lines of $may_fail give no valid reason" && exit 1
fi
if [ ! -f "$old/build.ninja" ]; then
	git cat-file -e $commit || { echo "commit $commit is missing; fetch the history" && exit 1; }
	mkdir -p "$source"
	git archive $commit | tar -x -C "$source"
	quietly "$place/build.log" cmake -S "$source" -B "$old" -G Ninja -DCLUSTERD_TESTS=ON -DCMAKE_BUILD_TYPE=Debug -DCMAKE_C_FLAGS_DEBUG=-Og
fi

# The tests find the SDKs by relative paths, so they run in a copy of the release that has today's product.
rm -rf "$tree"
cp -a "$source" "$tree"
(cd "$tree" && rm -r "${product[@]}")
cp -a --parents "${product[@]}" "$tree"
tools/npm-install
ln -s "$PWD"/{build,node_modules} "$tree"
echo 'subdirs(tests/cluster tests/http tests/sdk)' | tee "$old/CTestTestfile.cmake" >"$tree/CTestTestfile.cmake"
for list in tests/{cluster,http,sdk}/CTestTestfile.cmake; do
	sed -E "s#$source#$tree#g; s#$old(/($programs))?\"#$new\\1\"#g" "$old/$list" >"$tree/$list"
done

selection=(-E '^bench/' "$@")
needed=$("$source/tools/test-targets" "$old" "${selection[@]}")
ours=(clusterd clusterctl libclusterd) helpers=()
for target in $needed; do
	case $target in tests/* | examples/* | tools/bench/clusterd-bench)
		if [ -f "${CLUSTERD_BUILD_0_5:-/nonexistent}/$target" ]; then cp "$CLUSTERD_BUILD_0_5/$target" "$old/$target"; else helpers+=("$target"); fi ;;
	src/network/all | src/router/all) ours+=(src/overlay/all) ;;
	*) ours+=("$target") ;;
	esac
done
build dev "${ours[@]}"
ln -sf "$new/src/daemon/clusterd" "$old/tools/bench/" # where clusterd-bench looks for it
[ ${#helpers[@]} = 0 ] || quietly "$place/build.log" ninja -C "$old" -j "$jobs" "${helpers[@]}"

LD_LIBRARY_PATH=$new/src/client ctest --test-dir "$tree" -j "$jobs" --output-on-failure --no-tests=error "${selection[@]}" && exit
failed=$(cut -d : -f 2 "$tree/Testing/Temporary/LastTestsFailed.log")
if grep -vxFf <(cut -d ' ' -f 1 $may_fail) <<<"$failed"; then
	echo "These tests of release 0.5 fail, and $may_fail does not list them." && exit 1
fi
echo "$may_fail lists each test that has failed."

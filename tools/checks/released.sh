#!/bin/bash
# The SDK, HTTP and command tests of release 0.11, against the programs, library and SDKs of this tree.
#   tools/checks/released.sh [CTEST OPTION...]    for example -R '^http/' or -LE long
# The test typescript_callers compiles the release's TypeScript and JavaScript against today's SDK.
# All must pass. An exception is a patch of one assertion, in tests/compat/released/exceptions. Its first line is one of
#   corrected: the wrong result that the assertion expects
#   removed: the break that CHANGELOG.md lists
#   private: the private detail that it reads
# A test that is largely about something removed has a line "tests: NAME" in the release's removed.txt.
# The patches in its directory breaks come first. They make the changes that CHANGELOG.md asks of a user.
# From the release, only the helper programs of the
# selected tests are built, unless the build directory in CLUSTERD_BUILD_0_11 has them.
. "$(dirname "$0")/../build_lib.sh"

commit=f55b750c14893bb9c4b504ef973bd8c3964cd0e9
shopt -s nullglob
exceptions=(tests/compat/released/exceptions/*)
place=$PWD/build/released-tests-${commit:0:8} preset=${CLUSTERD_TEST_PRESET:-dev}
new=$PWD/build/$preset
source=$place/source old=$place/helpers patched=$place/patched tree=$place/tree
product=(src sdk packaging tools docs/reference package.json package-lock.json)
programs='src/daemon/clusterd|tools/clusterctl/clusterctl|src/lib/clusterd/extensions/store.so'

for exception in "${exceptions[@]}"; do
	head -n 1 "$exception" | grep -qE '^(corrected|removed|private): .' || { echo "$exception does not begin with a valid reason" && exit 1; }
	[ "$(grep -c '^@@ ' "$exception")" = 1 ] || { echo "$exception must have exactly one hunk" && exit 1; }
done
if [ ! -f "$old/build.ninja" ]; then
	git cat-file -e $commit || { echo "commit $commit is missing; fetch the history" && exit 1; }
	mkdir -p "$source"
	git archive $commit | tar -x -C "$source"
	quietly "$place/build.log" cmake -S "$source" -B "$old" -G Ninja -DCLUSTERD_TESTS=ON -DCMAKE_BUILD_TYPE=Debug -DCMAKE_C_FLAGS_DEBUG=-O0
fi

# The tests find the SDKs by relative paths, so they run in a copy of the release that has today's product.
rm -rf "$patched" "$tree"
cp -a "$source" "$patched"
for change in tests/compat/released/0.11/breaks/* "${exceptions[@]}"; do
	patch --quiet --force --fuzz 0 -d "$patched" -p 1 <"$change"
done
cp -a "$patched" "$tree"
(cd "$tree" && rm -r "${product[@]}")
cp -a --parents "${product[@]}" "$tree"
# Some tests extract an earlier release from the history.
git init --quiet "$tree"
git rev-parse --path-format=absolute --git-path objects >"$tree/.git/objects/info/alternates"
tools/bootstrap --python --node
! hash micromamba 2>/dev/null || need_compose # for cluster/compose_rebuild
ln -s "$PWD"/{build,node_modules} "$tree"
# The included file labels the long tests, and applies CLUSTERD_TEST_SLOWNESS.
printf '%s\n' "include(\"$old/tests/each_test.cmake\")" 'subdirs(tests/cluster tests/http tests/sdk)' \
	"add_test(typescript_callers node \"$PWD/tests/compat/typescript_callers.js\" \"$patched\" \"$PWD\")" |
	tee "$old/CTestTestfile.cmake" >"$tree/CTestTestfile.cmake"
for list in tests/{cluster,http,sdk}/CTestTestfile.cmake; do
	sed -E "s#$source#$tree#g; s#$old(/($programs))?\"#$new\\1\"#g" "$old/$list" >"$tree/$list"
done

! once || set -- -LE long "$@"
gone=$(sed -n 's/^tests: /|/p' tests/compat/released/0.11/removed.txt | tr -d '\n')
selection=(-E "^(bench/.*$gone)\$" "$@")
needed=$("$source/tools/test-targets" "$old" "${selection[@]}")
ours=(clusterd clusterctl libclusterd) helpers=()
for target in $needed; do
	case $target in tests/* | examples/* | tools/bench/clusterd-bench)
		if [ -f "${CLUSTERD_BUILD_0_11:-/nonexistent}/$target" ]; then cp "$CLUSTERD_BUILD_0_11/$target" "$old/$target"; else helpers+=("$target"); fi ;;
	*) ours+=("$target") ;;
	esac
done
build "$preset" "${ours[@]}"
ln -sf "$new/src/daemon/clusterd" "$old/tools/bench/" # where clusterd-bench looks for it
[ ${#helpers[@]} = 0 ] || quietly "$place/build.log" ninja -C "$old" -j "$jobs" "${helpers[@]}"

# These tests mostly wait, so several run for each core.
LD_LIBRARY_PATH=$new/src/client ctest --test-dir "$tree" -j $((3 * jobs)) --output-on-failure --no-tests=error "${selection[@]}"

#!/bin/bash
# What applies to every test: the factor for deadlines, the count of processor time, and the list of long tests.
#   each_test.sh TEST_COST
root=$(cd "$(dirname "$0")/../.." && pwd)
export CLUSTERD_TEST_SLOWNESS=2
# shellcheck source=/dev/null
. "$root/tests/cluster/lib/node.sh"
cd "${work:?}" || exit 1

echo 'big_[0-9] repeats small' >long.txt
cat >CMakeLists.txt <<END
cmake_minimum_required(VERSION 4.4)
project(small NONE)
enable_testing()
configure_file("$root/tests/each_test.cmake" each_test.cmake @ONLY)
set_property(DIRECTORY PROPERTY TEST_INCLUDE_FILES each_test.cmake)
add_test(NAME small COMMAND sh -c "true; exit \$B")
set_tests_properties(small PROPERTIES TIMEOUT 70 ENVIRONMENT "A=1;B=77" SKIP_RETURN_CODE 77)
add_test(NAME big_1 COMMAND sh -c "ulimit -t 1; while :; do :; done")
END
cmake -G Ninja -B build >cmake.log 2>&1 || fail "cannot configure the project"
cp "$1" build/

CLUSTERD_TEST_COSTS=$work/costs ctest --test-dir build -V >ctest.log 2>&1
same "time limits are scaled" "$(sed -n 's/.*timeout computed to be: //p' ctest.log | xargs)" "140 600"
same "a skip and a crash reach ctest" "$(grep -oE '\*\*\*\w+' ctest.log | tr -d '*' | xargs)" "Skipped Exception"
same "tests are ranked by processor time" "$("$root/tools/test-costs" <costs | awk 'NR > 2 { print $3, ($1 > 0.5) }' | xargs)" "big_1 1 small 0"
same "ten are listed, and the sum" "$(for n in {1..12}; do echo "$n 1 t$n"; done | "$root/tools/test-costs" | tail -n 2 | xargs)" \
	"3.0 1 t3 78.0 12 all 12"
has "a bad factor is refused" "$(CLUSTERD_TEST_SLOWNESS=0.5 ctest --test-dir build -N 2>&1)" "must be a whole number"

began=$SECONDS
(patience=1 until_true "never" false) 2>/dev/null
same "a script waits longer" $((SECONDS - began >= 2)) 1

judge() { printf '%s\n' "$@" >long.txt && "$root/tools/test-long" build long.txt 2>&1 && echo accepted; }
same "a test may repeat one of CI" "$(judge 'big_[0-9] repeats small')" accepted
has "but not a long one" "$(judge 'big_1 repeats small' 'small needs a disk')" "which CI does not run"
has "its subject is no reason" "$(judge 'big_1 tests backups')" "must be followed by"
has "a row names whole tests" "$(judge 'big needs a disk')" "matches no test"
echo 'set_tests_properties(small PROPERTIES LABELS long)' >>build/CTestTestfile.cmake
has "a label needs a row" "$(judge 'big_1 needs a disk')" "small has the label long"
finish

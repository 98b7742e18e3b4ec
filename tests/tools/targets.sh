#!/bin/bash
# tools/test-targets names what the selected tests need and no more, in a small project that has not been built.
root=$(cd "$(dirname "$0")/../.." && pwd)
# shellcheck source=/dev/null
. "$root/tests/cluster/lib/node.sh"
cd "${work:?}" || exit 1

for program in src/daemon/clusterd src/client/library extensions/store/store tests/one tests/two; do
	mkdir -p "${program%/*}"
	echo "add_executable(${program##*/} \${CMAKE_SOURCE_DIR}/main.c)" >>"${program%/*}/CMakeLists.txt"
done
echo 'int main(void) { return 0; }' >main.c
cat >CMakeLists.txt <<'END'
cmake_minimum_required(VERSION 4.4)
project(small C)
enable_testing()
foreach(directory src/daemon src/client extensions/store tests)
  add_subdirectory(${directory})
endforeach()
END
cat >>tests/CMakeLists.txt <<'END'
add_test(NAME unit/one COMMAND one)
add_test(NAME unit/one_more COMMAND two)
add_test(NAME node COMMAND env NODE=$<TARGET_FILE:clusterd> true $<TARGET_FILE:two>)
add_test(NAME path COMMAND true)
set_tests_properties(path PROPERTIES ENVIRONMENT "A=1;LIBRARIES=${CMAKE_BINARY_DIR}/src/client;B=2" LABELS quick)
add_test(NAME install COMMAND true ${CMAKE_BINARY_DIR})
add_test(NAME script COMMAND true)
END
cmake -G Ninja -B "my build" >cmake.log 2>&1 || fail "cannot configure the project"

targets() { "$root/tools/test-targets" "my build" "$@" | sort | xargs; }
same "a test's own program" "$(targets -R 'one$')" "tests/one"
same "several tests" "$(targets -R unit/)" "tests/one tests/two"
same "arguments, and the extensions of a node" "$(targets -R node)" "extensions/store/all src/daemon/clusterd tests/two"
same "a directory in a property" "$(targets -L quick)" "src/client/all"
same "the whole build, without its tests" "$(targets -R install)" "extensions/store/all src/client/all src/daemon/all"
same "a test that needs nothing" "$(targets -R script)" ""
finish

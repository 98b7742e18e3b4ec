# ctest reads this file before the lists of tests, so that these rules apply to all of them without a new configuration:
# - Time limits are multiplied by CLUSTERD_TEST_SLOWNESS. The default is 300 s.
# - The tests in long.txt get the label `long`.
# - If CLUSTERD_TEST_COSTS names a file, test-cost appends the processor time of each test to it.
# - If CLUSTERD_TEST_NODES names another build directory, the tests start the clusterd of that one.
# - `python3` is that of build/python, which tools/bootstrap makes.
cmake_policy(VERSION 3.25)

set(ENV{PATH} "@CMAKE_SOURCE_DIR@/build/python/bin:$ENV{PATH}")

set(slowness "$ENV{CLUSTERD_TEST_SLOWNESS}")
if(slowness STREQUAL "")
  set(slowness 1)
elseif(NOT slowness MATCHES "^[1-9][0-9]?$")
  message(FATAL_ERROR "CLUSTERD_TEST_SLOWNESS must be a whole number from 1 to 99, not \"${slowness}\"")
endif()
file(STRINGS "@CMAKE_CURRENT_SOURCE_DIR@/long.txt" long_patterns REGEX "^[^#]")
list(TRANSFORM long_patterns REPLACE " .*" "")

# These two replace ctest's commands. They pass each argument on by its name, because a list would split it at semicolons.
function(add_test name)
  set(arguments "")
  if(DEFINED ENV{CLUSTERD_TEST_COSTS})
    set(arguments [["@CMAKE_CURRENT_BINARY_DIR@/test-cost" "${name}"]])
  endif()
  math(EXPR last "${ARGC} - 1")
  foreach(i RANGE 1 ${last})
    if(DEFINED ENV{CLUSTERD_TEST_NODES})
      string(REPLACE "@CMAKE_BINARY_DIR@/src/daemon" "$ENV{CLUSTERD_TEST_NODES}/src/daemon" ARGV${i} "${ARGV${i}}")
    endif()
    string(APPEND arguments " \"\${ARGV${i}}\"")
  endforeach()
  cmake_language(EVAL CODE "_add_test(\${name} ${arguments})")
  set_tests_properties(${name} PROPERTIES TIMEOUT 300)
  foreach(pattern ${long_patterns})
    if(name MATCHES "^(${pattern})$")
      _set_tests_properties(${name} PROPERTIES LABELS long)
    endif()
  endforeach()
endfunction()

function(set_tests_properties name)
  set(arguments "")
  set(previous "")
  math(EXPR last "${ARGC} - 1")
  foreach(i RANGE 1 ${last})
    if(previous STREQUAL "TIMEOUT")
      math(EXPR ARGV${i} "${ARGV${i}} * ${slowness}")
    endif()
    set(previous "${ARGV${i}}")
    string(APPEND arguments " \"\${ARGV${i}}\"")
  endforeach()
  cmake_language(EVAL CODE "_set_tests_properties(\${name} ${arguments})")
endfunction()

pkg_check_modules(CMOCKA REQUIRED IMPORTED_TARGET cmocka)
set(own_network ${CMAKE_CURRENT_SOURCE_DIR}/own_network)
include_directories(unit/support)
configure_file(each_test.cmake each_test.cmake @ONLY)
set_property(DIRECTORY ${CMAKE_SOURCE_DIR} PROPERTY TEST_INCLUDE_FILES ${CMAKE_CURRENT_BINARY_DIR}/each_test.cmake)
add_executable(test-cost test_cost.c)
target_link_libraries(test-cost PRIVATE clusterd_flags)

# The unit tests and fuzz targets are hundreds of programs, which mold links several times as fast as the default linker.
# Its threads would only add work, because the build already uses every core.
if(NOT CMAKE_CROSSCOMPILING AND CMAKE_C_COMPILER_ID STREQUAL "GNU")
  include(CheckLinkerFlag)
  check_linker_flag(C -fuse-ld=mold HAVE_MOLD)
endif()
set(quick_linker "$<$<BOOL:${HAVE_MOLD}>:-fuse-ld=mold;LINKER:--no-threads>")

# clusterd_seeds(FIRST COUNT) sets first_seed and last_seed for a long test. SEED, which tools/check chooses, shifts the range.
function(clusterd_seeds first count)
  if(NOT "$ENV{SEED}" STREQUAL "")
    math(EXPR first "${first} + $ENV{SEED} - 1")
  endif()
  math(EXPR last "${first} + ${count} - 1")
  set(first_seed ${first} PARENT_SCOPE)
  set(last_seed ${last} PARENT_SCOPE)
endfunction()

# Every directory with a CMakeLists.txt holds tests. Those in long.txt run in tools/check, not in tools/test.
file(GLOB lists CONFIGURE_DEPENDS RELATIVE ${CMAKE_CURRENT_SOURCE_DIR} */CMakeLists.txt)
list(TRANSFORM lists REPLACE "/CMakeLists.txt$" "")
set(directories unit sim cluster ${lists}) # the others use the libraries and functions of these three
list(REMOVE_DUPLICATES directories)
foreach(directory ${directories})
  add_subdirectory(${directory})
endforeach()

# The tests of pure code, which start no node and wait for no clock: tools/test --quick.
foreach(directory trace property unit/base unit/lang unit/cron unit/workflow unit/election unit/membership unit/catalog
    unit/coordinator unit/node unit/wire unit/sim)
  set_property(DIRECTORY ${directory} APPEND PROPERTY LABELS quick)
endforeach()

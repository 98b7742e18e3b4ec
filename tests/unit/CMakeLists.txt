# One file tests/unit/test_<file>.c for each file it tests; list it with the libraries it needs:
#   clusterd_unit_test(wal clusterd_store)
# Every line stands in the fragment of its own directory, tests/unit/<directory>.cmake.
function(clusterd_unit_test name)
  add_executable(test_${name} test_${name}.c)
  target_link_libraries(test_${name} PRIVATE clusterd_flags ${ARGN} PkgConfig::CMOCKA)
  target_compile_options(test_${name} PRIVATE -Og) # compiled in half the time; what they test is optimized as ever
  add_test(NAME unit/${name} COMMAND test_${name})
endfunction()

foreach(directory base lang workflow election membership catalog store wire net client discovery coordinator daemon sim)
  include(${directory}.cmake OPTIONAL)
endforeach()

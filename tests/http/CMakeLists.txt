# Tests of the HTTP API against real nodes. They use only Python's standard library.
find_program(PYTHON3 python3 REQUIRED)
file(GLOB scripts CONFIGURE_DEPENDS test_*.py)
foreach(script ${scripts})
  cmake_path(GET script STEM name)
  string(REPLACE "test_" "http/" name ${name})
  add_test(NAME ${name}
    COMMAND ${own_network} ${CMAKE_COMMAND} -E env CLUSTERD=$<TARGET_FILE:clusterd> CLUSTERCTL=$<TARGET_FILE:clusterctl>
            ${PYTHON3} -B ${script})
  set_tests_properties(${name} PROPERTIES TIMEOUT 200)
endforeach()

# Each script is a test, except the libraries that they share. The SDKs are packaged, installed outside the source tree,
# and tested against real nodes. A test_NAME.py or NAME.test.js that no script names is a test of its own.
function(sdk_test name script)
  add_test(NAME sdk/${name} COMMAND bash ${script} $<TARGET_FILE:clusterd> $<TARGET_FILE:clusterctl> ${ARGN})
  set_tests_properties(sdk/${name} PROPERTIES TIMEOUT 900 SKIP_RETURN_CODE 77)
endfunction()

file(GLOB scripts CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/*.sh)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${scripts})
set(commands "")
foreach(script ${scripts})
  file(STRINGS ${script} lines REGEX "^[^#]")
  string(APPEND commands " ${lines}")
  get_filename_component(name ${script} NAME_WE)
  if(NOT name MATCHES "_lib$|^one_file$")
    sdk_test(${name} ${script})
  endif()
endforeach()

file(GLOB files CONFIGURE_DEPENDS RELATIVE ${CMAKE_CURRENT_SOURCE_DIR} test_*.py *.test.js)
foreach(file ${files})
  string(REGEX REPLACE "^test_|\\.py$" "" stem ${file})
  if(NOT commands MATCHES "[ /]${file}|test_{([a-z_]+,)*${stem}[,}]")
    sdk_test(${file} ${CMAKE_CURRENT_SOURCE_DIR}/one_file.sh ${file})
  endif()
endforeach()

sdk_test(generated_closures_seeds ${CMAKE_CURRENT_SOURCE_DIR}/one_file.sh test_generated_closures.py)
set_tests_properties(sdk/generated_closures_seeds PROPERTIES LABELS long ENVIRONMENT SEEDS=1-15)
sdk_test(encoded_values_long ${CMAKE_CURRENT_SOURCE_DIR}/encoded_values.sh)
set_tests_properties(sdk/encoded_values_long PROPERTIES LABELS long ENVIRONMENT LONG=1)
set_tests_properties(sdk/chat_page sdk/generated_python sdk/generated_typescript sdk/generated_closures.test.js
  sdk/typescript_scenarios PROPERTIES LABELS long)
# The longest tests start first, so that none of them runs alone at the end.
set_tests_properties(sdk/python_scenarios sdk/python_code sdk/typescript_code PROPERTIES COST 100)
set_tests_properties(sdk/python PROPERTIES RESOURCE_LOCK readme_ports)

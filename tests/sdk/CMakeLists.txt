# Each script is a test, except the libraries that they share. The SDKs are packaged, installed outside the source tree,
# and tested against real nodes.
file(GLOB scripts CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/*.sh)
list(FILTER scripts EXCLUDE REGEX "_lib\\.sh$")
foreach(script ${scripts})
  get_filename_component(name ${script} NAME_WE)
  add_test(NAME sdk/${name} COMMAND bash ${script} $<TARGET_FILE:clusterd> $<TARGET_FILE:clusterctl>)
  set_tests_properties(sdk/${name} PROPERTIES TIMEOUT 300 SKIP_RETURN_CODE 77)
endforeach()

# Each SDK is packaged, installed outside the source tree, and tested against three real nodes.
foreach(language python python_code typescript)
  add_test(NAME sdk/${language}
    COMMAND bash ${CMAKE_CURRENT_SOURCE_DIR}/${language}.sh $<TARGET_FILE:clusterd> $<TARGET_FILE:clusterctl>)
  set_tests_properties(sdk/${language} PROPERTIES TIMEOUT 300 SKIP_RETURN_CODE 77)
endforeach()

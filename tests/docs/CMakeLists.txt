# The commands in the documents work, and print what the documents say.
file(GLOB_RECURSE pages CONFIGURE_DEPENDS RELATIVE ${CMAKE_SOURCE_DIR} ${CMAKE_SOURCE_DIR}/docs/*.md)
set(programs)
foreach(program clusterd clusterctl)
  if(TARGET ${program})
    list(APPEND programs $<TARGET_FILE_DIR:${program}>)
  endif()
endforeach()
foreach(page README.md ${pages})
  string(REGEX REPLACE "^(docs/)?(.*)\\.md$" "docs/\\2" name ${page})
  add_test(NAME ${name} COMMAND ${own_network} ${CMAKE_CURRENT_SOURCE_DIR}/run_docs.sh
    ${CMAKE_SOURCE_DIR}/${page} ${CMAKE_SOURCE_DIR} ${programs})
  set_tests_properties(${name} PROPERTIES SKIP_RETURN_CODE 77)
endforeach()
# The workers of these guides also work when they are deployed.
foreach(guide applications code live-output values)
  add_test(NAME docs/deployed/${guide} COMMAND ${own_network} ${CMAKE_CURRENT_SOURCE_DIR}/run_docs.sh
    ${CMAKE_SOURCE_DIR}/docs/guides/${guide}.md ${CMAKE_SOURCE_DIR} ${programs})
  set_tests_properties(docs/deployed/${guide} PROPERTIES ENVIRONMENT RUN_DOCS_DEPLOY=KEY)
endforeach()
# Programs of this document are compiled: with the library as it is built here.
set_tests_properties(docs/guides/library docs/guides/extensions PROPERTIES ENVIRONMENT
  "PKG_CONFIG_PATH=${CMAKE_BINARY_DIR}/src/client;LD_LIBRARY_PATH=${CMAKE_BINARY_DIR}/src/client")
# This page installs packages into three virtual environments, which is slow while other tests run.
set_tests_properties(docs/tutorials/function PROPERTIES ENVIRONMENT RUN_DOCS_SECONDS=300 TIMEOUT 330)
# The README has fixed ports, and sdk/python runs it too. Only root gives each a network of its own.
set_tests_properties(docs/README PROPERTIES RESOURCE_LOCK readme_ports)
add_test(NAME docs/runner COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/test_run_docs.sh)
add_test(NAME docs/pages_listed COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/check_index.sh ${CMAKE_SOURCE_DIR})
add_test(NAME docs/messages COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/check_messages.sh
  ${CMAKE_SOURCE_DIR}/docs/operations/troubleshooting.md ${CMAKE_SOURCE_DIR}/src ${CMAKE_SOURCE_DIR}/tools/clusterctl)
add_test(NAME docs/messages_checker COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/test_check_messages.sh)

# The commands in the documents work, and print what the documents say.
file(GLOB_RECURSE pages CONFIGURE_DEPENDS RELATIVE ${CMAKE_SOURCE_DIR} ${CMAKE_SOURCE_DIR}/docs/*.md)
set(programs)
foreach(program clusterd clusterctl)
  if(TARGET ${program})
    list(APPEND programs $<TARGET_FILE_DIR:${program}>)
  endif()
endforeach()
foreach(page README.md CHANGELOG.md ${pages})
  string(REGEX REPLACE "^(docs/)?(.*)\\.md$" "docs/\\2" name ${page})
  add_test(NAME ${name} COMMAND ${own_network} ${CMAKE_CURRENT_SOURCE_DIR}/run_docs.sh
    ${CMAKE_SOURCE_DIR}/${page} ${CMAKE_SOURCE_DIR} ${programs})
  set_tests_properties(${name} PROPERTIES SKIP_RETURN_CODE 77)
endforeach()
# The workers of these pages also work when they are deployed.
foreach(page guides/applications guides/code reference/requests reference/sdks)
  cmake_path(GET page FILENAME name)
  add_test(NAME docs/deployed/${name} COMMAND ${own_network} ${CMAKE_CURRENT_SOURCE_DIR}/run_docs.sh
    ${CMAKE_SOURCE_DIR}/docs/${page}.md ${CMAKE_SOURCE_DIR} ${programs})
  set_tests_properties(docs/deployed/${name} PROPERTIES ENVIRONMENT RUN_DOCS_DEPLOY=KEY)
endforeach()
# Programs of this document are compiled: with the library as it is built here.
set_tests_properties(docs/guides/http docs/guides/extensions PROPERTIES ENVIRONMENT
  "PKG_CONFIG_PATH=${CMAKE_BINARY_DIR}/src/client;LD_LIBRARY_PATH=${CMAKE_BINARY_DIR}/src/client")
# A reader can follow each path of the index, page after page, on one state.
function(add_path_test name heading first_page)
  add_test(NAME docs/paths/${name} COMMAND ${own_network} ${CMAKE_CURRENT_SOURCE_DIR}/run_docs.sh
    ${CMAKE_SOURCE_DIR}/docs/${first_page}.md ${CMAKE_SOURCE_DIR} ${programs})
  set_tests_properties(docs/paths/${name} PROPERTIES SKIP_RETURN_CODE 77 ENVIRONMENT RUN_DOCS_PATH=${heading})
endfunction()
add_path_test(services Services guides/services)
add_path_test(laboratories Laboratories tutorials/pipeline)
# This page installs packages into three virtual environments, which is slow. Its own test therefore goes on with its path.
set_tests_properties(docs/tutorials/function PROPERTIES ENVIRONMENT "RUN_DOCS_SECONDS=300;RUN_DOCS_PATH=Applications" TIMEOUT 330)
add_test(NAME docs/runner COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/test_run_docs.sh)
add_test(NAME docs/pages_listed COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/check_index.sh ${CMAKE_SOURCE_DIR})
add_test(NAME docs/changelog_form COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/changelog_form.py)
add_test(NAME docs/messages COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/check_messages.sh
  ${CMAKE_SOURCE_DIR}/docs/operations/troubleshooting.md ${CMAKE_SOURCE_DIR}/src ${CMAKE_SOURCE_DIR}/tools/clusterctl)
add_test(NAME docs/messages_checker COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/test_check_messages.sh)

# The manual as a static site.
add_test(NAME docs/site COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/run.sh links)
add_test(NAME docs/site_browser COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/run.sh browser)
set_tests_properties(docs/site docs/site_browser PROPERTIES SKIP_RETURN_CODE 77)

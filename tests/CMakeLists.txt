pkg_check_modules(CMOCKA REQUIRED IMPORTED_TARGET cmocka)
set(own_network ${CMAKE_CURRENT_SOURCE_DIR}/own_network)

# Every directory with a CMakeLists.txt holds tests. Those with the label `long` run in tools/check, not in tools/test.
file(GLOB lists CONFIGURE_DEPENDS RELATIVE ${CMAKE_CURRENT_SOURCE_DIR} */CMakeLists.txt)
list(TRANSFORM lists REPLACE "/CMakeLists.txt$" "")
set(directories unit sim cluster ${lists}) # the others use the libraries and functions of these three
list(REMOVE_DUPLICATES directories)
foreach(directory ${directories})
  add_subdirectory(${directory})
endforeach()

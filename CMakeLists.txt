cmake_minimum_required(VERSION 3.25)
project(clusterd VERSION 0.1.0 LANGUAGES C)

list(APPEND CMAKE_MODULE_PATH ${CMAKE_SOURCE_DIR}/cmake)
include(GNUInstallDirs)
include(clusterd)

add_subdirectory(proto)
foreach(directory base lang cron workflow election membership catalog store wire net process client discovery coordinator node
    executor http daemon)
  add_subdirectory(src/${directory})
endforeach()
add_subdirectory(tools/clusterctl)
add_subdirectory(tools/bench)
add_subdirectory(examples/c)
add_subdirectory(packaging)

option(CLUSTERD_TESTS "Build the tests" ON)
if(CLUSTERD_TESTS)
  enable_testing()
  add_subdirectory(tests)
endif()

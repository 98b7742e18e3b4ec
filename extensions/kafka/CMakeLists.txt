# Only this module links librdkafka, and it is built only where the library is installed.
pkg_check_modules(RDKAFKA IMPORTED_TARGET GLOBAL rdkafka>=2.0)
if(NOT RDKAFKA_FOUND)
  message(STATUS "The kafka extension is not built: librdkafka 2.0 or later was not found")
  return()
endif()
find_package(Threads REQUIRED)
clusterd_extension(kafka USES PkgConfig::RDKAFKA Threads::Threads LinkedIn::UNISTRING)
foreach(name json json_keys json_outline json_reader json_walk text_file arena buffer error memory utf8) # the readers of JSON and text files
  target_sources(extension_kafka PRIVATE ${CMAKE_SOURCE_DIR}/src/base/${name}.c)
endforeach()
# The thread that closes a connection may outlive the extension (see connection.c), so the code must stay mapped.
target_link_options(extension_kafka PRIVATE -Wl,-z,nodelete,--exclude-libs,ALL)

# protobuf-c code, generated into the build tree.
set(sources)
foreach(file wire log gossip stream)
  set(output ${CMAKE_CURRENT_BINARY_DIR}/proto/${file}.pb-c)
  add_custom_command(OUTPUT ${output}.c ${output}.h
    COMMAND ${CMAKE_COMMAND} -E make_directory ${CMAKE_CURRENT_BINARY_DIR}/proto
    COMMAND ${PROTOC_C} --c_out=${CMAKE_CURRENT_BINARY_DIR}/proto --proto_path=${CMAKE_CURRENT_SOURCE_DIR} ${file}.proto
    DEPENDS ${file}.proto VERBATIM)
  list(APPEND sources ${output}.c ${output}.h)
endforeach()
set(generated ${CMAKE_CURRENT_BINARY_DIR}/proto)
add_custom_command(OUTPUT ${generated}/wire_versions.h
  COMMAND ${CMAKE_COMMAND} -DINPUT=wire.proto -DOUTPUT=${generated}/wire_versions.h -P wire_versions.cmake
  WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR} DEPENDS wire.proto wire_versions.cmake VERBATIM)
add_custom_command(OUTPUT ${generated}/log_macros.h ${generated}/log_checks.h
  COMMAND ${CMAKE_COMMAND} -DINPUT=log.proto -DOUTPUT=${generated} -P log_macros.cmake
  WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR} DEPENDS log.proto log_macros.cmake VERBATIM)
set(table ${PROJECT_SOURCE_DIR}/src/wire/request_table.h)
add_custom_command(OUTPUT ${generated}/request_fields.h
  COMMAND ${CMAKE_COMMAND} -DINPUT=wire.proto -DTABLE=${table} -DOUTPUT=${generated}/request_fields.h -P request_fields.cmake
  WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR} DEPENDS wire.proto ${table} request_fields.cmake VERBATIM)
list(APPEND sources ${generated}/request_fields.h)
list(APPEND sources ${generated}/wire_versions.h ${generated}/log_macros.h ${generated}/log_checks.h)
add_library(clusterd_proto STATIC ${sources})
target_include_directories(clusterd_proto PUBLIC ${CMAKE_CURRENT_BINARY_DIR})
target_link_libraries(clusterd_proto PUBLIC PkgConfig::PROTOBUF_C)
if(CLUSTERD_SANITIZE)
  target_compile_options(clusterd_proto PRIVATE -fsanitize=${CLUSTERD_SANITIZE})
endif()

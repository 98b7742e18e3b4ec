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
foreach(file wire log)
  set(versions ${CMAKE_CURRENT_BINARY_DIR}/proto/${file}_versions.h)
  add_custom_command(OUTPUT ${versions}
    COMMAND ${CMAKE_COMMAND} -DINPUT=${file}.proto -DOUTPUT=${versions} -P ${file}_versions.cmake
    WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR} DEPENDS ${file}.proto ${file}_versions.cmake VERBATIM)
  list(APPEND sources ${versions})
endforeach()
add_library(clusterd_proto STATIC ${sources})
target_include_directories(clusterd_proto PUBLIC ${CMAKE_CURRENT_BINARY_DIR})
target_link_libraries(clusterd_proto PUBLIC PkgConfig::PROTOBUF_C)
if(CLUSTERD_SANITIZE)
  target_compile_options(clusterd_proto PRIVATE -fsanitize=${CLUSTERD_SANITIZE})
endif()

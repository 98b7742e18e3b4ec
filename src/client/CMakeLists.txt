# For the tools, which use more of it than its face.
clusterd_library(client USES clusterd_wire clusterd_net clusterd_os clusterd_proto clusterd_records clusterd_base PkgConfig::XXHASH)
# As others see it: <clusterd.h>.
target_include_directories(clusterd_client PUBLIC ${CMAKE_CURRENT_SOURCE_DIR})
target_compile_definitions(clusterd_client PRIVATE CLUSTERD_VERSION="${PROJECT_VERSION}")

# What is in the library has to be position independent; nothing of it is ever replaced by symbols of others.
set(parts clusterd_client clusterd_wire clusterd_net clusterd_os clusterd_proto clusterd_records clusterd_base)
foreach(part ${parts})
  set_target_properties(${part} PROPERTIES POSITION_INDEPENDENT_CODE ON)
  target_compile_options(${part} PRIVATE -fno-semantic-interposition)
endforeach()

# libclusterd.so, which shows what clusterd.h declares and nothing else.
file(GLOB public_headers CONFIGURE_DEPENDS clusterd*.h)
add_library(libclusterd SHARED $<TARGET_OBJECTS:clusterd_client>)
target_link_libraries(libclusterd PRIVATE clusterd_flags clusterd_wire clusterd_net clusterd_os clusterd_proto clusterd_records clusterd_base)
target_link_options(libclusterd PRIVATE -Wl,--version-script=${CMAKE_CURRENT_SOURCE_DIR}/clusterd.map -Wl,--exclude-libs,ALL
  -Wl,--as-needed)
set_target_properties(libclusterd PROPERTIES OUTPUT_NAME clusterd LINKER_LANGUAGE C VERSION ${PROJECT_VERSION} SOVERSION 0
  LINK_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/clusterd.map PUBLIC_HEADER "${public_headers}")
target_include_directories(libclusterd INTERFACE ${CMAKE_CURRENT_SOURCE_DIR})

# libclusterd.a likewise: all that it needs in one object, whose other symbols are its own.
set(archives)
foreach(part clusterd_wire clusterd_net clusterd_os clusterd_proto clusterd_records clusterd_base)
  list(APPEND archives $<TARGET_FILE:${part}>)
endforeach()
set(static ${CMAKE_CURRENT_BINARY_DIR}/libclusterd.a)
add_custom_command(OUTPUT ${static}
  COMMAND ${CLUSTERD_MERGE_OBJECTS} -o all.o "$<FILTER:$<TARGET_OBJECTS:clusterd_client>,INCLUDE,[.]o$>" ${archives}
  COMMAND ${CMAKE_OBJCOPY} --wildcard "--keep-global-symbol=clusterd_[a-z]*" "--remove-section=.gnu.lto_*"
    "--remove-section=.gnu.debuglto_*" all.o clusterd.o
  COMMAND ${CMAKE_COMMAND} -E rm -f ${static}
  COMMAND ${CMAKE_AR} rcs ${static} clusterd.o
  DEPENDS ${parts} VERBATIM COMMAND_EXPAND_LISTS)
add_custom_target(libclusterd_static ALL DEPENDS ${static})

# A package may have another prefix than this build was made for.
file(RELATIVE_PATH to_prefix ${CMAKE_INSTALL_FULL_LIBDIR}/pkgconfig ${CMAKE_INSTALL_PREFIX})
configure_file(clusterd.pc.in clusterd.pc @ONLY)
set(sanitizers)
if(CLUSTERD_SANITIZE)
  set(sanitizers -fsanitize=${CLUSTERD_SANITIZE})
endif()
configure_file(clusterd-uninstalled.pc.in clusterd-uninstalled.pc @ONLY)
install(TARGETS libclusterd LIBRARY DESTINATION ${CMAKE_INSTALL_LIBDIR} COMPONENT library
  PUBLIC_HEADER DESTINATION ${CMAKE_INSTALL_INCLUDEDIR} COMPONENT library)
install(FILES ${static} DESTINATION ${CMAKE_INSTALL_LIBDIR} COMPONENT library)
install(FILES ${CMAKE_CURRENT_BINARY_DIR}/clusterd.pc DESTINATION ${CMAKE_INSTALL_LIBDIR}/pkgconfig COMPONENT library)

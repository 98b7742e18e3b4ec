# Builds extensions. The daemon looks for them in lib/clusterd/extensions relative to its own location; the build tree has
# the same layout as an installation, below src/.
set(CLUSTERD_EXTENSION_INSTALL_DIR ${CMAKE_INSTALL_LIBDIR}/clusterd/extensions)
file(RELATIVE_PATH CLUSTERD_EXTENSION_RELATIVE_DIR ${CMAKE_INSTALL_FULL_BINDIR} ${CMAKE_INSTALL_FULL_LIBDIR}/clusterd/extensions)
cmake_path(SET CLUSTERD_EXTENSION_BUILD_DIR NORMALIZE ${CMAKE_BINARY_DIR}/src/daemon/${CLUSTERD_EXTENSION_RELATIVE_DIR})

# clusterd_extension(NAME [TEST] [SOURCES …] [USES …]) defines the target extension_NAME, which builds NAME.so. Without
# SOURCES it consists of every C file in the current directory. A TEST extension stays in the current build directory and
# is not installed.
function(clusterd_extension name)
  cmake_parse_arguments(PARSE_ARGV 1 ARG "TEST" "" "SOURCES;USES")
  if(NOT ARG_SOURCES)
    file(GLOB ARG_SOURCES CONFIGURE_DEPENDS *.c)
  endif()
  add_library(extension_${name} MODULE ${ARG_SOURCES})
  target_link_libraries(extension_${name} PRIVATE clusterd_flags ${ARG_USES})
  target_include_directories(extension_${name} PRIVATE ${CMAKE_SOURCE_DIR}/src/extension ${CMAKE_SOURCE_DIR}/src/client)
  set_target_properties(extension_${name} PROPERTIES PREFIX "" OUTPUT_NAME ${name} C_VISIBILITY_PRESET hidden)
  if(NOT ARG_TEST)
    set_target_properties(extension_${name} PROPERTIES LIBRARY_OUTPUT_DIRECTORY ${CLUSTERD_EXTENSION_BUILD_DIR})
    install(TARGETS extension_${name} LIBRARY DESTINATION ${CLUSTERD_EXTENSION_INSTALL_DIR})
  endif()
endfunction()

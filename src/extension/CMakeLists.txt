clusterd_library(extension USES clusterd_node clusterd_net clusterd_client PkgConfig::XXHASH ${CMAKE_DL_LIBS})
target_compile_definitions(clusterd_extension PRIVATE EXTENSION_RELATIVE_DIR="${CLUSTERD_EXTENSION_RELATIVE_DIR}")

file(RELATIVE_PATH to_prefix ${CMAKE_INSTALL_FULL_LIBDIR}/pkgconfig ${CMAKE_INSTALL_PREFIX})
configure_file(clusterd-extension.pc.in clusterd-extension.pc @ONLY)
# Next to clusterd-uninstalled.pc, so that one PKG_CONFIG_PATH finds both.
configure_file(clusterd-extension-uninstalled.pc.in ${CMAKE_BINARY_DIR}/src/client/clusterd-extension-uninstalled.pc @ONLY)
install(FILES clusterd_extension.h DESTINATION ${CMAKE_INSTALL_INCLUDEDIR} COMPONENT library)
install(FILES ${CMAKE_CURRENT_BINARY_DIR}/clusterd-extension.pc DESTINATION ${CMAKE_INSTALL_LIBDIR}/pkgconfig COMPONENT library)

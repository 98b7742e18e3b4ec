# clusterctl restores a backup without a node, so these files are a library of their own.
clusterd_library(restore
  SOURCES storage/restore.c storage/backup_checksum.c
  USES clusterd_base clusterd_catalog clusterd_executor clusterd_store clusterd_wire)

clusterd_library(daemon
  EXCEPT main.c storage/restore.c storage/backup_checksum.c
  USES clusterd_node clusterd_http clusterd_executor clusterd_net clusterd_dns_server clusterd_discovery
       clusterd_lang clusterd_client clusterd_extension clusterd_backup clusterd_router)

# Extensions call the functions of clusterd.h and clusterd_extension.h in the program, so it contains and exports them all.
add_executable(clusterd main.c $<TARGET_OBJECTS:clusterd_client> $<TARGET_OBJECTS:clusterd_extension>)
target_link_options(clusterd PRIVATE -Wl,--dynamic-list=${CMAKE_SOURCE_DIR}/src/extension/exports.list)
# Packed relocations save a node 0.4 MiB of memory. The linkers of some architectures lack them.
include(CheckLinkerFlag)
check_linker_flag(C -Wl,--fatal-warnings,-z,pack-relative-relocs HAVE_PACKED_RELOCATIONS)
target_link_options(clusterd PRIVATE $<$<BOOL:${HAVE_PACKED_RELOCATIONS}>:-Wl,-z,pack-relative-relocs>)
target_compile_definitions(clusterd PRIVATE CLUSTERD_VERSION="${PROJECT_VERSION}")
target_link_libraries(clusterd PRIVATE clusterd_daemon)
install(TARGETS clusterd RUNTIME DESTINATION ${CMAKE_INSTALL_BINDIR})

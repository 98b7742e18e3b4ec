# clusterctl restores a backup without a node, so this file is a library of its own.
clusterd_library(restore
  SOURCES storage/restore.c
  USES clusterd_base clusterd_catalog clusterd_store)

clusterd_library(daemon
  EXCEPT main.c storage/restore.c
  USES clusterd_node clusterd_http clusterd_executor clusterd_net clusterd_dns_server clusterd_discovery
       clusterd_lang clusterd_client)

add_executable(clusterd main.c)
target_compile_definitions(clusterd PRIVATE CLUSTERD_VERSION="${PROJECT_VERSION}")
target_link_libraries(clusterd PRIVATE clusterd_daemon)
install(TARGETS clusterd RUNTIME DESTINATION ${CMAKE_INSTALL_BINDIR})

# The files below web/ become part of the binary, except those that only its development tools use.
set(web ${CMAKE_SOURCE_DIR}/web)
file(GLOB_RECURSE web_files CONFIGURE_DEPENDS RELATIVE ${web} ${web}/*)
list(FILTER web_files EXCLUDE REGEX
  "(^|/)(\\.|node_modules/|tests?/|package[^/]*\\.json$|[^/]*config[^/]*\\.(m?js|json)$)|\\.(d\\.ts|md)$")
list(TRANSFORM web_files PREPEND ${web}/ OUTPUT_VARIABLE web_paths)
add_custom_command(OUTPUT web_files.c
  COMMAND ${CMAKE_COMMAND} -DDIRECTORY=${web} "-DFILES=${web_files}" -DOUTPUT=web_files.c
          -P ${CMAKE_CURRENT_SOURCE_DIR}/embed_web.cmake
  DEPENDS embed_web.cmake ${web_paths}
  COMMENT "Embedding the web UI"
  VERBATIM)

clusterd_library(http USES clusterd_node clusterd_net clusterd_lang PkgConfig::LIBEVENT_HTTPS)
target_sources(clusterd_http PRIVATE ${CMAKE_CURRENT_BINARY_DIR}/web_files.c)

clusterd_library(catalog EXCEPT write_schema.c USES clusterd_base clusterd_records PkgConfig::SQLITE PkgConfig::XXHASH)

add_executable(write_schema write_schema.c schema.c)
target_link_libraries(write_schema PRIVATE clusterd_flags PkgConfig::SQLITE)
add_custom_command(OUTPUT schema_template.c COMMAND write_schema schema_template.c DEPENDS write_schema VERBATIM)
target_sources(clusterd_catalog PRIVATE ${CMAKE_CURRENT_BINARY_DIR}/schema_template.c)

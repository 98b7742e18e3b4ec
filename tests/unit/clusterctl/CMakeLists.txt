set(clusterctl ${CMAKE_SOURCE_DIR}/tools/clusterctl)
include_directories(${clusterctl})

clusterd_unit_test(parse_time ALONE clusterd_lang)
target_sources(test_parse_time PRIVATE ${clusterctl}/parse_time.c)
clusterd_unit_test(command_output ALONE clusterd_queries clusterd_client)
target_sources(test_command_output PRIVATE ${clusterctl}/output.c ${clusterctl}/safe_streams.c)

# It includes main.c, and needs the tables of all commands.
clusterd_unit_test(options ALONE $<TARGET_PROPERTY:clusterctl,LINK_LIBRARIES>)
target_sources(test_options PRIVATE "$<FILTER:$<TARGET_OBJECTS:clusterctl>,EXCLUDE,/main[.]c[.]o$>")
target_compile_definitions(test_options PRIVATE CLUSTERD_VERSION="${PROJECT_VERSION}")
add_dependencies(test_options clusterctl)

add_executable(as_person security/as_person.c ${CMAKE_SOURCE_DIR}/tools/clusterctl/client.c
  ${CMAKE_SOURCE_DIR}/tools/clusterctl/output.c ${CMAKE_SOURCE_DIR}/tools/clusterctl/safe_streams.c)
target_include_directories(as_person PRIVATE ${CMAKE_SOURCE_DIR}/tools/clusterctl)
target_link_libraries(as_person PRIVATE clusterd_client clusterd_queries clusterd_wire clusterd_net clusterd_workflow)
clusterd_cluster_test(people 200 $<TARGET_FILE:as_person>)

add_executable(http_service lib/http_service.c)
target_link_libraries(http_service PRIVATE clusterd_flags)
clusterd_cluster_test(job_rollout 300 $<TARGET_FILE:http_service>)

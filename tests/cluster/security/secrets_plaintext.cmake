add_executable(put_secret security/put_secret.c)
target_link_libraries(put_secret PRIVATE clusterd_client)
clusterd_cluster_test(secrets_plaintext 120 $<TARGET_FILE:put_secret>)

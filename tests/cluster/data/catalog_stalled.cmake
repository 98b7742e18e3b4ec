add_library(stalled_wal MODULE data/stalled_wal.c)
target_compile_definitions(stalled_wal PRIVATE _GNU_SOURCE)
clusterd_cluster_test(catalog_stalled 200 $<TARGET_FILE:stalled_wal> $<TARGET_FILE:clusterd-bench>)

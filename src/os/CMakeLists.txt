clusterd_library(os USES clusterd_base clusterd_records)

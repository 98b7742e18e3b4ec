clusterd_library(os USES clusterd_base)

clusterd_library(election USES clusterd_base)

clusterd_library(membership USES clusterd_base)

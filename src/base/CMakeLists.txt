clusterd_library(base)

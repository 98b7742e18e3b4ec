clusterd_library(records USES clusterd_base)

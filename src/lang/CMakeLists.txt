clusterd_library(lang USES clusterd_base)

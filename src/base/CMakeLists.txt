clusterd_library(base USES LinkedIn::UNISTRING)

clusterd_library(store USES clusterd_base PkgConfig::XXHASH pthread)

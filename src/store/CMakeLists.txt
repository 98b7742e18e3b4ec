clusterd_library(store USES clusterd_base clusterd_records PkgConfig::XXHASH pthread)

clusterd_library(catalog USES clusterd_base PkgConfig::SQLITE PkgConfig::XXHASH)

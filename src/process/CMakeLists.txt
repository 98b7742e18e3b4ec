clusterd_library(process USES clusterd_base clusterd_net clusterd_sandbox PkgConfig::XXHASH)

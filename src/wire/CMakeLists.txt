clusterd_library(wire USES clusterd_base clusterd_records clusterd_proto clusterd_membership PkgConfig::XXHASH PkgConfig::CRYPTO)

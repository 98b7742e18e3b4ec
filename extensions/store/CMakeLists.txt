clusterd_extension(store USES PkgConfig::SQLITE)

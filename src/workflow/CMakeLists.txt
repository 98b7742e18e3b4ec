clusterd_library(workflow USES clusterd_base clusterd_records clusterd_lang clusterd_cron clusterd_overlay PkgConfig::XXHASH PkgConfig::CRYPTO m)

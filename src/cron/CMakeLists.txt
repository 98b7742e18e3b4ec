clusterd_library(cron USES clusterd_base)

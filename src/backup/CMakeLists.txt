clusterd_library(backup USES clusterd_client clusterd_node clusterd_restore LinkedIn::ARCHIVE)

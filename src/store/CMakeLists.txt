clusterd_library(store
  SOURCES fs_posix.c lock.c reader.c record.c recovery.c roll.c segment.c vote.c wal.c wal_read.c write_back.c
  USES clusterd_base PkgConfig::XXHASH pthread)

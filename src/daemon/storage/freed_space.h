/* Measures how much space deleting a directory would free. That is less than the size of its files if they share their
 * data with other files, as the reflinked inputs of a step do with the node's stored files. */
#ifndef CLUSTERD_DAEMON_STORAGE_FREED_SPACE_H
#define CLUSTERD_DAEMON_STORAGE_FREED_SPACE_H

#include <stdint.h>

/* Returns bytes. A file with hard links counts once, and only if all of them are in the directory. Reflinked data never
 * counts, because Linux does not tell which other file has it. Blocks. */
uint64_t freed_space_measure(const char *directory);

#endif

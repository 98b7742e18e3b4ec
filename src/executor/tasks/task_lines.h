/* Searches one output stream of a task, and gives each line the time at which its first byte was written. There is no
 * index: a call reads a bounded part of the files, so that it delays no other request for long. It blocks, and keeps no
 * state. */
#ifndef CLUSTERD_EXECUTOR_TASKS_TASK_LINES_H
#define CLUSTERD_EXECUTOR_TASKS_TASK_LINES_H

#include "base/buffer.h"
#include "base/error.h"
#include "proto/wire.pb-c.h"

/* Appends about `size` bytes to `out`, in the form that LineFilter describes. A line of over 256 KiB comes in parts. It
 * starts at `*offset`, which it raises if output that may have passed the filter was deleted there.
 * ERR_NOT_FOUND: the directory has moved or is gone. ERR_IO. */
int task_lines_read(const char *directory, const char *name, const Clusterd__Wire__LineFilter *filter, size_t size,
                    uint64_t *offset, struct buffer *out, Clusterd__Wire__LineProgress *progress, struct error *error);

#endif

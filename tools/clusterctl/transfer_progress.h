/* The line on a terminal that shows how far the upload or download of a large file has come. */
#ifndef CLUSTERCTL_TRANSFER_PROGRESS_H
#define CLUSTERCTL_TRANSFER_PROGRESS_H

#include "base/time.h"

struct transfer_progress {
	const char *verb;
	const char *path;
	msec redraw_at; /* 0: the line is not on the screen */
};

/* Does nothing for a small file, or if standard error is not a terminal. */
void transfer_progress_show(struct transfer_progress *progress, uint64_t done, uint64_t size);
void transfer_progress_clear(struct transfer_progress *progress);

#endif

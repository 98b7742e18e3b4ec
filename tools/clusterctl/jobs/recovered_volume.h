/* `recover` waits for each directory that it has not restored, until the user has chosen it. */
#ifndef CLUSTERCTL_JOBS_RECOVERED_VOLUME_H
#define CLUSTERCTL_JOBS_RECOVERED_VOLUME_H

struct context;

/* Records that choice in a restored cluster. It needs a connection, and only warns of a failure. */
void recover_accept_volume(struct context *context, const char *job, const char *name, unsigned task);

#endif

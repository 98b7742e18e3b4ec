/* The end of a message that says that something needs a root daemon. */
#ifndef CLUSTERD_RECORDS_ROOT_DAEMON_H
#define CLUSTERD_RECORDS_ROOT_DAEMON_H

#define ROOT_DAEMON_HINT " (for the packaged service, see /usr/share/clusterd/root.conf)"

#endif

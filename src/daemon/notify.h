/* Tells a service manager how it goes (sd_notify(3): NOTIFY_SOCKET). */
#ifndef CLUSTERD_DAEMON_NOTIFY_H
#define CLUSTERD_DAEMON_NOTIFY_H

#include <stdbool.h>

/* "READY=1", "STOPPING=1". Nothing happens when nobody asked to be told. */
void notify_service_manager(const char *state);
/* Whether systemd runs the daemon, and is shutting the machine down. It may block for half a second. */
bool service_manager_shuts_down(void);

#endif

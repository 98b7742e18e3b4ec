/* What the daemon is asked by signals: SIGHUP to reload, SIGTERM and SIGINT to stop. A signal that is held waits in the kernel until it
 * is taken, and so outlives an event loop, which a loop_signal does not. For the main thread; all others block every signal. */
#ifndef CLUSTERD_DAEMON_SIGNALS_H
#define CLUSTERD_DAEMON_SIGNALS_H

#include "base/time.h"

#include <stdbool.h>

/* Holds SIGHUP from now on. A descriptor, the caller's, that is readable while a signal waits (signalfd(2)); −1 with errno. */
int signals_open(void);
/* Holds SIGTERM and SIGINT, too. Until then they end the process. */
void signals_hold_stop(void);
/* The number of one that waits; 0: none does. */
int signals_take(int descriptor);
/* Waits up to so long for a held SIGTERM or SIGINT, and takes it. Whether there was one. */
bool signals_await_stop(msec timeout);

#endif

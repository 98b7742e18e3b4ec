/* SIGINT and SIGTERM, for commands that have something to take back before they end: what they have published; or to say: what goes on. */
#ifndef CLUSTERCTL_INTERRUPT_H
#define CLUSTERCTL_INTERRUPT_H

#include <stdbool.h>

/* A descriptor that can be read when one has come; until it is closed neither ends the process. */
int interrupt_open(void);
/* One that comes after the first of these calls ends the process only at the second. */
void interrupt_defer(void);
void interrupt_allow(void);
/* Whether one has come while the descriptor is open, or while they are deferred. */
bool interrupt_has_come(void);
/* The exit code for the one that has come; 0: none has. */
int interrupt_close(int descriptor);
/* From now on either says this, and ends the process as always. */
void interrupt_say(const char *format, ...) __attribute__((format(printf, 1, 2)));

#endif

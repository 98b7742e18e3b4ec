/* The user's terminal during `allocation exec --tty`. It passes every key on, so that the task's terminal interprets it. */
#ifndef CLUSTERCTL_EXEC_TERMINAL_H
#define CLUSTERCTL_EXEC_TERMINAL_H

#include "proto/wire.pb-c.h"

/* Sets the size of the user's terminal, or 24 by 80 if there is none. */
void exec_terminal_measure(Clusterd__Wire__ExecTerminal *terminal);
/* These do nothing unless standard input is a terminal. */
void exec_terminal_make_raw(void);
void exec_terminal_restore(void);

#endif

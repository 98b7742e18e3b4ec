/* What child.c (in the daemon) and shim.c (the same program, started again) agree upon. */
#ifndef CLUSTERD_PROCESS_SHIM_H
#define CLUSTERD_PROCESS_SHIM_H

#include "process/child.h"

/* The shim's command line is SHIM_NAME, SHIM_MARK and the value of launch_files(). Its environment is empty, so LD_PRELOAD
 * and its like act only on the command. */
#define SHIM_NAME "clusterd-shim"
#define SHIM_MARK "--child-2"

/* The shim's end of a socket pair that keeps message boundaries. When the daemon's end closes, the shim kills all that
 * is below it and exits. The daemon sends messages of one byte. The shim answers each SHIM_RUN with one `struct shim_report`,
 * and ignores the other two while it has no command. */
#define SHIM_CONTROL 3
#define SHIM_RUN "R"
#define SHIM_TERMINATE 'T'
#define SHIM_KILL 'K'

/* The descriptors that come with SHIM_RUN. The last is an order file with a `struct shim_settings`. An empty directory
 * stands for that of the daemon. */
enum { SHIM_STDIN, SHIM_STDOUT, SHIM_STDERR, SHIM_ORDER, SHIM_DESCRIPTORS };

struct shim_settings {
	struct child_limits limits;
	bool no_core_dumps;
	bool expendable;
	bool without_group;
	bool terminal;
};

struct shim_report {
	struct child_exit exit;
	bool reusable; /* it waits for another command; otherwise it exits */
};

#endif

/* Work that has the /tmp of its namespace also has a process table of its own; see process_table.c. */
#ifndef CLUSTERD_SANDBOX_PROCESS_TABLE_H
#define CLUSTERD_SANDBOX_PROCESS_TABLE_H

#include "sandbox/isolation.h"

constexpr unsigned PROCESS_TABLE_HELPERS = 2; /* Such a command runs below a monitor and an init. */

/* Returns whether the command runs below a monitor and an init, in a sandbox or without one. */
static inline bool isolation_has_init(const struct isolation_request *request)
{
	return request->sandbox || request->own_tmp.size != 0;
}

/* Returns why this node cannot create process tables, or nullptr. isolation_hiding_obstacle finds that out. */
const char *process_table_failure();

#endif

/* Makes the simulator's calls wait on disk, and checks the index in which they do. */
#ifndef CLUSTERD_SIM_SIM_BACKLOG_H
#define CLUSTERD_SIM_SIM_BACKLOG_H

#include "sim/sim_audit.h"

uint32_t sim_call_window(const struct sim *sim); /* for struct node_config */
void backlog_shrink_cache(struct server *server);
void backlog_audit(struct sim *sim, sqlite3 *database);

#endif

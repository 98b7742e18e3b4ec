/* The load of the workflows in flows.h: its clients (sim_workflows.c) and its checks (sim_workflow_checks.c). Other
 * loads use its definitions too. */
#ifndef CLUSTERD_SIM_SIM_WORKFLOWS_H
#define CLUSTERD_SIM_SIM_WORKFLOWS_H

#include "sim/sim_client.h"

/* Registers the definitions that the cluster can take. Returns true if the client is busy with that. */
bool workflows_prepare(struct sim *sim, struct sim_client *client);
void workflows_note_finished(struct sim *sim, struct flow_run *run, const Clusterd__Wire__Finished *finished,
                             struct slice result);

void workflows_audit(struct sim *sim, struct sqlite3 *database);
void workflows_check_end(struct server *server);

#endif

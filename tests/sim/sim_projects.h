/* A project in the simulator: its load, its checks, and the bugs that they must find. */
#ifndef CLUSTERD_SIM_SIM_PROJECTS_H
#define CLUSTERD_SIM_SIM_PROJECTS_H

#include "sim/sim_client.h"

#include <sqlite3.h>

#define PROJECT_JOB_NAMES "'app_db', 'app_migrate', 'app_web'"

/* Adds the client's next REQUEST_PROJECTS, if it has one now. */
bool projects_want(struct sim *sim, struct sim_client *client);
bool projects_busy(const struct sim_client *client);
void projects_fill(const struct client_request *request, Clusterd__Wire__Request *message);
void projects_answer(struct sim *sim, const Clusterd__Wire__Response *response, struct slice payload);
void projects_audit(struct sim *sim, sqlite3 *database);
void projects_check_rest(struct sim *sim); /* fails if the load still waits for the project */

#endif

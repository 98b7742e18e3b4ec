/* The simulator's load and checks for retries, reused keys and the retried runs of a schedule. */
#ifndef CLUSTERD_SIM_SIM_RETRIES_H
#define CLUSTERD_SIM_SIM_RETRIES_H

#include "sim/sim_client.h"

#include <sqlite3.h>

/* The workflows of this load, for SQL. They fail by design, and leave signals unconsumed. */
#define RETRIES_WORKFLOWS "'Keyed', 'Nightly'"
#define RETRIES_SCHEDULE "nightly"

/* Adds the client's next REQUEST_RETRIES, if it has one now. */
bool retries_want(struct sim *sim, struct sim_client *client);
bool retries_busy(const struct sim_client *client);
void retries_fill(struct sim *sim, const struct client_request *request, Clusterd__Wire__Request *message);
void retries_answer(struct sim *sim, const Clusterd__Wire__Response *response, struct slice payload);
void retries_audit(struct sim *sim, sqlite3 *database);

#endif

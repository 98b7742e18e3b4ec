/* A load is one kind of work, with its clients, its programs and its checks. A run has any subset of the loads, and the
 * driver in simulation.c knows them only through this interface.
 *
 * A load checks only the workflows and jobs that it owns, so that it passes beside any other load. Invariants of the
 * whole cluster are checked in sim_checks.c, sim_audit.c and sim_scheduler.c. Each file of a load defines SIM_STREAM
 * before its includes, and so draws from the load's own random stream. */
#ifndef CLUSTERD_SIM_SIM_LOAD_H
#define CLUSTERD_SIM_SIM_LOAD_H

#include "sim/sim.h"

struct client_request;
struct sqlite3;

/* Every member except the name is optional. */
struct sim_load {
	const char *name; /* The option --NAME selects it. */
	const char *summary;
	const char *const *owns; /* patterns for the names of its workflows, processes and jobs; ends with NULL */

	/* What it needs of a run. */
	uint32_t since; /* Its clients wait for this version of the state machine. */
	uint32_t nodes_min;
	unsigned int excluded_faults;
	bool survives_lost_sessions;
	bool has_reliable_programs; /* They fail only where the load says so, also under SIM_CALLS. */
	bool needs_workers;         /* those of sim_workers.c */
	bool deletes_history;

	void (*begin)(struct sim *sim); /* before the servers start */
	void (*finish)(struct sim *sim);

	/* The clients of sim_clients.c keep a session, and repeat each request until it is answered. */
	bool has_several_clients;
	void (*want)(struct sim *sim, struct sim_client *client); /* may call request_add */
	/* The payload goes to sim->scratch. */
	void (*fill)(struct sim *sim, const struct client_request *request, Clusterd__Wire__Request *message);
	void (*answer)(struct sim *sim, const struct client_request *request, const Clusterd__Wire__Response *response,
	               struct slice payload);
	bool (*may_repeat)(const struct client_request *request); /* needlessly; by default it may */
	bool (*answer_may_change)(const struct client_request *request);

	/* For connections of its own. Returns false if the connection is not one of them. */
	bool (*response)(struct server *server, uint64_t connection, uint32_t stream,
	                 const Clusterd__Wire__Response *response, struct slice payload);
	void (*server_up)(struct server *server);
	void (*server_turn)(struct server *server); /* after each turn of its node */
	void (*server_down)(struct server *server);

	/* The result of one of its plain steps. */
	void (*compute)(struct server *server, struct slice process, struct slice args, struct buffer *out);

	/* After the faults, the driver waits until all loads are done at once, and then offers each load another round.
	 * When none takes it, the driver calls check_end, sets sim->closing, and waits again for all services to stop. */
	void (*faults_ended)(struct sim *sim);
	bool (*is_done)(struct sim *sim);
	void (*explain)(struct sim *sim); /* fails with the reason why it is not done, if it knows one */
	bool (*next_round)(struct sim *sim);
	void (*audit)(struct sim *sim, struct sqlite3 *database); /* what holds between any two transactions */
	void (*check_end)(struct server *server);
	void (*check_closed)(struct server *server);
};

#define DECLARE_LOAD(ID, name) extern const struct sim_load load_of_##name;
SIM_LOADS(DECLARE_LOAD)
#undef DECLARE_LOAD
extern const struct sim_load *const sim_loads[LOAD_COUNT];

/* Visits each load of the run that has this member. */
#define FOR_LOADS_WITH(member, load, sim)                                                                     \
	for (const struct sim_load *const *each_ = (sim)->loads, *(load); ((load) = *each_) != NULL; each_++) \
		if ((load)->member)

/* The load of workflows owns every name that no other load claims. */
const struct sim_load *load_owning(struct slice name);
void loads_define_owner(struct sim *sim, struct sqlite3 *database); /* owner(name) in SQL gives the load's name */
bool load_programs_fail(const struct sim *sim, const struct sim_load *load); /* at random, at this time */

#endif

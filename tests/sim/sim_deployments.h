/* The load of deployments, which tests verdicts. One client changes two random projects and a job outside any project,
 * first during faults, and then in several rounds without. After each round, everything must come to rest.
 *
 *   sim_deployments.c   the commands
 *   sim_health.c        the health checks and secrets of the simulated processes
 *   sim_verdicts.c      the checks, which compare the stored verdicts with those processes
 *   sim_verdict_bugs.c  the bugs that the checks must find */
#ifndef CLUSTERD_SIM_SIM_DEPLOYMENTS_H
#define CLUSTERD_SIM_SIM_DEPLOYMENTS_H

#include "sim/sim_jobs.h"

#define DEPLOYED_PROJECTS 2
#define DEPLOYED_PORT 8090

/* What the client may expect of a project, or of the job outside them. Its secret has the same name. */
struct deployed {
	const char *name;
	uint32_t secret;    /* The stored value is this number, and an odd one is wrong. */
	bool renews_secret; /* The last command was an `up` that changed the secret. */
	uint32_t undone;    /* The last command asked that services of this edition be undone if they stay unhealthy. */
	bool is_active;     /* The job outside the projects should run. */
};
extern struct deployed deployed[DEPLOYED_PROJECTS + 1];

const struct secret *sim_cluster_secret(void);
void health_take_order(struct server *server, struct sim_task *task, const Clusterd__Wire__TaskOrder *order);
void health_begin(struct server *server, struct sim_task *task);

void verdict_checks_begin(struct sim *sim);
void verdict_checks_end(void);
void verdicts_note_command(void);
void verdicts_note_rest(const struct sim *sim);
bool verdicts_at_rest(void);
bool verdicts_have_rested(void); /* Everything has been at rest once, so the faults have no further effects. */
void verdicts_explain(struct sim *sim);
struct allocation;
void verdicts_check_stop(const struct machine *machine, const struct allocation *old);

#endif

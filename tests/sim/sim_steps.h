/* The load of steps: workflows of several priorities fan out into steps with resources, steps with `job`, and plain
 * steps with limits, beside batch jobs and a service. A client cancels, pauses and retries them. A second
 * round follows when nothing fails any more, and then a step that needs a whole node starts amid a stream of small ones.
 *
 * The checks keep their own record of what the client started and of the committed commands, and compare each decision of a
 * leader with it. sim_scheduler.c checks the order of placements, and sim_job_checks.c that no node is overcommitted.
 *
 *   sim_steps.c        the client and the programs
 *   sim_step_checks.c  the checks
 *   sim_step_bugs.c    the injected bugs */
#ifndef CLUSTERD_SIM_SIM_STEPS_H
#define CLUSTERD_SIM_SIM_STEPS_H

#include "sim/sim.h"

struct sqlite3;

#define STEPS_TASK_KIND "step"
#define STEPS_NODE_RESOURCES "gpu=0,1"
#define FANS_MAX 128
#define FAN_WIDTH_MAX 20
#define FAN_STRIDE 100 /* the argument of a step is its fan's index times this, plus its own index */

enum fan_kind {
	FAN_SMALL,
	FAN_WHOLE,
	FAN_GROW,
	FAN_GPU,
	FAN_FEW,
	FAN_FLAKY,
	FAN_JOB,
	FAN_RATED,
	FAN_CAPPED,
	FAN_KINDS
};

struct fan_process {
	const char *name;
	const char *settings;
	uint32_t cpu, mebibytes, gpus; /* of its first attempt */
	uint32_t concurrency;
	uint32_t rate; /* in STEPS_RATE_PERIOD_MS */
};
#define STEPS_RATE_PERIOD_MS 5000
extern const struct fan_process fan_processes[FAN_KINDS];

/* An instance that calls one process `width` times at once. */
struct fan {
	enum fan_kind kind;
	int32_t priority;
	uint32_t width;
	/* What the client knows. */
	bool is_busy, wants_pause, cancel_sent, has_ended, is_repaired;
	/* What the committed commands say. */
	uint64_t instance;
	bool is_paused, is_cancelled;
	/* What has happened. */
	uint32_t dispatched; /* a bit for each step that any leader has handed out or admitted */
	uint32_t failures[FAN_WIDTH_MAX];
	uint8_t passed_by[FANS_MAX]; /* how often each other fan was served since this one */
	msec started_at;             /* of its latest step */
};
extern struct fan fans[FANS_MAX];
extern uint32_t fan_count;

/* sim_steps.c */
void steps_task_begins(struct server *server, struct sim_task *task);

/* sim_step_checks.c */
void step_checks_applied(const struct machine *machine, uint64_t index, const Log__Entry *command);
void step_checks_placed(const void *scheduler, uint64_t job);
void step_checks_call_starts(struct server *server, struct call_id call);
int32_t step_checks_priority(uint64_t instance, int32_t of_other_load);
void step_checks_progress(struct sim *sim); /* only while nothing fails */
void step_checks_audit(struct sim *sim, struct sqlite3 *database);

#endif
